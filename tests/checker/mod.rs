//! Tests of the checker through its public API.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod cluster;
mod engine;
mod fixtures;
mod history;
mod processes;
