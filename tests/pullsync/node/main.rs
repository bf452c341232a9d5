//! The database and the transport of pullsync.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

mod eviction;
#[path = "../../nodes/adapters/simulated.rs"]
#[allow(dead_code, reason = "each subject uses only a part")]
mod simulated;
mod storage;
mod transport;
