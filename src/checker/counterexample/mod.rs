//! Counterexamples: their file format, replay, text and diagrams.

mod breach;
mod cause;
pub(crate) mod explanation;
pub(crate) mod format;
mod itf;
mod matching;
pub(crate) mod mermaid;
pub(crate) mod path;
pub(crate) mod rerun;
pub(crate) mod sequence;
#[cfg(test)]
mod tests;
pub(crate) mod text;
pub(crate) mod walk;
