//! Reads logs, validates them against a model, and checks histories for consistency.

pub mod conformance;
pub mod history;
