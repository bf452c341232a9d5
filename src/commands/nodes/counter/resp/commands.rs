//! Performs requests, alone or in a transaction.

use std::sync::Arc;
use std::time::Instant;

use super::keys::{self, MAX_KEY};
use super::names::Command;
use super::prefetch::prefetch;
use super::savepoint::Savepoint;
use super::scan::Cursors;
use super::session::{NO_PASSWORDS, Session, select, short};
use super::settings::{Settings, info};
use super::transaction::Transaction;
use crate::adapters::counter::{CallError, RequestError};
use crate::adapters::resp::{Outcome, Replies};
use crate::commands::nodes::counter::requests::{CounterHandler, DECREMENT, INCREMENT, READ};
use crate::commands::nodes::serving::Failure;
use crate::systems::counter::Direction;

/// The size of a transaction's replies beyond which any command but a count aborts it.
const MAX_EXEC_BYTES: usize = 4 << 20;

/// The start of the reply to an `EXEC` that was rolled back. The error of the refused command follows.
const DISCARDED: &str = "EXECABORT Transaction discarded because of: ";

const NO_WATCH: &str =
    "WATCH is not supported; the next transaction will be discarded, unless UNWATCH precedes it";

/// The reason why a command was not performed. During `EXEC`, the errors that Redis has too are the reply of their
/// command. The node's own errors roll the transaction back.
pub(super) enum Refusal {
    /// The message of an `ERR` reply that Redis has too.
    Invalid(Vec<u8>),
    /// A whole error, which begins with its code.
    Coded(&'static str),
    /// The message of an `ERR` reply for a limit or a missing feature of the node.
    Unsupported(String),
    Request(RequestError),
}

impl Refusal {
    pub(super) fn unsupported(message: &str) -> Self {
        Self::Unsupported(message.to_owned())
    }

    fn aborts_transaction(&self) -> bool {
        matches!(self, Self::Unsupported(_) | Self::Request(_))
    }

    /// Returns the error for a wrong number of arguments to the command with this name.
    #[cold]
    pub(super) fn arity(name: &[u8]) -> Self {
        let name = name.to_ascii_lowercase();
        Self::Invalid([b"wrong number of arguments for '", &*name, b"' command"].concat())
    }
}

impl From<RequestError> for Refusal {
    fn from(error: RequestError) -> Self {
        Self::Request(error)
    }
}

impl From<&str> for Refusal {
    fn from(message: &str) -> Self {
        Self::Invalid(message.into())
    }
}

/// The state that all connections share.
pub(super) struct Service {
    pub(super) settings: Settings,
    pub(super) clients: usize,
    pub(super) commands: u64,
    pub(super) started: Instant,
    /// The latest id that a connection was given.
    last_id: u64,
    round_began: Instant,
    cursors: Cursors,
    /// The first failure of this round that the node cannot survive.
    fatal: Option<Failure>,
}

impl Service {
    pub(super) fn new(settings: Settings) -> Self {
        Self {
            settings,
            last_id: 0,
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

    /// Performs a request, which has at least a name, and writes its reply unless it defers the request.
    pub(super) fn perform(
        &mut self,
        node: &mut CounterHandler,
        session: &mut Session,
        request: &[&[u8]],
        replies: &mut Replies,
    ) -> Outcome {
        self.commands += 1;
        let mut outcome = Outcome::Quick;
        let arguments = &request[1..];
        let result = Command::find(request[0], arguments).and_then(|command| {
            match &mut session.transaction {
                Some(transaction)
                    if !matches!(
                        command,
                        Command::Exec | Command::Discard | Command::Quit | Command::Http
                    ) =>
                {
                    queue(transaction, command, arguments, replies)
                }
                _ if command.is_count() || matches!(command, Command::Get) => {
                    self.run(node, session, command, arguments, replies)
                }
                _ => {
                    outcome = prefetch(&node.requests, session, command, arguments);
                    if outcome == Outcome::Deferred {
                        self.commands -= 1;
                        return Ok(());
                    }
                    self.run(node, session, command, arguments, replies)
                }
            }
        });
        if let Err(refusal) = result {
            session.abort_transaction();
            self.refuse(node, "", refusal, replies);
        }
        outcome
    }

    /// Replies with an error that begins with `prefix`, unless the refusal is fatal.
    #[cold]
    fn refuse(
        &mut self,
        node: &CounterHandler,
        prefix: &str,
        refusal: Refusal,
        replies: &mut Replies,
    ) {
        let (code, message): (&str, Vec<u8>) = match refusal {
            Refusal::Invalid(message) => ("ERR ", message),
            Refusal::Coded(error) => ("", error.into()),
            Refusal::Unsupported(message) => ("ERR ", message.into()),
            Refusal::Request(error @ RequestError::Call(CallError::Repairing)) => {
                ("REPAIRING ", error.to_string().into())
            }
            Refusal::Request(
                error @ (RequestError::Amount(_) | RequestError::Call(CallError::Overflow)),
            ) => ("ERR ", error.to_string().into()),
            // This round's replies are replaced.
            Refusal::Request(error) => {
                self.fatal.get_or_insert(node.explain(error.into()));
                return;
            }
        };
        replies.raw_error(&[prefix.as_bytes(), code.as_bytes(), &message].concat());
    }

    /// Performs a command, whose number of arguments [`Command::find`] has checked.
    fn run(
        &mut self,
        node: &mut CounterHandler,
        session: &mut Session,
        command: Command,
        arguments: &[&[u8]],
        replies: &mut Replies,
    ) -> Result<(), Refusal> {
        match command {
            Command::Incr | Command::Decr | Command::IncrBy | Command::DecrBy => {
                replies.integer(self.add(node, arguments[0], parse_count(command, arguments)?)?);
            }
            Command::Get => write_value(self.get(node, arguments[0])?, replies),
            Command::Mget => {
                let values = arguments.iter().map(|key| self.get(node, key));
                let values: Vec<_> = values.collect::<Result<_, _>>()?;
                replies.array(values.len());
                for value in values {
                    write_value(value, replies);
                }
            }
            Command::Exists => {
                let mut found = 0_u64;
                for key in arguments {
                    found += u64::from(self.get(node, key)?.is_some());
                }
                replies.integer(found);
            }
            Command::DbSize => replies.integer(node.requests.count_counters()?),
            Command::Scan => {
                self.cursors
                    .scan(&node.requests, arguments[0], &arguments[1..], replies)?
            }
            Command::Multi => {
                session.transaction = Some(Transaction::default());
                replies.simple("OK");
            }
            Command::Exec => self.exec(node, session, arguments, replies)?,
            Command::Discard => {
                session.transaction.take().ok_or("DISCARD without MULTI")?;
                session.has_watched = false;
                replies.simple("OK");
            }
            Command::Watch => {
                session.has_watched = true;
                return Err(Refusal::unsupported(NO_WATCH));
            }
            Command::Unwatch => {
                session.has_watched = false;
                replies.simple("OK");
            }
            Command::Ping | Command::Echo => match arguments {
                [] => replies.simple("PONG"),
                [message] => replies.bulk(message),
                _ => return Err(Refusal::arity(b"ping")),
            },
            Command::Info => replies.text(&info(self, &node.counter.status(), arguments)),
            Command::Hello => session.hello(&mut self.last_id, arguments, replies)?,
            Command::Select => select(arguments[0], replies)?,
            Command::Auth => return Err(Refusal::unsupported(NO_PASSWORDS)),
            Command::ClientSetInfo => replies.simple("OK"),
            Command::ClientSetName => {
                session.name = short(arguments[1])?.to_vec();
                replies.simple("OK");
            }
            Command::ClientGetName if session.name.is_empty() => replies.null(),
            Command::ClientGetName => replies.bulk(&session.name),
            Command::List => replies.array(0),
            Command::Docs => replies.map(0),
            Command::ConfigGet => self.settings.get(&arguments[1..], replies)?,
            Command::Quit => {
                replies.simple("OK");
                replies.close();
            }
            // A web page can make a browser send an HTTP request to a loopback address, with commands in its body.
            Command::Http => {
                replies.close();
                return Err("this is not an HTTP server".into());
            }
        }
        Ok(())
    }

    /// Ends the session's transaction, and performs its commands unless it must be discarded.
    #[inline(never)]
    fn exec(
        &mut self,
        node: &mut CounterHandler,
        session: &mut Session,
        arguments: &[&[u8]],
        replies: &mut Replies,
    ) -> Result<(), Refusal> {
        let transaction = session.transaction.take();
        if !arguments.is_empty() {
            return Err(Refusal::Coded(
                "EXECABORT Transaction discarded because of: wrong number of arguments for 'exec' command",
            ));
        }
        let transaction = transaction.ok_or("EXEC without MULTI")?;
        if std::mem::take(&mut session.has_watched) {
            return Err(Refusal::Coded(
                "EXECABORT Transaction discarded because of: WATCH is not supported",
            ));
        }
        if transaction.is_aborted() {
            return Err(Refusal::Coded(
                "EXECABORT Transaction discarded because of previous errors.",
            ));
        }
        Arc::clone(&node.counter).atomically(&mut || {
            if let Err(error) = self.run_all(node, session, &transaction, replies) {
                self.refuse(node, "", error.into(), replies);
            }
            self.fatal.is_none()
        });
        Ok(())
    }

    /// Performs the commands of a transaction, and rolls them back if one aborts it. Fails only if the trace does.
    ///
    /// A check in advance would slow every transaction, and could not know the size of the replies.
    fn run_all(
        &mut self,
        node: &mut CounterHandler,
        session: &mut Session,
        transaction: &Transaction,
        replies: &mut Replies,
    ) -> Result<(), RequestError> {
        let savepoint = Savepoint::new(node, session, replies)?;
        let max_unsent_bytes = replies.unsent_bytes() + MAX_EXEC_BYTES;
        replies.array(transaction.len());
        let mut commands = transaction.commands();
        let mut performed = 0;
        while let Some((command, arguments)) = commands.read() {
            // The replies of counts are short, so the maximum number of commands bounds them.
            let result = if command.is_count() || replies.unsent_bytes() <= max_unsent_bytes {
                self.run(node, session, command, arguments, replies)
            } else {
                Err(Refusal::unsupported("the replies of EXEC exceed 4 MiB"))
            };
            match result {
                Ok(()) => {}
                Err(refusal) if refusal.aborts_transaction() => {
                    savepoint.restore_connection(session, replies);
                    self.refuse(node, DISCARDED, refusal, replies);
                    // A fatal failure stops the counter, which then writes none of the staged counts.
                    if self.fatal.is_none() {
                        savepoint.restore_node(node, transaction, performed)?;
                    }
                    break;
                }
                Err(refusal) => self.refuse(node, "", refusal, replies),
            }
            performed += 1;
        }
        Ok(())
    }

    fn add(
        &self,
        node: &mut CounterHandler,
        key: &[u8],
        (direction, amount): (Direction, u64),
    ) -> Result<i128, Refusal> {
        let operation = match direction {
            Direction::Incr => INCREMENT,
            Direction::Decr => DECREMENT,
        };
        let path = keys::path(bounded(key)?);
        let value = node.requests.stage_and_read(direction, &path, amount)?;
        node.group.push((operation, self.round_began));
        Ok(value)
    }

    fn get(&self, node: &mut CounterHandler, key: &[u8]) -> Result<Option<i128>, Refusal> {
        let value = node.requests.get(&keys::path(bounded(key)?))?;
        node.group.push((READ, self.round_began));
        Ok(value)
    }
}

fn queue(
    transaction: &mut Transaction,
    command: Command,
    arguments: &[&[u8]],
    replies: &mut Replies,
) -> Result<(), Refusal> {
    match command {
        Command::Multi => return Err("Command 'multi' not allowed inside a transaction".into()),
        Command::Watch => return Err("Command 'watch' not allowed inside a transaction".into()),
        _ => transaction.push(command, arguments)?,
    }
    replies.simple("QUEUED");
    Ok(())
}

fn bounded(key: &[u8]) -> Result<&[u8], Refusal> {
    if key.len() > MAX_KEY {
        let message = format!(
            "the key has {} bytes, expected at most {MAX_KEY}",
            key.len()
        );
        return Err(Refusal::Unsupported(message));
    }
    Ok(key)
}

/// Returns the direction and the amount of a command that [counts](Command::is_count).
#[inline]
pub(super) fn parse_count(
    command: Command,
    arguments: &[&[u8]],
) -> Result<(Direction, u64), Refusal> {
    let amount = match command {
        Command::IncrBy => integer(arguments[1])?,
        Command::DecrBy => -integer(arguments[1])?,
        Command::Decr => -1,
        _ => 1,
    };
    let direction = if amount < 0 {
        Direction::Decr
    } else {
        Direction::Incr
    };
    Ok((
        direction,
        u64::try_from(amount.unsigned_abs()).unwrap_or(u64::MAX),
    ))
}

/// Parses a signed 64-bit integer. The wider result can be negated.
pub(super) fn integer(text: &[u8]) -> Result<i128, Refusal> {
    let number: Option<i64> = str::from_utf8(text).ok().and_then(|text| text.parse().ok());
    let number = number.ok_or("value is not an integer or out of range")?;
    Ok(number.into())
}

fn write_value(value: Option<i128>, replies: &mut Replies) {
    match value {
        Some(value) => replies.digits(value),
        None => replies.null(),
    }
}
