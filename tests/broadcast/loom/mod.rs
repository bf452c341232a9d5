//! Tests the broadcaster's shell under loom: the scenarios of spec 5, their seeded bugs, and whether their outcomes
//! match the model.

pub use concord_broadcast::*;

// These instrumented types replace the production ones, here and inside the shell.
#[allow(unused_imports, reason = "tests take what they need")]
pub use shell::{Broadcaster, Inbox, PubSub};

#[path = "../../../src/systems/broadcast/shell.rs"]
#[allow(dead_code, reason = "tests take what they need")]
pub mod shell;

#[path = "../../../models/broadcast/scenarios.rs"]
#[allow(dead_code, reason = "tests take what they need")]
mod scenarios;

// The shell takes its calls from this module, which shadows the core's.
pub mod call;
mod cases;
mod checks;
mod dropped;
mod faults;
mod mutex;
mod plain;
mod reentry;
mod run;
mod setting;
mod waits;
mod wakes;
