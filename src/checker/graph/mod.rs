//! State spaces as graphs and drawings.

mod drawing;
mod flowchart;
mod picture;
pub(crate) mod reachable;

pub use drawing::{Drawing, Edge, Node};
pub use picture::{Picture, Pictured, picture};
