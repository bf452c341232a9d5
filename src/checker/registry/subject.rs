//! The interface through which the command runs a model or a proof.

use std::sync::Arc;

use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Explains, Rerun};
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Observer};
use concord_search::model::{Bounds, Description, DynModel, Property, Settings};

use super::{Budget, CheckOptions, Claimed, Reduction, Variant};
use crate::engine::{Backend, OpenCheck, Run, Walks};

/// The error of a subject that supports no [`Reduction`] or [`CheckOptions`].
const FIXED: &str = "this flag is unsupported here; configure the `Check` instead";

/// A type-erased model or proof with its variants. The default methods are those of a proof, which has no state space.
///
/// A `variant` of `None` selects the correct model. Methods that take a variant panic on a name that
/// [`Subject::faults`] does not list; [`resolve`](super::resolve) returns only listed names.
pub trait Subject: Send + Sync {
    /// Returns the model's name, as in `concord check counter/network`.
    fn name(&self) -> &'static str;

    /// Returns a sentence that describes the model, or an empty string.
    fn summary(&self) -> &'static str;

    /// Returns the sentence that every verdict on the model must repeat, if it has one.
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

    /// Returns the states and steps of the model, to walk through them or to draw them. Drop the result before any
    /// other call, which may have to change the bounds of the same model.
    fn state_space(&self, _variant: Option<&str>, _budget: Budget) -> Option<Description<'static>> {
        None
    }

    /// Returns the model with the settings that have configured it, from which logs and test cases are checked.
    fn configured(
        &self,
        _variant: Option<&str>,
        _budget: Budget,
    ) -> Option<(Arc<dyn DynModel>, Settings)> {
        None
    }

    /// Checks every property.
    ///
    /// # Errors
    ///
    /// If the backend fails, or is not supported. Errors of a search in memory are in [`Run::error`].
    fn search(
        &self,
        variant: Option<&str>,
        budget: Budget,
        limits: &Limits,
        backend: &Backend,
        observer: &dyn Observer,
    ) -> Result<Run, SearchError>;

    /// Runs random walks. The run is never complete.
    ///
    /// Counterexamples are shrunk until no single step can be removed, unless a limit is reached or they have dozens of
    /// firings of timers.
    fn simulate(
        &self,
        _variant: Option<&str>,
        _budget: Budget,
        _walks: Walks,
        _limits: &Limits,
        _observer: &dyn Observer,
    ) -> Option<Run> {
        None
    }

    /// Replays each counterexample on the variant that it names, under the budget whose bounds it records.
    ///
    /// With limits in `recheck`, it also seeks other steps if a replay cannot show that the bug is fixed. That applies
    /// if a step cannot be taken, and to liveness and deadlocks, where any new action leads out of the saved cycle or
    /// terminal state. The counterexamples of one run share their search or their walks.
    ///
    /// The saved prefix of a log that the model has refused is unusable without `explains`, which the add-on for logs has.
    ///
    /// # Errors
    ///
    /// If the model cannot be checked, for example because its steps fail the audit.
    fn rerun(
        &self,
        files: &[&Saved],
        recheck: Option<&Limits>,
        explains: Option<Explains>,
    ) -> Result<Vec<Rerun>, SearchError>;

    /// Returns the state changes and the diagram of a counterexample that was found on this model.
    fn explain(&self, found: &Counterexample) -> Option<Explanation>;

    /// Returns why a counterexample from an earlier release may be no execution of the real system.
    fn doubt(&self, _found: &Counterexample) -> Option<String> {
        None
    }

    /// Returns a counterexample as an ITF trace whose states are in the form that logs are compared with, or `None` if
    /// the model no longer reaches the saved states.
    fn itf(&self, _found: &Counterexample) -> Option<String> {
        None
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
    fn open(&mut self, _open: OpenCheck) {}

    /// Makes later checks leave their audit to the caller, in [`Run::deferred`]. The processes of a distributed search
    /// must agree on its result, so they must not defer it.
    fn defer_audits(&mut self) {}
}
