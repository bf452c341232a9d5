//! Runs checks and simulations, and reports their results.

pub(crate) mod baseline;
pub(crate) mod report;
pub(crate) mod run;
pub(crate) mod shape;
pub(crate) mod simulation;
#[cfg(test)]
mod tests;
