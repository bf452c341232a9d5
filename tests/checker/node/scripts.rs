//! Scenarios that begin with a script.

use std::collections::BTreeSet;

use concord_checker::Checked;
use concord_checker::engine::Walks;
use concord_checker::registry::model;
use concord_node::{Model, Nodes, Scenario};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::model::Verdict::{Reached, Violated};
use fuzzer::{seed, sized};

use crate::command;
use crate::reduction::{random_nodes, search};
use crate::toy::{COUNTER, Handler, Input, Toy, calls, toys};

const CALL: &str = "call at a";

fn texts(checked: &Checked<Model>, name: &str) -> Option<Vec<String>> {
    let steps = checked.counterexample(name)?.steps.iter();
    Some(steps.map(|step| step.text.clone()).collect())
}

fn counters(scenario: Scenario, script: &[&str]) -> Nodes<Toy> {
    toys(scenario.script(script.iter().copied()), COUNTER)
}

#[test]
fn counterexample_as_a_script_gives_the_same_violation() {
    println!("seed {}", seed());
    let mut missing = BTreeSet::from(["crashes", "choose"]);
    let first = seed() * 1_000_000;
    for case in first..first + sized(40, 300) {
        let run = |script: &[String]| {
            let nodes = random_nodes(case, |scenario| scenario.script(script));
            let nodes = nodes.always("rare", |view| {
                view[0].is_some() || view.disk::<u8>(0).is_none() || !view.in_flight().is_empty()
            });
            search(nodes).safety_only().max_states(100).run()
        };
        let found = run(&[]);
        for name in ["assertions", "apart", "rare"] {
            let Some(script) = texts(&found, name) else {
                continue;
            };
            // A script ends at a failed assertion.
            if name != "assertions" && found.verdict("assertions") == Violated {
                continue;
            }
            let repeated = run(&script);
            let report = format!("case {case}: {script:#?}\n{repeated}");
            assert_eq!(repeated.error(), None, "{report}");
            assert_eq!(texts(&repeated, name).as_ref(), Some(&script), "{report}");
            missing.retain(|words| !script.iter().any(|step| step.contains(words)));
        }
    }
    assert!(missing.is_empty(), "no script has {missing:?}");
}

#[test]
fn script_can_cut_a_first_start_short() {
    let greet: Handler = |received, input, context| match (input, context.node()) {
        (Input::Start, 1) => (1..=2).for_each(|number| context.send(0, number)),
        (Input::Message(_), _) => *received = 1,
        _ => {}
    };
    let run = |script: &[String]| {
        let nodes = toys(calls([1, 0]).crashes(1).script(script), greet);
        let nodes = nodes.always("both", |view| {
            view[1].is_some() || view.in_flight().len() != 1 || view[0] != Some(0)
        });
        texts(&nodes.run(), "both")
    };
    let script = run(&[]).unwrap();
    assert!(script[0].contains("first start"), "{script:?}");
    assert_eq!(run(&script), Some(script));
}

#[test]
fn short_step_selects_a_message_by_its_text_or_its_position() {
    for (step, count) in [
        ("deliver 2 a -> b", 2),
        ("deliver a -> b (1)", 1),
        ("deliver a -> b (2)", 2),
        ("deliver a -> b (last)", 3),
    ] {
        let nodes = counters(calls([3, 0]).crashes(1), &[CALL, CALL, CALL, step]);
        let checked = nodes.invariant("deaf", |views| views[1] <= Some(0)).run();
        let steps = texts(&checked, "deaf").unwrap();
        assert_eq!(steps[3..], [format!("deliver {count} a -> b")]);
    }
}

#[test]
fn impossible_or_ambiguous_step_is_an_error_that_lists_the_possible_ones() {
    for step in [
        "crash a",
        CALL,
        "",
        "deliver a -> b",
        "deliver a -> b (0)",
        "deliver a -> b (3)",
    ] {
        let nodes = || counters(calls([2, 0]), &[CALL, CALL, step]);
        for checked in [nodes().run(), nodes().simulate(Walks::mixed(1, 5))] {
            let error = checked.error().unwrap_or_else(|| panic!("{checked}"));
            for part in ["step 3", "deliver 1 a -> b", "deliver 2 a -> b"] {
                assert!(error.contains(part), "{error}");
            }
        }
    }
}

#[test]
fn invariant_that_fails_only_within_a_script_is_violated() {
    let nodes =
        || counters(calls([2, 0]), &[CALL, CALL]).invariant("even", |views| views[0] != Some(1));
    for checked in [nodes().run(), nodes().simulate(Walks::mixed(1, 5))] {
        assert_eq!(checked.steps("even"), Some(1), "{checked}");
    }
}

#[test]
fn no_execution_stops_within_a_script() {
    // Only the crash, which no fair execution needs, makes the second node forget.
    let nodes = || {
        counters(
            calls([1, 0]).crashes(1),
            &[CALL, "deliver a -> b", "crash b"],
        )
        .eventually_always("forgets", |view| view[1] == Some(0))
    };
    nodes().run().assert_holds();
    let walked = nodes().simulate(Walks::mixed(1, 20));
    assert!(!walked.has_violation(), "{walked}");
    assert_eq!(walked.checked_by("forgets"), ["simulation"]);

    let shortened = |bound: &str, code| {
        let arguments = format!("check --bound script={bound}");
        command(vec![model("toys", nodes().check())], &arguments, code)
    };
    shortened("3", 0);
    shortened("2", 1);
    shortened("4", 2);
}

#[test]
fn walks_go_on_from_the_end_of_a_script() {
    let nodes = counters(calls([3, 0]), &[CALL, CALL, "deliver 2 a -> b"])
        .invariant("skips_one", |views| views[1] != Some(1))
        .sometimes("three", |view| view[1] == Some(3));
    // The script's steps do not count toward the depth.
    let walked = nodes.simulate(Walks::new(1, 20, 3));
    assert!(!walked.has_violation(), "{walked}");
    assert_eq!(walked.verdict("three"), Reached, "{walked}");
}

#[test]
fn rerun_takes_no_change_of_the_schedule_for_a_fix() {
    let check = |scenario| {
        let nodes = toys(scenario, COUNTER);
        nodes
            .always("in_order", |view| {
                view[1] != Some(2) || view.in_flight().is_empty()
            })
            .check()
    };
    let scenario = || calls([2, 0]);
    let verdict = |found: &Checked<Model>, scenario| {
        check(scenario)
            .rerun(found.counterexample("in_order").unwrap())
            .verdict
    };
    let found = check(scenario()).run();
    for changed in [
        scenario().preemptions(0),
        scenario().script([CALL, "deliver a -> b"]),
    ] {
        assert_eq!(verdict(&found, changed), RerunVerdict::Confirmed);
    }
    let found = check(scenario().script([CALL, CALL])).run();
    assert_eq!(
        verdict(&found, scenario().script([CALL, CALL])),
        RerunVerdict::Confirmed
    );
    for changed in [scenario(), scenario().script([CALL, "deliver a -> b"])] {
        assert_eq!(verdict(&found, changed), RerunVerdict::Unusable);
    }
}
