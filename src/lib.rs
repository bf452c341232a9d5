//! concord: model-checks, property-tests, benchmarks and replays deterministic implementations of
//! replicated systems. This crate re-exports the parts, and `cli` is the `concord` command over
//! them.
//!
//! # Features
//!
//! All but `proptest` are enabled by default. Without any, the crate provides [`Check`], [`crdt`] and the checker.
//!
//! | feature | adds |
//! |---|---|
//! | `cli` | `command`; with `systems`, also `cli::main`, `cli::run` and the binary |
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
#[cfg(feature = "systems")]
pub use concord_systems as systems;

/// The `concord` command, over the built-in systems or your own models.
#[cfg(feature = "cli")]
pub mod cli {
    pub use concord_cli::{Console, command, command_with, exit};

    #[cfg(feature = "systems")]
    pub use crate::commands::{main, run};
}

/// The programs of the manual.
#[cfg(doctest)]
mod manual {
    #[doc = include_str!("../docs/use/broadcast.md")]
    struct Broadcast;
    #[doc = include_str!("../docs/use/catalog.md")]
    struct Catalog;
    #[doc = include_str!("../docs/use/counter.md")]
    struct Counter;
    #[doc = include_str!("../docs/use/crdts.md")]
    struct Crdts;
    #[doc = include_str!("../docs/use/histories.md")]
    struct Histories;
    #[doc = include_str!("../docs/use/library.md")]
    struct Library;
    #[doc = include_str!("../docs/use/logs.md")]
    struct Logs;
    #[doc = include_str!("../docs/use/pullsync.md")]
    struct Pullsync;
    #[doc = include_str!("../README.md")]
    struct Readme;
}
