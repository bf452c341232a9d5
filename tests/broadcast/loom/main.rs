//! The root of the loom tests of `broadcast`. It provides the names that the shell imports from its own crate's root.

#![allow(unreachable_pub, reason = "modules stand here as they do in a library")]

// With this prefix, `cargo test --test loom broadcast::` selects these tests.
#[path = "mod.rs"]
mod broadcast;

use broadcast::*;
use loom_support::{explore, process, sync, tasks};
