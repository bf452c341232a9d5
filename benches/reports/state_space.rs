//! `state-space.json`: the size of each correct model's state space. If these numbers change, the model has changed.

use std::collections::BTreeMap;

use concord_search::model::Bounds;
use serde::Serialize;

use super::CheckedModel;

#[derive(Serialize)]
struct StateSpaces<'a> {
    schema: &'static str,
    budget: &'static str,
    models: BTreeMap<&'a str, StateSpace<'a>>,
}

#[derive(Serialize)]
struct StateSpace<'a> {
    bounds: &'a Bounds,
    states: usize,
    transitions: u64,
    depth: usize,
}

pub(super) fn render(checked: &[CheckedModel]) -> String {
    let models = checked.iter().map(|model| {
        let run = &model.correct;
        let space = StateSpace {
            bounds: &run.bounds,
            states: run.states,
            transitions: run.transitions,
            depth: run.depth,
        };
        (model.model, space)
    });
    let spaces = StateSpaces {
        schema: "concord.state-space/1",
        budget: "quick",
        models: models.collect(),
    };
    let text = serde_json::to_string_pretty(&spaces);
    text.expect("the document has string keys only") + "\n"
}
