//! Extracts comparable views from a real node and from the model's state.

use anyhow::Result;
use concord::systems::causal::trace::live::Look;
use serde_json::{Value, json};

use crate::pair::Pair;

pub(crate) fn of_node(pair: &Pair, at: usize) -> Result<Value> {
    Ok(json!({
        "clock": pair.look(at, Look::Clock)?,
        "send_log": pair.look(at, Look::SendLog)?["count"],
        "set": pair.look(at, Look::Orset("u".into()))?["structure"],
    }))
}

pub(crate) fn of_model(node: &Value) -> Value {
    let set = node
        .pointer("/orset/u/structure")
        .cloned()
        .unwrap_or(json!([]));
    json!({ "clock": node["clock"], "send_log": node["send_log"], "set": set })
}
