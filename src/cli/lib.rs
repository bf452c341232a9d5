//! A command line for your own models: see [`command()`].
//!
//! Results go to standard output; progress and diagnostics go to standard error.

// Only the console escapes users' text.
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod cases;
mod check;
mod command;
mod console;
mod explore;
mod files;
mod graph;
mod help;
mod history;
mod http;
mod inputs;
mod list;
mod options;
mod page;
mod program;
mod registry;
mod report;
mod rerun;
mod shell;
mod signals;
mod simulate;
mod specification;
mod text;
mod validate;
mod watchdog;

#[cfg(feature = "prove")]
pub use check::prove::{command as prove_command, command_with as prove_command_with};
pub use command::{command, command_with};
pub use console::Console;

/// Building blocks of the `concord` binary. Not part of the public API.
#[doc(hidden)]
pub mod internal {
    #[cfg(feature = "prove")]
    pub use crate::check::prove::Prove;
    pub use crate::check::{Bar, Check, Resume, verdict};
    pub use crate::command::Inspect;
    pub use crate::console::{printable, with_process_console};
    pub use crate::files::{is_stream, write as write_file, write_in_folder};
    pub use crate::http::{Reply, Server};
    pub use crate::list::List;
    pub use crate::options::{
        Allowed, Format, cores, limit_replay_memory, parse_seconds, parse_size,
    };
    pub use crate::program::{EXIT_CODES, execute, refuse, renamed};
    pub use crate::registry::{Registry, Which};
    pub use crate::report::{Page, check_quick};
    pub use crate::shell::{quote, split};
    pub use crate::signals::on_signal;
    pub use crate::simulate::RandomWalks;
    pub use crate::text::{BOLD, GREEN, RED, WRITABLE, YELLOW, counted, grouped, origin, seconds};
}

/// The exit codes that all subcommands share.
pub mod exit {
    /// Every check passed.
    pub const HOLDS: u8 = 0;
    /// A correct model is violated, a seeded bug was not caught, an action never fired, or a trace diverged.
    pub const VIOLATED: u8 = 1;
    /// Wrong usage, or an input that cannot be read.
    pub const USAGE: u8 = 2;
    /// Nothing was violated, but a limit stopped a search early or a trace ends within a line.
    pub const INCONCLUSIVE: u8 = 3;
    /// An internal error in concord.
    pub const INTERNAL: u8 = 70;
    /// Interrupted from the keyboard.
    pub const INTERRUPTED: u8 = 130;
}
