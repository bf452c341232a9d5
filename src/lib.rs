//! A model checker and test harness for replicated systems.
//!
//! concord runs your real code under every order of messages and faults within given bounds. It either proves a property for
//! those bounds, or returns a shortest counterexample.
//!
//! # Example
//!
//! Two threads increment a counter by a separate read and write. The check finds the lost update:
//!
//! ```
//! use concord::stateright::Model;
//! use concord::{Check, Verdict};
//!
//! struct Race;
//!
//! #[derive(Clone, Debug, Default, Hash, PartialEq)]
//! struct State {
//!     counter: u8,
//!     read: [Option<u8>; 2],
//!     is_done: [bool; 2],
//! }
//!
//! impl Model for Race {
//!     type State = State;
//!     /// The thread that takes a step.
//!     type Action = usize;
//!
//!     fn init_states(&self) -> Vec<State> {
//!         vec![State::default()]
//!     }
//!
//!     fn actions(&self, state: &State, threads: &mut Vec<usize>) {
//!         threads.extend((0..2).filter(|thread| !state.is_done[*thread]));
//!     }
//!
//!     fn next_state(&self, state: &State, thread: usize) -> Option<State> {
//!         let mut next = state.clone();
//!         match state.read[thread] {
//!             None => next.read[thread] = Some(state.counter),
//!             Some(value) => (next.counter, next.is_done[thread]) = (value + 1, true),
//!         }
//!         Some(next)
//!     }
//! }
//!
//! let checked = Check::new(Race)
//!     .always("no_lost_update", |_, state| state.is_done != [true; 2] || state.counter == 2)
//!     .explains(|_, state| format!("expected 2, but the counter is {}", state.counter))
//!     .run();
//! assert_eq!(checked.verdict("no_lost_update"), Verdict::Violated);
//! assert_eq!(checked.steps("no_lost_update"), Some(4));
//! println!("{checked}");
//! ```
//!
//! # Where to start
//!
//! | to check | use |
//! |---|---|
//! | a CRDT, on every small history | [`crdt::Replicated`] and [`crdt::Convergence`] |
//! | a CRDT, for any number of replicas, operations and values | the module `prove` |
//! | nodes that exchange messages, under crashes and losses | `node::Node` |
//! | safety and liveness of any state machine | [`Check`], on a [`stateright::Model`] |
//! | algebraic laws of a merge function | [`models::laws`] |
//! | the log of a real system against a model | `Check::observed_by`, and the module `conformance` |
//! | recorded client operations for linearizability | the module `history` |
//!
//! `command` gives your models a command line with reports, random walks and a page in the browser. The modules `systems`
//! and `adapters` hold six replicated systems that concord checks, and `models` holds their models. The manual is in the
//! folder `docs/use`.
//!
//! # Features
//!
//! All but `proptest` are enabled by default. Without any, the crate provides [`Check`], [`crdt`] and the checker.
//!
//! | feature | adds |
//! |---|---|
//! | `cli` | `command` and the binary; with `systems`, also `cli::main` and `cli::run` |
//! | `node` | `node`, which checks nodes that exchange messages; implied by `cli` |
//! | `prove` | `prove`; with `cli`, also `prove::command` |
//! | `proofs` | the proofs of the built-in systems, and the subcommand `prove`; implies `prove` and `systems` |
//! | `systems` | the six built-in systems, their models, and `goals` |
//! | `nodes` | `adapters`, and the subcommands that run nodes; implies `systems` |
//! | `distributed` | `Process`, `--hosts` and `--workers` |
//! | `logs`, `graphs` | log validation and `history`; state graphs and drawings |
//! | `proptest` | CRDT schedules as a proptest strategy |
//! | `registry` | `model`, `logs` and `graphs`; implied by `cli` and `systems` |

#[cfg(all(feature = "cli", feature = "systems"))]
mod commands;
#[cfg(feature = "systems")]
mod criterion_home;
#[cfg(feature = "systems")]
pub mod goals;

#[cfg(feature = "cli")]
pub use cli::command;
#[cfg(feature = "nodes")]
pub use concord_adapters as adapters;
#[cfg(not(feature = "systems"))]
pub use concord_checker as models;
#[cfg(feature = "distributed")]
pub use concord_checker::checker::Process;
#[cfg(feature = "logs")]
pub use concord_checker::conformance::{self, Log, LogLine, Mapping};
#[cfg(feature = "logs")]
pub use concord_checker::history;
#[cfg(feature = "graphs")]
pub use concord_checker::petgraph;
pub use concord_checker::{Check, Checked, Disk, Verdict, crdt, processes, stateright};
#[cfg(feature = "registry")]
pub use concord_checker::{model, model_with};
#[cfg(feature = "systems")]
pub use concord_models as models;
#[cfg(feature = "node")]
pub use concord_node as node;
#[cfg(feature = "systems")]
pub use concord_systems as systems;

/// The `concord` command, over the built-in systems or your own models.
#[cfg(feature = "cli")]
pub mod cli {
    pub use concord_cli::{Console, command, command_with, exit};

    #[cfg(feature = "systems")]
    pub use crate::commands::{main, run};
}

/// Proves replicated data types for any number of replicas, operations and values, with an SMT solver.
///
/// Write the type in a [`provable`](prove::provable) module, and run its [`Proof`](prove::Proof). The manual is
/// `docs/use/proving.md`.
#[cfg(feature = "prove")]
pub mod prove {
    #[cfg(feature = "cli")]
    pub use concord_cli::{prove_command as command, prove_command_with as command_with};
    #[cfg(feature = "proofs")]
    pub use concord_proofs::proofs;
    pub use concord_prove::*;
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
