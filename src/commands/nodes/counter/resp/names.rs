//! Finds the command that a request names. A transaction needs this check apart from the command's execution.

use super::commands::Refusal;

/// The length of the longest name of a command or a subcommand.
const MAX_NAME: usize = 7;

/// The maximum number of bytes of a name, and of the arguments, that an error repeats.
const MAX_SHOWN: usize = 128;

/// Stands for any number of arguments.
const MANY: usize = usize::MAX;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Command {
    Incr,
    Decr,
    IncrBy,
    DecrBy,
    Get,
    Mget,
    Exists,
    DbSize,
    Scan,
    Multi,
    Exec,
    Discard,
    Watch,
    Unwatch,
    Ping,
    Echo,
    Info,
    Hello,
    Select,
    Auth,
    ClientSetInfo,
    ClientSetName,
    ClientGetName,
    /// `COMMAND` without a subcommand.
    List,
    /// `COMMAND DOCS`.
    Docs,
    ConfigGet,
    Quit,
    /// A line of an HTTP request.
    Http,
}

impl Command {
    /// Returns those of the command's arguments that are keys.
    pub(super) fn keys<T>(self, arguments: &[T]) -> &[T] {
        match self {
            Self::Get | Self::Mget | Self::Exists => arguments,
            _ if self.is_count() => &arguments[..1],
            _ => &[],
        }
    }

    /// Returns the command of a request, if it has a valid number of arguments. A subcommand is the first argument.
    #[inline]
    pub(super) fn find(name: &[u8], arguments: &[&[u8]]) -> Result<Self, Refusal> {
        let mut buffer = [0; MAX_NAME];
        let (command, counts) = match lowercase(name, &mut buffer) {
            b"incr" => (Self::Incr, 1..=1),
            b"decr" => (Self::Decr, 1..=1),
            b"incrby" => (Self::IncrBy, 2..=2),
            b"decrby" => (Self::DecrBy, 2..=2),
            b"get" => (Self::Get, 1..=1),
            b"mget" => (Self::Mget, 1..=MANY),
            b"exists" => (Self::Exists, 1..=MANY),
            b"dbsize" => (Self::DbSize, 0..=0),
            b"scan" => (Self::Scan, 1..=MANY),
            b"multi" => (Self::Multi, 0..=0),
            // With arguments, it still ends the transaction.
            b"exec" => (Self::Exec, 0..=MANY),
            b"discard" => (Self::Discard, 0..=0),
            b"watch" => (Self::Watch, 1..=MANY),
            b"unwatch" => (Self::Unwatch, 0..=0),
            // As in Redis, a transaction queues it even with too many arguments.
            b"ping" => (Self::Ping, 0..=MANY),
            b"echo" => (Self::Echo, 1..=1),
            b"info" => (Self::Info, 0..=MANY),
            b"hello" => (Self::Hello, 0..=MANY),
            b"select" => (Self::Select, 1..=1),
            b"auth" => (Self::Auth, 1..=MANY),
            b"quit" => (Self::Quit, 0..=MANY),
            b"post" | b"host:" => (Self::Http, 0..=MANY),
            b"command" if arguments.is_empty() => (Self::List, 0..=0),
            name @ (b"client" | b"command" | b"config") => {
                return Self::find_subcommand(name, arguments);
            }
            _ => return Err(unknown(name, arguments)),
        };
        if !counts.contains(&arguments.len()) {
            return Err(Refusal::arity(name));
        }
        Ok(command)
    }

    /// Like [`Self::find`], for a command with subcommands, whose `name` is in lower case.
    fn find_subcommand(name: &[u8], arguments: &[&[u8]]) -> Result<Self, Refusal> {
        let Some((subcommand, arguments)) = arguments.split_first() else {
            return Err(Refusal::arity(name));
        };
        let mut buffer = [0; MAX_NAME];
        let (command, counts) = match (name, lowercase(subcommand, &mut buffer)) {
            (b"client", b"setinfo") => (Self::ClientSetInfo, 2..=2),
            (b"client", b"setname") => (Self::ClientSetName, 1..=1),
            (b"client", b"getname") => (Self::ClientGetName, 0..=0),
            (b"command", b"docs") => (Self::Docs, 0..=MANY),
            (b"config", b"get") => (Self::ConfigGet, 0..=MANY),
            _ => {
                let name = name.to_ascii_uppercase();
                let parts = [
                    b"unknown subcommand '",
                    shown(subcommand),
                    b"'. Try ",
                    &name,
                    b" HELP.",
                ];
                return Err(Refusal::Invalid(parts.concat()));
            }
        };
        if !counts.contains(&arguments.len()) {
            return Err(Refusal::arity(&[name, b"|", subcommand].concat()));
        }
        Ok(command)
    }

    pub(super) fn is_count(self) -> bool {
        matches!(self, Self::Incr | Self::Decr | Self::IncrBy | Self::DecrBy)
    }
}

/// Returns a name in lower case, or unchanged if it is too long to be known.
#[inline]
fn lowercase<'a>(name: &'a [u8], buffer: &'a mut [u8; MAX_NAME]) -> &'a [u8] {
    let Some(lower) = buffer.get_mut(..name.len()) else {
        return name;
    };
    lower.copy_from_slice(name);
    lower.make_ascii_lowercase();
    lower
}

/// Returns the start of an argument that an error repeats. As in Redis, it ends before a zero byte.
pub(super) fn shown(text: &[u8]) -> &[u8] {
    let len = text
        .iter()
        .take(MAX_SHOWN)
        .take_while(|byte| **byte != 0)
        .count();
    &text[..len]
}

#[cold]
fn unknown(name: &[u8], arguments: &[&[u8]]) -> Refusal {
    let mut list = Vec::new();
    for argument in arguments {
        let room = MAX_SHOWN.saturating_sub(list.len());
        if room == 0 {
            break;
        }
        list.push(b'\'');
        list.extend(shown(argument).iter().take(room));
        list.extend(b"' ");
    }
    let parts = [
        b"unknown command '",
        shown(name),
        b"', with args beginning with: ",
        &list,
    ];
    Refusal::Invalid(parts.concat())
}
