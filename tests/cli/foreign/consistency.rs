//! The consistency levels of a scenario, on the stores of `store.rs`.

use serde_json::{Value, json};

use super::{Project, assert_ran};

/// Returns a scenario. `calls` separates nodes by `|`, and has the words `r` and `r1` for reads, `w1=2` and `w=2` for
/// writes, `+1` and `-1` for elements, `b1` for a broadcast, `t` for the topology, and numbers for amounts.
fn project(calls: &str, keys: &str) -> Project {
    let call = |word: &str| {
        let number = |text: &str| text.parse::<u64>().unwrap();
        match (word.split_at(1), word[1..].split_once('=')) {
            (("r", ""), _) => json!({ "type": "read" }),
            (("r", key), _) => json!({ "type": "read", "key": number(key) }),
            (_, Some(("", value))) => json!({ "type": "write", "value": number(value) }),
            (_, Some((key, value))) => {
                json!({ "type": "write", "key": number(key), "value": number(value) })
            }
            (("+", element), _) => json!({ "type": "add", "element": number(element) }),
            (("-", element), _) => json!({ "type": "remove", "element": number(element) }),
            (("b", message), _) => json!({ "type": "broadcast", "message": number(message) }),
            (("t", _), _) => json!({ "type": "topology", "topology": {} }),
            _ => number(word).into(),
        }
    };
    let nodes = calls.split('|');
    let calls =
        Value::from_iter(nodes.map(|node| Value::from_iter(node.split_whitespace().map(call))));
    Project::new(format!(r#"{{"calls":{calls},"audit":false,{keys}}}"#).replace('\'', "\""))
}

/// A store, its calls, further keys of the scenario, and a part of the output.
type Case<'a> = (&'a str, &'a str, &'a str, &'a str);

fn assert_cases(code: i32, cases: &[Case<'_>]) {
    for (store, calls, keys, text) in cases {
        println!("{store}: {calls}, {keys}");
        // The final view of a single node is checked only together with `converges`.
        let flags = "--allow vacuous:converges";
        let ran = project(calls, keys).check(&format!("store-{store}"), flags);
        assert_ran(&ran, code, &[text]);
    }
}

#[test]
#[rustfmt::skip]
fn stores_with_causal_delivery_hold_every_weak_level() {
    assert_cases(0, &[
        ("kv", "w1=1 w2=2 | r2 r1", "'causal':'kv'", "1 holds"),
        ("set", "+1 -1 | r", "'causal':'set'", "1 holds"),
        ("broadcast", "t b1 r r |", "'causal':'set','eventual':'set','read_your_writes':true,'monotonic_reads':true", "1 holds"),
    ]);
}

#[test]
#[rustfmt::skip]
fn store_without_causal_delivery_is_only_eventually_consistent() {
    assert_cases(1, &[
        ("kv-eager", "w1=1 w2=2 | r2 r1", "'causal':'kv'", "WriteCOInitRead: process b read"),
        // Ordered links do not order the updates of different nodes.
        ("set-eager", "+1 | r +2 | r", "'causal':'set','order':'fifo'", "causal is violated"),
    ]);
    assert_cases(0, &[
        ("kv-eager", "w1=1 w2=2 | r2 r1", "'eventual':'kv'", "1 holds"),
    ]);
}

#[test]
#[rustfmt::skip]
fn session_guarantees_are_checked_on_request() {
    assert_cases(0, &[("register-echoes", "w=1 r r", "'eventual':'register','monotonic_reads':true", "1 holds")]);
    assert_cases(1, &[
        ("register-echoes", "w=1 r", "'eventual':'register','read_your_writes':true", "eventual is violated"),
        ("counter-echoes", "1 r", "'eventual':'counter','read_your_writes':true", "process a read 0"),
        ("set-volatile", "+1 r r", "'eventual':'set','monotonic_reads':true,'crashes':1", "eventual is violated"),
    ]);
}

#[test]
#[rustfmt::skip]
fn session_outlasts_a_crash_but_not_a_data_loss() {
    assert_cases(1, &[("register-volatile", "w=1 r", "'causal':'register','crashes':1", "causal is violated")]);
    assert_cases(0, &[
        ("register", "w=1 r |", "'causal':'register','crashes':1", "1 holds"),
        ("set-syncs", "+1 r r", "'causal':'set','data_losses':1", "1 holds"),
    ]);
}

#[test]
#[rustfmt::skip]
fn final_view_must_have_the_acknowledged_updates() {
    assert_cases(1, &[
        ("set-drops", "+1 r +2", "'eventual':'set'", "eventual_final_view is violated"),
        ("kv-drops", "w1=1 r1 w2=2", "'causal':'kv'", "causal_final_view is violated"),
    ]);
}

#[test]
#[rustfmt::skip]
fn level_that_checks_nothing_is_inconclusive() {
    assert_cases(3, &[
        ("set", "r +1", "'causal':'set'", "no read sees an update"),
        ("set", "+1 | r", "'causal':'set'", "no two calls to one node succeed"),
        ("kv", "w1=1 r2", "'eventual':'kv','read_your_writes':true", "`read_your_writes` is vacuous"),
        ("set", "+1 r", "'eventual':'set','monotonic_reads':true", "`monotonic_reads` is vacuous"),
    ]);
}

#[test]
#[rustfmt::skip]
fn call_reply_or_view_of_another_form_is_an_error() {
    assert_cases(2, &[
        ("set", "+1 r", "'causal':'kv'", "a call does not fit `causal = \"kv\"`"),
        ("set-misnames", "+1 r", "'eventual':'set'", "has neither `value` nor `messages`"),
        ("counter", "w1=1", "'eventual':'kv'", "the view 0 does not fit `eventual = \"kv\"`"),
    ]);
}

#[test]
fn counterexamples_of_a_level_can_be_rerun() {
    let project = project("b1 b2 | r", "'causal':'set'");
    for store in &["eager", "drops"][..common::sized(1, 2)] {
        let variant = format!("store-broadcast-{store}");
        assert_ran(&project.check(&variant, &format!("--out {store}")), 1, &[]);
        let rerun = format!("rerun {store} --scenario scenario");
        assert_ran(&project.run(&rerun, Some(&variant)), 0, &["confirmed"]);
        let repaired = project.run(&format!("{rerun} --expect holds"), Some("store-broadcast"));
        assert_ran(&repaired, 0, &[]);
    }
}
