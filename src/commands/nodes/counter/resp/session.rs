//! The commands that concern a connection or the server, which clients send when they connect.

use super::commands::{Refusal, Service, integer};
use super::keys::matches;
use crate::adapters::Durability;
use crate::adapters::resp::Replies;
use crate::commands::nodes::counter::requests::CounterHandler;

/// The release of Redis whose replies the supported commands follow. Some clients select features by it.
const REDIS_VERSION: &str = "7.2.0";

/// The maximum length of a name or a pattern, in bytes.
const MAX_TEXT: usize = 256;

const NO_TRANSACTIONS: &str =
    "transactions are not supported, and nothing was changed; send a pipeline without MULTI";

const NO_PASSWORDS: &str = "passwords are not supported; only certificates authenticate clients";

/// The state of one connection.
#[derive(Debug, Default)]
pub(super) struct Session {
    name: Option<Vec<u8>>,
    /// Whether the client believes that its commands are being queued for a transaction.
    is_in_transaction: bool,
}

impl Session {
    /// Refuses `MULTI` and every command up to its end, so that a client's failed transaction counts nothing.
    #[inline]
    pub(super) fn admit(&mut self, name: &[u8]) -> Result<(), Refusal> {
        if !self.is_in_transaction && name != b"MULTI" {
            return Ok(());
        }
        self.is_in_transaction = !matches!(name, b"EXEC" | b"DISCARD");
        Err(NO_TRANSACTIONS.into())
    }

    /// Performs a command, whose name is in upper case.
    pub(super) fn run(
        &mut self,
        service: &Service,
        node: &CounterHandler,
        (name, arguments): (&[u8], &[&[u8]]),
        replies: &mut Replies,
    ) -> Result<(), Refusal> {
        let subcommand = arguments.first().map(|name| name.to_ascii_uppercase());
        match (name, subcommand.as_deref(), arguments) {
            (b"PING", None, _) => replies.simple("PONG"),
            (b"PING" | b"ECHO", _, [message]) => replies.bulk(message),
            (b"INFO", ..) => replies.bulk(info(service, node, arguments)),
            (b"HELLO", ..) => self.hello(arguments, replies)?,
            (b"SELECT", _, [index]) if integer(index)? == 0 => replies.simple("OK"),
            (b"SELECT", _, [_]) => return Err("DB index is out of range".into()),
            (b"AUTH", ..) => return Err(NO_PASSWORDS.into()),
            (b"CLIENT", Some(b"SETINFO"), [_, _, _]) => replies.simple("OK"),
            (b"CLIENT", Some(b"SETNAME"), [_, name]) => {
                self.name = Some(short(name)?.to_vec());
                replies.simple("OK");
            }
            (b"CLIENT", Some(b"GETNAME"), [_]) => match &self.name {
                Some(name) => replies.bulk(name),
                None => replies.null(),
            },
            (b"COMMAND", None, _) => replies.array(0),
            (b"COMMAND", Some(b"DOCS"), _) => replies.map(0),
            (b"CONFIG", Some(b"GET"), [_, patterns @ ..]) => config(service, patterns, replies)?,
            (b"QUIT", ..) => {
                replies.simple("OK");
                replies.close();
            }
            // A web page can make a browser send an HTTP request to a loopback address, with commands in its body.
            (b"POST" | b"HOST:", ..) => {
                replies.close();
                return Err("this is not an HTTP server".into());
            }
            (b"PING" | b"ECHO" | b"SELECT", ..) => return Err(Refusal::Arity),
            (b"CLIENT" | b"COMMAND" | b"CONFIG", subcommand, _) => {
                let subcommand = shown(subcommand.unwrap_or_default());
                let message = format!("unknown subcommand '{subcommand}' of '{}'", shown(name));
                return Err(Refusal::Invalid(message));
            }
            _ => {
                return Err(Refusal::Invalid(format!(
                    "unknown command '{}'; a counter supports INCR, INCRBY, DECR, DECRBY, GET, MGET, SCAN, PING and INFO",
                    shown(name)
                )));
            }
        }
        Ok(())
    }

    fn hello(&mut self, arguments: &[&[u8]], replies: &mut Replies) -> Result<(), Refusal> {
        let is_resp3 = match arguments.first() {
            None => replies.is_resp3,
            Some([b'2']) => false,
            Some([b'3']) => true,
            Some(_) => {
                replies.error("NOPROTO unsupported protocol version");
                return Ok(());
            }
        };
        match arguments {
            [] | [_] => {}
            [_, option, name] if option.eq_ignore_ascii_case(b"SETNAME") => {
                self.name = Some(short(name)?.to_vec());
            }
            [_, option, ..] if option.eq_ignore_ascii_case(b"AUTH") => {
                return Err(NO_PASSWORDS.into());
            }
            _ => return Err("syntax error".into()),
        }
        replies.is_resp3 = is_resp3;
        let texts = [
            ("server", "concord"),
            ("version", REDIS_VERSION),
            ("mode", "standalone"),
            ("role", "master"),
        ];
        replies.map(texts.len() + 2);
        for (field, text) in texts {
            replies.bulk(field);
            replies.bulk(text);
        }
        replies.bulk("proto");
        replies.integer(if is_resp3 { 3 } else { 2 });
        replies.bulk("modules");
        replies.array(0);
        Ok(())
    }
}

/// Checks the length of a name or a pattern.
pub(super) fn short(text: &[u8]) -> Result<&[u8], Refusal> {
    if text.len() > MAX_TEXT {
        let message = format!("a name or a pattern may have at most {MAX_TEXT} bytes");
        return Err(Refusal::Invalid(message));
    }
    Ok(text)
}

fn shown(name: &[u8]) -> String {
    name[..name.len().min(64)].escape_ascii().to_string()
}

/// Replies with the settings that match a pattern, under the names that Redis has for them.
fn config(service: &Service, patterns: &[&[u8]], replies: &mut Replies) -> Result<(), Refusal> {
    let sync = match service.durability {
        Durability::EachIncrement => "always",
        Durability::Every(_) => "everysec",
        Durability::OnDemand => "no",
    };
    let max_clients = service.max_clients.to_string();
    let mut settings = vec![
        ("appendfsync", sync),
        ("appendonly", "yes"),
        ("databases", "1"),
        ("maxclients", &max_clients),
        ("save", ""),
    ];
    for pattern in patterns {
        short(pattern)?;
    }
    settings.retain(|(name, _)| {
        let mut patterns = patterns.iter();
        patterns.any(|pattern| matches(&pattern.to_ascii_lowercase(), name.as_bytes()))
    });
    replies.map(settings.len());
    for (name, value) in settings {
        replies.bulk(name);
        replies.bulk(value);
    }
    Ok(())
}

/// Returns the requested sections of `INFO`, by default all.
fn info(service: &Service, node: &CounterHandler, requested: &[&[u8]]) -> String {
    let status = node.counter.status();
    let sections = [
        (
            "Server",
            format!(
                "redis_version:{REDIS_VERSION}\nredis_mode:standalone\nserver_name:concord\nconcord_version:{}\n\
                 process_id:{}\nuptime_in_seconds:{}\n",
                env!("CARGO_PKG_VERSION"),
                std::process::id(),
                service.started.elapsed().as_secs(),
            ),
        ),
        (
            "Clients",
            format!(
                "connected_clients:{}\nmaxclients:{}\n",
                service.clients, service.max_clients
            ),
        ),
        ("Persistence", "loading:0\naof_enabled:1\n".to_owned()),
        (
            "Stats",
            format!("total_commands_processed:{}\n", service.commands),
        ),
        (
            "Replication",
            format!(
                "role:master\nconnected_peers:{}\ncomplete:{}\nrepairing:{}\n",
                status.peers.len(),
                u8::from(status.is_complete),
                u8::from(status.is_repairing),
            ),
        ),
    ];
    let is_requested = |section: &str| {
        let names = [section, "all", "default", "everything"];
        let is_named = |given: &&[u8]| {
            names
                .iter()
                .any(|name| name.as_bytes().eq_ignore_ascii_case(given))
        };
        requested.is_empty() || requested.iter().any(is_named)
    };
    let sections = sections.iter().filter(|(name, _)| is_requested(name));
    let texts = sections.map(|(name, fields)| format!("# {name}\n{fields}"));
    Vec::from_iter(texts).join("\n").replace('\n', "\r\n")
}
