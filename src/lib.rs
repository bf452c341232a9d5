// A file of its own, so that `tests/manual/doctests` can run its example.
#![doc = include_str!("lib.md")]
#![cfg_attr(
    not(feature = "default"),
    allow(
        rustdoc::broken_intra_doc_links,
        reason = "the documentation links to the items of every feature"
    )
)]

pub mod advanced;
#[cfg(all(feature = "cli", feature = "systems"))]
mod commands;

#[cfg(feature = "nodes")]
#[doc(inline)]
pub use concord_adapters as adapters;
pub use concord_checker::engine::Walks;
#[cfg(feature = "graphs")]
pub use concord_checker::petgraph;
#[cfg(feature = "registry")]
pub use concord_checker::registry::model;
// Without `inline`, `cargo doc --no-deps` has no page for the trait that every model implements.
#[doc(inline)]
pub use concord_checker::stateright;
pub use concord_checker::{Check, Checked, crdt, laws};
#[cfg(feature = "command")]
pub use concord_cli::command;
#[cfg(feature = "logs")]
#[doc(inline)]
pub use concord_logs::history;
#[cfg(feature = "node")]
#[doc(inline)]
pub use concord_node as node;
pub use concord_search::model::Verdict;

/// Runs the command line with your own arguments and output streams, and defines its exit codes.
///
/// A program that uses its own arguments and standard streams calls [`command()`](crate::command()) instead.
#[cfg(feature = "command")]
pub mod cli {
    pub use concord_cli::{Console, command_with, exit};

    #[cfg(all(feature = "cli", feature = "systems"))]
    pub use crate::commands::{main, run};
}

/// Checks the logs of a real system against a model, and generates test cases from the model.
///
/// A [`Specification`](conformance::Specification) validates that a [`Log`](conformance::Log) is a behavior of the model,
/// measures the [`Coverage`](conformance::Coverage) of logs, and generates test [`Cases`](conformance::Cases). The manual
/// is `docs/use/running/logs.md`.
#[cfg(feature = "logs")]
pub mod conformance {
    pub use concord_logs::conformance::{
        Allowed, Cases, Conformance, CounterOutput, Cover, Coverage, Log, LogError, LogLine,
        Mapping, Place, Refusal, Share, Specification, Validated,
    };
}

/// The six built-in replicated systems, each a deterministic state machine.
///
/// Each system is also a crate of its own, such as `concord-counter`, and builds much faster alone. No system uses a
/// clock, thread, file, socket, global or source of randomness. `Generation::random` is only for their callers.
#[cfg(feature = "systems")]
pub mod systems {
    #[doc(inline)]
    pub use concord_base::{machine, map, sync};
    #[doc(inline)]
    pub use {
        concord_broadcast as broadcast, concord_catalog as catalog, concord_causal as causal,
        concord_counter as counter, concord_merkle as merkle, concord_pullsync as pullsync,
        concord_stats as stats,
    };

    /// The verdicts on the systems' traces, and the parts of a trace that their interpreters read and return.
    ///
    /// Each system's module `replay` checks its own traces. `docs/spec/traces.md` defines the format.
    pub mod replay {
        pub use concord_trace::{
            Answer, Args, Defect, Divergence, Exact, Flaw, Integer, Interpreter, Missing, Outcome,
            Reference, Replayed, Vocabulary, replay,
        };
    }
}

/// The models that check the six built-in [`systems`].
#[cfg(any(
    feature = "systems",
    feature = "broadcast",
    feature = "catalog",
    feature = "causal",
    feature = "counter",
    feature = "pullsync"
))]
pub mod models {
    #[doc(inline)]
    pub use concord_models::invariants;
    #[cfg(feature = "systems")]
    #[doc(inline)]
    pub use concord_models::{SYSTEMS, walks};
    #[cfg(feature = "systems")]
    #[doc(inline)]
    pub use concord_scale as scale;
}

/// Proves replicated data types for any number of replicas, operations and values, with an SMT solver.
///
/// Write the type in a [`provable`](prove::provable) module, and run its [`Proof`](prove::Proof), whose page has an
/// example. The manual is `docs/use/code/prove.md`.
#[cfg(feature = "prove")]
pub mod prove {
    #[cfg(feature = "cli")]
    pub use concord_cli::check::prove::{command, command_with};
    #[cfg(feature = "proofs")]
    pub use concord_proofs::proofs;
    pub use concord_prove::*;
}

/// The counterexamples, statistics and errors that checks return.
///
/// You get these from the methods of [`Checked`], [`crdt::Report`] and [`prove::Report`].
// The name `report` would be ambiguous in a program that imports both `concord::*` and `stateright::*`.
pub mod reports {
    pub use concord_checker::Path;
    pub use concord_search::assurance::Assurance;
    pub use concord_search::counterexample::explanation::Saved;
    pub use concord_search::counterexample::format::{Counterexample, Step};
    pub use concord_search::counterexample::rerun::{Rerun, RerunKind, RerunVerdict};
    pub use concord_search::error::SearchError;
    pub use concord_search::omission::Omission;
    pub use concord_search::restriction::Restriction;
    pub use concord_search::sampling::Sampling;
}
