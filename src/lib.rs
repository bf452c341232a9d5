//! concord: model-checks, property-tests, benchmarks and replays deterministic implementations of
//! replicated systems. This crate re-exports the parts, and [`cli`] is the `concord` command over
//! them.

mod commands;
mod criterion_home;
pub mod goals;

pub use cli::command;
pub use concord_adapters as adapters;
pub use concord_models as models;
pub use concord_models::check::{Check, Checked, model};
pub use concord_models::checker::{Disk, Process, Verdict};
pub use concord_models::conformance::{Log, Mapping};
pub use concord_models::{petgraph, stateright};
pub use concord_systems as systems;

/// The `concord` command, over the built-in systems or your own models.
pub mod cli {
    pub use concord_cli::{Console, command, command_with, exit};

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
    #[doc = include_str!("../docs/use/library.md")]
    struct Library;
    #[doc = include_str!("../docs/use/logs.md")]
    struct Logs;
    #[doc = include_str!("../docs/use/pullsync.md")]
    struct Pullsync;
}
