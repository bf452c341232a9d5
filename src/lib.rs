//! A model checker and test harness for replicated systems.
//!
//! concord runs your real code under every order of messages and faults within the bounds that you set. It reports that
//! each property holds within those bounds, or returns a counterexample that you can replay. It also proves data types
//! with an SMT solver, and checks the histories and logs of running systems.
//!
//! # Example
//!
//! In this register, the write that arrives last wins. concord finds two concurrent writes after which the replicas
//! disagree, and prints the steps that lead there.
//!
//! ```
//! use concord::crdt::{Convergence, Replicated};
//!
//! struct Register(u8);
//!
//! impl Replicated for Register {
//!     type Op = u8;
//!     type Message = u8;
//!     type Value = u8;
//!
//!     fn ops(&self, _fresh: char) -> Vec<u8> {
//!         vec![1, 2]
//!     }
//!     fn apply(&mut self, value: &u8) -> Option<u8> {
//!         self.0 = *value;
//!         Some(*value)
//!     }
//!     fn receive(&mut self, value: &u8) {
//!         self.0 = *value;
//!     }
//!     fn value(&self) -> u8 {
//!         self.0
//!     }
//! }
//!
//! let report = Convergence::new(|_| Register(0)).replicas(2).operations(2).run();
//! println!("{report}");
//! assert!(!report.holds());
//! ```
//!
//! # Where to start
//!
//! Choose a check by what you have. The manual is in the repository, and begins at `docs/use/README.md`.
//!
//! | You have | Start with | Page in `docs/use` |
//! |---|---|---|
//! | a replicated data type (CRDT) | [`crdt::Convergence`] | `code/data-type.md` |
//! | nodes that exchange messages | [`node::Nodes`] and [`node::Scenario`] | `code/node.md` |
//! | a data type to prove | [`prove::Proof`] | `code/prove.md` |
//! | any other state machine | [`Check`] | `code/model.md` |
//! | recorded operations of clients | [`history::History`] | `running/histories.md` |
//! | a log and a model of the system | [`Check::observed_by`] and [`conformance`] | `running/logs.md` |
//!
//! To test only a merge function, use [`laws`]. To give your models a command line, pass them to [`command()`].
//!
//! # What a pass means
//!
//! - A property **holds** if a search has found no violation in any execution within the bounds.
//! - A property of nodes is **verified** if a [pair invariant](node::Method) shows it for one fixed cluster. Such an
//!   invariant lists the states that each pair of nodes can be in together.
//! - A property of a data type is **proved** if a solver has shown it by induction, for any number of replicas and
//!   operations.
//!
//! [Random walks](Check::simulate) go beyond the bounds of a search. They can find a violation, but cannot rule one out.
//!
//! # Features
//!
//! All features except `proptest` are enabled by default. With `default-features = false`, the crate builds much faster,
//! and still has [`Check`], [`crdt`] and [`laws`].
//!
//! | Feature | Adds | Implies |
//! |---|---|---|
//! | `node` | [`node`], which checks nodes that exchange messages | `logs` |
//! | `prove` | [`prove`], which proves data types | |
//! | `logs` | [`history`] and [`conformance`] | |
//! | `graphs` | [`Check::graph`] and drawings of state spaces | |
//! | `proptest` | `crdt::schedules`, a proptest strategy | |
//! | `registry` | [`model()`], which names a model for the command line | `logs`, `graphs` |
//! | `cli` | [`command()`], [`cli`] and the binary `concord` | `node`, `registry` |
//! | `distributed` | [`Check::run_distributed`], `--hosts` and `--workers` | |
//! | `systems` | the six built-in [`systems`] and their [`models`] | `registry` |
//! | `nodes` | [`adapters`], and the subcommands that run the built-in systems | `systems` |
//! | `proofs` | [`prove::proofs`] and the subcommand `prove` | `prove`, `systems` |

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
        SYSTEMS, broadcast, catalog, causal, counter, pullsync, scale, stats,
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

    /// Runs the example of `Proof`. Its own crate has no doctests, and cannot name `concord`. The example is a
    /// standalone crate, because `--include-ignored` would pass a merged doctest without running it.
    #[cfg(doctest)]
    #[doc = include_str!("prove/example.md")]
    struct Example;

    #[cfg(doctest)]
    #[doc = include_str!("prove/hidden_methods.md")]
    struct HiddenMethods;
}

/// The counterexamples, statistics and errors that checks return.
///
/// You get these from the methods of [`Checked`], [`crdt::Report`] and [`prove::Report`].
// The name `report` would be ambiguous in a program that imports both `concord::*` and `stateright::*`.
pub mod reports {
    pub use concord_checker::check::Path;
    pub use concord_checker::checker::{
        Assurance, Counterexample, Rerun, RerunVerdict, Sampling, Saved, SearchError, Step,
    };
}

/// The programs of the manual.
#[cfg(doctest)]
mod manual {
    #[doc = include_str!("../docs/use/code/data-type.md")]
    struct DataType;
    #[doc = include_str!("../docs/use/code/model.md")]
    struct Model;
    #[doc = include_str!("../docs/use/code/node.md")]
    struct Node;
    #[doc = include_str!("../docs/use/code/prove.md")]
    struct Prove;
    #[doc = include_str!("../docs/use/code/wrap.md")]
    struct Wrap;
    #[doc = include_str!("../docs/use/reference/specifications.md")]
    struct Specifications;
    #[doc = include_str!("../docs/use/running/histories.md")]
    struct Histories;
    #[doc = include_str!("../docs/use/running/logs.md")]
    struct Logs;
    #[doc = include_str!("../docs/use/start/rust.md")]
    struct Rust;
    #[doc = include_str!("../docs/use/systems/broadcast.md")]
    struct Broadcast;
    #[doc = include_str!("../docs/use/systems/catalog.md")]
    struct Catalog;
    #[doc = include_str!("../docs/use/systems/counter.md")]
    struct Counter;
    #[doc = include_str!("../README.md")]
    struct Readme;
}
