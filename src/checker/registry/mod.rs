//! The registry of systems, models and variants, which the command, the reports and the tests use.

mod baseline;
mod list;
pub(crate) mod named;
mod names;
mod precompiled;
mod recheck;
pub(crate) mod subject;
#[cfg(test)]
mod tests;
mod variant_of;

use std::io::{self, BufRead, Seek};

#[cfg(feature = "distributed")]
use concord_distributed::Process;
use concord_logs::conformance::Specification;
use concord_search::counterexample::explanation::Explanation;
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Reproduction, Rerun, Trial};
use concord_search::counterexample::walk::Walk;
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer};
use concord_search::model::baseline::Peer;
use concord_search::model::{Bounds, FairKinds, Kind, Verdict};
use concord_search::proof::Method;
use concord_trace::{Reference, Replayed};
use serde::Serialize;
use serde_json::Value;

use crate::engine::findings::Outcome;
use crate::engine::plan::OpenCheck;
use crate::engine::simulation::{Simulated, Walks};
use crate::graph::drawing::Drawing;
use crate::graph::picture::Picture;

#[expect(deprecated, reason = "keeps the public path")]
pub use crate::compat::registry::{Family, family};
use crate::engine::simulation::recheck::{Recheck, Suspect};
pub use concord_search::model::Property;
pub use list::{ListedModel, ListedProperty, ListedSystem, Listing};
pub use named::{Named, erased_model_with, model, model_with};
pub use names::{Target, names, resolve, targets};
pub use precompiled::Precompiled;
pub use variant_of::VariantOf;

/// The size of the state space to explore.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Budget {
    /// Small bounds that take seconds, for every commit.
    Quick,
    /// Large bounds that take minutes, for a release.
    Full,
}

/// A way to reduce the work of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Reduction {
    /// Skips the liveness properties.
    SafetyOnly,
    /// Enables symmetry reduction.
    Symmetry,
    /// Skips the properties that only compare the code with a second implementation.
    #[doc(hidden)]
    NoComparisons,
}

/// Command-line options that are added to a model's [`Check`](crate::Check), which has a method for each of them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
#[non_exhaustive]
pub struct CheckOptions {
    /// The properties to check; all if empty. Names that the model does not have are ignored.
    pub only: Vec<String>,
    /// Whether to check for deadlocks.
    pub no_deadlock: bool,
    /// Whether the first safety violation ends the search.
    pub fail_fast: bool,
    /// Whether no bound waives a requirement.
    pub strict: bool,
    /// The names of the omissions that are intended.
    pub allow: Vec<String>,
    /// Whether all states are kept and compared by `==`.
    pub exact: bool,
    /// The seed of the fingerprint function.
    pub fingerprint_seed: Option<u64>,
    /// Whether fingerprints have 128 bits.
    pub wide_fingerprints: bool,
    /// The method by which nodes are checked.
    pub method: Option<Method>,
}

/// The error for a model that supports no [`Reduction`] or [`CheckOptions`].
const FIXED: &str = "this flag is unsupported here; configure the `Check` instead";

/// One system with its models, and the defects that no model can express.
pub struct System {
    /// The system's name, as in `concord check NAME`.
    pub name: &'static str,
    /// A one-line description of the system.
    pub summary: &'static str,
    /// The function that builds the system's models.
    pub models: fn() -> Vec<Box<dyn Subject>>,
    /// Replays a trace on the system.
    pub replay: fn(&mut dyn Source, Reference) -> io::Result<Replayed>,
    /// The specification's defects that no variant reproduces, each with the reason.
    pub not_expressible: &'static [NotExpressible],
}

/// The input of a trace. It must be seekable, because a trace is read twice.
pub trait Source: BufRead + Seek {}

impl<T: BufRead + Seek> Source for T {}

/// A defect that no model can express.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct NotExpressible {
    /// The defect's id in the specification.
    pub id: &'static str,
    /// The reason why no variant reproduces the defect.
    pub reason: &'static str,
}

/// The origin of a variant's bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Origin {
    /// A known defect of the original implementation.
    Upstream,
    /// A seeded bug, for a property that no known defect violates.
    Mutant,
}

/// Whether the original implementation still has a defect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Status {
    /// The defect is in the latest release that the specification covers.
    Present,
    /// The defect has been fixed.
    Fixed,
}

/// The documentation of one variant.
#[derive(Clone, Copy, Debug, Serialize)]
pub struct Variant {
    /// The variant's name, as in `counter/network@NAME`.
    pub name: &'static str,
    /// The ids of the specification's defects that the variant reproduces.
    pub ids: &'static [&'static str],
    /// The properties that the variant must violate.
    pub violates: &'static [&'static str],
    /// Whether the bug is an upstream defect or a seeded one.
    pub origin: Origin,
    /// Whether the original implementation still has the defect; `None` for a seeded bug.
    pub status: Option<Status>,
    /// A one-sentence description of the bug.
    pub statement: &'static str,
}

/// A deprecated alias of [`Variant`].
#[deprecated(note = "renamed to `Variant`")]
pub type Fault = Variant;

impl Variant {
    /// Creates a variant that reproduces known defects of the original implementation.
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

    /// Creates a variant with a seeded bug.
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

/// A type-erased model with its variants, as commands, reports and tests use it.
///
/// A `variant` of `None` selects the correct model. Methods that take a variant panic on a name that
/// [`Subject::faults`] does not list; [`resolve`] returns only listed names.
pub trait Subject: Send + Sync {
    /// Returns the model's name, as in `concord check counter/network`.
    fn name(&self) -> &'static str;
    /// Returns a sentence that describes the model, or an empty string.
    fn summary(&self) -> &'static str {
        ""
    }
    /// Returns the summary, if every verdict on the model must repeat it.
    fn caveat(&self) -> Option<&'static str> {
        None
    }
    /// Returns the bounds of the correct model.
    fn bounds(&self, budget: Budget) -> Bounds;
    /// Returns the documentation of every property.
    fn properties(&self) -> &[Property];
    /// Returns the documentation of every variant.
    fn faults(&self) -> &[Variant];
    /// Returns the properties of the correct model or a variant, in the order of declaration.
    fn claims(&self, variant: Option<&str>, budget: Budget) -> Vec<Claimed>;
    /// Checks every property.
    fn check(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        observer: &dyn Observer,
    ) -> Outcome;
    /// Checks every property, with the search's data on disk.
    ///
    /// # Errors
    ///
    /// As [`Check::run_on_disk`](crate::Check::run_on_disk).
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
    /// Checks every property in a distributed search with other processes.
    ///
    /// # Errors
    ///
    /// As [`Check::run_distributed`](crate::Check::run_distributed).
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
    /// Runs random walks, or returns `None` if the model does not support them.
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
    /// Returns the model as a specification for logs and test cases, or `None` if it does not support that.
    fn specification(&self, _variant: Option<&str>, _budget: Budget) -> Option<Specification> {
        None
    }
    /// Replays a counterexample on the variant that it names, under the budget whose bounds it records.
    /// If its steps no longer violate the property, [`Subject::recheck`] decides.
    fn rerun(&self, recorded: &Counterexample) -> Rerun;
    /// Only replays a counterexample, and returns a detailed result. The saved explanation shows how states have changed.
    fn reproduce(
        &self,
        recorded: &Counterexample,
        _explanation: Option<&Explanation>,
    ) -> Reproduction {
        self.rerun(recorded).into()
    }
    /// Replays a counterexample like [`Subject::reproduce`], but returns a failed audit as an error.
    #[doc(hidden)]
    fn try_reproduce(
        &self,
        recorded: &Counterexample,
        explanation: Option<&Explanation>,
    ) -> Result<Reproduction, SearchError> {
        Ok(self.reproduce(recorded, explanation))
    }
    /// Checks the property of a counterexample on the whole model, if a replay cannot show that the bug is fixed.
    ///
    /// This applies if a step cannot be taken. It also applies to liveness and deadlocks, where any new action, however
    /// unrelated, leads out of the saved cycle or terminal state. Returns `None` if the counterexample is unusable, or
    /// the model does not support this.
    fn recheck(&self, _recorded: &Counterexample, _limits: &Limits) -> Option<Verdict> {
        None
    }
    /// Rechecks several counterexamples like [`Subject::recheck`]. Those of one run share their search or their walks.
    #[doc(hidden)]
    fn recheck_all(&self, suspects: &[Suspect<'_>], limits: &Limits) -> Vec<Recheck> {
        let recheck = |suspect: &Suspect<'_>| match self.recheck(suspect.recorded, limits) {
            Some(Verdict::Violated) => Recheck::Violated,
            Some(Verdict::Unknown) => Recheck::Inconclusive("the check has no verdict".to_owned()),
            _ => Recheck::Fixed,
        };
        suspects.iter().map(recheck).collect()
    }
    /// Returns the state changes and the diagram of a counterexample that was found on this model.
    fn explain(&self, _found: &Counterexample) -> Option<Explanation> {
        None
    }
    /// Returns why a saved counterexample may be no execution of the real system.
    #[doc(hidden)]
    fn doubt(&self, _found: &Counterexample) -> Option<String> {
        None
    }
    /// Returns a counterexample as an ITF trace whose states are in the form that logs are compared with, or `None` if
    /// the model no longer reaches the saved states.
    fn itf(&self, _found: &Counterexample) -> Option<String> {
        None
    }
    /// Replays actions from the initial state at the given index, and returns the path with the actions enabled at its
    /// end.
    fn walk(
        &self,
        _variant: Option<&str>,
        _budget: Budget,
        _beginning: usize,
        _actions: &[Value],
    ) -> Result<Walk, String> {
        Err(format!("{} cannot be stepped through", self.name()))
    }
    /// Sets a bound of the correct model and of every variant, or returns the reason why it cannot be set.
    fn set_bound(&mut self, _bound: &str, _to: u64) -> Result<(), String> {
        Err(format!("the bounds of {} cannot be changed", self.name()))
    }
    /// Applies a reduction to later checks, or returns the reason why the correct model does not support it. A variant
    /// without interchangeable nodes is searched in full.
    fn reduce(&mut self, _reduction: Reduction, _budget: Budget) -> Result<(), String> {
        Err(FIXED.to_owned())
    }
    /// Sets the options of later checks and simulations, or returns the reason why the model does not support them.
    fn set_options(&mut self, _options: &CheckOptions) -> Result<(), String> {
        Err(FIXED.to_owned())
    }
    /// Lets later checks of a CRDT or of nodes exceed a default bound, and simulate.
    #[doc(hidden)]
    fn open(&mut self, _open: OpenCheck) {}
    /// Executes actions that were recorded on another variant.
    ///
    /// The actions of a plain stateright model are positions, which may mean other actions there. For such a model, set
    /// [`Counterexample::variant`] and use [`Subject::reproduce`].
    fn trial(&self, variant: Option<&str>, budget: Budget, steps: &[Value]) -> Trial;
    /// Serves stateright's Explorer at `address` until the process exits.
    #[deprecated(note = "use the `explore` subcommand, or `checker::explore`")]
    fn explore(&self, variant: Option<&str>, budget: Budget, address: &str) -> io::Result<()>;
    /// Draws the first `max_states` states with the steps between them.
    #[deprecated(note = "use `picture`")]
    fn graph(&self, variant: Option<&str>, budget: Budget, max_states: usize) -> Drawing;
    /// Returns a state graph like [`Subject::graph`], but with a label for each state. Each strongly connected
    /// component becomes one node if `components` is set, or if there are too many states.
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
    /// Returns a digest of the state graph; see [`crate::borrowed::shape()`].
    fn shape(&self, _variant: Option<&str>, _budget: Budget) -> String {
        String::new()
    }
    /// Runs stateright's breadth-first search on one thread, as a baseline.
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

/// The metadata of a property: its name, kind and fairness, without its predicates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Claimed {
    /// The property's name.
    pub name: &'static str,
    /// The property's kind.
    pub kind: Kind,
    /// The fairness assumptions of a liveness property.
    pub fairness: Option<FairKinds>,
}
