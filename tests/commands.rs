//! Runs the unit tests of `src/commands`. As tests of the library, they would make `cargo test` build everything.

#[path = "../src/commands/mod.rs"]
#[allow(
    dead_code,
    unreachable_pub,
    reason = "only the library calls and exports it"
)]
mod commands;

use concord::{adapters, models, systems};
