//! The harness of the built-in models: worlds, views, questions, and the descriptions of violations.
//!
//! Each subject has a crate of models, which instantiates the messages, states and transitions of the subject's core.
//!
//! Such a crate is optimized, so it compiles only the code that searches and replays run. It returns each model as a
//! [`Precompiled`] value, and the functions that register these values are `#[inline]`, so that the unoptimized
//! `concord-models` compiles the rest. So is the constructor of a model with a very small search, because optimizing
//! its code would take longer than it saves.
//!
//! # A property that needs fairness
//!
//! If a liveness property holds only under fairness, its model has a variant named `unfair`, in which the property has
//! `Fairness::default()`. A cycle must violate that variant, which shows that the fairness assumption is needed. On the
//! correct model, the same cycle is unfair and therefore violates nothing. A [`world`] has no such variant, because
//! it may stop in any state that fairness does not rule out.

pub mod assumptions;
pub mod comparisons;
pub mod entry;
pub mod lockstep;
pub mod mismatch;
pub mod predicates;
pub mod questions;
pub mod rounds;
pub mod shared;
pub mod story;
pub mod view;
pub mod violation;
pub mod world;

use concord_checker::Check;
use concord_checker::registry::{Budget, Precompiled, VariantOf};
use concord_search::invalid::ENDLESS;
use concord_search::model::{Checkable, Stated};

/// Names a model with documented properties. `build` returns the correct model of a budget.
pub fn documented_model<M: Checkable>(
    name: &'static str,
    build: fn(Budget) -> M,
    properties: fn(&M) -> Vec<Stated<M>>,
    variants: Vec<VariantOf<M>>,
) -> Precompiled<M> {
    let check = move |budget| Check::precompiled(build(budget)).documented(properties);
    Precompiled::new(name, check, variants)
}
