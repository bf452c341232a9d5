//! Tests of `concord::node`.

#![allow(clippy::unwrap_used, reason = "a test that panics says what is wrong")]

mod audit;
mod clients;
mod connections;
#[path = "../command/console.rs"]
mod console;
mod empty;
mod findings;
mod generations;
mod growth;
mod handlers;
mod lease;
mod livelocks;
mod pairs;
mod preemptions;
mod questions;
mod reduction;
mod rerun;
mod restrictions;
mod scripts;
mod sightings;
mod simulate;
mod sources;
mod stalls;
mod ticks;
mod toy;
mod twin;
mod values;
mod walks;

use concord_checker::registry::Named;

#[track_caller]
fn command(models: Vec<Named>, arguments: &str, code: u8) -> String {
    console::run_command("nodes", models, arguments, code)
}
