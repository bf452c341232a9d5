//! The reference core, `State`, which nodes do not run. It writes one block per change, as upstream does.
//!
//! It reproduces upstream's defects, checks traces, and backs the single-threaded `Counter` adapter.

mod faulty;
mod flush;
pub(super) mod message;
pub(super) mod state;
mod step;
pub(super) mod strategy;
