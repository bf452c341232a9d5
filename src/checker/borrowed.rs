//! Functions on a borrowed [`Checkable`] model.
//!
//! They use the same engine as [`Check`](crate::Check), but trust the model: they do not audit its determinism, or turn
//! its panics into counterexamples.

use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{self, Reproduction, Rerun, Trial};
use concord_search::counterexample::walk::{self, Walk};
use concord_search::limits::{Limits, Observer};
use concord_search::model::{Checkable, Description};
use serde_json::Value;

use crate::engine::plan::Plan;
use crate::engine::run::Search;
use crate::engine::{self, Job, Simulated, Walks, shape};
#[cfg(feature = "graphs")]
use crate::graph::{Drawing, Picture};

#[cfg(feature = "distributed")]
#[expect(deprecated, reason = "keeps the public path")]
pub use crate::compat::check_distributed;
#[expect(deprecated, reason = "keeps the public path")]
pub use crate::compat::{check, check_on_disk};

/// Runs random walks until an invariant is violated or, for a variant, until all expected invariants are. Only the
/// thread count, timeout and interrupt of the limits apply.
pub fn simulate<M: Checkable>(
    model: &M,
    job: Job<'_>,
    walks: Walks,
    limits: &Limits,
    observer: &dyn Observer,
) -> Simulated {
    let plan = Plan {
        walks,
        ..Plan::new(Search::new(job, limits, observer))
    };
    Simulated::run(&plan, &Description::of(model))
}

/// Replays a counterexample on the model that it was found on. To confirm a fix, use
/// [`Check::rerun`](crate::Check::rerun), which also seeks other steps.
pub fn rerun<M: Checkable>(model: &M, recorded: &Counterexample) -> Rerun {
    reproduce(model, recorded, None).into()
}

/// Replays a counterexample and checks its property again. The saved explanation shows how states have changed.
pub fn reproduce<M: Checkable>(
    model: &M,
    recorded: &Counterexample,
    explanation: Option<&Explanation>,
) -> Reproduction {
    engine::reproduce(&Description::of(model), recorded, explanation)
}

/// Replays recorded actions from every initial state of `model`, and returns the worst result.
pub fn trial<M: Checkable>(model: &M, steps: &[Value]) -> Trial {
    rerun::trial(&Description::of(model), steps)
}

/// Replays actions from the initial state at index `beginning`, and returns the actions enabled after them.
pub fn walk<M: Checkable>(model: &M, beginning: usize, actions: &[Value]) -> Result<Walk, String> {
    walk::walk(&Description::of(model), beginning, actions)
}

/// Returns the state changes and the diagram of a counterexample, or `None` if its steps cannot be taken.
pub fn explain_found<M: Checkable>(model: &M, found: &Counterexample) -> Option<Explanation> {
    walk::explain_found(&Description::of(model), found)
}

/// Returns a digest of the state graph: the kind and target of every transition in breadth-first order, and the first
/// state that decides each safety property.
///
/// It depends neither on the platform nor on how states are represented, so it changes only with the model's meaning.
pub fn shape<M: Checkable>(model: &M) -> String {
    shape::shape(&Description::of(model))
}

/// Draws the first `max_states` states in breadth-first order, and all transitions between them.
#[cfg(feature = "graphs")]
pub fn draw<M: Checkable>(model: &M, max_states: usize) -> Drawing {
    crate::graph::drawing::draw(&Description::of(model), max_states)
}

/// Returns a labelled graph of the `max_states` states nearest to the initial ones. Each strongly connected component
/// becomes one node if `components` is set, or if that makes the whole state space fit.
#[cfg(feature = "graphs")]
pub fn picture<M: Checkable>(model: &M, max_states: usize, components: bool) -> Picture {
    crate::graph::picture::picture(&Description::of(model), max_states, components)
}
