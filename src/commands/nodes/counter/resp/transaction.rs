//! The commands that a client has queued since `MULTI`.

use super::commands::Refusal;
use super::names::Command;

/// The maximum number of commands in a transaction. It bounds the replies of those that count or fail.
const MAX_COMMANDS: usize = 150_000;

/// The maximum size of a transaction's arguments. It is a power of two, so their buffer grows no larger.
const MAX_BYTES: usize = 16 << 20;

#[derive(Debug, Default)]
pub(super) struct Transaction {
    /// Each command, with the number of its arguments.
    commands: Vec<(Command, u32)>,
    /// The arguments of all commands, each after its length as a `u32`.
    arguments: Vec<u8>,
    /// Whether `EXEC` must fail. The queue is then empty.
    is_aborted: bool,
}

impl Transaction {
    /// Queues a command, unless the transaction is aborted.
    pub(super) fn push(&mut self, command: Command, arguments: &[&[u8]]) -> Result<(), Refusal> {
        if self.is_aborted {
            return Ok(());
        }
        let added: usize = arguments
            .iter()
            .map(|argument| size_of::<u32>() + argument.len())
            .sum();
        let bytes = self.arguments.len() + added;
        if self.commands.len() == MAX_COMMANDS || bytes > MAX_BYTES {
            return Err(Refusal::from(format!(
                "the transaction exceeds the maximum of {MAX_COMMANDS} commands or {} MiB; nothing was changed",
                MAX_BYTES >> 20
            )));
        }
        self.arguments
            .reserve_exact(bytes.next_power_of_two() - self.arguments.len());
        for argument in arguments {
            self.arguments
                .extend_from_slice(&(argument.len() as u32).to_ne_bytes());
            self.arguments.extend_from_slice(argument);
        }
        self.commands.push((command, arguments.len() as u32));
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
        self.commands.len()
    }

    pub(super) fn buffered_bytes(&self) -> usize {
        self.commands.capacity() * size_of::<(Command, u32)>() + self.arguments.capacity()
    }

    /// Calls `run` with each command and its arguments, in order.
    pub(super) fn for_each(&self, mut run: impl FnMut(Command, &[&[u8]])) {
        let mut rest = self.arguments.as_slice();
        let mut arguments = Vec::new();
        for (command, count) in &self.commands {
            arguments.clear();
            for _ in 0..*count {
                let (len, later) = rest
                    .split_first_chunk()
                    .expect("each argument has a length");
                let argument;
                (argument, rest) = later.split_at(u32::from_ne_bytes(*len) as usize);
                arguments.push(argument);
            }
            run(*command, &arguments);
        }
    }
}
