//! The commands that count and read.

use std::time::Instant;

use super::keys::{self, MAX_KEY};
use super::scan::Cursors;
use super::session::Session;
use crate::adapters::Durability;
use crate::adapters::counter::{CallError, RequestError};
use crate::adapters::resp::Replies;
use crate::commands::nodes::counter::requests::{CounterHandler, DECREMENT, INCREMENT, READ};
use crate::commands::nodes::serving::Failure;
use crate::systems::counter::Direction;

/// The length of the longest name of a command.
const MAX_NAME: usize = 7;

/// The reason why a command was not performed.
pub(super) enum Refusal {
    Arity,
    /// The message of an `ERR` reply.
    Invalid(String),
    Request(RequestError),
}

impl From<RequestError> for Refusal {
    fn from(error: RequestError) -> Self {
        Self::Request(error)
    }
}

impl From<&str> for Refusal {
    fn from(message: &str) -> Self {
        Self::Invalid(message.to_owned())
    }
}

/// The state that all connections share.
pub(super) struct Service {
    pub(super) durability: Durability,
    pub(super) max_clients: u32,
    pub(super) clients: usize,
    pub(super) commands: u64,
    pub(super) started: Instant,
    round_began: Instant,
    cursors: Cursors,
    /// The first failure of this round that the node cannot survive.
    fatal: Option<Failure>,
}

impl Service {
    pub(super) fn new(durability: Durability, max_clients: u32) -> Self {
        Self {
            durability,
            max_clients,
            clients: 0,
            commands: 0,
            started: Instant::now(),
            round_began: Instant::now(),
            cursors: Cursors::new(),
            fatal: None,
        }
    }

    pub(super) fn begin_round(&mut self, clients: usize, now: Instant) {
        self.clients = clients;
        self.round_began = now;
    }

    pub(super) fn take_fatal(&mut self) -> Option<Failure> {
        self.fatal.take()
    }

    /// Performs a request, which has at least a name, and writes its reply.
    pub(super) fn perform(
        &mut self,
        node: &mut CounterHandler,
        session: &mut Session,
        request: &[&[u8]],
        replies: &mut Replies,
    ) {
        self.commands += 1;
        let mut buffer = [0; MAX_NAME];
        let name = match buffer.get_mut(..request[0].len()) {
            Some(name) => {
                name.copy_from_slice(request[0]);
                name.make_ascii_uppercase();
                name
            }
            None => request[0],
        };
        let result = session
            .admit(name)
            .and_then(|()| self.run(node, session, (name, &request[1..]), replies));
        match result {
            Ok(()) => {}
            Err(Refusal::Arity) => replies.error(format_args!(
                "ERR wrong number of arguments for '{}' command",
                name.to_ascii_lowercase().escape_ascii()
            )),
            Err(Refusal::Invalid(message)) => replies.error(format_args!("ERR {message}")),
            Err(Refusal::Request(error @ RequestError::Call(CallError::Repairing))) => {
                replies.error(format_args!("REPAIRING {error}"));
            }
            Err(Refusal::Request(
                error @ (RequestError::Amount(_) | RequestError::Call(CallError::Overflow)),
            )) => replies.error(format_args!("ERR {error}")),
            // This round's replies are replaced.
            Err(Refusal::Request(error)) => {
                self.fatal.get_or_insert(node.explain(error.into()));
            }
        }
    }

    fn run(
        &mut self,
        node: &mut CounterHandler,
        session: &mut Session,
        (name, arguments): (&[u8], &[&[u8]]),
        replies: &mut Replies,
    ) -> Result<(), Refusal> {
        match (name, arguments) {
            (b"INCR", [key]) => replies.integer(self.add(node, key, 1)?),
            (b"DECR", [key]) => replies.integer(self.add(node, key, -1)?),
            (b"INCRBY", [key, amount]) => replies.integer(self.add(node, key, integer(amount)?)?),
            (b"DECRBY", [key, amount]) => {
                replies.integer(self.add(node, key, -integer(amount)?)?)
            }
            (b"GET", [key]) => write_value(self.get(node, key)?, replies),
            (b"MGET", [_, ..]) => {
                let values = arguments.iter().map(|key| self.get(node, key));
                let values: Vec<_> = values.collect::<Result<_, _>>()?;
                replies.array(values.len());
                for value in values {
                    write_value(value, replies);
                }
            }
            (b"SCAN", [cursor, options @ ..]) => {
                self.cursors
                    .scan(&node.requests, cursor, options, replies)?;
            }
            (b"INCR" | b"DECR" | b"INCRBY" | b"DECRBY" | b"GET" | b"MGET" | b"SCAN", _) => {
                return Err(Refusal::Arity);
            }
            _ => session.run(self, node, (name, arguments), replies)?,
        }
        Ok(())
    }

    fn add(&self, node: &mut CounterHandler, key: &[u8], amount: i128) -> Result<u64, Refusal> {
        let (direction, operation) = if amount < 0 {
            (Direction::Decr, DECREMENT)
        } else {
            (Direction::Incr, INCREMENT)
        };
        let amount = u64::try_from(amount.unsigned_abs()).unwrap_or(u64::MAX);
        let path = keys::path(bounded(key)?);
        let value = node.requests.stage_and_read(direction, &path, amount)?;
        node.group.push((operation, self.round_began));
        Ok(value)
    }

    fn get(&self, node: &mut CounterHandler, key: &[u8]) -> Result<Option<u64>, Refusal> {
        let value = node.requests.get(&keys::path(bounded(key)?))?;
        node.group.push((READ, self.round_began));
        Ok(value)
    }
}

fn bounded(key: &[u8]) -> Result<&[u8], Refusal> {
    if key.len() > MAX_KEY {
        let message = format!(
            "the key has {} bytes, expected at most {MAX_KEY}",
            key.len()
        );
        return Err(Refusal::Invalid(message));
    }
    Ok(key)
}

/// Parses a signed 64-bit integer. The wider result can be negated.
pub(super) fn integer(text: &[u8]) -> Result<i128, Refusal> {
    let number: Option<i64> = str::from_utf8(text).ok().and_then(|text| text.parse().ok());
    let number = number.ok_or("value is not an integer or out of range")?;
    Ok(number.into())
}

fn write_value(value: Option<u64>, replies: &mut Replies) {
    match value {
        Some(value) => replies.digits(value),
        None => replies.null(),
    }
}
