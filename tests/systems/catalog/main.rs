//! Black-box tests of the catalog.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

mod codec;
mod damage;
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

// Shared with the models, and included by path so that these tests do not build `concord-models`.
#[path = "../../../models/definitions/catalog/store/oracle.rs"]
#[allow(dead_code, unreachable_pub, reason = "the tests use only a part")]
mod store_oracle;
