//! Timers with durations, and invariants that read the calls.

use std::fs;

use serde_json::{Value, json};

use super::node::inputs;
use super::{Project, assert_ran, ran};
use crate::schemas::{assert_valid, schema};
use crate::support::Ran;

const ONE_CALL: &str = "calls = [[1]]\nconverges = false\n";

/// A node whose timer `slow` must not fire before `fast`. With `resets`, a call restarts `fast`.
pub(super) fn answer(request: &Value, variant: &str) -> Value {
    if request["invariant"].is_string() {
        let returned = request["calls"][0]["returned"].is_u64();
        return json!({ "holds": !(returned && request["views"][0] == json!(["slow"])) });
    }
    let mut fired = request["state"].as_array().cloned().unwrap_or_default();
    let mut has_reset = false;
    for input in inputs(request) {
        fired.extend(input.get("name").cloned());
        has_reset = input["type"] == "call" && variant == "resets" && fired.is_empty();
    }
    let mut timers = json!({ "fast": 100, "slow": 150.5 });
    let running = timers.as_object_mut().unwrap();
    running.retain(|name, _| !fired.contains(&json!(name)));
    json!({
        "state": fired,
        "view": fired.first().into_iter().collect::<Vec<_>>(),
        "timers": timers,
        "reset": Vec::from_iter(has_reset.then_some("fast")),
        "history_invariants": ["fast_is_first"],
    })
}

/// Checks a node that gives one answer to every step, with these further fields. Its invariants hold.
fn check_constant_node(scenario: &str, fields: &str) -> Ran {
    let project = Project::new(scenario);
    let script = format!(
        r#"while read -r line; do case "$line" in
            *'"invariant"'*) echo '{{"holds":true}}';;
            *) echo '{{"state":0,"view":0,{fields}}}';;
        esac done"#
    );
    fs::write(project.0.path().join("node"), script).unwrap();
    let mut command = project.command("check --scenario scenario", None);
    ran(command.args(["--node", "sh node"]))
}

#[test]
fn durations_order_timers_unless_drift_or_a_reset_intervenes() {
    let within = "timers fire within 1% of their durations";
    for (variant, keys, code, part) in [
        ("time-keeps", "", 0, within),
        (
            "time-keeps",
            "clock_drift = 0.25",
            1,
            "clock_drift_ppm=250000",
        ),
        ("time-resets", "", 1, "fast_is_first is violated in 2 steps"),
    ] {
        let project = Project::new(format!("{ONE_CALL}{keys}"));
        assert_ran(&project.check(variant, ""), code, &[part]);
    }
}

#[test]
fn rerun_warns_that_an_earlier_counterexample_starves_a_timer() {
    // Two nodes with different views answer each other forever, and their timers may not fire.
    let project = Project::new("nodes = 2\ncalls = [[], []]\nquiesces = true\ntimer_firings = 0");
    let script = r#"while read -r line; do
        case "$line" in *'"node":0'*) peer=1;; *) peer=0;; esac
        echo '{"state":0,"view":'$peer',"timers":["retry"],"sends":[['$peer',0]]}'
    done"#;
    fs::write(project.0.path().join("node"), script).unwrap();
    let run = |arguments: &str| {
        let mut command = project.command(arguments, None);
        ran(command.args(["--scenario", "scenario", "--node", "sh node"]))
    };
    assert_ran(&run("check --out ."), 1, &[]);
    let file = project.0.path().join("node-cluster-correct-quiesces.json");
    let mut saved: Value = serde_json::from_slice(&fs::read(file).unwrap()).unwrap();
    // Earlier releases recorded no scenario, and also took such a cycle for a violation of `converges`.
    saved["explanation"]["scenario"] = Value::Null;
    let mut rerun = |property: &str| {
        saved["property"] = property.into();
        fs::write(project.0.path().join("earlier"), saved.to_string()).unwrap();
        run("rerun earlier")
    };
    let warning = "warning: earlier: at the end of this path the bound `timer_firings` keeps timer retry at a from firing";
    assert_ran(&rerun("converges"), 0, &["confirmed", warning]);
    let real = rerun("quiesces");
    assert_eq!((real.code, &*real.errors), (0, ""));
}

#[test]
fn timed_lines_match_the_schema() {
    let project = Project::new(format!("{ONE_CALL}audit = false"));
    assert_ran(&project.check("time-resets", ""), 1, &[]);
    let lines = fs::read_to_string(project.0.path().join("lines")).unwrap();
    assert!(lines.contains(r#""returned":1"#), "{lines}");
    let schema = schema("concord.node/1");
    for line in lines.lines() {
        let value = serde_json::from_str(line).unwrap();
        assert!(schema.is_valid(&value), "{line}");
    }
    assert!(!schema.is_valid(&json!({ "timers": { "retry": -1 } })));
}

#[test]
fn timed_counterexample_is_saved_rerun_simulated_and_drawn() {
    let project = Project::new(format!("{ONE_CALL}max_delay = 10"));
    let run = |arguments, variant| {
        project.run(&format!("{arguments} --scenario scenario"), Some(variant))
    };
    let step = "timer slow";
    assert_ran(&run("check --out found", "time-resets"), 1, &[step]);
    let file = "found/node-cluster-correct-fast_is_first.json";
    let saved = fs::read_to_string(project.0.path().join(file)).unwrap();
    assert_valid(&serde_json::from_str(&saved).unwrap());
    assert_ran(&run("rerun found", "time-resets"), 0, &["confirmed"]);
    assert_ran(
        &run("rerun found", "time-resets"),
        0,
        &["timer slow at a (at 150.5ms)"],
    );
    let repaired = run("rerun found --expect holds", "time-keeps");
    assert_ran(&repaired, 0, &["no longer"]);
    assert_ran(&run("simulate --walks 50", "time-resets"), 1, &[step]);
    assert_ran(&run("simulate --walks 50", "time-keeps"), 3, &[]);
    assert_ran(&run("graph", "time-resets"), 0, &["digraph"]);
    for format in ["svg", "mermaid"] {
        let graph = project.run(&format!("graph {file} --format {format}"), None);
        assert_ran(&graph, 0, &[step]);
    }
}

#[test]
#[rustfmt::skip]
fn invalid_timers_and_invariants_get_a_clear_error() {
    let duration = "`timers` must be an object from names to milliseconds";
    for (fields, why) in [
        (r#""timers":{"t":-1}"#, duration),
        (r#""timers":{"t":-1e-9}"#, duration),
        (r#""timers":{"t":1e12}"#, duration),
        (r#""timers":{"t":1e300}"#, duration),
        (r#""timers":{"t":"5"}"#, duration),
        (r#""timers":{"t":true}"#, duration),
        (r#""timers":{"t":{"ms":5}}"#, duration),
        (r#""timers":[{"t":5}]"#, "`timers` must be a list of names, or an object"),
        (r#""timers":{"t":5},"reset":"t""#, "`reset` must be a list of names"),
        (r#""timers":{"t":5},"reset":["u"]"#, "`reset` names `u`, which is not in `timers`"),
        (r#""history_invariants":{"safe":true}"#, "`history_invariants` must be a list of names"),
        (r#""invariants":["safe"],"history_invariants":["safe"]"#, "two properties are named `safe`"),
        (r#""history_invariants":["calls_return"]"#, "two properties are named `calls_return`"),
    ] {
        assert_ran(&check_constant_node(ONE_CALL, fields), 2, &[why]);
    }
}

#[test]
fn zero_fractional_null_and_long_durations_are_accepted() {
    let fields = r#""timers":{"a":0,"b":0.25,"c":null,"d":3e11},"timer":true,"reset":["c"]"#;
    assert_ran(
        &check_constant_node(ONE_CALL, fields),
        0,
        &["PASS  1 run, 1 "],
    );
}

#[test]
fn crdt_check_states_that_it_ignores_durations_and_history_invariants() {
    let fields = r#""timers":{"t":5},"sends":[[0,0],[1,0]],"history_invariants":["safe"]"#;
    let ran = check_constant_node("[crdt]\noperations = 1\nmerges = 1", fields);
    let parts = [
        "timers fire only to sync, all at once",
        "`history_invariants` are not checked",
    ];
    // The node's view never changes, so it has no concurrent updates.
    assert_ran(&ran, 3, &parts);
}
