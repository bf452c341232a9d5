//! A model checker for safety and liveness properties of any [`stateright::Model`].
//!
//! - [`Check`]: the entry point. States properties, fairness and limits, and runs the search.
//! - [`crdt`]: checks a replicated data type on its real code, against convergence and specifications.
//! - [`cluster`]: a model of message-passing nodes with a network, disks, clients and faults.
//! - [`processes`]: memoized search for processes that share memory or a store.
//! - [`laws`]: algebraic laws of merging, delivery and codecs.
//! - [`registry`]: models and their variants by name, for the command.
//!
//! ```
//! use concord_checker::Check;
//! use concord_checker::stateright::{Model, Property};
//!
//! struct BinaryClock;
//!
//! impl Model for BinaryClock {
//!     type State = i8;
//!     type Action = &'static str;
//!
//!     fn init_states(&self) -> Vec<i8> {
//!         vec![0, 1]
//!     }
//!
//!     fn actions(&self, state: &i8, actions: &mut Vec<&'static str>) {
//!         actions.push(if *state == 0 { "high" } else { "low" });
//!     }
//!
//!     fn next_state(&self, _: &i8, action: &'static str) -> Option<i8> {
//!         Some(i8::from(action == "high"))
//!     }
//!
//!     fn properties(&self) -> Vec<Property<Self>> {
//!         vec![Property::always("in [0, 1]", |_, state| (0..=1).contains(state))]
//!     }
//! }
//!
//! let checked = Check::new(BinaryClock)
//!     .always_eventually("ticks", |_, state| *state == 1)
//!     .run();
//! checked.assert_holds();
//! assert_eq!(checked.states(), 2);
//! ```

pub mod actors;
pub mod cluster;
pub mod crdt;
pub mod engine;
#[cfg(feature = "graphs")]
pub mod graph;
pub mod group;
pub mod laws;
pub mod processes;
#[doc(hidden)]
pub mod questions;
#[cfg(feature = "registry")]
pub mod registry;

/// The methods and functions that only concord's own crates call. The crate `concord` does not export them.
pub mod extension {
    pub use crate::cluster::extension::ProtocolExtension;
    pub use crate::cluster::wording::{data_loss_text, link_text};
    pub use crate::crdt::extension::ConvergenceExtension;
    pub use crate::engine::extension::CheckExtension;
}

pub use engine::check::Check;
pub use engine::checked::{Checked, Path};
pub use engine::runnable::Runnable;
#[cfg(feature = "graphs")]
pub use petgraph;
pub use stateright;
