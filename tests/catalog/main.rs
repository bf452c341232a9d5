//! Black-box tests of the catalog.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

mod codec;
mod disk;
mod durability;
mod durable;
mod engine;
mod fuzz;
mod index;
mod kill;
mod shell;
mod store;
mod summary;
mod traces;
mod watcher;
