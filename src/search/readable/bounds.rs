//! Formats the bounds of a model.

use serde_json::{Map, Value};

use crate::model::{PREEMPTIONS, SCRIPT_HASH};

/// Returns bounds as `crashes=1 replicas=3`. Omits those that have their default value.
#[must_use]
pub fn bounds(bounds: &Map<String, Value>) -> String {
    let parts = bounds.iter().filter(|(name, to)| !is_default(name, to));
    Vec::from_iter(parts.map(|(name, value)| bound(name, value))).join(" ")
}

/// Formats one bound: `order=fifo`.
#[must_use]
pub fn bound(name: &str, to: &Value) -> String {
    match to.as_str() {
        Some(to) => format!("{name}={to}"),
        None => format!("{name}={to}"),
    }
}

fn is_default(bound: &str, value: &Value) -> bool {
    match (bound, value) {
        ("exchange", Value::Bool(is_set)) => *is_set,
        // Both values are common, and the `start` steps of a counterexample show which applies.
        ("started", Value::Bool(_)) => true,
        ("links", Value::String(links)) => links == "concurrent",
        ("publications", Value::String(publications)) => publications == "awaited",
        ("timers", Value::String(timers)) => timers == "anytime",
        // Without this bound, there can be any number of preemptions.
        (PREEMPTIONS, _) => false,
        (SCRIPT_HASH, _) => true,
        _ => *value == 0 || *value == false,
    }
}
