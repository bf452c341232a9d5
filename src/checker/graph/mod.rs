//! State spaces as graphs and drawings.

pub(crate) mod drawing;
mod flowchart;
pub(crate) mod picture;
pub(crate) mod reachable;
