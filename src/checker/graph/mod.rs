//! State spaces as graphs and drawings.

pub(crate) mod drawing;
mod flowchart;
pub(crate) mod picture;
pub(crate) mod reachable;

pub use drawing::{Drawing, Edge, Node};
pub use picture::{Picture, Pictured};
