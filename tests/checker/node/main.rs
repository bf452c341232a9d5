//! Tests of `concord::node`.

#![allow(clippy::unwrap_used, reason = "a test that panics says what is wrong")]

mod handlers;
mod lease;
mod ticks;
mod twin;
