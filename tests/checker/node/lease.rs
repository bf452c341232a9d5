//! Timers with durations, on a lease that node 0 grants and on a failure detector.

use std::time::Duration;

use concord_checker::Checked;
use concord_node::{Context, Model, Node, Nodes, Scenario};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::model::Verdict;

const GRANTED: Duration = Duration::from_secs(60);
const TRUSTED: Duration = Duration::from_secs(5);

/// The moment from which a holder counts its lease.
#[derive(Clone, Copy, PartialEq)]
enum CountsFrom {
    Request,
    Grant,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Lease {
    is_running: bool,
    holds: bool,
}

impl Node for Lease {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = &'static str;
    type View = bool;

    fn start(_: &mut Context<Self>) -> Self {
        Lease::default()
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        if context.config::<CountsFrom>() == &CountsFrom::Request {
            self.is_running = true;
            context.set_timer("expire", TRUSTED);
        }
        context.send(0, ());
        context.reply(id, ());
    }

    fn receive(&mut self, from: usize, (): (), context: &mut Context<Self>) {
        if context.node() == 0 {
            if !std::mem::replace(&mut self.is_running, true) {
                context.set_timer("free", GRANTED);
                context.send(from, ());
            }
            return;
        }
        if context.config::<CountsFrom>() == &CountsFrom::Grant {
            self.is_running = true;
            context.set_timer("expire", TRUSTED);
        }
        self.holds = self.is_running;
    }

    fn timer(&mut self, _: &'static str, _: &mut Context<Self>) {
        *self = Lease::default();
    }

    fn view(&self) -> bool {
        self.holds
    }
}

fn scenario() -> Scenario {
    let calls: [&[()]; 3] = [&[], &[()], &[()]];
    Scenario::without_faults().clients(calls).converges(false)
}

fn check(counts_from: CountsFrom, scenario: Scenario) -> Checked<Model> {
    Nodes::<Lease>::cloned(scenario)
        .config(counts_from)
        .invariant("one_holder", |views| {
            views.iter().filter(|view| **view == Some(true)).count() <= 1
        })
        .sometimes("held", |views| views.contains(&Some(true)))
        .run()
}

#[test]
fn lease_counted_from_the_request_holds_and_states_the_drift() {
    let checked = check(CountsFrom::Request, scenario());
    checked.assert_holds();
    let text = checked.to_string();
    assert!(text.contains("fire within 1% of their durations"), "{text}");
}

#[test]
fn lease_is_violated_from_the_drift_at_which_the_timers_can_meet() {
    // 60 (1 - d) = 5 (1 + d) at d = 11/13 = 0.846.
    for (drift, verdict) in [(0.846, Verdict::Holds), (0.847, Verdict::Violated)] {
        let checked = check(CountsFrom::Request, scenario().clock_drift(drift));
        assert_eq!(checked.verdict("one_holder"), verdict, "{checked}");
    }
}

#[test]
fn search_with_drift_follows_by_default_and_its_counterexample_replays() {
    let check = |scenario| {
        let nodes = Nodes::<Lease>::cloned(scenario).config(CountsFrom::Grant);
        nodes.invariant("one_holder", |views| views[1..] != [Some(true); 2])
    };
    let scenario = scenario().max_delay(Duration::from_millis(54_999));
    check(scenario.clone().clock_drift(0.0))
        .run()
        .assert_holds();
    let checked = check(scenario.clone()).run();
    let found = checked.counterexample("one_holder").unwrap();
    assert_eq!(found.bounds["clock_drift_ppm"], 10_000);
    let rerun = check(scenario).check().rerun(found);
    assert_eq!(rerun.verdict, RerunVerdict::Confirmed);
}

#[test]
fn lease_counted_from_the_grant_needs_a_maximum_delay() {
    for (delay, verdict) in [
        (None, Verdict::Violated),
        (Some(55_000), Verdict::Violated),
        (Some(54_999), Verdict::Holds),
    ] {
        let mut scenario = scenario().clock_drift(0.0).losses(1);
        if let Some(millis) = delay {
            scenario = scenario.max_delay(Duration::from_millis(millis));
        }
        let checked = check(CountsFrom::Grant, scenario);
        assert_eq!(checked.verdict("one_holder"), verdict, "{checked}");
    }
}

#[test]
fn exhausted_timer_stops_time_instead_of_firing_late() {
    let scenario = scenario().timer_firings_of("expire", &[0]);
    let checked = check(CountsFrom::Request, scenario);
    assert_eq!(checked.verdict("one_holder"), Verdict::Holds, "{checked}");
    assert!(checked.to_string().contains("expire 0"), "{checked}");
}

/// Sends a heartbeat every second, and suspects its peer after five seconds without one.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Detector {
    suspects: bool,
}

impl Node for Detector {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = &'static str;
    type View = bool;

    fn start(context: &mut Context<Self>) -> Self {
        context.set_timer("beat", Duration::from_secs(1));
        context.set_timer("suspect", TRUSTED);
        Detector { suspects: false }
    }

    fn receive(&mut self, _: usize, (): (), context: &mut Context<Self>) {
        context.set_timer("suspect", TRUSTED);
    }

    fn timer(&mut self, name: &'static str, context: &mut Context<Self>) {
        if name == "beat" {
            context.broadcast(());
            context.set_timer("beat", Duration::from_secs(1));
        }
        self.suspects |= name == "suspect";
    }

    fn view(&self) -> bool {
        self.suspects
    }
}

#[test]
fn heartbeats_can_be_late_unless_the_scenario_limits_their_delay() {
    let unlimited = Scenario::without_faults()
        .calls(0)
        .converges(false)
        .clock_drift(0.0);
    for (scenario, verdict, text) in [
        (unlimited.clone(), Verdict::Violated, "timer suspect"),
        (
            unlimited.clone().max_delay(Duration::from_millis(500)),
            Verdict::Holds,
            "longer than 500ms",
        ),
        (
            unlimited.timer_messages(1),
            Verdict::Holds,
            "no time passes while",
        ),
    ] {
        let checked = Nodes::<Detector>::cloned(scenario)
            .invariant("trusts", |views| !views.contains(&Some(true)))
            .run();
        assert_eq!(checked.verdict("trusts"), verdict, "{checked}");
        assert!(checked.to_string().contains(text), "{checked}");
    }
}

#[test]
fn faults_spare_the_nodes_that_are_not_faulty() {
    // The granter forgets its lease in a crash.
    for (nodes, verdict) in [([0, 1], Verdict::Violated), ([1, 2], Verdict::Holds)] {
        let scenario = scenario().crashes(1).data_losses(1).faulty_nodes(nodes);
        let checked = check(CountsFrom::Request, scenario);
        assert_eq!(checked.verdict("one_holder"), verdict, "{checked}");
    }
}
