//! The registry of the six systems and their models.
//!
//! The models are defined in `concord-model-definitions`, which compiles their searches. This crate compiles the code
//! that runs rarely, such as the serializers of their states, and is not optimized.

#[cfg(feature = "all")]
pub mod broadcast;
#[cfg(feature = "all")]
pub mod catalog;
#[cfg(feature = "all")]
pub mod causal;
#[cfg(feature = "all")]
pub mod counter;
pub mod invariants;
#[cfg(feature = "all")]
pub mod pullsync;
#[cfg(feature = "all")]
pub mod stats;
#[cfg(feature = "all")]
mod systems;

#[cfg(feature = "all")]
#[doc(inline)]
pub use concord_scale as scale;
#[cfg(feature = "all")]
pub use systems::{SYSTEMS, walks};

use concord_model_definitions as definitions;

const WALKS: &str =
    "Checks the current core at realistic sizes, by random walks instead of a search.";
