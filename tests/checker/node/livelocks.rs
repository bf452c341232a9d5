//! Walks of a node with a fast tick: slow timeouts, real hangs, the cost of their shrinking, and their reports.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use concord_checker::Checked;
use concord_checker::engine::Walks;
use concord_node::{Context, Model, Node, Nodes, Scenario};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::counterexample::text::{States, tell};
use concord_search::model::Verdict;

const TICK: Duration = Duration::from_millis(10);
const MINUTE: Duration = Duration::from_secs(60);
const DAY: Duration = Duration::from_hours(24);

/// Handles `"start"`, `"call"` or the name of a timer.
type Script = fn(&mut Ticker, &'static str, &mut Context<Ticker>);

/// A node that ticks forever. Its view is whether a call is open.
#[derive(Default)]
struct Ticker {
    call: Option<u32>,
    count: u32,
}

impl Ticker {
    fn finish(&mut self, context: &mut Context<Self>) {
        if let Some(id) = self.call.take() {
            context.reply(id, ());
        }
    }
}

impl Node for Ticker {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = &'static str;
    type View = bool;

    fn start(context: &mut Context<Self>) -> Self {
        let mut node = Ticker::default();
        node.timer("start", context);
        node
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        self.call = Some(id);
        self.timer("call", context);
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn timer(&mut self, input: &'static str, context: &mut Context<Self>) {
        if matches!(input, "start" | "tick") {
            context.set_timer("tick", TICK);
        }
        let script: Script = *context.config();
        script(self, input, context);
    }

    fn view(&self) -> bool {
        self.call.is_some()
    }
}

fn scenario() -> Scenario {
    let calls: [&[()]; 2] = [&[()], &[]];
    Scenario::without_faults().clients(calls).settle_steps(600)
}

fn nodes(scenario: Scenario, script: Script) -> Nodes<Ticker> {
    Nodes::replayed(scenario.expect(false)).config(script)
}

fn simulate(scenario: Scenario, script: Script) -> Checked<Model> {
    nodes(scenario, script).simulate(Walks::new(1, 1, 30))
}

#[track_caller]
fn assert_undecided(checked: &Checked<Model>) {
    assert!(!checked.has_violation(), "{checked}");
    let sampled = checked.sampled().unwrap();
    assert_eq!(sampled.undecided, 1, "{checked}");
    let omission = &checked.omissions()[0].message;
    for text in [omission, &sampled.restrictions_line().unwrap()] {
        assert!(text.contains("raise `settle_steps`"), "{checked}");
    }
}

fn times_out(node: &mut Ticker, input: &'static str, context: &mut Context<Ticker>) {
    match input {
        "call" => context.set_timer("timeout", 60 * MINUTE),
        "timeout" => node.finish(context),
        _ => {}
    }
}

fn cleans_daily(_: &mut Ticker, input: &'static str, context: &mut Context<Ticker>) {
    if matches!(input, "start" | "clean") {
        context.set_timer("clean", DAY);
    }
}

#[test]
fn slow_timeout_leaves_liveness_undecided() {
    assert_undecided(&simulate(scenario(), times_out));
}

#[test]
fn slow_timeout_behind_a_slow_period_leaves_liveness_undecided() {
    assert_undecided(&simulate(scenario(), |node, input, context| {
        times_out(node, input, context);
        if matches!(input, "start" | "flush") {
            context.set_timer("flush", 500 * TICK);
        }
    }));
}

#[test]
fn backoff_leaves_liveness_undecided() {
    assert_undecided(&simulate(scenario(), |node, input, context| {
        cleans_daily(node, input, context);
        match input {
            "retry" if node.count == 12 => node.finish(context),
            "call" | "retry" => {
                node.count += 1;
                context.set_timer("retry", MINUTE * node.count);
            }
            _ => {}
        }
    }));
}

#[test]
fn messages_until_a_slow_timeout_leave_quiesces_undecided() {
    assert_undecided(&simulate(
        scenario().quiesces(true),
        |node, input, context| match input {
            "start" => context.set_timer("stop", MINUTE),
            "call" => node.finish(context),
            "stop" => node.count = 1,
            _ if node.count == 0 => context.broadcast(()),
            _ => {}
        },
    ));
}

#[test]
fn assertion_that_only_skipped_time_fails_is_no_finding() {
    assert_undecided(&simulate(scenario(), |node, input, context| {
        node.count += 1;
        let is_punctual = context.now() <= 2 * TICK * node.count;
        context.assert(is_punctual, "a tick is late");
        times_out(node, input, context);
    }));
}

#[test]
fn hang_is_found_beside_slow_timers_that_do_not_end_it() {
    let retries_forever: Script = |_, input, context| {
        if matches!(input, "call" | "retry") {
            context.set_timer("retry", MINUTE);
        }
    };
    let feeds_a_watchdog: Script = |node, input, context| match input {
        "watchdog" => node.finish(context),
        _ => context.set_timer("watchdog", MINUTE),
    };
    for script in [cleans_daily, retries_forever, feeds_a_watchdog] {
        let scenario = Scenario::without_faults().nodes(1).clients([[()]]);
        let nodes = Nodes::<Ticker>::replayed(scenario.settle_steps(100)).config(script);
        let checked = nodes.simulate(Walks::new(1, 100, 10));
        assert_eq!(
            checked.verdict("calls_return"),
            Verdict::Violated,
            "{checked}"
        );
    }
}

#[test]
fn livelock_takes_all_fair_steps_only_in_its_walk_and_its_recording() {
    static LONG_RUNS: AtomicUsize = AtomicUsize::new(0);
    let script: Script = |node, _, _| {
        node.count += 1;
        LONG_RUNS.fetch_add((node.count == 900).into(), Ordering::Relaxed);
    };
    let scenario = Scenario::without_faults()
        .nodes(1)
        .calls(0)
        .settle_steps(1_000);
    let nodes = Nodes::<Ticker>::replayed(scenario.expect(true)).config(script);
    assert!(nodes.simulate(Walks::new(1, 1, 1)).has_violation());
    assert_eq!(LONG_RUNS.load(Ordering::Relaxed), 2);
}

#[test]
fn shrinking_keeps_the_fault_without_which_a_livelock_is_only_slow() {
    let hangs_after_a_crash: Script = |node, input, context| {
        if input == "start" {
            node.count = context.durable().unwrap_or(0);
            node.call = Some(0);
            context.save(&1_000);
        }
        node.count += 1;
        if node.count == 300 {
            node.call = None;
        }
    };
    let scenario = Scenario::without_faults()
        .nodes(1)
        .calls(0)
        .crashes(3)
        .settle_steps(700);
    let nodes = || nodes(scenario.clone(), hangs_after_a_crash);
    let checked = nodes().simulate(Walks::new(1, 100, 10));
    let found = checked.counterexample("expected_value").unwrap();
    let crashes = found
        .steps
        .iter()
        .filter(|step| step.action["kind"] == "crash");
    assert_eq!(crashes.count(), 1, "{checked}");
    assert_eq!(
        nodes().check().rerun(found).verdict,
        RerunVerdict::Confirmed
    );
}

#[test]
fn report_folds_only_the_ticks_without_output() {
    let scenario = Scenario::without_faults().nodes(1).calls(0);
    let checked = simulate(scenario, |node, input, context| {
        node.count += u32::from(input == "tick");
        node.call = (node.count >= 7).then_some(0);
        context.assert(node.count < 12, "twelve ticks");
    });
    let saved = &checked.findings()[0];
    assert!(saved.counterexample.steps.len() >= 12);
    let text = checked.to_string();
    for part in ["…  5 ticks without visible output", "…  4 ticks"] {
        assert!(text.contains(part), "{text}");
    }
    let full = tell(
        &saved.counterexample,
        saved.explanation.as_ref(),
        States::Full,
    );
    assert!(full.iter().all(|line| !line.to_string().contains('…')));
}
