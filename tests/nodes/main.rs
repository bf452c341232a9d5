//! Tests of nodes that run as processes of the `concord` command.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod causal;
mod counter;
#[cfg(unix)]
mod operations;
mod pullsync;
