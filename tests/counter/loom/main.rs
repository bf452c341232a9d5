//! The root of the loom tests of `counter`. It provides the names that the shell imports from its own crate's root.

#![allow(unreachable_pub, reason = "modules stand here as they do in a library")]

// With this prefix, `cargo test --test loom counter::` selects these tests.
#[path = "mod.rs"]
mod counter;
mod orders;
#[path = "../../../src/systems/counter/path.rs"]
mod path;

use concord_counter::*;
use loom_support::{explore, process, sync};
