//! Tests the thread-safe shells under loom, in every interleaving of small cases.
//!
//! The shells' real source files are compiled again here, with loom's primitives in place of the usual ones.

#![allow(unreachable_pub, reason = "modules stand here as they do in a library")]

mod broadcast;
mod catalog;
mod causal;
mod counter;
mod explore;
mod orders;
mod process;
mod pullsync;

mod primitives {
    pub use loom::cell::Cell;
    pub use loom::sync::*;
}

mod small_streams;

#[allow(dead_code, unused_imports, reason = "shells take what they need")]
mod sync;

mod tasks;
