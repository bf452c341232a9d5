//! Models of the six systems. The checker's modules are re-exported from `concord-checker`.
//!
//! The systems' messages, states and transitions are defined in `concord-systems`. A model only instantiates them.
//!
//! # A property that needs fairness
//!
//! If a liveness property holds only under fairness, its model has a variant named `unfair`, in which the property has
//! `Fairness::default()`. A cycle must violate that variant, which shows that the fairness assumption is needed. On the
//! correct model, the same cycle is unfair and therefore violates nothing.

mod assumptions;
pub mod broadcast;
pub mod catalog;
pub mod causal;
pub mod counter;
mod lockstep;
mod merkle;
mod predicates;
mod protobuf;
pub mod pullsync;
pub mod scale;
pub mod stats;
mod subset;
mod violation;

pub use concord_checker::*;

use registry::{Subject, System};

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

/// Boxes models with a summary that names the core that they check.
fn checking(
    summary: &'static str,
    models: impl IntoIterator<Item = check::Named>,
) -> impl Iterator<Item = Box<dyn Subject>> {
    let models = models.into_iter();
    models.map(move |model| model.with_summary(summary).into())
}

/// Names a model with documented properties. `build` returns the correct model of a budget.
fn documented_model<M: checker::Checkable>(
    name: &'static str,
    build: fn(registry::Budget) -> M,
    properties: fn(&M) -> Vec<checker::Stated<M>>,
    variants: Vec<registry::VariantOf<M>>,
) -> check::Named {
    let check = move |budget| check::Check::declared(build(budget)).documented(properties);
    check::erased_model_with(name, check, variants)
}
