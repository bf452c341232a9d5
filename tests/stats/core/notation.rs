//! Short traces of nodes a, b and c, which are compared with upstream's behaviour.

use std::io::Cursor;

use common::notation as steps;
use concord_stats::replay::replay_against;
use concord_trace::{Outcome, Reference, Replayed};
use serde_json::json;

fn run(trace: &str) -> Replayed {
    let replayed = replay_against(Cursor::new(trace), Reference::Upstream);
    replayed.expect("reading from memory does not fail")
}

pub(crate) fn verdict(trace: &str) -> String {
    steps::verdict(run(trace))
}

pub(crate) fn trace(layout: &str, lines: &str) -> String {
    let config = json!({"layout": layout, "nodes": ["a", "b", "c"]});
    steps::trace("stats", &config, lines)
}

pub(crate) fn conforms(steps: &str) {
    conforms_in("documented", steps);
}

pub(crate) fn conforms_in(layout: &str, steps: &str) {
    let replayed = run(&trace(layout, steps));
    assert_eq!(replayed.outcome, Outcome::Conforms, "{steps}");
}
