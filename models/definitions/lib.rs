//! The definitions of the built-in models: their workloads, transitions, properties and variants.
//!
//! The systems' messages, states and transitions are defined in their own crates. A model only instantiates them.
//!
//! This crate is optimized, so it compiles only the code that searches and replays run: it returns each model as a
//! [`Precompiled`] value, and `concord-models` compiles the rest. Use the models through that crate.
//!
//! The constructor of a model with a very small search is `#[inline]`, so that `concord-models` compiles its generic code
//! as well. Optimizing that code would take longer than it saves.
//!
//! # A property that needs fairness
//!
//! If a liveness property holds only under fairness, its model has a variant named `unfair`, in which the property has
//! `Fairness::default()`. A cycle must violate that variant, which shows that the fairness assumption is needed. On the
//! correct model, the same cycle is unfair and therefore violates nothing. A [`world`] has no such variant, because
//! it may stop in any state that fairness does not rule out.

#![cfg_attr(
    not(feature = "all"),
    allow(
        dead_code,
        unreachable_pub,
        unused_imports,
        unused_macros,
        reason = "the subjects share their helpers"
    )
)]

#[cfg(feature = "all")]
mod assumptions;
#[cfg(feature = "broadcast")]
pub mod broadcast;
#[cfg(feature = "catalog")]
pub mod catalog;
#[cfg(feature = "causal")]
pub mod causal;
mod comparisons;
#[cfg(feature = "counter")]
pub mod counter;
#[cfg(feature = "all")]
mod lockstep;
#[cfg(feature = "all")]
mod merkle;
#[cfg(feature = "all")]
mod mismatch;
mod predicates;
#[cfg(feature = "pullsync")]
pub mod pullsync;
#[cfg(feature = "all")]
pub mod replay;
mod rounds;
mod shared;
#[cfg(feature = "all")]
pub mod stats;
mod story;
pub mod view;
mod violation;
pub mod world;

use concord_checker::Check;
use concord_checker::registry::{Budget, Precompiled, VariantOf};
use concord_search::invalid::ENDLESS;
use concord_search::model::{Checkable, Stated};

/// Names a model with documented properties. `build` returns the correct model of a budget.
fn documented_model<M: Checkable>(
    name: &'static str,
    build: fn(Budget) -> M,
    properties: fn(&M) -> Vec<Stated<M>>,
    variants: Vec<VariantOf<M>>,
) -> Precompiled<M> {
    let check = move |budget| Check::precompiled(build(budget)).documented(properties);
    Precompiled::new(name, check, variants)
}
