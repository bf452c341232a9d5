//! Reports, counterexamples and limits, and functions on a borrowed [`Checkable`] model.
//!
//! The functions use the same engine as [`Check`](crate::Check), but trust the model: they do not audit its
//! determinism, or turn its panics into counterexamples.
//!
//! The `transitions` and `depth` of a [`Run`] exclude the initial states. In contrast, stateright and TLC count initial
//! states as generated, and measure a path in states where concord counts its steps.

use concord_counterexample::{rerun, walk};
use concord_search::model::Description;
use serde_json::Value;

use crate::engine::plan::Plan;
use crate::engine::run::Search;
use crate::engine::{self, shape};

#[cfg(feature = "distributed")]
#[expect(deprecated, reason = "keeps the public path")]
pub use crate::compat::check_distributed;
#[expect(deprecated, reason = "keeps the public path")]
pub use crate::compat::{check, check_on_disk};
pub use crate::engine::findings::{Job, Outcome};
#[doc(hidden)]
pub use crate::engine::plan::OpenCheck;
#[doc(hidden)]
pub use crate::engine::report::Strategy;
pub use crate::engine::report::{Judgement, PropertyVerdict, Reference, Report, Run};
#[doc(hidden)]
pub use crate::engine::simulation::recheck::{Recheck, Suspect};
pub use crate::engine::simulation::{Coverage, Simulated, Walks};
#[cfg(feature = "graphs")]
pub use crate::graph::drawing::{Drawing, Edge, Node};
#[cfg(feature = "graphs")]
pub use crate::graph::picture::{Picture, Pictured};
#[doc(hidden)]
pub use crate::group::ProcessGroup;
#[doc(hidden)]
pub use concord_counterexample::abbreviations::Abbreviations;
pub use concord_counterexample::explanation::{Explained, Explanation, Saved};
#[doc(hidden)]
pub use concord_counterexample::format::run_name;
pub use concord_counterexample::format::{CORRECT, Counterexample, SCHEMA, Step};
pub use concord_counterexample::rerun::{Reproduction, Rerun, RerunVerdict, Trial};
pub use concord_counterexample::sequence::Sequence;
pub use concord_counterexample::text::{Line, States, tell, tell_path};
pub use concord_counterexample::walk::{Enabled, Walk};
#[cfg(feature = "distributed")]
pub use concord_distributed::Process;
pub use concord_search::assurance::{Assurance, Comparison};
#[doc(hidden)]
pub use concord_search::diagnostics::{AUDIT_TIME, AuditReport, Diagnosis, Diagnostics};
pub use concord_search::digest::digest;
pub use concord_search::disk::Disk;
#[doc(hidden)]
pub use concord_search::drops::{DropGuard, GuardedCache, is_fatal_drop};
pub use concord_search::error::SearchError;
pub use concord_search::invalid::abort_check;
#[doc(hidden)]
pub use concord_search::invalid::{ENDLESS, is_endless};
pub use concord_search::limits::{Limits, Notice, Observer, Progress, Stop};
pub use concord_search::model::baseline::{Peer, explore, peer, peer_depth_first, peer_with};
pub use concord_search::model::{
    Assumption, Bound, Bounds, Checkable, Claim, FairKinds, Fairness, Goal, Kind, Lane, Mark,
    MarkKind, Predicate, Stated, Tabling, Verdict, Wanted, bounds, claims, safety, set_bound,
};
#[doc(hidden)]
pub use concord_search::model::{COMPARISON_HINT, Deepening, NO_COMPARISONS, is_comparison};
pub use concord_search::omission::{self, Omission};
#[doc(hidden)]
pub use concord_search::panics::catch_panic;
pub use concord_search::progress::Estimate;
#[doc(hidden)]
pub use concord_search::proof::{Attempt, Prover};
pub use concord_search::proof::{Induction, Method, Proof};
pub use concord_search::sampling::{FindingGroup, Sampling};
#[doc(hidden)]
pub use concord_search::time::{Deadline, Workers, stopwatch};
#[doc(hidden)]
pub use concord_search::watch;
#[doc(hidden)]
pub use concord_search::{invalid::catch_mistake, limits::Clock, model::short_type_name};

/// A deprecated alias of [`SearchError`].
#[deprecated(note = "renamed to `SearchError`")]
pub type DiskError = SearchError;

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
