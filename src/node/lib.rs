//! Model-checks nodes that exchange messages, on a real network with crashes and clocks.
//!
//! Implement [`Node`], describe the workload and the faults in a [`Scenario`], and run [`Nodes`]. `concord check --node`
//! has the same engine, options and properties. The manual is `docs/use/nodes.md`.

mod audit;
mod clocks;
mod cluster;
mod consistency;
mod context;
mod diagnostics;
mod executor;
mod json;
mod node;
mod nodes;
mod operations;
mod ordered;
mod properties;
mod scenario;
mod snapshots;
mod step;
mod table;
mod zone;

pub use context::Context;
pub use node::{Key, Node};
pub use nodes::{Model, Nodes, Operation};
pub use scenario::Scenario;

/// The reason why a node cannot be checked.
#[derive(Clone, Debug, thiserror::Error)]
pub enum Error {
    /// The node or the scenario is invalid.
    #[error("{0}")]
    Invalid(String),
    /// The user interrupted the wait for an answer.
    #[error("interrupted")]
    Interrupted,
}

/// The parts of the engine that `concord-foreign` needs. They are not part of the public API.
#[doc(hidden)]
pub mod internal {
    pub use crate::audit::Audit;
    pub use crate::diagnostics::{Diagnostics, Language};
    pub use crate::executor::{Driver, Evaluation, Runtime};
    pub use crate::json::{Json, excerpt};
    pub use crate::ordered::Ordered;
    pub use crate::properties::{Features, Predicate, check};
    pub use crate::scenario::{CrdtOptions, Delivery, SPECIFICATIONS};
    pub use crate::snapshots::Snapshots;
    pub use crate::step::{
        Answer, Event, Failure, Input, MAX_OPTIONS, MAX_OUTPUTS, Status, Timer,
        duration_from_millis,
    };
    pub use crate::table::{NodeState, Reaction, Step, Table, inputs};
}
