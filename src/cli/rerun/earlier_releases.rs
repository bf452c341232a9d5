//! Reads the folders and the counterexamples of nodes that earlier releases saved.

use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::{Rerun, RerunKind};
use serde_json::{Map, Value};

use super::loaded::Loaded;
use crate::registry::Registry;

/// The name that release 0.1.2 gave the subfolder [`REPLACED`](crate::check::saved::REPLACED).
pub(super) const VISIBLE_REPLACED: &str = "replaced";

/// Describes a key in which the current scenario differs from that of a file that records none. Its bounds and steps
/// show whether some keys were set.
pub(super) fn scenario_difference(
    recorded: &Counterexample,
    current: &Map<String, Value>,
) -> Option<String> {
    let mut bodies = recorded
        .steps
        .iter()
        .map(|step| &step.action["call"]["call"]["body"]);
    let has_listed_calls = bodies.any(|body| !body.is_null() && *body != 1);
    if has_listed_calls && !current.get("calls").is_some_and(Value::is_array) {
        return Some("`calls` is a list".to_owned());
    }
    let mut keys = ["calls", "max_delay", "timer_firings", "faulty_nodes"].into_iter();
    keys.find_map(
        |key| match (recorded.bounds.contains_key(key), current.contains_key(key)) {
            _ if recorded.model != "node/cluster" => None,
            (true, false) if key != "calls" => Some(format!("`{key}` is set")),
            (false, true) => Some(format!("`{key}` is not set")),
            _ => None,
        },
    )
}

/// Returns why a confirmed counterexample without a scenario may be no execution of the real network.
pub(super) fn doubt(found: &Loaded, registry: &Registry, rerun: &Rerun) -> Option<String> {
    let is_earlier = registry.has_node() && found.scenario().is_none();
    if !is_earlier || rerun.kind != RerunKind::Confirmed {
        return None;
    }
    found.subject.as_ref()?.doubt(&found.saved.counterexample)
}
