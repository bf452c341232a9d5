//! Paths that violate a property, as they are saved: `concord.counterexample/1`.

use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::path::Path;
use crate::model::{Bounds, COMPUTABLE, Description, FairKinds, Kind, PropertyInfo};

/// The name of the correct model where a variant's name would stand.
pub const CORRECT: &str = "correct";

/// Schema of a saved counterexample.
pub const SCHEMA: &str = "concord.counterexample/1";

/// A path that violates a property.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Counterexample {
    /// [`SCHEMA`].
    pub schema: String,
    /// Name of the system.
    pub system: String,
    /// Name of the model.
    pub model: String,
    /// `correct` or the name of a variant.
    pub variant: String,
    /// The bounds of the model.
    pub bounds: Bounds,
    /// Name of the violated claim.
    pub property: String,
    pub kind: Kind,
    /// The fairness it was judged under, if it is about liveness.
    pub fairness: Option<FairKinds>,
    /// [`digest`](crate::checker::digest) of the initial state.
    pub init: String,
    /// The steps from there.
    pub steps: Vec<Step>,
    /// Index of the first step of a lasso's cycle. None for safety, and for liveness violated by
    /// ending where no action is enabled.
    pub cycle_start: Option<usize>,
}

/// One step of a counterexample.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Step {
    /// The action, as its model serialises it.
    pub action: Value,
    /// The action for people.
    pub text: String,
    /// [`digest`](crate::checker::digest) of the state after it.
    pub state: String,
}

/// Which model a path belongs to.
pub(crate) struct Origin<'a> {
    pub(crate) model: &'a str,
    pub(crate) variant: &'a str,
}

impl Origin<'_> {
    /// The part of the model's name that names the system.
    pub(crate) fn system(&self) -> &str {
        self.model.split('/').next().unwrap_or(self.model)
    }
}

impl Counterexample {
    pub(crate) fn new(
        model: &Description<'_>,
        origin: &Origin<'_>,
        property: &PropertyInfo,
        path: &Path,
        cycle_start: Option<usize>,
    ) -> Self {
        Counterexample {
            schema: SCHEMA.to_owned(),
            system: origin.system().to_owned(),
            model: origin.model.to_owned(),
            variant: origin.variant.to_owned(),
            bounds: model.schema().bounds.clone(),
            property: property.doc.name.to_owned(),
            kind: property.kind,
            fairness: model.fair_kinds(property),
            init: model.digest(&path.states[0]),
            steps: path.steps(model, property.doc.name == COMPUTABLE),
            cycle_start,
        }
    }

    /// Returns whether it leads to a failure of the model's code. Its actions are then positions.
    pub(crate) fn is_failure(&self) -> bool {
        self.property == COMPUTABLE
    }

    /// Returns the index of its property among those of the model.
    pub(super) fn property_in(&self, model: &Description<'_>) -> Option<usize> {
        let mut properties = model.properties.iter();
        properties.position(|known| known.doc.name == self.property)
    }

    /// The name of its file: `counter-replicated-node_keyed-no_lost_increment.json`.
    pub fn file_name(&self) -> String {
        let model = self.model.replace('/', "-");
        format!("{model}-{}-{}.json", self.variant, self.property)
    }

    /// The recorded actions alone.
    pub fn actions(&self) -> Vec<Value> {
        self.steps.iter().map(|step| step.action.clone()).collect()
    }
}
