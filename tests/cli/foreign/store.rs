//! A replicated store that sends each update to every peer. It serves as a set, a counter, a register and a map.

use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

use super::node::inputs;

#[derive(Clone, PartialEq, Serialize, Deserialize)]
struct Update {
    /// The Lamport time, and the id of the call.
    stamp: (u64, u64),
    call: Value,
    /// The ids of the updates that the node had applied.
    causes: Vec<u64>,
}

/// Answers for a variant such as `kv` or `set-eager`, which is a data type with an optional deviation.
pub(super) fn answer(request: &Value, variant: &str) -> Value {
    let (model, deviation) = variant.split_once('-').unwrap_or((variant, ""));
    let parse = |updates: &Value| Vec::<Update>::deserialize(updates).unwrap_or_default();
    let node = request["node"].as_u64().unwrap();
    let everyone = 0..request["nodes"].as_u64().unwrap();
    let peers = everyone.clone().filter(|peer| *peer != node);
    let mut known = parse(&request["state"]);
    let mut sends = Vec::new();
    let mut replies = Vec::new();
    if deviation == "syncs" {
        // The peers answer an empty list with all of their updates.
        sends.extend(peers.clone().map(|peer| json!([peer, []])));
    }
    for input in inputs(request) {
        sends.clear();
        replies.clear();
        let body = &input["body"];
        let visible = applied(&known, deviation);
        match input["type"].as_str().unwrap() {
            "restart" if deviation == "volatile" => known.clear(),
            "restart" => {
                sends.extend(peers.clone().map(|peer| json!([peer, []])));
                sends.extend(peers.clone().map(|peer| json!([peer, known])));
            }
            "receive" if *body == json!([]) => {
                sends.extend((!known.is_empty()).then(|| json!([input["from"], known])));
            }
            "receive" => known.extend(parse(body)),
            _ if body["type"] == "topology" => replies.push(json!([input["id"], {}])),
            _ if body["type"] == "read" => {
                let view = view(&visible, model);
                let value = body.get("key").map_or(&view, |key| &view[key.to_string()]);
                let field = match (model, deviation) {
                    (_, "misnames") => "result",
                    ("broadcast", _) => "messages",
                    _ => "value",
                };
                replies.push(json!([input["id"], { "type": "read_ok", field: value }]));
            }
            _ => {
                let time = visible.last().map_or(0, |update| update.stamp.0 + 1);
                let update = Update {
                    stamp: (time, input["id"].as_u64().unwrap()),
                    call: body.clone(),
                    causes: visible.iter().map(|update| update.stamp.1).collect(),
                };
                match deviation {
                    "drops" if time > 0 => {}
                    // The node applies its own update only when the message returns.
                    "echoes" => sends.extend(everyone.clone().map(|to| json!([to, [update]]))),
                    _ => {
                        sends.extend(peers.clone().map(|peer| json!([peer, [update]])));
                        known.push(update);
                    }
                }
                replies.push(json!([input["id"], { "type": "ok" }]));
            }
        }
        known.sort_by_key(|update| update.stamp);
        known.dedup();
    }
    let view = view(&applied(&known, deviation), model);
    json!({ "state": known, "view": view, "sends": sends, "replies": replies })
}

/// Returns the updates whose causes have arrived. An `eager` store does not wait for them.
fn applied(known: &[Update], deviation: &str) -> Vec<Update> {
    let mut applied = Vec::<Update>::new();
    for update in known {
        let is_applied = |id: &u64| applied.iter().any(|cause| cause.stamp.1 == *id);
        if deviation == "eager" || update.causes.iter().all(is_applied) {
            applied.push(update.clone());
        }
    }
    applied
}

fn view(updates: &[Update], model: &str) -> Value {
    let mut calls = updates.iter().map(|update| &update.call);
    match model {
        "counter" => calls.filter_map(Value::as_i64).sum::<i64>().into(),
        "register" => calls.next_back().map(|call| call["value"].clone()).into(),
        "kv" => Map::from_iter(calls.map(|call| (call["key"].to_string(), call["value"].clone())))
            .into(),
        _ => {
            let mut elements = Vec::new();
            for call in calls {
                let element = call.get("message").unwrap_or(&call["element"]);
                elements.retain(|other| other != element);
                elements.extend((call["type"] != "remove").then(|| element.clone()));
            }
            elements.into()
        }
    }
}
