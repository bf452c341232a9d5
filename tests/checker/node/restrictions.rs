//! A counterexample is an execution of the real network, and a pass covers every gentler scenario.

use std::time::Duration;

use concord_checker::engine::Walks;
use concord_checker::{Check, Checked};
use concord_node::{Context, Model, Node, Nodes, Scenario};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::model::Verdict;
use concord_search::proof::Method;

const fn millis(count: u64) -> Duration {
    Duration::from_millis(count)
}

/// Returns a scenario in which only the first of two nodes gets a call.
fn one_call() -> Scenario {
    let calls: [&[()]; 2] = [&[()], &[]];
    Scenario::without_faults().clients(calls)
}

fn search<N: Node>(nodes: Nodes<N>) -> Checked<Model> {
    nodes.check().method(Method::Search).run()
}

#[track_caller]
fn assert_omits(checked: &Checked<Model>, name: &str) {
    let names = Vec::from_iter(checked.omissions().iter().map(|it| it.name.as_str()));
    assert_eq!(names, [name], "{checked}");
    assert!(!checked.holds(), "{checked}");
}

#[track_caller]
fn assert_verdict(checked: &Checked<Model>, property: &str, verdict: Verdict, text: &str) {
    assert_eq!(checked.verdict(property), verdict, "{checked}");
    assert!(checked.to_string().contains(text), "{checked}");
}

/// The effect of an answer to the long poll on the timer that flushes a write.
#[derive(Clone, Copy, PartialEq)]
enum OnAnswer {
    Nothing,
    Restart,
    /// Restarts the timer after a random choice, so that another action than the delivery does it.
    RestartAfterChoice,
    /// Cancels the timer, and sets it again at the next answer.
    Toggle,
}

/// Node 0 polls node 1 forever, and flushes its write after a second.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Flusher {
    has_value: bool,
    is_dirty: bool,
    is_paused: bool,
}

impl Flusher {
    fn nodes(on_answer: OnAnswer, scenario: Scenario) -> Nodes<Self> {
        Nodes::cloned(scenario).config(on_answer)
    }
}

impl Node for Flusher {
    type Call = ();
    type Reply = ();
    /// Whether the message is the flush, and not part of the poll.
    type Message = bool;
    type Timer = &'static str;
    type View = bool;

    fn start(context: &mut Context<Self>) -> Self {
        if context.node() == 0 {
            context.send(1, false);
        }
        Flusher::default()
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        self.has_value = true;
        self.is_dirty = true;
        context.set_timer("flush", millis(1_000));
        context.reply(id, ());
    }

    fn receive(&mut self, from: usize, is_flush: bool, context: &mut Context<Self>) {
        if is_flush {
            self.has_value = true;
            return;
        }
        context.send(from, false);
        let on_answer = *context.config::<OnAnswer>();
        if !self.is_dirty || on_answer == OnAnswer::Nothing {
            return;
        }
        if on_answer == OnAnswer::RestartAfterChoice {
            context.choose(2);
        }
        self.is_paused = on_answer == OnAnswer::Toggle && !self.is_paused;
        if self.is_paused {
            context.cancel_timer("flush");
        } else {
            context.set_timer("flush", millis(1_000));
        }
    }

    fn timer(&mut self, _: &'static str, context: &mut Context<Self>) {
        self.is_dirty = false;
        context.send(1, true);
    }

    fn view(&self) -> bool {
        self.has_value
    }
}

#[test]
fn timer_that_traffic_postpones_need_not_fire_under_any_delay() {
    for on_answer in [
        OnAnswer::Restart,
        OnAnswer::RestartAfterChoice,
        OnAnswer::Toggle,
    ] {
        for scenario in [one_call(), one_call().max_delay(millis(400))] {
            let nodes = || Flusher::nodes(on_answer, scenario.clone());
            let checked = nodes().run();
            assert_verdict(&checked, "converges", Verdict::Violated, "cycle");
            let found = checked.counterexample("converges").unwrap();
            assert_eq!(
                nodes().check().rerun(found).verdict,
                RerunVerdict::Confirmed
            );
        }
    }
}

#[test]
fn timer_that_traffic_leaves_alone_fires() {
    for scenario in [one_call(), one_call().max_delay(millis(400))] {
        search(Flusher::nodes(OnAnswer::Nothing, scenario)).assert_holds();
    }
}

#[test]
fn cycle_in_which_no_time_passes_is_inconclusive() {
    let checked = search(Flusher::nodes(
        OnAnswer::Nothing,
        one_call().max_delay(Duration::ZERO),
    ));
    assert_verdict(
        &checked,
        "converges",
        Verdict::Unknown,
        "the time stands still before timer flush at a",
    );
}

#[test]
fn cycle_that_slow_timers_cause_is_inconclusive_and_the_timer_is_named() {
    let checked = search(Flusher::nodes(
        OnAnswer::Nothing,
        one_call().slow_timers(true),
    ));
    assert_verdict(
        &checked,
        "converges",
        Verdict::Unknown,
        "because it waits for messages",
    );
    assert_omits(&checked, "no_timer:flush");
}

/// At its first start, node 0 saves an id and announces it once.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Founder(u8);

impl Node for Founder {
    type Call = ();
    type Reply = ();
    type Message = u8;
    type Timer = ();
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        let saved = context.durable();
        let id = saved.unwrap_or(if context.node() == 0 { 7 } else { 0 });
        let announces_again = *context.config::<bool>();
        if context.node() == 0 && (saved.is_none() || announces_again) {
            context.broadcast(id);
        }
        context.save(&id);
        Founder(id)
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, id: u8, context: &mut Context<Self>) {
        self.0 = id;
        context.save(&id);
    }

    fn view(&self) -> u8 {
        self.0
    }
}

fn founders(announces_again: bool) -> Nodes<Founder> {
    let scenario = Scenario::without_faults()
        .nodes(3)
        .calls(0)
        .crashes(1)
        .faulty_nodes([0]);
    // No node is down without a crash, not even before its first start.
    Nodes::cloned(scenario)
        .config(announces_again)
        .invariant("others_run", |views| views[1..].iter().all(Option::is_some))
}

#[test]
fn crash_during_the_first_start_loses_its_messages() {
    let checked = founders(false).run();
    assert_verdict(
        &checked,
        "converges",
        Verdict::Violated,
        "first start at a, and a crashes after its write, without sending 7 to b or 7 to c",
    );
    assert_eq!(checked.verdict("others_run"), Verdict::Holds, "{checked}");
    let found = checked.counterexample("converges").unwrap();
    assert_eq!(
        founders(false).check().rerun(found).verdict,
        RerunVerdict::Confirmed
    );

    let walked = founders(false).simulate(Walks::mixed(1, 2_000));
    assert_eq!(walked.verdict("converges"), Verdict::Violated, "{walked}");
}

#[test]
fn announcement_at_every_start_survives_a_crash_during_the_first() {
    let checked = search(founders(true));
    checked.assert_holds();
    assert!(!checked.to_string().contains("first start"), "{checked}");
}

/// The meaning of the messages that [`Meter`] repeats.
#[derive(Clone, Copy, PartialEq)]
enum Units {
    /// The receiver counts them.
    Counted,
    /// The receiver counts them, and sends heartbeats forever, which have no effect.
    CountedWithHeartbeats,
    /// The receiver notes only that it has got one.
    Noted,
}

/// After its call, node 0 sends a unit every 100 ms. After 350 ms it stops, and says so.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Meter {
    units: u8,
    has_stopped: bool,
}

impl Node for Meter {
    type Call = ();
    type Reply = ();
    /// Whether the message is the last one, and no unit.
    type Message = bool;
    type Timer = &'static str;
    type View = (u8, bool);

    fn start(context: &mut Context<Self>) -> Self {
        if context.node() == 1 && context.config::<Units>() == &Units::CountedWithHeartbeats {
            context.set_timer("beat", millis(400));
        }
        Meter::default()
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        context.set_timer("unit", millis(100));
        context.set_timer("stop", millis(350));
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, is_last: bool, context: &mut Context<Self>) {
        match context.config() {
            _ if context.node() == 0 => {}
            _ if is_last => self.has_stopped = true,
            Units::Counted | Units::CountedWithHeartbeats => self.units += 1,
            Units::Noted => self.units = 1,
        }
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        if timer == "beat" {
            context.send(0, false);
            context.set_timer("beat", millis(400));
            return;
        }
        context.send(1, timer == "stop");
        if timer == "unit" {
            context.set_timer("unit", millis(100));
        } else {
            context.cancel_timer("unit");
            self.units = 3;
            self.has_stopped = true;
        }
    }

    fn view(&self) -> (u8, bool) {
        (self.units, self.has_stopped)
    }
}

fn meter_check(units: Units, scenario: Scenario) -> Check<Model> {
    let nodes = Nodes::<Meter>::cloned(scenario).config(units);
    nodes
        .invariant("complete", |views| !matches!(views[1], Some((..3, true))))
        .check()
        .max_states(3_000)
}

fn meters(units: Units, scenario: Scenario) -> Checked<Model> {
    meter_check(units, scenario).run()
}

#[test]
fn violation_that_needs_a_merged_message_starts_a_search_without_merges() {
    let check = || meter_check(Units::Counted, one_call().fifo(true));
    for checked in [check().run(), check().fail_fast().run()] {
        checked.assert_holds();
        assert!(!checked.to_string().contains(" merged"), "{checked}");
    }
}

#[test]
fn search_without_merges_finds_the_real_counterexample() {
    let check = || {
        let nodes = Nodes::<Meter>::cloned(one_call().fifo(true)).config(Units::Counted);
        nodes
            .invariant("four_units", |views| !matches!(views[1], Some((..4, true))))
            .check()
    };
    let checked = check().run();
    let found = checked.counterexample("four_units").unwrap();
    let deliveries = found
        .steps
        .iter()
        .filter(|step| step.text.starts_with("deliver false"));
    assert_eq!(deliveries.count(), 3, "{checked}");
    assert_eq!(check().rerun(found).verdict, RerunVerdict::Confirmed);
}

#[test]
fn violation_that_needs_a_merged_message_is_inconclusive_if_messages_pile_up() {
    let checked = meters(Units::CountedWithHeartbeats, one_call().fifo(true));
    for property in ["complete", "converges"] {
        assert_verdict(
            &checked,
            property,
            Verdict::Unknown,
            "has merged copies of false a -> b",
        );
    }
}

#[test]
fn merged_message_that_may_be_late_refutes_safety_but_not_liveness() {
    let checked = meters(Units::Counted, one_call());
    assert_eq!(checked.verdict("complete"), Verdict::Violated, "{checked}");
    assert_eq!(checked.verdict("converges"), Verdict::Unknown, "{checked}");
}

#[test]
fn violation_stands_if_the_merged_messages_change_nothing() {
    for is_fifo in [false, true] {
        let checked = meters(Units::Noted, one_call().fifo(is_fifo));
        for property in ["complete", "converges"] {
            assert_eq!(checked.verdict(property), Verdict::Violated, "{checked}");
        }
    }
}

#[test]
fn timed_counterexample_has_the_earliest_time_of_each_step() {
    let times = |scenario| {
        let nodes = Nodes::<Meter>::cloned(scenario).config(Units::Counted);
        let checked = search(nodes.invariant("runs", |views| !views[0].unwrap().1));
        let text = checked.to_string();
        let (_, rest) = text.split_once("runs: violated").unwrap();
        let (steps, _) = rest.split_once("violates runs").unwrap();
        let steps = steps.lines();
        let timers = steps
            .filter_map(|line| Some(line.split_once("  timer ")?.1.split_once(')')?.0.to_owned()));
        timers.collect::<Vec<_>>()
    };
    let scenario = one_call().converges(false).max_delay(millis(30));
    assert_eq!(
        times(scenario.clone().clock_drift(0.0)),
        [
            "unit at a (at 100ms",
            "unit at a (at 200ms",
            "unit at a (at 300ms",
            "stop at a (at 350ms"
        ]
    );
    // `stop` fires at 280 ms at the earliest, and only a late second unit keeps the third from being due by then.
    assert_eq!(
        times(scenario.clock_drift(0.2)),
        [
            "unit at a (at 80ms",
            "unit at a (at 160ms",
            "stop at a (at 280ms"
        ]
    );
}

/// Node 0 sends numbered heartbeats, and node 1 takes over 500 ms after the last one.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
struct Leader {
    round: u8,
}

impl Node for Leader {
    type Call = ();
    type Reply = ();
    type Message = u8;
    type Timer = &'static str;
    type View = ();

    fn start(context: &mut Context<Self>) -> Self {
        if context.node() == 0 {
            context.set_timer("beat", millis(50));
        }
        Leader::default()
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, _: u8, context: &mut Context<Self>) {
        context.set_timer("takeover", millis(500));
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        context.assert(timer == "beat", "there are two leaders");
        self.round += 1;
        context.send(1, self.round);
        context.set_timer("beat", millis(50));
    }

    fn view(&self) {}
}

#[test]
fn timer_that_the_bound_on_firings_keeps_from_expiring_is_an_omission() {
    let check = |firings| {
        let scenario = Scenario::without_faults()
            .calls(0)
            .converges(false)
            .fifo(true)
            .timer_firings(firings);
        Nodes::<Leader>::cloned(scenario).run()
    };
    assert_omits(&check(2), "no_timer:takeover");
    assert_verdict(&check(12), "assertions", Verdict::Violated, "two leaders");
}

#[test]
fn bound_on_a_timer_that_no_node_sets_is_an_omission() {
    let text = "calls = 0\nconverges = false\norder = 'fifo'\ntimer_firings = { '*' = 12, beet = 1, takeover = 0 }";
    let checked = Nodes::<Leader>::cloned(Scenario::read(text.as_bytes()).unwrap()).run();
    assert_omits(&checked, "no_timer:beet");
}

#[test]
fn rerun_of_a_walk_confirms_no_fix_that_the_bound_on_firings_leaves_open() {
    let never = |scenario| Nodes::<Leader>::cloned(scenario).eventually_always("never", |_| false);
    let scenario = Scenario::without_faults()
        .calls(0)
        .converges(false)
        .fifo(true);
    let scenario = scenario.max_delay(millis(1)).settle_steps(40);
    let walked = never(scenario.clone()).simulate(Walks::new(1, 1, 1));
    let found = walked.counterexample("never").unwrap();
    let rerun = never(scenario.timer_firings(12)).check().rerun(found);
    assert_eq!(rerun.verdict, RerunVerdict::Unusable, "{rerun:?}");
    assert!(rerun.message.unwrap().contains("leaves `never` undecided"));
}
