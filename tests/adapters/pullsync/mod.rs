//! The database and the transport of pullsync.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

mod eviction;
mod storage;
mod transport;
