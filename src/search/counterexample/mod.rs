//! Counterexamples: their file format, replay, text and diagrams.

pub mod abbreviations;
mod breach;
mod cause;
pub mod detached;
pub mod discovery;
pub mod earlier_releases;
pub mod explanation;
pub mod follow;
pub mod format;
mod itf;
mod matching;
pub mod mermaid;
pub mod path;
pub mod rerun;
pub mod sequence;
#[cfg(test)]
mod tests;
pub mod text;
mod ticks;
pub mod walk;
pub mod wrap;
