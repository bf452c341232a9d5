//! Black-box tests of the catalog.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

mod codec;
mod durable;
mod fuzz;
mod index;
mod route_table;
mod saved;
mod shell;
mod store;
mod summary;
mod traces;

use std::num::NonZeroU64;

use concord_catalog::EngineOptions;

fn with_default_route() -> EngineOptions {
    EngineOptions {
        default_route: true,
        ..EngineOptions::default()
    }
}

/// Returns the options of an empty engine that splits at this load, or never if it is 0.
fn splitting_at(threshold: u64) -> EngineOptions {
    EngineOptions {
        split_threshold: NonZeroU64::new(threshold),
        ..EngineOptions::default()
    }
}

/// Reads a parent or a split timestamp as records have it.
fn unless_zero(stored: u64) -> Option<u64> {
    (stored != 0).then_some(stored)
}
