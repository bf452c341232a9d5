//! The root of the loom tests of `catalog`. It provides the names that the shell imports from its own crate's root.

#![allow(unreachable_pub, reason = "modules stand here as they do in a library")]

// With this prefix, `cargo test --test loom catalog::` selects these tests.
#[path = "mod.rs"]
mod catalog;

use concord_catalog::*;
use loom_support::{explore, process, sync};
