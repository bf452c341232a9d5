//! Checks a group's traces jointly with `replay --together`.

use std::fs;
use std::path::PathBuf;

use serde_json::{Value, json};

use super::Cluster;
use super::group::{Home, NAMES, Node, concord, text, until};

/// Replays the traces together and returns the final JSON report.
fn judged(traces: &[PathBuf]) -> Value {
    let mut arguments = vec!["replay", "causal", "--together", "--format", "json"];
    arguments.extend(traces.iter().map(|trace| text(trace)));
    let ran = concord(&arguments);
    let output = String::from_utf8_lossy(&ran.stdout);
    let last = output.lines().last().unwrap_or_default();
    serde_json::from_str(last).unwrap_or_else(|error| panic!("{error}: {ran:?}"))
}

/// Checks that all three traces conform together, and that each pair does.
pub(super) fn check_together(home: &Home) {
    for names in [&NAMES[..], &["a", "b"], &["b", "c"], &["c", "a"]] {
        let traces: Vec<PathBuf> = names.iter().map(|name| home.trace(name)).collect();
        let found = judged(&traces);
        assert_eq!(found["verdict"], "conforms", "{found}");
    }
}

/// Swaps two steps of a recorded trace, so that `a` receives an answer before it asks.
#[test]
fn only_the_joint_replay_finds_an_answer_before_its_question() {
    let cluster = Cluster::new();
    let home = &cluster.home;
    ask_and_answer(&cluster);
    let mut traces = NAMES.map(|name| home.trace(name));
    let found = judged(&traces);
    assert_eq!(found["verdict"], "conforms", "{found}");

    let trace = fs::read_to_string(&traces[0]).expect("the node made it");
    let mut lines: Vec<&str> = trace.lines().collect();
    // The read of the user `nobody` marks the place in the trace of `a` just before its question.
    let look = lines.iter().position(|line| line.contains("nobody"));
    let look = look.expect("a looked");
    let find = |text: &str| {
        lines[look..]
            .iter()
            .copied()
            .find(|line| line.contains(text))
    };
    let question = find(r#""op":"create""#).expect("a asked");
    let answer = find(r#""applied":[["b""#).expect("b answered");
    // An answer that arrives before the question is buffered.
    let mut answer: Value = serde_json::from_str(answer).expect("every step is JSON");
    let mut clock = answer["returns"]["clock"].take();
    for name in ["a", "b"] {
        clock[name] = (clock[name].as_u64().expect("a count") - 1).into();
    }
    answer["returns"] = json!({"applied": [], "log": 1, "clock": clock});
    let answer = answer.to_string();
    lines.splice(look.., [&answer, question]);
    traces[0] = home.path("swapped.jsonl");
    fs::write(&traces[0], lines.join("\n")).expect("there is space");

    let alone = concord(&["replay", "causal", text(&traces[0])]);
    assert!(alone.status.success(), "{alone:?}");
    let found = judged(&traces);
    assert_eq!(found["verdict"], "diverges", "{found}");
    assert_eq!(found["finding"]["rule"], "acyclic", "{found}");
    let places = found["finding"]["places"].as_array().expect("a list");
    let is_moved = |place: &Value| place["node"] == "a" && place["line"] == look + 1;
    assert!(places.iter().any(is_moved), "{found}");
}

/// Records traces in which `a` reads and submits a question, and then `b` submits a causally dependent answer.
fn ask_and_answer(cluster: &Cluster) {
    let [mut a, mut b, c] = NAMES.map(|name| cluster.start(name));
    a.ask("values", &json!({"user": "nobody"}));
    tell(&mut a, &mut b, "question");
    tell(&mut b, &mut a, "answer");
    [a, b, c].into_iter().for_each(Node::close);
}

fn tell(from: &mut Node, to: &mut Node, user: &str) {
    from.ask("create", &json!({"user": user, "mailbox": "m", "tag": "t"}));
    until(|| {
        let held = to.ask("values", &json!({ "user": user }));
        (held == json!(["m"]))
            .then_some(())
            .ok_or_else(|| held.to_string())
    });
}
