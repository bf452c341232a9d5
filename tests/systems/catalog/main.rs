//! Black-box tests of the catalog.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

mod codec;
mod durable;
mod engine;
mod fuzz;
mod index;
mod route_table;
mod shell;
mod store;
mod summary;
mod traces;
