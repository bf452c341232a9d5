//! Reads a counterexample file, and finds its model and scenario.

use std::path::Path;

use anyhow::Result;
use concord_checker::registry::Subject;
use concord_logs::conformance::is_explained;
use concord_logs::conformance::records::read_document;
use concord_search::counterexample::explanation::{Explanation, Saved};
use concord_search::counterexample::format::run_name;
use concord_search::counterexample::rerun::{Rerun, RerunKind};
use concord_search::readable::visible;
use concord_search::watch::Working;
use concord_trace::abridged;
use serde_json::{Map, Value};

use super::earlier_releases;
use crate::registry::Registry;
use crate::text::{BOLD, Layout, explained};

/// A saved counterexample with its model, if that still exists.
pub(super) struct Loaded {
    pub(super) saved: Saved,
    pub(super) subject: Option<Box<dyn Subject>>,
}

impl Loaded {
    pub(super) fn read(registry: &Registry, file: &Path) -> Result<Self, String> {
        let text =
            read_document(file).map_err(|error| format!("the file cannot be read: {error}"))?;
        let saved = Saved::read(text.as_bytes())?;
        let subject = registry.find(&saved.counterexample.model);
        Ok(Loaded { saved, subject })
    }

    /// Returns the model that can replay the counterexample, or the reason why there is none.
    pub(super) fn model(&self, registry: &Registry) -> Result<&dyn Subject, String> {
        let recorded = &self.saved.counterexample;
        let Some(subject) = &self.subject else {
            if recorded.system != "node" && registry.system(&recorded.system).is_ok() {
                return Err(format!(
                    "the model `{}` is gone, so its steps cannot be replayed; `graph` still draws them",
                    recorded.model
                ));
            }
            let hint = match &*recorded.system {
                "node" => Some("pass the --node and --scenario that it was found with"),
                _ => registry.install_hint,
            };
            let hint = hint.map(|hint| format!("; {hint}")).unwrap_or_default();
            return Err(format!("there is no model `{}`{hint}", recorded.model));
        };
        // The name of a model begins with that of its system; a program's own model is one by itself.
        if subject.name().split('/').next() != Some(&*recorded.system) {
            return Err(format!("there is no system `{}`", recorded.system));
        }
        Ok(&**subject)
    }

    /// Returns how to pass the scenario of a node's counterexample, if the current one differs.
    pub(super) fn scenario_hint(&self, registry: &Registry) -> Option<String> {
        let current = registry.scenario.as_ref()?;
        let difference = self.difference(current)?;
        Some(if self.scenario().is_some_and(is_default) {
            "it was found without a scenario; omit --scenario".to_owned()
        } else if is_default(current) {
            format!("--scenario is missing: it was found with a scenario in which {difference}")
        } else {
            format!(
                "it was found with another scenario, in which {difference}; pass that --scenario"
            )
        })
    }

    /// Replays the counterexample, but confirms no fix: the other scenario, and not the code, may have ruled out a step
    /// or weakened the property.
    pub(super) fn replay_in_other_scenario(
        &self,
        subject: &dyn Subject,
        hint: &str,
    ) -> Result<Rerun> {
        let _working = Working::on(subject.name());
        let rerun = subject
            .rerun(&[&self.saved], None, Some(is_explained))?
            .remove(0);
        Ok(match (&rerun.kind, rerun.step) {
            (RerunKind::NotPossible { .. } | RerunKind::NotViolated, _)
            | (RerunKind::Unusable | RerunKind::ModelFails, None) => Rerun::unusable(visible(hint)),
            _ => rerun,
        })
    }

    /// Describes a key in which the scenario of a node's counterexample differs from the current one, unless a saved bound
    /// replaces that key.
    fn difference(&self, current: &Map<String, Value>) -> Option<String> {
        let recorded = &self.saved.counterexample;
        let Some(saved) = self.scenario() else {
            return earlier_releases::scenario_difference(recorded, current);
        };
        let key = saved.keys().chain(current.keys()).find(|key| {
            let values = [saved.get(*key), current.get(*key)];
            let is_replaced = recorded.bounds.get(*key).is_some_and(Value::is_u64)
                && !values.into_iter().flatten().any(Value::is_array);
            // This model has neither the network nor the calls of the scenario.
            let is_unused = recorded.model == "node/crdt" && *key != "crdt";
            values[0] != values[1] && !is_replaced && !is_unused
        })?;
        let value = saved
            .get(key)
            .map_or("not set".to_owned(), Value::to_string);
        Some(format!("`{key}` is {value}"))
    }

    pub(super) fn scenario(&self) -> Option<&Map<String, Value>> {
        self.saved.explanation.as_ref()?.scenario.as_ref()
    }

    /// Returns the explanation that the current model computes, or the saved one if it cannot.
    pub(super) fn explanation(&self) -> Option<Explanation> {
        let recorded = &self.saved.counterexample;
        let subject = self.subject.as_ref();
        let mut now = subject.and_then(|subject| subject.explain(recorded));
        // For the prefix of a log, the statement quotes the log, which only the file has.
        if let (Some(now), Some(then)) = (&mut now, &self.saved.explanation)
            && now.statement.is_empty()
        {
            now.statement.clone_from(&then.statement);
        }
        now.or_else(|| self.saved.explanation.clone())
    }

    /// Renders the violated property and the steps.
    pub(super) fn text(
        &self,
        rerun: &Rerun,
        explanation: Option<&Explanation>,
        layout: Layout<'_>,
    ) -> String {
        let recorded = &self.saved.counterexample;
        let property = &*recorded.property;
        // The file may be unusable because of these names.
        let name = abridged(&run_name(&recorded.model, &recorded.variant));
        let shown = abridged(property);
        if property.is_empty() {
            let steps = explained(recorded, explanation, layout, None);
            return format!("  a walk of {BOLD}{name}{BOLD:#}\n{steps}");
        }
        let (tense, violates) = match rerun.kind {
            RerunKind::Confirmed | RerunKind::StatesDiffer => ("violates", Some(property)),
            RerunKind::Unusable | RerunKind::ModelFails => ("once violated", Some(property)),
            _ => ("once violated", None),
        };
        let steps = explained(recorded, explanation, layout, violates);
        format!("  {BOLD}{name}{BOLD:#} {tense} {BOLD}{shown}{BOLD:#}\n{steps}")
    }
}

/// Returns whether these are the keys of the scenario that applies without a file, which no file can have.
fn is_default(scenario: &Map<String, Value>) -> bool {
    scenario
        .get("crashes")
        .is_some_and(|value| value == "default")
}
