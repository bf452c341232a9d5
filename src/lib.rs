// A file of its own, so that `tests/doctests` can run its example.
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
#[cfg(feature = "registry")]
pub use concord_checker::model;
#[cfg(feature = "graphs")]
pub use concord_checker::petgraph;
pub use concord_checker::{Check, Checked, Verdict, checker::Walks, crdt, laws, stateright};
#[cfg(feature = "logs")]
#[doc(inline)]
pub use concord_checker::{conformance, history};
#[cfg(feature = "cli")]
pub use concord_cli::command;
#[cfg(feature = "systems")]
#[doc(hidden)]
pub use concord_goals as goals;
#[cfg(feature = "node")]
#[doc(inline)]
pub use concord_node as node;
#[cfg(feature = "systems")]
#[doc(inline)]
pub use concord_systems as systems;

// Earlier releases documented these paths. They are hidden and not deprecated, because a warning would break programs
// that deny warnings.
#[cfg(not(feature = "systems"))]
#[doc(hidden)]
pub use concord_checker as models;
#[cfg(feature = "distributed")]
#[doc(hidden)]
pub use concord_checker::checker::Process;
#[cfg(feature = "logs")]
#[doc(hidden)]
pub use concord_checker::conformance::{Log, LogLine, Mapping};
#[cfg(feature = "registry")]
#[doc(hidden)]
pub use concord_checker::model_with;
#[doc(hidden)]
pub use concord_checker::{Disk, processes};

/// Runs the command line with your own arguments and output streams, and defines its exit codes.
///
/// A program that uses its own arguments and standard streams calls [`command()`](crate::command()) instead.
#[cfg(feature = "cli")]
pub mod cli {
    #[doc(hidden)]
    pub use concord_cli::command;
    pub use concord_cli::{Console, command_with, exit};

    #[cfg(feature = "systems")]
    pub use crate::commands::{main, run};
}

/// The models that check the six built-in [`systems`].
// Rustdoc ignores `doc(hidden)` on the re-exports of an inlined crate, so this module selects the items to show.
#[cfg(feature = "systems")]
pub mod models {
    #[doc(hidden)]
    pub use concord_models::*;
    #[doc(inline)]
    pub use concord_models::{
        SYSTEMS, broadcast, catalog, causal, counter, invariants, pullsync, scale, stats,
    };
}

/// Proves replicated data types for any number of replicas, operations and values, with an SMT solver.
///
/// Write the type in a [`provable`](prove::provable) module, and run its [`Proof`](prove::Proof), whose page has an
/// example. The manual is `docs/use/code/prove.md`.
#[cfg(feature = "prove")]
pub mod prove {
    #[cfg(feature = "cli")]
    pub use concord_cli::{prove_command as command, prove_command_with as command_with};
    #[cfg(feature = "proofs")]
    pub use concord_proofs::proofs;
    pub use concord_prove::*;
}

/// The counterexamples, statistics and errors that checks return.
///
/// You get these from the methods of [`Checked`], [`crdt::Report`] and [`prove::Report`].
// The name `report` would be ambiguous in a program that imports both `concord::*` and `stateright::*`.
pub mod reports {
    pub use concord_checker::check::Path;
    pub use concord_checker::checker::{
        Assurance, Counterexample, Omission, Rerun, RerunVerdict, Sampling, Saved, SearchError,
        Step,
    };
}
