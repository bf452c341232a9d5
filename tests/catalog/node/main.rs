//! The catalog on its database.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

mod damage;
mod disk;
mod durability;
mod growth;
mod kill;
#[path = "../../nodes/adapters/simulated.rs"]
#[allow(dead_code, reason = "each subject uses only a part")]
mod simulated;
mod store;
mod watcher;
