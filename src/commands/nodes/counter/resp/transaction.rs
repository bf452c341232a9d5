//! The commands that a client has queued since `MULTI`.

use super::commands::Refusal;
use super::names::Command;

/// The maximum number of commands in a transaction. It bounds the replies of those that count or fail.
const MAX_COMMANDS: usize = 150_000;

/// The maximum size of a transaction's arguments, with their headers.
const MAX_BYTES: usize = 16 << 20;

/// The length in the only header of a command without arguments. Requests are too short for such an argument.
const NO_ARGUMENT: [u8; 3] = [u8::MAX; 3];

/// Describes one argument, in the four bytes that the documented limits allow for it.
#[derive(Clone, Copy, Debug)]
struct Header {
    /// The command, if this is its first argument.
    command: Option<Command>,
    /// The length of the argument, in little-endian order.
    len: [u8; 3],
}

const _: () = assert!(size_of::<Header>() == 4);

#[derive(Debug, Default)]
pub(super) struct Transaction {
    headers: Vec<Header>,
    /// The concatenated arguments of all commands.
    bytes: Vec<u8>,
    /// The number of commands.
    len: usize,
    keys: usize,
    /// The size that [`MAX_BYTES`] limits.
    argument_bytes: usize,
    /// Whether `EXEC` must fail. The queue is then empty.
    is_aborted: bool,
}

impl Transaction {
    /// Queues a command, unless the transaction is aborted.
    pub(super) fn push(&mut self, command: Command, arguments: &[&[u8]]) -> Result<(), Refusal> {
        if self.is_aborted {
            return Ok(());
        }
        let added: usize = arguments.iter().map(|argument| argument.len()).sum();
        let argument_bytes = self.argument_bytes + added + arguments.len() * size_of::<Header>();
        if self.len == MAX_COMMANDS || argument_bytes > MAX_BYTES {
            return Err(Refusal::Unsupported(format!(
                "the transaction exceeds the maximum of {MAX_COMMANDS} commands or {} MiB; nothing was changed",
                MAX_BYTES >> 20
            )));
        }
        self.len += 1;
        self.keys += command.keys(arguments).len();
        self.argument_bytes = argument_bytes;
        reserve(&mut self.bytes, added);
        reserve(&mut self.headers, arguments.len().max(1));
        let mut command = Some(command);
        if arguments.is_empty() {
            self.headers.push(Header {
                command,
                len: NO_ARGUMENT,
            });
        }
        for argument in arguments {
            let [len @ .., _] = (argument.len() as u32).to_le_bytes();
            self.headers.push(Header { command, len });
            self.bytes.extend_from_slice(argument);
            command = None;
        }
        Ok(())
    }

    /// Frees the queue, and makes `EXEC` fail.
    pub(super) fn abort(&mut self) {
        *self = Self {
            is_aborted: true,
            ..Self::default()
        };
    }

    pub(super) fn is_aborted(&self) -> bool {
        self.is_aborted
    }

    pub(super) fn len(&self) -> usize {
        self.len
    }

    /// Returns the number of keys that the commands name, including repeated ones.
    pub(super) fn keys(&self) -> usize {
        self.keys
    }

    /// Returns the size of the queue. It omits spare capacity, which a client can neither know nor avoid.
    pub(super) fn buffered_bytes(&self) -> usize {
        self.headers.len() * size_of::<Header>() + self.bytes.len()
    }

    pub(super) fn commands(&self) -> CommandReader<'_> {
        CommandReader {
            headers: &self.headers,
            bytes: &self.bytes,
            arguments: Vec::new(),
        }
    }
}

/// Reads the commands of a transaction in order.
pub(super) struct CommandReader<'a> {
    headers: &'a [Header],
    bytes: &'a [u8],
    arguments: Vec<&'a [u8]>,
}

impl<'a> CommandReader<'a> {
    /// Returns the next command and its arguments.
    pub(super) fn read(&mut self) -> Option<(Command, &[&'a [u8]])> {
        let mut commands = self.headers.chunk_by(|_, next| next.command.is_none());
        let headers = commands.next()?;
        self.headers = &self.headers[headers.len()..];
        self.arguments.clear();
        for header in headers.iter().filter(|header| header.len != NO_ARGUMENT) {
            let [low, middle, high] = header.len;
            let len = u32::from_le_bytes([low, middle, high, 0]) as usize;
            self.arguments.push(&self.bytes[..len]);
            self.bytes = &self.bytes[len..];
        }
        Some((headers[0].command?, &self.arguments))
    }
}

/// Makes room for `added` items. A large buffer grows by only a quarter, because no limit counts its spare capacity.
fn reserve<T>(buffer: &mut Vec<T>, added: usize) {
    if buffer.capacity() - buffer.len() < added {
        buffer.reserve_exact(added.max(buffer.len() / 4 + 1024 / size_of::<T>()));
    }
}
