//! Black-box tests of pullsync.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

mod bits;
mod chunks;
mod epochs;
mod exchange;
mod fuzz;
mod intervals;
mod node;
mod process;
mod puller;
mod saved;
mod server;
mod shell;
mod small;
mod store;
mod traces;
mod versions;
mod wire;

#[path = "../loom/small_streams.rs"]
mod small_streams;
#[path = "../../common/loom/tasks.rs"]
#[allow(dead_code, unreachable_pub, reason = "tests take what they need")]
mod tasks;

// Modules shared with other test crates import these paths from the crate root.
use concord_base::sync;
use concord_pullsync as pullsync;
