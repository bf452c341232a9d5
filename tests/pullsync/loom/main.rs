//! The root of the loom tests of `pullsync`. It provides the names that the shell imports from its own crate's root.

#![allow(unreachable_pub, reason = "modules stand here as they do in a library")]

// With this prefix, `cargo test --test loom pullsync::` selects these tests.
#[path = "mod.rs"]
mod pullsync;
mod small_streams;

use concord_pullsync::*;
use loom_support::{explore, sync, tasks};
