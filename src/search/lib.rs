//! Searches and walks a model, and replays counterexamples.
//!
//! A search, in memory or on disk, sees a model only as a [`frontier::Frontier`]: fingerprints, action kinds and
//! predicate bits. [`model`] adapts a user's model to that interface.

#![allow(
    rustdoc::private_intra_doc_links,
    reason = "most of this documentation is for contributors"
)]

pub mod actors;
pub(crate) mod ancestry;
pub mod assurance;
pub mod audit;
pub mod bfs;
pub mod breadth_first;
mod cgroup;
pub(crate) mod components;
pub mod containment;
pub mod counterexample;
pub mod cycle;
pub mod defects;
pub mod diagnostics;
pub mod digest;
pub mod disk;
pub mod edges;
pub mod engine;
pub mod error;
mod evidence;
pub mod fairness;
pub mod fingerprint;
pub mod frontier;
mod held;
pub mod identifier;
pub mod invalid;
pub mod limits;
pub mod liveness;
pub mod lookahead;
pub mod memo;
pub mod memory;
pub mod model;
pub mod notes;
pub(crate) mod numbers;
pub mod omission;
pub mod panics;
pub mod pool;
pub(crate) mod predicates;
pub mod progress;
pub mod proof;
pub mod properties;
pub mod readable;
pub mod reads;
pub mod restriction;
pub mod retry;
pub mod sampling;
pub mod signature;
pub mod simulator;
mod size;
pub mod time;
pub(crate) mod values;
pub mod visited;
pub mod walk;
pub mod watch;
