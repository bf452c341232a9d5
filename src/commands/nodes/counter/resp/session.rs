//! The state of a connection, and the commands that clients send when they connect.

use super::commands::{Refusal, integer};
use super::names::shown;
use super::transaction::Transaction;
use crate::adapters::resp::{self, Replies};

/// The release of Redis whose replies the supported commands follow. Some clients select features by it.
pub(super) const REDIS_VERSION: &str = "7.2.0";

/// The maximum length of a name or a pattern, in bytes.
const MAX_TEXT: usize = 256;

pub(super) const NO_PASSWORDS: &str =
    "passwords are not supported; only certificates authenticate clients";

/// The state of one connection.
#[derive(Debug, Default)]
pub(super) struct Session {
    /// The number that `HELLO` reports, from its first call on.
    id: Option<u64>,
    /// The client's name, or nothing.
    pub(super) name: Vec<u8>,
    pub(super) transaction: Option<Transaction>,
    /// Whether a `WATCH` was refused. A client that has pipelined its transaction after it expects a conditional one,
    /// so that transaction must not count.
    pub(super) has_watched: bool,
    /// The number of keys of a deferred request that were loaded into the cache.
    pub(super) prefetched: usize,
}

impl resp::Session for Session {
    fn buffered_bytes(&self) -> usize {
        self.transaction
            .as_ref()
            .map_or(0, Transaction::buffered_bytes)
    }

    fn fail(&mut self) {
        // The client sees errors in place of `QUEUED`, so it expects `EXEC` to fail.
        self.abort_transaction();
    }
}

impl Session {
    /// Makes the `EXEC` of the open transaction fail, if there is one.
    pub(super) fn abort_transaction(&mut self) {
        if let Some(transaction) = &mut self.transaction {
            transaction.abort();
        }
    }

    /// Performs `HELLO`. `last_id` is the latest id that any connection was given.
    pub(super) fn hello(
        &mut self,
        last_id: &mut u64,
        arguments: &[&[u8]],
        replies: &mut Replies,
    ) -> Result<(), Refusal> {
        let is_resp3 = match arguments.first() {
            None => replies.is_resp3,
            Some([b'2']) => false,
            Some([b'3']) => true,
            // Redis takes no other spelling of a number, such as `03`.
            Some(version)
                if integer(version)
                    .is_ok_and(|number| number.to_string().as_bytes() == *version) =>
            {
                return Err(Refusal::Coded("NOPROTO unsupported protocol version"));
            }
            Some(_) => return Err("Protocol version is not an integer or out of range".into()),
        };
        let mut options = arguments.get(1..).unwrap_or_default();
        let mut name = None;
        while let [option, values @ ..] = options {
            match (option.to_ascii_uppercase().as_slice(), values) {
                (b"SETNAME", [value, later @ ..]) => (name, options) = (Some(short(value)?), later),
                (b"AUTH", [_, _, ..]) => return Err(Refusal::unsupported(NO_PASSWORDS)),
                _ => {
                    let parts = [b"Syntax error in HELLO option '", shown(option), b"'"];
                    return Err(Refusal::Invalid(parts.concat()));
                }
            }
        }
        if let Some(name) = name {
            self.name = name.to_vec();
        }
        if self.id.is_none() {
            *last_id += 1;
        }
        replies.is_resp3 = is_resp3;
        replies.map(7);
        for text in ["server", "concord", "version", REDIS_VERSION, "proto"] {
            replies.bulk(text);
        }
        replies.integer(if is_resp3 { 3 } else { 2 });
        replies.bulk("id");
        replies.integer(*self.id.get_or_insert(*last_id));
        for text in ["mode", "standalone", "role", "master", "modules"] {
            replies.bulk(text);
        }
        replies.array(0);
        Ok(())
    }
}

/// Performs `SELECT` for a server with one database.
pub(super) fn select(index: &[u8], replies: &mut Replies) -> Result<(), Refusal> {
    match i32::try_from(integer(index)?) {
        Ok(0) => replies.simple("OK"),
        Ok(_) => return Err("DB index is out of range".into()),
        Err(_) => {
            return Err(
                "value is out of range, value must between -2147483648 and 2147483647".into(),
            );
        }
    }
    Ok(())
}

/// Checks the length of a name or a pattern.
pub(super) fn short(text: &[u8]) -> Result<&[u8], Refusal> {
    if text.len() > MAX_TEXT {
        let message = format!("a name or a pattern may have at most {MAX_TEXT} bytes");
        return Err(Refusal::Unsupported(message));
    }
    Ok(text)
}
