//! What the command, the reports and the tests know of every system.

mod baseline;
mod family;
mod list;
pub(crate) mod named;
mod names;
mod subject;
#[cfg(test)]
mod tests;

use std::io::{self, BufRead, Seek};

use concord_trace::Replayed;
use serde::Serialize;
use serde_json::Value;

use crate::conformance::Specification;
use crate::counterexample::explanation::Explanation;
use crate::counterexample::format::Counterexample;
use crate::counterexample::rerun::{Reproduction, Rerun, Trial};
use crate::counterexample::walk::Walk;
use crate::engine::findings::Outcome;
use crate::engine::simulation::{Simulated, Walks};
use crate::graph::drawing::Drawing;
use crate::graph::picture::Picture;
use crate::model::baseline::Peer;
use crate::model::{Bounds, FairKinds, Kind, Verdict};
use crate::search::backend::SearchError;
use crate::search::disk::Disk;
#[cfg(feature = "distributed")]
use crate::search::distributed::Process;
use crate::search::limits::{Limits, Observer};

pub use crate::model::Property;
pub use family::{Family, VariantOf, family};
pub use list::{ListedModel, ListedProperty, ListedSystem, Listing};
pub use names::{Target, names, resolve, targets};

/// How large a space to explore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Budget {
    /// Bounds for every commit: seconds.
    Quick,
    /// Bounds for a release: minutes.
    Full,
}

/// What a check leaves out.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reduction {
    /// The claims about liveness.
    SafetyOnly,
    /// All but one of the states that differ only in which of interchangeable nodes is which.
    Symmetry,
}

/// Options that the command adds to those of a model's [`Check`](crate::Check). Each has a method there.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CheckOptions {
    /// The properties to check; all if empty. Names that the model does not have are ignored.
    pub only: Vec<String>,
    /// Whether to check for deadlocks.
    pub no_deadlock: bool,
    /// Whether the first safety violation ends the search.
    pub fail_fast: bool,
    /// Whether a warning fails the check.
    pub strict: bool,
    /// Whether all states are kept and compared by `==`.
    pub exact: bool,
    /// The seed of the fingerprint function.
    pub fingerprint_seed: Option<u64>,
    /// Whether fingerprints have 128 bits.
    pub wide_fingerprints: bool,
}

/// Why a model allows no [`Reduction`].
const FIXED: &str = "this flag is unsupported here; configure the `Check` instead";

/// One system with its models, and the defects that no model can express.
pub struct System {
    /// Name as in `concord check NAME`.
    pub name: &'static str,
    /// One line: what the system is.
    pub summary: &'static str,
    /// Its models, built anew at each call.
    pub models: fn() -> Vec<Box<dyn Subject>>,
    /// Replays a trace on the system.
    pub replay: fn(&mut dyn Source) -> io::Result<Replayed>,
    /// Defect ids of the spec that no variant stands for, each with the reason.
    pub not_expressible: &'static [NotExpressible],
}

impl System {
    /// Which system judges a trace: `upstream`, as it was built, known defects included, or `correct`.
    #[must_use]
    #[deprecated(note = "use `judged_by` of `replay --format json`")]
    pub fn judge(&self) -> &'static str {
        match self.name {
            "counter" | "stats" | "broadcast" => "upstream",
            _ => "correct",
        }
    }
}

/// Where a trace is read from, twice.
pub trait Source: BufRead + Seek {}

impl<T: BufRead + Seek> Source for T {}

/// A defect that no model can express.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct NotExpressible {
    /// Id exactly as in the spec.
    pub id: &'static str,
    /// Why no variant stands for it.
    pub reason: &'static str,
}

/// Where a fault comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// A known defect of the original.
    Upstream,
    /// Our own, for a property that no known defect breaks.
    Mutant,
}

/// Whether the original still has the defect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// In the latest release the spec knows.
    Present,
    /// Corrected since.
    Fixed,
}

/// The documentation of one variant.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Variant {
    /// Name as in `counter/replicated@NAME`.
    pub name: &'static str,
    /// Defect ids of the spec that it stands for.
    pub ids: &'static [&'static str],
    /// Properties that it must violate.
    pub violates: &'static [&'static str],
    /// Where it comes from.
    pub origin: Origin,
    /// Whether the original still has it; none for mutants.
    pub status: Option<Status>,
    /// One sentence.
    pub statement: &'static str,
}

/// The earlier name of [`Variant`].
#[deprecated(note = "it is named `Variant` now")]
pub type Fault = Variant;

impl Variant {
    /// A variant that stands for known defects.
    pub const fn upstream(
        name: &'static str,
        ids: &'static [&'static str],
        violates: &'static [&'static str],
        status: Status,
        statement: &'static str,
    ) -> Self {
        Variant {
            name,
            ids,
            violates,
            origin: Origin::Upstream,
            status: Some(status),
            statement,
        }
    }

    /// A variant of our own.
    pub const fn mutant(
        name: &'static str,
        violates: &'static [&'static str],
        statement: &'static str,
    ) -> Self {
        Variant {
            name,
            ids: &[],
            violates,
            origin: Origin::Mutant,
            status: None,
            statement,
        }
    }
}

/// A model whose type is erased: all that commands, reports and tests do with one.
///
/// A `variant` of `None` is the correct model. Methods that take a variant panic on a name that
/// [`Subject::faults`] does not list; [`resolve`] gives only names that are listed.
pub trait Subject: Send + Sync {
    /// Name as in `concord check counter/replicated`.
    fn name(&self) -> &'static str;
    /// Bounds of the correct model.
    fn bounds(&self, budget: Budget) -> Bounds;
    /// Documentation of every property.
    fn properties(&self) -> &[Property];
    /// Documentation of every variant.
    fn faults(&self) -> &[Variant];
    /// What a variant claims, in its own order.
    fn claims(&self, variant: Option<&str>, budget: Budget) -> Vec<Claimed>;
    /// Checks every claim.
    fn check(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Outcome;
    /// The same on disk.
    ///
    /// # Errors
    ///
    /// As [`crate::checker::check_on_disk`].
    fn check_on_disk(
        &self,
        _variant: Option<&str>,
        _budget: Budget,
        _limits: &Limits,
        _disk: &Disk,
        _observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        let model = self.name().to_owned();
        Err(SearchError::Unsupported { model })
    }
    /// The same together with other processes.
    ///
    /// # Errors
    ///
    /// As [`crate::checker::check_distributed`].
    #[cfg(feature = "distributed")]
    fn check_distributed(
        &self,
        _variant: Option<&str>,
        _budget: Budget,
        _limits: &Limits,
        _process: &Process,
        _observer: &dyn Observer,
    ) -> Result<Outcome, SearchError> {
        let model = self.name().to_owned();
        Err(SearchError::Unsupported { model })
    }
    /// Makes random walks; none if the model cannot.
    fn simulate(
        &self,
        _variant: Option<&str>,
        _budget: Budget,
        _walks: Walks,
        _limits: &Limits,
        _observer: &dyn Observer,
    ) -> Option<Simulated> {
        None
    }
    /// The model for logs and test cases; none if it cannot be stepped through.
    fn specification(&self, _variant: Option<&str>, _budget: Budget) -> Option<Specification> {
        None
    }
    /// Executes a counterexample on the variant it names, under the budget whose bounds it records.
    fn rerun(&self, recorded: &Counterexample) -> Rerun;
    /// The same, and what exactly became of it: what was saved with it tells how states have changed.
    fn reproduce(
        &self,
        recorded: &Counterexample,
        _explanation: Option<&Explanation>,
    ) -> Reproduction {
        self.rerun(recorded).into()
    }
    /// Checks the property of a counterexample on the whole model, if a replay cannot show that it was repaired.
    ///
    /// That is so for liveness and deadlocks: any new action, however unrelated, leads out of the saved cycle or final
    /// state. Returns `None` for other properties.
    fn recheck(&self, _recorded: &Counterexample, _limits: &Limits) -> Option<Verdict> {
        None
    }
    /// What people are shown of a counterexample that was found on this model.
    fn explain(&self, _found: &Counterexample) -> Option<Explanation> {
        None
    }
    /// Takes steps from the initial state of this number, and tells where they can go on.
    fn walk(
        &self,
        _variant: Option<&str>,
        _budget: Budget,
        _beginning: usize,
        _actions: &[Value],
    ) -> Result<Walk, String> {
        Err(format!("{} cannot be stepped through", self.name()))
    }
    /// Changes a bound of the correct model and of every variant, or says why it cannot be changed.
    fn set_bound(&mut self, _bound: &str, _to: u64) -> Result<(), String> {
        Err(format!("the bounds of {} cannot be changed", self.name()))
    }
    /// Has checks make this reduction, or says why the correct model does not allow it. A variant without
    /// interchangeable nodes is searched in full.
    fn reduce(&mut self, _reduction: Reduction, _budget: Budget) -> Result<(), String> {
        Err(FIXED.to_owned())
    }
    /// Sets the options of later checks and simulations, or says why the model does not support that.
    fn set_options(&mut self, _options: &CheckOptions) -> Result<(), String> {
        Err(FIXED.to_owned())
    }
    /// Executes actions that were recorded on another variant.
    ///
    /// The actions of a plain stateright model are positions, which may mean other actions there. For such a model, set
    /// [`Counterexample::variant`] and use [`Subject::reproduce`].
    fn trial(&self, variant: Option<&str>, budget: Budget, steps: &[Value]) -> Trial;
    /// Serves stateright's Explorer at `address`, for as long as the process lives.
    #[deprecated(note = "use the `explore` subcommand, or `checker::explore`")]
    fn explore(&self, variant: Option<&str>, budget: Budget, address: &str) -> io::Result<()>;
    /// Draws the first `max_states` states with the steps between them.
    #[deprecated(note = "use `picture`")]
    fn graph(&self, variant: Option<&str>, budget: Budget, max_states: usize) -> Drawing;
    /// The same, with what matters of each state; states that all reach each other are drawn as one if
    /// `components` says so, or if there are too many.
    #[expect(deprecated, reason = "older implementations provide only `graph`")]
    fn picture(
        &self,
        variant: Option<&str>,
        budget: Budget,
        max_states: usize,
        _components: bool,
    ) -> Picture {
        self.graph(variant, budget, max_states).into()
    }
    /// Stands for the explored graph: see [`crate::checker::shape()`].
    fn shape(&self, _variant: Option<&str>, _budget: Budget) -> String {
        String::new()
    }
    /// Searches with stateright instead, breadth first, on one thread.
    fn peer(&self, variant: Option<&str>, budget: Budget) -> Peer;
    /// Runs stateright's breadth-first search on at most this many threads.
    ///
    /// To compare times, enable the feature `baseline` in an optimized build. Otherwise stateright runs on type-erased
    /// states, which is slower.
    fn peer_with(&self, variant: Option<&str>, budget: Budget, _threads: usize) -> Peer {
        self.peer(variant, budget)
    }
    /// Runs stateright's depth-first search on one thread. The feature `baseline` applies as in [`Subject::peer_with`].
    fn peer_depth_first(&self, variant: Option<&str>, budget: Budget) -> Peer;
}

/// A claim without its predicates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claimed {
    /// Name of the claim.
    pub name: &'static str,
    /// Its kind.
    pub kind: Kind,
    /// The fairness it is judged under, if it is about liveness.
    pub fairness: Option<FairKinds>,
}
