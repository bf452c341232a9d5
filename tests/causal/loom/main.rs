//! The root of the loom tests of `causal`. It provides the names that the shell imports from its own crate's root.

#![allow(unreachable_pub, reason = "modules stand here as they do in a library")]

// With this prefix, `cargo test --test loom causal::` selects these tests.
#[path = "mod.rs"]
mod causal;

use loom_support::{explore, process, sync};
