//! A command line for your own models: see [`command()`].
//!
//! A binary with subcommands of its own builds a [`program::Program`].
//!
//! Results go to standard output; progress and diagnostics go to standard error.

// Only the console escapes users' text.
#![warn(clippy::print_stdout, clippy::print_stderr)]

mod cases;
pub mod check;
mod command;
pub mod console;
mod explore;
pub mod files;
mod folders;
mod graph;
mod help;
mod history;
pub mod http;
mod inputs;
mod list;
pub mod options;
mod page;
pub mod plot;
pub mod program;
pub mod registry;
pub mod report;
mod rerun;
pub mod shell;
pub mod signals;
pub mod simulate;
mod specification;
pub mod subcommand;
pub mod text;
mod validate;
mod watchdog;

pub use command::{command, command_with};
pub use console::Console;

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
