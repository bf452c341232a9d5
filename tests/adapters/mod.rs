//! Black-box tests of the systems that need an adapter or the checker.
//!
//! Helpers that the tests of the cores also use are in `tests/systems`. They are included by path, so they must not
//! contain a test.

mod broadcast;
mod catalog;
mod causal;
mod counter;
#[cfg(unix)]
mod displaced;
mod pullsync;
mod reopening;
mod simulated;
mod stats;
