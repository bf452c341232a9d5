//! Random walks on live nodes: their verdicts, faults, clocks and counterexamples.

use std::cell::Cell;
use std::collections::{BTreeSet, HashSet};
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use concord_checker::engine::Walks;
use concord_checker::registry::{Subject as _, model};
use concord_checker::{Check, Checked};
use concord_logs::history::Model as DataType;
use concord_node::{Context, Key, Model, Node, Nodes, Scenario};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::model::{MarkKind, Verdict};
use fuzzer::{seed, sized};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

const SECOND: Duration = Duration::from_secs(1);

enum Input {
    Start,
    Call(Value),
    Receive(usize, u64),
    Timer(&'static str),
}

/// All handlers of a [`Scripted`] node.
type Script = fn(&mut Scripted, Input, &mut Context<Scripted>);

/// A node whose view, and whose reply to each call, is `number`.
#[derive(Default)]
struct Scripted {
    number: u64,
    hidden: u64,
    /// Whether the node answers no calls.
    is_mute: bool,
    /// Whether the node offers no more calls.
    is_full: bool,
    /// The number of inputs since the view was last read.
    unread: Cell<u64>,
}

impl Scripted {
    fn handle(&mut self, input: Input, context: &mut Context<Self>) {
        self.unread.update(|count| count + 1);
        let script: Script = *context.config();
        script(self, input, context);
    }
}

impl Node for Scripted {
    type Call = Value;
    type Reply = u64;
    type Message = u64;
    type Timer = &'static str;
    type View = u64;

    fn start(context: &mut Context<Self>) -> Self {
        let mut node = Scripted {
            number: context.durable().unwrap_or(0),
            ..Scripted::default()
        };
        node.handle(Input::Start, context);
        node
    }

    fn call(&mut self, id: u32, call: Value, context: &mut Context<Self>) {
        self.handle(Input::Call(call), context);
        if !self.is_mute {
            context.reply(id, self.number);
        }
    }

    fn receive(&mut self, from: usize, number: u64, context: &mut Context<Self>) {
        self.handle(Input::Receive(from, number), context);
    }

    fn timer(&mut self, name: &'static str, context: &mut Context<Self>) {
        self.handle(Input::Timer(name), context);
    }

    fn view(&self) -> u64 {
        self.unread.set(0);
        self.number
    }

    fn ops(&self) -> Vec<Value> {
        Vec::from_iter((!self.is_full).then(|| json!("next")))
    }

    fn key(&self) -> Option<Key> {
        Some(Key::new((self.hidden, self.is_mute, self.is_full)))
    }
}

fn nodes(scenario: Scenario, script: Script) -> Nodes<Scripted> {
    Nodes::replayed(scenario).config(script)
}

/// Returns the scenario of this many nodes, whose views may differ.
fn cluster(count: usize) -> Scenario {
    Scenario::without_faults().nodes(count).converges(false)
}

fn walks(count: u64, depth: usize) -> Walks {
    println!("seed {}", seed());
    Walks::new(seed(), count, depth)
}

/// Takes short walks until one has a violation.
fn find(nodes: Nodes<Scripted>) -> Checked<Model> {
    nodes.simulate(walks(5_000, 30))
}

/// Takes a few short walks, and asserts that none has a violation.
#[track_caller]
fn assert_passes(nodes: Nodes<Scripted>) {
    assert_no_finding(&nodes.simulate(walks(sized(20, 80), 30)));
}

#[track_caller]
fn assert_no_finding(checked: &Checked<Model>) {
    assert_eq!(checked.error(), None);
    assert!(checked.findings().is_empty(), "{checked}");
    assert!(!checked.holds(), "walks prove nothing: {checked}");
}

/// Asserts that a property is violated, and that the report has a text. Returns the kinds of the steps.
#[track_caller]
fn violation(checked: &Checked<Model>, property: &str, text: &str) -> Vec<String> {
    assert_eq!(checked.verdict(property), Verdict::Violated, "{checked}");
    assert!(checked.to_string().contains(text), "{text}: {checked}");
    let steps = &checked.counterexample(property).unwrap().steps;
    let kinds = steps.iter().map(|step| step.action["kind"].as_str());
    kinds.map(|kind| kind.unwrap().to_owned()).collect()
}

/// Keeps the highest number, and sends each new one only once.
fn announces(node: &mut Scripted, input: Input, context: &mut Context<Scripted>) {
    match input {
        Input::Call(_) => {
            node.number += 1;
            context.broadcast(node.number);
        }
        Input::Receive(_, number) => node.number = node.number.max(number),
        Input::Start | Input::Timer(_) => {}
    }
    context.save(&node.number);
}

/// Keeps the highest number, and sends it forever.
fn gossips(node: &mut Scripted, input: Input, context: &mut Context<Scripted>) {
    if matches!(input, Input::Start | Input::Timer(_)) {
        context.broadcast(node.number);
        context.set_timer("gossip", None);
    }
    announces(node, input, context);
}

/// Returns every message to its sender. Node 0 sends the first.
fn echoes(_: &mut Scripted, input: Input, context: &mut Context<Scripted>) {
    match input {
        Input::Start if context.node() == 0 => context.send(1, 0),
        Input::Receive(from, _) => context.send(from, 0),
        _ => {}
    }
}

#[test]
fn walk_that_ends_diverged_violates_convergence() {
    let scenario = cluster(2).converges(true);
    assert_passes(nodes(scenario.clone(), announces));
    assert_passes(nodes(scenario.clone().losses(9).crashes(3), gossips));
    let checked = find(nodes(scenario.losses(1), announces));
    let steps = violation(&checked, "converges", " reads 0");
    assert_eq!(steps, ["call", "lose"]);
    assert!(!checked.to_string().contains("suspected livelock"));
}

#[test]
fn call_without_a_reply_violates_calls_return() {
    let checked = find(nodes(cluster(1), |node, input, context| {
        announces(node, input, context);
        node.is_mute = node.number == 5;
    }));
    let text = "the call \"next\" at a never gets a reply";
    assert_eq!(violation(&checked, "calls_return", text), ["call"; 5]);
}

#[test]
fn endless_exchange_is_a_suspected_livelock() {
    let scenario = cluster(2).calls(0).quiesces(true).settle_steps(50);
    let checked = find(nodes(scenario, echoes));
    // One message is pending, and each node may need a start and a read.
    let text = "suspected livelock: after 55 fair steps, the messages never end";
    let steps = violation(&checked, "quiesces", text);
    assert_eq!(steps.last().unwrap(), "settle");
    assert_eq!(checked.sampled().unwrap().settle_steps, 50);
}

#[test]
fn slow_node_is_no_livelock_within_settle_steps() {
    let script: Script = |node, _, context| {
        node.hidden += 1;
        node.number = u64::from(node.hidden == 300);
        if node.number == 0 {
            context.set_timer("tick", SECOND);
        }
    };
    let scenario = cluster(1).calls(0).expect(1);
    assert_no_finding(&nodes(scenario.clone(), script).simulate(walks(1, 5)));
    let checked = nodes(scenario.settle_steps(40), script).simulate(walks(1, 5));
    violation(&checked, "expected_value", "suspected livelock");
}

#[test]
fn timer_expires_during_an_endless_exchange_with_a_maximum_delay() {
    let scenario = cluster(2).calls(0).expect(1).max_delay(SECOND);
    let nodes = nodes(scenario, |node, input, context| {
        match input {
            Input::Start => context.set_timer("done", 100 * SECOND),
            Input::Timer(_) => node.number = 1,
            _ => {}
        }
        echoes(node, input, context);
    });
    assert_no_finding(&nodes.simulate(walks(3, 5)));
}

#[test]
fn liveness_predicate_gets_the_calls_of_the_search() {
    let nodes = nodes(cluster(1), announces);
    let nodes = nodes.eventually_always("counts", |views| views[0] >= Some(3));
    assert_no_finding(&nodes.simulate(walks(5, 2)));
}

#[test]
fn listed_calls_get_the_fresh_letters_of_the_search() {
    let scenario = cluster(1).clients([["$fresh"; 2]]).expect(u32::from('i'));
    let scenario = scenario.converges(false);
    let script: Script = |node, input, _| {
        if let Input::Call(Value::String(letter)) = input {
            node.number = letter.as_bytes()[0].into();
        }
    };
    nodes(scenario.clone(), script).run().assert_holds();
    assert_passes(nodes(scenario, script));
}

#[test]
fn exhausted_timer_leaves_liveness_undecided() {
    let scenario = cluster(2).converges(true).losses(50).timer_firings(0);
    let checked = nodes(scenario.calls(2), gossips).simulate(walks(150, 10));
    assert_no_finding(&checked);
    assert!(checked.sampled().unwrap().undecided > 0, "{checked}");
    assert!(checked.to_string().contains("undecided"), "{checked}");
}

#[test]
fn exhausted_timer_stops_time() {
    let scenario = cluster(1).calls(0).timer_firings_of("early", &[0]);
    assert_passes(nodes(scenario, |_, input, context| {
        context.assert(matches!(input, Input::Start), "the early timer is late");
        context.set_timer("early", SECOND);
        context.set_timer("late", 2 * SECOND);
    }));
}

#[test]
fn timers_keep_their_order_until_time_runs_out() {
    let nodes = nodes(cluster(1).calls(0), |_, input, context| {
        context.assert(!matches!(input, Input::Timer("late")), "out of order");
        let year = 365 * 24 * 3600 * SECOND;
        context.set_timer("early", 9 * year);
        context.set_timer("late", 10 * year);
    });
    assert_no_finding(&nodes.simulate(walks(2, 100)));
}

/// The protocol of a [`Set`].
#[derive(Clone, Copy, PartialEq)]
enum Replication {
    /// Node 0 answers all calls.
    Primary,
    /// Each node answers its calls, and sends its whole set.
    States,
    /// Each node answers its calls, and sends the new element.
    Elements,
    /// Like `States`, but a node keeps only four elements.
    Evicts,
}

#[derive(Serialize, Deserialize)]
enum SetMessage {
    Call(u32, Value),
    Merge(BTreeSet<String>),
}

struct Set(BTreeSet<String>);

impl Set {
    fn merge(&mut self, elements: BTreeSet<String>, context: &Context<Self>) {
        self.0.extend(elements);
        while *context.config::<Replication>() == Replication::Evicts && self.0.len() > 4 {
            self.0.pop_last();
        }
    }
}

impl Node for Set {
    type Call = Value;
    type Reply = Value;
    type Message = SetMessage;
    type Timer = ();
    type View = BTreeSet<String>;

    fn start(_: &mut Context<Self>) -> Self {
        Set(BTreeSet::new())
    }

    fn call(&mut self, id: u32, call: Value, context: &mut Context<Self>) {
        let replication: Replication = *context.config();
        if replication == Replication::Primary && context.node() > 0 {
            return context.send(0, SetMessage::Call(id, call));
        }
        let Some(element) = call["element"].as_str() else {
            return context.reply(id, json!({ "type": "read_ok", "value": self.0 }));
        };
        let added = BTreeSet::from([element.to_owned()]);
        self.merge(added.clone(), context);
        match replication {
            Replication::Primary | Replication::Elements => {
                context.broadcast(SetMessage::Merge(added));
            }
            _ => context.broadcast(SetMessage::Merge(self.0.clone())),
        }
        context.reply(id, json!({ "type": "add_ok" }));
    }

    fn receive(&mut self, _: usize, message: SetMessage, context: &mut Context<Self>) {
        match message {
            SetMessage::Call(id, call) => self.call(id, call, context),
            SetMessage::Merge(elements) => self.merge(elements, context),
        }
    }

    fn view(&self) -> BTreeSet<String> {
        self.0.clone()
    }

    fn ops(&self) -> Vec<Value> {
        let add = json!({ "type": "add", "element": "$fresh" });
        vec![add, json!({ "type": "read" })]
    }
}

fn sets(replication: Replication, level: fn(Scenario, DataType) -> Scenario) -> Nodes<Set> {
    let scenario = level(Scenario::without_faults().nodes(3), DataType::Set);
    Nodes::replayed(scenario).config(replication)
}

fn eventual_with_sessions(scenario: Scenario, data_type: DataType) -> Scenario {
    let scenario = scenario.eventual(data_type);
    scenario.read_your_writes(true).monotonic_reads(true)
}

#[test]
fn long_histories_pass_the_level_of_their_protocol() {
    for nodes in [
        sets(Replication::Primary, Scenario::linearizable),
        sets(Replication::States, Scenario::causal),
        sets(Replication::Elements, eventual_with_sessions),
    ] {
        let checked = nodes.simulate(walks(sized(2, 8), 200));
        assert_no_finding(&checked);
        let sampled = checked.sampled().unwrap();
        assert!(sampled.max_operations >= 40, "{checked}");
        assert_eq!(sampled.undecided, 0, "{checked}");
    }
}

#[test]
fn histories_violate_a_level_above_their_protocol() {
    let linearizable = sets(Replication::States, Scenario::linearizable);
    let causal = sets(Replication::Elements, Scenario::causal);
    let eventual = sets(Replication::Evicts, Scenario::eventual);
    for (nodes, property, calls) in [
        (linearizable, "linearizable", 2..=2),
        (causal, "causal", 3..=6),
        (eventual, "eventual_final_view", 5..=5),
    ] {
        let checked = nodes.simulate(walks(1_000, 30));
        let steps = violation(&checked, property, "");
        let count = steps.iter().filter(|kind| *kind == "call").count();
        assert!(calls.contains(&count), "{checked}");
    }
}

fn with_unique_replies(nodes: Nodes<Scripted>) -> Nodes<Scripted> {
    nodes.history_invariant("unique", |calls, _| {
        let mut seen = BTreeSet::new();
        let mut replies = calls.iter().filter_map(|call| call.reply);
        replies.all(|reply| seen.insert(reply))
    })
}

#[test]
fn history_invariant_is_checked_late_in_a_walk() {
    let nodes = nodes(cluster(1), |node, _, _| {
        node.number = (node.number + 1) % 18
    });
    let checked = find(with_unique_replies(nodes));
    assert_eq!(violation(&checked, "unique", "returned 17"), ["call"; 19]);
}

#[test]
fn saved_value_survives_crashes_but_no_data_loss() {
    assert_passes(with_unique_replies(nodes(cluster(1).crashes(9), announces)));
    let nodes = nodes(cluster(1).data_losses(1), announces);
    let steps = violation(&find(with_unique_replies(nodes)), "unique", "");
    assert_eq!(steps, ["call", "lose_data", "start", "call"]);
}

#[test]
fn huge_message_of_a_failed_assertion_is_abridged() {
    let checked = find(nodes(cluster(1), |_, _, context| {
        context.assert(false, "x".repeat(100_000));
    }));
    violation(&checked, "assertions", "xxx");
    assert!(checked.to_string().len() < 5_000);
}

#[test]
fn lost_disk_of_a_stopped_node_is_drawn_without_a_second_crash() {
    let unique = |scenario| with_unique_replies(nodes(scenario, announces));
    let checked = find(unique(cluster(1).data_losses(1)));
    let mut found = checked.counterexample("unique").unwrap().clone();
    let mut crash = found.steps[1].clone();
    crash.action["kind"] = "crash".into();
    found.steps.insert(1, crash);
    found.bounds.insert("crashes".into(), 1.into());
    let model = model("n", unique(cluster(1).data_losses(1).crashes(1)).check());
    let steps = model.explain(&found).unwrap().steps;
    let marks = steps[1..3].iter().flat_map(|step| &step.marks);
    let kinds = Vec::from_iter(marks.map(|mark| mark.kind));
    assert_eq!(kinds, [MarkKind::Crash, MarkKind::Fault]);
}

#[test]
fn crash_keeps_messages_of_the_last_step_from_leaving() {
    let scenario = cluster(3).clients([[0]]).crashes(1).faulty_nodes([0]);
    let nodes = nodes(scenario, announces);
    let checked = find(nodes.eventually_always("atomic", |views| views[1] == views[2]));
    let steps = violation(&checked, "atomic", "");
    assert_eq!(steps[..3], ["call", "crash", "drop"]);
}

#[test]
fn partition_drops_messages_and_then_heals() {
    let scenario = cluster(2).converges(true).partitions(2);
    assert_passes(nodes(scenario.clone(), gossips));
    let mut steps = violation(&find(nodes(scenario, announces)), "converges", "-/->");
    steps.sort();
    assert_eq!(steps, ["call", "drop", "heal", "partition"]);
}

#[test]
fn fifo_link_delivers_a_prefix_even_if_its_sender_crashes() {
    let script: Script = |node, input, context| match input {
        Input::Call(_) => (1..=4).for_each(|number| context.send(1, number)),
        Input::Receive(_, number) => {
            node.number += 1;
            context.assert(number == node.number, "a message is missing");
        }
        _ => {}
    };
    let scenario = cluster(2).clients([[0]]).crashes(1).faulty_nodes([0]);
    assert_passes(nodes(scenario.clone().fifo(true), script));
    let steps = violation(&find(nodes(scenario, script)), "assertions", "is missing");
    assert_eq!(steps, ["call", "deliver"]);
}

#[test]
fn faults_spare_the_links_between_other_nodes() {
    let script: Script = |node, input, context| match input {
        Input::Call(_) => context.send(1, 0),
        Input::Receive(..) => node.number += 1,
        _ => {}
    };
    let once =
        |scenario| nodes(scenario, script).eventually_always("once", |all| all[1] == Some(3));
    for fault in [
        Scenario::losses,
        Scenario::duplicates,
        Scenario::partitions,
        Scenario::crashes,
        Scenario::data_losses,
    ] {
        let scenario = fault(cluster(3).clients([[0; 3]]), 3);
        let spared = scenario.clone().faulty_nodes([2]);
        assert_passes(once(spared.clone()));
        let checked = find(once(scenario.faulty_nodes([1])));
        let found = checked.counterexample("once").unwrap();
        let rerun = once(spared).check().rerun(found);
        assert_eq!(rerun.verdict, RerunVerdict::NotReproduced, "{checked}");
    }
}

/// Asks node 1 for each call, and fails if the answer takes a second.
fn times_out(_: &mut Scripted, input: Input, context: &mut Context<Scripted>) {
    match input {
        Input::Call(_) => {
            context.send(1, 0);
            context.set_timer("deadline", SECOND);
        }
        Input::Receive(0, _) => context.send(0, 0),
        Input::Receive(..) => context.cancel_timer("deadline"),
        Input::Timer(_) => context.assert(false, "timed out"),
        Input::Start => {}
    }
}

#[test]
fn message_is_late_unless_the_scenario_limits_its_delay() {
    let scenario = cluster(2).clients([[0]]);
    let with_delay = |millis| scenario.clone().max_delay(Duration::from_millis(millis));
    assert_passes(nodes(with_delay(490), times_out));
    assert_passes(nodes(scenario.clone().slow_timers(true), times_out));
    for late in [with_delay(800), scenario.clone()] {
        violation(&find(nodes(late, times_out)), "assertions", "timed out");
    }
}

#[test]
fn clock_is_monotonic_and_agrees_with_the_timers() {
    let scenario = cluster(2).crashes(3).clock_drift(0.3);
    assert_passes(nodes(scenario, |node, input, context| {
        let now = context.now().as_nanos() as u64;
        context.assert(now >= node.number, "the clock went back");
        node.number = now;
        context.save(&now);
        if let Input::Timer(_) = input {
            // Each conversion between the clocks rounds to a nanosecond.
            let elapsed = now - node.hidden;
            let is_punctual = (1_000_000_000..=1_000_000_002).contains(&elapsed);
            context.assert(is_punctual, elapsed);
        }
        if matches!(input, Input::Start | Input::Timer(_)) {
            node.hidden = now;
            context.set_timer("tick", SECOND);
        }
    }));
}

#[test]
fn clocks_drift_apart_only_as_far_as_the_scenario_allows() {
    let ticks = |drift| {
        let nodes = nodes(
            cluster(2).calls(0).clock_drift(drift),
            |node, _, context| {
                node.number += 1;
                context.set_timer("tick", SECOND);
            },
        );
        nodes.invariant("close", |views| {
            views[0].unwrap().abs_diff(views[1].unwrap()) <= 2
        })
    };
    assert_passes(ticks(0.01));
    violation(&find(ticks(0.3)), "close", "its timers are off by");
}

#[test]
fn reading_the_time_is_an_error_in_a_search() {
    let checked = nodes(cluster(1).calls(1), |_, _, context| _ = context.now()).run();
    let error = checked.error().unwrap();
    assert!(error.contains("use `simulate`"), "{error}");
}

#[test]
fn choices_of_one_step_are_independent_and_shown() {
    let checked = find(nodes(cluster(1), |_, input, context| {
        if let Input::Call(_) = input {
            let choices = [context.choose(5), context.choose(5)];
            context.assert(choices != [4, 1], "unlucky");
        }
    }));
    assert_eq!(violation(&checked, "assertions", "unlucky"), ["call"]);
    let nodes = nodes(cluster(1), |node, input, context| {
        if let Input::Call(_) = input {
            node.number = context.choose(9) as u64;
        }
    });
    let checked = find(nodes.invariant("avoids", |views| views[0] != Some(7)));
    violation(&checked, "avoids", "choosing [7]");
}

#[test]
fn skipped_reads_expose_a_bug_that_reads_hide() {
    let script: Script = |node, _, context| context.assert(node.unread.get() < 3, "stale cache");
    // An invariant reads every view.
    assert_passes(nodes(cluster(1), script).invariant("reads", |_| true));
    let checked = find(nodes(cluster(1), script));
    violation(&checked, "assertions", "without a read");
}

/// Has a frequent and a rare exception, and diverges after a loss.
fn has_three_bugs(node: &mut Scripted, input: Input, context: &mut Context<Scripted>) {
    if let Input::Call(_) = input {
        let choice = context.choose(50);
        assert!(choice >= 10, "frequent at {}", node.number);
        assert!(choice < 48, "rare at {}", node.number);
    }
    announces(node, input, context);
}

fn keep_going(threads: usize) -> Checked<Model> {
    let scenario = cluster(2).converges(true).calls(2).losses(9);
    let check = nodes(scenario, has_three_bugs).check().threads(threads);
    check.simulate(walks(300, 8).keep_going(true))
}

#[test]
fn keep_going_groups_findings_by_cause_on_any_number_of_threads() {
    let checked = keep_going(1);
    let sampled = checked.sampled().unwrap();
    assert_eq!(sampled.walks, 300);
    let groups = sampled.findings.iter();
    let mut causes = Vec::from_iter(groups.map(|group| {
        let word = group.cause.split(' ').next().unwrap();
        format!("{} {word}", group.property)
    }));
    causes.sort();
    let expected = ["converges ", "no_exception frequent", "no_exception rare"];
    assert_eq!(causes, expected, "{checked}");
    assert_eq!(checked.findings().len(), 3);

    let parallel = keep_going(3);
    assert_eq!(parallel.sampled(), Some(sampled));
    assert_eq!(json!(parallel.findings()), json!(checked.findings()));
}

#[test]
fn first_finding_does_not_depend_on_the_number_of_threads() {
    let [one, three] = [1, 3].map(|threads| {
        let check = nodes(cluster(3).converges(true).losses(1), announces).check();
        check.threads(threads).simulate(walks(5_000, 20))
    });
    assert_eq!(one.findings().len(), 1, "{one}");
    assert_eq!(one.sampled(), three.sampled());
    assert_eq!(json!(one.findings()), json!(three.findings()));
}

/// Fails at a restart after four calls, if there is a third node.
fn fails_at_restart(node: &mut Scripted, input: Input, context: &mut Context<Scripted>) {
    match input {
        Input::Start => context.assert(node.number < 4 || context.nodes() < 3, "too large"),
        Input::Call(_) => announces(node, input, context),
        _ => {}
    }
}

#[test]
fn shrinking_removes_calls_faults_and_nodes() {
    let scenario = Scenario::standard().converges(false);
    let checked = nodes(scenario, fails_at_restart).simulate(walks(5_000, 100));
    let steps = violation(&checked, "assertions", "too large");
    assert_eq!(steps, ["call", "call", "call", "call", "crash", "start"]);
    let found = checked.counterexample("assertions").unwrap();
    assert_eq!(found.bounds["replicas"], 3);
}

/// Fires the timer `tick` every second, and returns whether this input is a firing.
fn ticks(input: &Input, context: &mut Context<Scripted>) -> bool {
    if matches!(input, Input::Start | Input::Timer(_)) {
        context.set_timer("tick", SECOND);
    }
    matches!(input, Input::Timer(_))
}

/// Each term has one leader, which sends it at every tick. Another node takes over after ten or more silent ticks.
/// `hidden` is a hundred times the term plus those ticks. `number` is the node's last term that a follower has confirmed.
fn takes_over(node: &mut Scripted, input: Input, context: &mut Context<Scripted>) {
    let term = node.hidden / 100;
    let index = context.node() as u64;
    let leads = term > 0 && term % 3 == index;
    match input {
        Input::Receive(_, theirs) if leads && theirs == term && node.hidden.is_multiple_of(100) => {
            node.hidden += 1;
            node.number = term;
            context.assert(term < 3 * 7, "a seventh election");
        }
        Input::Receive(from, theirs) if theirs > term || theirs == term && !leads => {
            node.hidden = 100 * theirs;
            if theirs > term {
                context.send(from, theirs);
            }
        }
        _ if !ticks(&input, context) => {}
        _ if leads => context.broadcast(term),
        _ if node.hidden % 100 < 10 + 3 * index => node.hidden += 1,
        _ => node.hidden = 100 * (3 * (term / 3 + 1) + index),
    }
}

#[test]
fn views_that_agree_only_now_and_then_do_not_converge() {
    let scenario = || cluster(2).calls(0).converges(true).settle_steps(100);
    let cycles: Script = |node, input, context| {
        if ticks(&input, context) && context.node() == 1 {
            node.number = (node.number + 1) % 10;
        }
    };
    violation(&find(nodes(scenario(), cycles)), "converges", "livelock");

    let checked =
        nodes(scenario(), |_, input, context| _ = ticks(&input, context)).simulate(walks(40, 30));
    assert_no_finding(&checked);
    assert!(checked.to_string().contains("of virtual time"), "{checked}");
}

#[test]
fn views_that_differ_only_now_and_then_do_not_converge() {
    let scenario = || cluster(2).calls(0).converges(true).settle_steps(100);
    let flips: Script = |node, input, context| {
        node.hidden += u64::from(ticks(&input, context) && context.node() == 1);
        node.number = node.hidden % 2;
    };
    let blips: Script = |node, input, context| {
        node.hidden += u64::from(ticks(&input, context) && context.node() == 1);
        node.number = u64::from(node.hidden % 17 == 16);
    };
    violation(&find(nodes(scenario(), blips)), "converges", "livelock");

    // A rarer difference is no fix, even if the first walk has watched the views only briefly.
    let checked = find(nodes(scenario(), flips));
    let found = &checked.findings()[0].counterexample;
    let rerun = nodes(scenario(), blips).check().rerun(found);
    assert_eq!(rerun.verdict, RerunVerdict::Confirmed, "{checked}");
}

#[test]
fn time_passes_while_a_timer_without_a_duration_polls_the_clock() {
    let expires: Script = |node, _, context| {
        node.number = u64::from(context.node() == 0 && context.now() < 60 * SECOND);
        context.set_timer("poll", None);
    };
    assert_passes(nodes(cluster(2).calls(0).converges(true), expires));
}

#[test]
fn time_passes_during_an_exchange_that_polls_the_clock() {
    let asks_for_a_month: Script = |node, input, context| {
        if context.now() < 30 * 24 * 3600 * SECOND {
            echoes(node, input, context);
        }
    };
    let scenario = cluster(2).calls(1).quiesces(true);
    assert_passes(nodes(scenario, asks_for_a_month));
}

#[test]
fn calls_can_be_minutes_apart_without_a_timer() {
    let checked = find(nodes(cluster(1).calls(2), |node, input, context| {
        let now = context.now().as_secs();
        if let Input::Call(_) = input {
            context.assert(now < node.hidden + 300, "the session has expired");
            node.hidden = now;
        }
    }));
    assert_eq!(violation(&checked, "assertions", "has expired"), ["call"]);
}

#[test]
#[ignore = "long"]
fn walks_depose_one_leader_after_another() {
    let checked = nodes(cluster(3).calls(0), takes_over).simulate(walks(200, 700));
    violation(&checked, "assertions", "a seventh election");
}

#[test]
fn long_run_of_timers_is_shrunk_in_few_attempts() {
    static STARTS: AtomicU64 = AtomicU64::new(0);
    let fails_late: Script = |node, input, context| {
        STARTS.fetch_add(matches!(input, Input::Start).into(), Ordering::Relaxed);
        node.hidden += u64::from(ticks(&input, context));
        context.assert(node.hidden < 50, "fifty ticks");
    };
    let checked = nodes(cluster(3).calls(4), fails_late).simulate(walks(1, 400));
    let kinds = violation(&checked, "assertions", "fifty ticks");
    assert!(!kinds.contains(&"call".to_owned()), "{checked}");
    // Trying each of the 150 firings alone and in pairs takes more than a thousand attempts.
    let attempts = STARTS.load(Ordering::Relaxed) / 3;
    assert!(attempts < 400, "{attempts} attempts");
}

#[test]
fn long_run_of_timers_is_replaced_by_a_short_walk_with_the_same_failure() {
    let fails_early_or_late: Script = |node, input, context| {
        node.hidden += u64::from(ticks(&input, context));
        let is_early = matches!(input, Input::Call(_)) && context.node() == 2 && node.hidden < 2;
        context.assert(node.hidden < 50 && !is_early, "one cause");
    };
    for offset in 0..8 {
        let walks = Walks::new(seed().wrapping_add(offset), 1, 2_000);
        let checked = nodes(cluster(3), fails_early_or_late).simulate(walks);
        assert_eq!(violation(&checked, "assertions", "one cause"), ["call"]);
    }
}

#[test]
fn rerun_confirms_a_finding_until_it_is_fixed() {
    let stops: Script = |node, input, context| {
        node.hidden += 1;
        if node.hidden < 12 {
            echoes(node, input, context);
        }
    };
    let cases: [(Scenario, Script, Script); 3] = [
        (cluster(3).crashes(1), fails_at_restart, announces),
        (cluster(2).converges(true).losses(1), announces, gossips),
        (cluster(2).quiesces(true).settle_steps(20), echoes, stops),
    ];
    for (scenario, broken, fixed) in cases.into_iter().take(fuzzer::sized(1, usize::MAX)) {
        let checked = find(nodes(scenario.clone(), broken));
        let found = &checked.findings()[0].counterexample;
        let rerun = |script| nodes(scenario.clone(), script).check().rerun(found).verdict;
        assert_eq!(rerun(broken), RerunVerdict::Confirmed, "{checked}");
        assert_eq!(rerun(fixed), RerunVerdict::NotReproduced, "{checked}");
    }
}

#[test]
fn nondeterministic_node_is_an_error() {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let script: Script = |node, _, _| node.number = COUNT.fetch_add(1, Ordering::Relaxed);
    let checked = nodes(cluster(1), script).simulate(walks(2, 5));
    let error = checked.error().unwrap();
    assert!(error.contains("not deterministic"), "{error}");
    assert!(checked.findings().is_empty());
}

#[test]
fn order_of_sends_may_vary_only_on_an_unordered_network() {
    let script: Script = |node, input, context| match input {
        Input::Start => {
            for number in HashSet::<u64>::from_iter(0..12) {
                context.send(0, number);
            }
        }
        _ => announces(node, input, context),
    };
    assert_passes(nodes(cluster(1), script));
    let checked = nodes(cluster(1).fifo(true), script).simulate(walks(2, 5));
    assert!(checked.error().is_some(), "{checked}");
}

/// Takes two calls at each node. Node 0 counts those of all nodes, and fails at the fifth.
fn counts_calls(node: &mut Scripted, input: Input, context: &mut Context<Scripted>) {
    match input {
        Input::Call(_) => {
            node.hidden += 1;
            node.is_full = node.hidden == 2;
            context.send(0, 0);
        }
        Input::Receive(..) => node.number += 1,
        _ => {}
    }
    context.assert(node.number < 5, "five calls");
}

#[test]
fn run_without_calls_reports_the_search_and_the_walks_apart() {
    let scenario = Scenario::without_faults().converges(false);
    let checked = nodes(scenario, counts_calls).run();
    let steps = violation(&checked, "assertions", "five calls");
    assert_eq!(steps.len(), 10);
    assert_eq!(checked.sampled().unwrap().findings.len(), 1);
    // Two nodes take at most four calls, so the search has passed.
    let searched = nodes(cluster(2).calls(4), counts_calls).run();
    searched.assert_holds();
    assert_eq!(checked.states(), searched.states(), "{checked}");
}

#[test]
fn run_without_calls_searches_beyond_three_calls() {
    let nodes = nodes(cluster(1), announces);
    let checked = nodes.invariant("small", |views| views[0] < Some(6)).run();
    assert_eq!(checked.verdict("small"), Verdict::Violated, "{checked}");
    assert_eq!(checked.counterexample("small").unwrap().bounds["calls"], 6);
    assert_eq!(checked.sampled(), None);
}

#[test]
fn run_with_calls_takes_no_walks() {
    for scenario in [cluster(3).calls(3), cluster(3).clients([[0], [0]])] {
        let checked = nodes(scenario, counts_calls).run();
        checked.assert_holds();
        assert_eq!(checked.sampled(), None);
    }
}

/// Runs the command on a sample of these nodes, and asserts its exit code.
#[track_caller]
fn sample(check: Check<Model>, depth: usize, arguments: &str, code: u8) -> String {
    let sampled = model("n", check).sampled(walks(5, depth));
    crate::console::run_command("nodes", vec![sampled], arguments, code)
}

#[test]
fn added_invariant_keeps_the_results_of_a_sample_on_live_nodes() {
    let check = |scenario, script| nodes(scenario, script).check().always("added", |_, _| true);
    let impossible = cluster(2).calls(1).expect(7);
    let text = sample(
        check(impossible.clone().timer_firings(1), gossips),
        10,
        "check",
        1,
    );
    assert!(text.contains("5 of 5 walks have not settled"), "{text}");
    let text = sample(check(impossible, announces), 10, "check", 1);
    assert!(text.contains("violates expected_value"), "{text}");
}

#[test]
fn sample_checks_a_property_that_live_nodes_cannot() {
    let check = || nodes(cluster(2).calls(1), announces).check();
    sample(check(), 10, "check", 0);
    sample(check().eventually("added", |_, _| false), 10, "check", 1);
}

#[test]
fn sample_of_live_nodes_pursues_a_skipped_goal_without_reporting_it() {
    let below = |limit: u64| {
        let scenario = cluster(1).clients([["next"; 6]]).expect(7);
        let scenario = scenario.converges(false);
        let small = move |views: &[Option<u64>]| views[0] < Some(limit);
        nodes(scenario, announces).invariant("small", small).check()
    };
    for arguments in ["check --property small", "check --safety-only"] {
        sample(below(6), 1, arguments, 1);
        sample(below(7), 1, arguments, 0);
    }
}
