//! `state-space.json`: the size of each correct model's state space. If these numbers change, the model has changed.

use std::collections::BTreeMap;

use concord::models::SYSTEMS;
use concord_search::model::Bounds;
use serde::Serialize;

use crate::runs::correct;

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

pub(super) fn render() -> String {
    let models = SYSTEMS.iter().flat_map(correct).map(|search| {
        let run = &search.outcome;
        let space = StateSpace {
            bounds: &run.bounds,
            states: run.states,
            transitions: run.transitions,
            depth: run.depth,
        };
        (search.subject.name(), space)
    });
    let spaces = StateSpaces {
        schema: "concord.state-space/1",
        budget: "quick",
        models: models.collect(),
    };
    let text = serde_json::to_string_pretty(&spaces);
    text.expect("the document has string keys only") + "\n"
}
