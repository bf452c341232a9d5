//! Models of the six systems. The checker's modules are re-exported from `concord-checker`.
//!
//! Deliberately absent: messages, states and transitions of any system. Those live in
//! `concord-systems`, and a model instantiates them.
//!
//! # A property that needs fairness
//!
//! A liveness property that holds only because some kinds of action are fair is accompanied by a
//! variant named `unfair`: the same model, whose claim carries `Fairness::default()`. The variant
//! must be violated by a cycle, so that the fairness is known to matter and not to be decoration.
//! The cycle, executed on the correct model, violates nothing, since there it is not fair.

pub mod broadcast;
pub mod catalog;
pub mod causal;
pub mod counter;
mod lockstep;
mod merkle;
mod predicates;
mod protobuf;
pub mod pullsync;
pub mod scale;
pub mod stats;
mod subset;
mod violation;

pub use concord_checker::*;

use registry::System;

/// Every system, in the order of reports.
// Each `SYSTEM` names functions. A closure in a constant is compiled again by every crate that uses the constant.
pub const SYSTEMS: &[System] = &[
    counter::SYSTEM,
    stats::SYSTEM,
    broadcast::SYSTEM,
    causal::SYSTEM,
    pullsync::SYSTEM,
    catalog::SYSTEM,
];
