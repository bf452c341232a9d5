//! Runs the tests in the five models' files, and tests the command.

#[path = "../broadcast.rs"]
pub mod broadcast;
#[path = "../catalog.rs"]
pub mod catalog;
#[path = "../causal.rs"]
pub mod causal;
#[path = "../counter.rs"]
pub mod counter;
#[path = "../pullsync.rs"]
pub mod pullsync;

#[path = "../command/bounded.rs"]
mod bounded;
mod command;
mod copies;
#[path = "../command/explorer.rs"]
mod explorer;
#[path = "../command/report.rs"]
mod report;
mod verdicts;
