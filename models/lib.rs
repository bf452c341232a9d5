//! The registry of the six systems and their models. The checker's modules are re-exported from `concord-checker`.
//!
//! The models are defined in `concord-model-definitions`, which compiles their searches. This crate compiles the code
//! that runs rarely, such as the serializers of their states, and is not optimized.

pub mod broadcast;
pub mod catalog;
pub mod causal;
pub mod counter;
pub mod pullsync;
pub mod stats;

pub use concord_checker::*;
#[doc(inline)]
pub use concord_scale as scale;

use registry::{Precompiled, Subject, System};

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

/// Registers models with a summary that names the core that they check.
fn checking<M: checker::Checkable>(
    summary: &'static str,
    models: impl IntoIterator<Item = Precompiled<M>>,
) -> Vec<Box<dyn Subject>> {
    let named = models.into_iter().map(check::Named::from);
    named
        .map(|model| model.with_summary(summary).into())
        .collect()
}
