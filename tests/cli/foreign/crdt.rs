//! The model `node/crdt`, on variants of a grow-only set.

use std::collections::BTreeSet;

use serde_json::{Value, json};

use super::{Project, assert_ran};

/// Answers a request as a set of the ids of all calls, which broadcasts each new id.
pub(super) fn answer(request: &Value, variant: &str) -> Value {
    let [node, nodes] = ["node", "nodes"].map(|name| request[name].as_u64().unwrap());
    let state = serde_json::from_value(request["state"].clone());
    let mut ids: BTreeSet<u64> = state.unwrap_or_default();
    let broadcast = |id: u64| {
        let peers = (0..nodes).filter(|peer| *peer != node);
        Vec::from_iter(peers.map(|peer| json!([peer, id])))
    };
    let mut sends = Vec::new();
    for input in request["inputs"].as_array().unwrap() {
        let (from, body) = (&input["from"], &input["body"]);
        sends = match (input["type"].as_str().unwrap(), body.as_u64()) {
            ("call", _) if variant == "gossips" => {
                ids.insert(input["id"].as_u64().unwrap());
                Vec::new()
            }
            ("timer", _) if variant == "gossips" => {
                ids.iter().copied().flat_map(broadcast).collect()
            }
            ("timer", _) if variant.starts_with("syncs") => {
                let peers = (0..nodes).filter(|peer| *peer != node);
                peers.map(|peer| json!([peer, ids])).collect()
            }
            ("receive", None) if variant.starts_with("syncs") => {
                ids.extend(body.as_array().unwrap().iter().filter_map(Value::as_u64));
                Vec::new()
            }
            ("call", _) => {
                let id = input["id"].as_u64().unwrap();
                ids.insert(id);
                let own = (variant == "loops_back").then(|| json!([node, id + 100]));
                broadcast(id).into_iter().chain(own).collect()
            }
            ("receive", Some(id)) => match (variant, ids.insert(id)) {
                ("syncs_and_recounts", false) => {
                    ids.insert(id + 100);
                    Vec::new()
                }
                ("syncs_and_responds", _) => vec![json!([from, ids])],
                ("exits_on_repeats", false) => std::process::exit(7),
                ("exits_on_repeats", true) if node == 0 => {
                    ids.insert(id + 100);
                    Vec::new()
                }
                ("derives_late" | "loses_late", true) if node == 0 && ids.len() == 6 => {
                    ids.insert(999);
                    match variant {
                        "derives_late" => broadcast(999),
                        _ => vec![json!([from, [id]])],
                    }
                }
                ("acknowledges" | "forgets_late" | "echoes", _) => vec![json!([from, [id]])],
                ("relays", true) => broadcast(id),
                _ => Vec::new(),
            },
            ("receive", None) if variant == "echoes" => {
                vec![json!([from, [body[0].as_u64().unwrap() + 1]])]
            }
            // The acknowledgement is harmless unless two later ids overtake it.
            ("receive", None) if variant == "forgets_late" && ids.len() == 3 => {
                ids.remove(&body[0].as_u64().unwrap());
                Vec::new()
            }
            ("timer", _) => {
                ids.insert(99);
                broadcast(99)
            }
            _ => Vec::new(),
        };
    }
    let is_passive = variant == "passive" || variant == "one_writer" && node > 0;
    let mut ops = Vec::from_iter((!is_passive).then_some(json!(1)));
    if variant == "offers_much" {
        // The model makes no reads, so this call adds no step.
        ops.push(json!({ "type": "read", "keys": vec![json!({ "a": 0 }); 1000] }));
    }
    json!({
        "state": ids,
        "view": ids.len(),
        "sends": sends,
        "timer": variant == "timer_writes" || variant == "gossips" || variant.starts_with("syncs"),
        "ops": ops,
        "invariants": Vec::from_iter(variant.ends_with("invariant").then_some("at_most_two")),
        "local_invariants": Vec::from_iter(variant.starts_with("local").then_some("at_most_two")),
    })
}

#[track_caller]
fn assert_checks(variant: &str, keys: &str, flags: &str, code: i32, parts: &[&str]) {
    // Without this bound, a check takes ten seconds.
    let bound = if keys.contains("operations") {
        ""
    } else {
        "operations = 3"
    };
    let project = Project::new(format!("nodes = 3\n[crdt]\n{keys}\n{bound}"));
    assert_ran(
        &project.check(&format!("ids-{variant}"), flags),
        code,
        parts,
    );
}

#[test]
fn call_ids_are_unique_across_nodes_and_restarts() {
    assert_checks(
        "plain",
        "reloads = 1\nspecification = 'counter'",
        "--strict",
        0,
        &[],
    );
}

#[test]
fn node_gets_only_calls_that_it_offers() {
    assert_checks("passive", "", "", 3, &["replicas_compared"]);
    let omission = "concurrent updates were never compared";
    assert_checks("one_writer", "", "", 3, &[omission]);
    assert_checks("one_writer", "", "--allow no_concurrency", 0, &[omission]);
}

#[test]
fn states_share_the_calls_that_they_offer() {
    // A parsed copy of the large call takes more than half a megabyte.
    assert_checks("offers_much", "operations = 4", "--memory 160M", 0, &[]);
}

#[test]
fn side_messages_without_effect_are_accepted() {
    assert_checks("acknowledges", "delivery = 'any'", "--strict", 0, &[]);
    assert_checks("relays", "delivery = 'causal'", "--strict", 0, &[]);
    assert_checks("relays", "delivery = 'any'", "--bound replicas=2", 0, &[]);
}

#[test]
fn side_messages_with_an_effect_are_refused() {
    let changes = ["the last input below changes the node"];
    assert_checks("relays", "delivery = 'any'", "", 2, &changes);
    assert_checks("loops_back", "", "", 2, &changes);
    assert_checks("forgets_late", "operations = 2", "", 0, &[]);
    assert_checks("forgets_late", "operations = 3", "", 2, &changes);
    assert_checks("echoes", "", "", 2, &["an exchange that does not end"]);
}

#[test]
fn walks_blame_no_node_for_the_loss_of_its_side_messages() {
    let project = Project::new("nodes = 2\n[crdt]");
    let simulate = |variant| project.run("simulate --scenario scenario --walks 50", Some(variant));
    assert_ran(&simulate("ids-derives_late"), 2, &["changes the view"]);
    assert_ran(&simulate("ids-loses_late"), 1, &["converges is violated"]);
}

#[test]
fn walks_deliver_no_silent_call_if_a_bound_raises_the_merges() {
    let project = Project::new("nodes = 2\n[crdt]\nmerges = 0");
    let arguments = "simulate --scenario scenario --walks 20 --depth 30 --bound merges=2";
    assert_ran(
        &project.run(arguments, Some("ids-gossips")),
        3,
        &["20 walks"],
    );
}

#[test]
fn exit_during_the_healing_of_a_violation_does_not_lose_it() {
    let project = Project::new("nodes = 2\n[crdt]\noperations = 3");
    let ran = project.run(
        "simulate --scenario scenario --walks 20",
        Some("ids-exits_on_repeats"),
    );
    assert_ran(&ran, 1, &["converges is violated"]);
}

#[test]
fn state_overtakes_the_message_of_a_call_by_default() {
    let keys = "operations = 2\nmerges = 2";
    let flags = "--bound replicas=2";
    assert_checks("syncs_and_responds", keys, flags, 0, &["overtaken"]);
    assert_checks(
        "syncs_and_recounts",
        keys,
        flags,
        1,
        &["a sync has overtaken"],
    );
    let explicit = format!("{keys}\nduplicates = 0");
    assert_checks("syncs_and_recounts", &explicit, flags, 0, &[]);
    // Without `delivery`, only syncs are duplicated.
    let repeating = format!("{keys}\nduplicates = 1");
    assert_checks("syncs_and_responds", &repeating, flags, 0, &["overtaken"]);
    assert_checks(
        "syncs_and_recounts",
        &repeating,
        flags,
        1,
        &["a sync has overtaken"],
    );
}

#[test]
fn merges_refuse_a_timer_that_changes_the_view() {
    assert_checks("timer_writes", "merges = 1", "", 2, &["change the view"]);
}

#[test]
fn invariants_of_the_node_are_checked() {
    assert_checks("invariant", "operations = 2", "--strict", 0, &[]);
    let parts = ["at_most_two is violated", "3 is too much (a reads 3"];
    assert_checks("invariant", "operations = 3", "", 1, &parts);
    assert_checks("local", "operations = 2", "--strict", 0, &[]);
    assert_checks(
        "local",
        "operations = 3",
        "",
        1,
        &["3 is too much (a reads 3)"],
    );
    let parts = ["two invariants have the name"];
    assert_checks("local_and_invariant", "operations = 2", "", 2, &parts);
}

#[test]
fn pass_lists_its_restrictions() {
    let parts = ["a read after every input", "atomic sends"];
    assert_checks("plain", "merges = 0", "", 0, &parts);
    assert_checks("plain", "operations = 2", "--format json", 0, &parts);
}
