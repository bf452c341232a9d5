//! Rolls back a transaction of which the node has refused a command (CTR-42).
//!
//! Nobody has seen its counts: other requests, commits and merges all wait for the end of a transaction.

use super::commands::parse_count;
use super::keys;
use super::session::Session;
use super::transaction::Transaction;
use crate::adapters::counter::RequestError;
use crate::adapters::resp::Replies;
use crate::commands::nodes::counter::requests::CounterHandler;

/// The state at the start of a transaction, apart from the counters.
pub(super) struct Savepoint {
    trace_position: u64,
    /// The number of this round's requests that the metrics will report.
    group_len: usize,
    client_name: Vec<u8>,
    is_resp3: bool,
    unsent_bytes: usize,
}

impl Savepoint {
    pub(super) fn new(
        node: &CounterHandler,
        session: &Session,
        replies: &Replies,
    ) -> Result<Self, RequestError> {
        Ok(Self {
            trace_position: node.requests.trace_position()?,
            group_len: node.group.len(),
            client_name: session.name.clone(),
            is_resp3: replies.is_resp3,
            unsent_bytes: replies.unsent_bytes(),
        })
    }

    #[cold]
    pub(super) fn restore_connection(&self, session: &mut Session, replies: &mut Replies) {
        session.name.clone_from(&self.client_name);
        replies.is_resp3 = self.is_resp3;
        replies.truncate(self.unsent_bytes);
    }

    /// Undoes the first `performed` commands of the transaction.
    #[cold]
    pub(super) fn restore_node(
        &self,
        node: &mut CounterHandler,
        transaction: &Transaction,
        performed: usize,
    ) -> Result<(), RequestError> {
        let mut commands = transaction.commands();
        for _ in 0..performed {
            let (command, arguments) = commands.read().expect("the command was performed");
            // Every count with a valid amount was staged, since any other refusal aborts.
            if command.is_count()
                && let Ok((direction, amount)) = parse_count(command, arguments)
            {
                node.requests
                    .unstage(direction, &keys::path(arguments[0]), amount);
            }
        }
        node.group.truncate(self.group_len);
        node.requests.truncate_trace(self.trace_position)
    }
}
