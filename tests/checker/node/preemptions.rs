//! The bound on preemptions, which a user or the check itself can choose.

use std::collections::BTreeSet;

use concord_checker::registry::model;
use concord_node::Scenario;
use concord_search::model::Verdict::{Holds, Reached, Unknown, Unreached, Violated};
use concord_search::proof::Method;
use fuzzer::{seed, sized};

use crate::command;
use crate::reduction::{LIVENESS, SAFETY, random_nodes, search, unreduced};
use crate::toy::{Handler, Input, calls, toys};

#[test]
fn enough_preemptions_give_the_verdicts_of_the_full_search_and_fewer_add_no_violation() {
    println!("seed {}", seed());
    let (count, max_states) = sized((6, 300), (60, 1_000));
    let names = Vec::from_iter(
        SAFETY
            .into_iter()
            .chain(LIVENESS)
            .chain(["swapped", "outlived"]),
    );
    let mut outcomes = BTreeSet::new();
    let mut compared = 0;
    for case in seed() * 1_000_000.. {
        let has_finite_timers = case.is_multiple_of(2);
        let check = |preemptions: Option<u8>| {
            let nodes = random_nodes(case, |mut scenario| {
                // With more faults, few full searches would finish.
                scenario = scenario.crashes((case % 3 == 0).into());
                scenario = scenario.losses((case % 3 == 1).into());
                if has_finite_timers {
                    scenario = scenario.timer_firings(2);
                }
                preemptions
                    .into_iter()
                    .fold(scenario, Scenario::preemptions)
            });
            // A crash while a message is on its way usually needs a preemption.
            let nodes = nodes.always("outlived", |view| {
                view[0].is_some() || view.in_flight().iter().all(|it| it.to == 0)
            });
            search(nodes.sometimes("swapped", |view| view[..] == [Some(1), Some(0)]))
        };
        let full = check(None).max_states(max_states).run();
        if !full.is_complete() {
            continue;
        }
        // A livelock can need endlessly many preemptions. Any other path needs at most one for each step.
        let ends = has_finite_timers && full.verdict("quiesces") == Holds;
        let steps = names.iter().filter_map(|name| full.steps(name));
        let enough = u8::try_from(steps.max().unwrap_or(0)).unwrap().max(2);
        for bound in [0, 1, enough] {
            let bounded = check(Some(bound)).run();
            let report = || format!("case {case}:\n{full}\n{bounded}");
            assert_eq!(bounded.error(), None, "{}", report());
            for name in &names {
                let expected = full.verdict(name);
                let found = bounded.verdict(name);
                let is_liveness = LIVENESS.contains(name);
                if is_liveness && [expected, found].contains(&Unknown) {
                    // A search gives up on a property if its first cycle exists only because of a bound.
                    continue;
                }
                if bound == enough && (ends || !is_liveness) {
                    assert_eq!(found, expected, "{name} in {}", report());
                    if matches!(found, Holds | Violated) {
                        outcomes.insert(format!("{found:?}, liveness: {is_liveness}"));
                    }
                } else if matches!(found, Violated | Reached) {
                    assert_eq!(found, expected, "{name} in {}", report());
                } else if (bound, found, expected) == (0, Holds, Violated) {
                    outcomes.insert("missed".to_owned());
                }
            }
            if bound == 1 && bounded.states() < max_states / 2 {
                // The graph is built without memoization, and neither it nor this search omits covered states.
                let whole = unreduced(check(Some(bound))).run();
                let graph = check(Some(bound)).graph();
                assert_eq!(whole.states(), graph.node_count(), "{}", report());
                for name in names.iter().filter(|it| whole.verdict(it) != Unknown) {
                    assert_eq!(bounded.verdict(name), whole.verdict(name), "{}", report());
                }
            }
        }
        compared += 1;
        // Both verdicts of safety and of liveness, and a miss, must occur, or the test shows little.
        if compared >= count && outcomes.len() == 5 {
            break;
        }
        assert!(compared < count + 100, "{outcomes:?}");
    }
}

#[test]
fn endless_exchange_starves_no_call_timer_or_other_link() {
    // The first two nodes return a message forever. The last one collects a bit for each kind of input.
    let handler: Handler = |bits, input, context| match (input, context.node()) {
        (Input::Start, 0) => context.broadcast(0),
        (Input::Start, 2) => context.set_timer(0, None),
        (Input::Start, _) => {}
        (Input::Message(_), 2) => *bits |= 1,
        (Input::Message(_), node) => context.send(1 - node, 0),
        (Input::Timer(_), _) => *bits |= 2,
        (Input::Call, _) => *bits |= 4,
    };
    let nodes = toys(calls([0, 0, 1]).preemptions(0), handler);
    let nodes = nodes.eventually_always("served", |view| view[2] == Some(7));
    nodes.check().method(Method::Search).run().assert_holds();
}

#[test]
fn timer_that_is_set_only_during_an_exchange_gives_no_false_violation() {
    const POLL: u8 = 0;
    const TIMEOUT: u8 = 1;
    let handler: Handler = |timeouts, input, context| match (input, context.node()) {
        (Input::Call, _) => context.set_timer(POLL, None),
        (Input::Timer(POLL), _) => {
            context.send(1, 0);
            context.set_timer(TIMEOUT, None);
        }
        (Input::Timer(_), _) => *timeouts = 1,
        (Input::Message(_), 1) => context.send(0, 0),
        (Input::Message(_), _) => {
            context.cancel_timer(TIMEOUT);
            context.set_timer(POLL, None);
        }
        (Input::Start, _) => {}
    };
    let verdict = |scenario| {
        let nodes = toys(scenario, handler).eventually_always("expires", |view| view[0] == Some(1));
        let check = nodes.check().method(Method::Search);
        check.run().verdict("expires")
    };
    assert_eq!(verdict(calls([1, 0])), Holds);
    assert_eq!(verdict(calls([1, 0]).preemptions(0)), Unknown);
}

#[test]
#[ignore = "long"]
fn check_of_a_million_states_bounds_the_preemptions_and_is_only_sampled_at_full_size() {
    // Three nodes count on their own, which gives 2 × 82³ states.
    let handler: Handler = |count, input, context| match input {
        Input::Start => context.set_timer(0, None),
        Input::Timer(_) => {
            *count += 1;
            if *count < 80 {
                context.set_timer(0, None);
            } else {
                context.send((context.node() + 1) % 3, 0);
            }
        }
        Input::Call | Input::Message(_) => {}
    };
    // The pair invariant does not support `quiesces`.
    let nodes = || toys(calls([1, 0, 0]).quiesces(true).timer_messages(1), handler);
    let sampled = nodes().check().threads(1).run();
    assert!(sampled.holds() && sampled.is_sampled(), "{sampled}");
    assert!(sampled.to_string().contains("preemptions="), "{sampled}");

    let missed = || nodes().sometimes("beyond", |view| view[0] > Some(80));
    let full = missed().check().method(Method::Search).threads(1).run();
    assert!(full.states() > 1_000_000 && !full.is_sampled(), "{full}");
    assert_eq!(full.verdict("quiesces"), Holds);
    assert_eq!(full.verdict("beyond"), Unreached);
    // The bounded searches cannot know that no order reaches the witness.
    command(
        vec![model("toys", missed().check())],
        "check --threads 1",
        3,
    );
}
