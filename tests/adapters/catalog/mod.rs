//! The catalog on its database.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

mod damage;
mod disk;
mod durability;
mod growth;
mod kill;
mod store;
mod watcher;
