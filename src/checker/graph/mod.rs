//! State spaces as graphs and drawings.

pub(crate) mod drawing;
pub(crate) mod picture;
pub(crate) mod reachable;
