//! The file format of counterexamples: `concord.counterexample/1`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::path::Path;
use crate::model::{Bounds, COMPUTABLE, Description, FairKinds, Kind, PropertyInfo};
use crate::readable::escape;
use crate::simulator::{EventKind, SEED};

/// The variant name of the correct model.
pub const CORRECT: &str = "correct";

/// Returns the name of a model, followed by `@` and the variant unless that is [`CORRECT`].
#[must_use]
pub fn run_name(model: &str, variant: &str) -> String {
    match variant {
        CORRECT => model.to_owned(),
        _ => format!("{model}@{variant}"),
    }
}

/// Schema of a saved counterexample.
pub const SCHEMA: &str = "concord.counterexample/1";

/// A path that violates a property.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Counterexample {
    /// The format identifier, [`SCHEMA`].
    pub schema: String,
    /// Name of the system.
    pub system: String,
    /// Name of the model.
    pub model: String,
    /// `correct` or the name of a variant.
    pub variant: String,
    /// The bounds of the model.
    pub bounds: Bounds,
    /// Name of the violated property.
    pub property: String,
    pub kind: Kind,
    /// The fairness constraints of a liveness property.
    pub fairness: Option<FairKinds>,
    /// [`digest`](crate::digest::digest) of the initial state.
    pub init: String,
    /// The steps from the initial state.
    pub steps: Vec<Step>,
    /// Index of the first step of a lasso's cycle. `None` for a safety violation, and for a liveness violation that
    /// ends in a terminal state.
    pub cycle_start: Option<usize>,
}

/// One step of a counterexample.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// The action, as its model serialises it.
    pub action: Value,
    /// The action's display text.
    pub text: String,
    /// The [`digest`](crate::digest::digest) of the state after the step.
    pub state: String,
}

/// The model and variant that a path belongs to.
pub struct Origin<'a> {
    pub model: &'a str,
    pub variant: &'a str,
}

impl Origin<'_> {
    /// Returns the system part of the model's name.
    pub fn system(&self) -> &str {
        self.model.split('/').next().unwrap_or(self.model)
    }

    /// Records a path that violates a property. With `cycle_start`, the steps from that index on repeat forever.
    pub fn counterexample(
        &self,
        model: &Description<'_>,
        property: &PropertyInfo,
        path: &Path,
        cycle_start: Option<usize>,
    ) -> Counterexample {
        Counterexample {
            schema: SCHEMA.to_owned(),
            system: self.system().to_owned(),
            model: self.model.to_owned(),
            variant: self.variant.to_owned(),
            bounds: model.schema().bounds.clone(),
            property: property.doc.name.to_owned(),
            kind: property.kind,
            fairness: model.fair_kinds(property),
            init: model.digest(&path.states[0]),
            steps: path.steps(model, property.doc.name == COMPUTABLE),
            cycle_start,
        }
    }
}

impl Counterexample {
    /// Returns whether the path ends in a failure of the model's code, such as a panic. Its actions are then saved as
    /// indices.
    pub fn is_failure(&self) -> bool {
        self.property == COMPUTABLE
    }

    /// Returns whether the steps are the events of a simulation of live replicas, instead of actions of the model.
    #[must_use]
    pub fn is_simulated(&self) -> bool {
        self.bounds.contains_key(SEED)
    }

    /// Returns whether the last step stands for fair steps after which a simulated system has not settled. Such a
    /// violation of liveness has neither a cycle nor a terminal state.
    #[must_use]
    pub fn is_suspected_livelock(&self) -> bool {
        let last = self.steps.last().filter(|_| self.is_simulated());
        last.is_some_and(|step| step.action["kind"] == EventKind::Settle.name())
    }

    /// Returns the index of the violated property among the model's properties.
    pub(super) fn property_in(&self, model: &Description<'_>) -> Option<usize> {
        let mut properties = model.properties.iter();
        properties.position(|known| known.doc.name == self.property)
    }

    /// Returns the counterexample's file name, such as `counter-relay-no_relay-convergence.json`.
    ///
    /// A name that is too long, or has characters that a file's name cannot have, is adapted and ends with a hash.
    pub fn file_name(&self) -> String {
        let model = self.model.replace('/', "-");
        escape::file_stem(&format!("{model}-{}-{}", self.variant, self.property)) + ".json"
    }

    /// Returns the recorded action of each step.
    pub fn actions(&self) -> Vec<Value> {
        self.steps.iter().map(|step| step.action.clone()).collect()
    }
}
