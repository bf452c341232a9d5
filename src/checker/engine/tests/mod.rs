//! Tests of the search that need its private hooks. The other tests are in `tests/checker`.

#![allow(clippy::unwrap_used, reason = "a test may panic")]

mod defects;
#[path = "../../../../tests/checker/fixtures/mod.rs"]
#[allow(dead_code, reason = "these tests use only a part")]
pub(crate) mod fixtures;
mod lookahead;
mod plan;
