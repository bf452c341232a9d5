//! Every method finds the omission of a check that has exercised nothing, and none in a harmless program that resembles one.

use std::thread;
use std::time::Duration;

use concord_checker::engine::Walks;
use concord_checker::registry::model;
use concord_checker::{Check, Checked};
use concord_distributed::Process;
use concord_node::{Connection, ConnectionEvent, Context, Model, Node, Nodes, Scenario};
use concord_search::disk::Disk;
use concord_search::model::Verdict;
use concord_search::proof::Method;
use serde_json::{Value, json};

use crate::command;

const SECOND: Duration = Duration::from_secs(1);
const NO_UPDATE: Option<&str> = Some("no update ever succeeds");

enum Input {
    Start,
    Call(u32, Value),
    Timer,
    Accept(Connection, u16),
}

/// The handlers of a [`Scripted`] node, which may change its number.
type Script = fn(&mut u32, Input, &mut Context<Scripted>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Scripted<const CONNECTS: bool = false>(u32);

impl<const CONNECTS: bool> Scripted<CONNECTS> {
    fn handle(&mut self, input: Input, context: &mut Context<Self>) {
        let script: fn(&mut u32, Input, &mut Context<Self>) = *context.config();
        script(&mut self.0, input, context);
    }
}

impl<const CONNECTS: bool> Node for Scripted<CONNECTS> {
    type Call = Value;
    type Reply = Value;
    type Message = ();
    type Timer = &'static str;
    type View = u32;

    const USES_CONNECTIONS: bool = CONNECTS;

    fn start(context: &mut Context<Self>) -> Self {
        let mut node = Scripted(0);
        node.handle(Input::Start, context);
        node
    }

    fn call(&mut self, id: u32, call: Value, context: &mut Context<Self>) {
        self.handle(Input::Call(id, call), context);
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn timer(&mut self, _: &'static str, context: &mut Context<Self>) {
        self.handle(Input::Timer, context);
    }

    fn connection(
        &mut self,
        connection: Connection,
        event: ConnectionEvent<()>,
        context: &mut Context<Self>,
    ) {
        if let ConnectionEvent::Accept { port, .. } = event {
            self.handle(Input::Accept(connection, port), context);
        }
    }

    fn view(&self) -> u32 {
        self.0
    }

    fn ops(&self) -> Vec<Value> {
        vec![json!("write")]
    }
}

/// Returns a check of these nodes, which need not change their numbers or have a peer.
fn scripted(scenario: Scenario, script: Script) -> Check<Model> {
    let nodes = Nodes::<Scripted>::cloned(scenario).config(script);
    let check = nodes.check().threads(1);
    check.allow("no_change").allow("vacuous:converges")
}

fn scenario(text: &str) -> Scenario {
    Scenario::read(text.as_bytes()).unwrap()
}

fn walks() -> Walks {
    println!("seed 1");
    Walks::new(1, 4, 20)
}

/// Asserts that a check is inconclusive with this omission, or else has neither an omission nor a violation.
#[track_caller]
fn assert_omission(checked: &Checked<Model>, omission: Option<&str>) {
    assert_eq!(checked.error(), None);
    assert!(!checked.has_violation(), "{checked}");
    if let Some(omission) = omission {
        let line = format!("not checked: {omission}");
        assert!(checked.to_string().contains(&line), "{checked}");
        assert!(!checked.holds(), "{checked}");
    } else {
        assert!(
            checked.omissions().iter().all(|it| it.is_allowed),
            "{checked}"
        );
    }
}

#[track_caller]
fn assert_in_every_method(scenario: &Scenario, script: Script, omission: Option<&str>) {
    let check = || scripted(scenario.clone(), script);
    assert_omission(&check().method(Method::Search).run(), omission);
    assert_omission(&check().method(Method::Pairs).run(), omission);
    assert_omission(&check().simulate(walks()), omission);
}

/// Handles a call that lists its name, its reply and the node's next number.
fn obeys(number: &mut u32, input: Input, context: &mut Context<Scripted>) {
    if let Input::Call(id, call) = input {
        *number = call[2].as_u64().unwrap().try_into().unwrap();
        context.reply(id, call[1].clone());
    }
}

#[track_caller]
fn assert_calls(calls: &Value, omission: Option<&str>) {
    println!("{calls}");
    let scenario = Scenario::without_faults().clients([calls.as_array().unwrap().clone()]);
    assert_in_every_method(&scenario, obeys, omission);
}

#[test]
fn convergence_needs_two_views() {
    let alone = Scenario::without_faults().clients([[json!(["write", "ok", 1])]]);
    let vacuous = Some("`converges` is vacuous");
    for (scenario, omission) in [(alone.clone(), vacuous), (alone.converges(false), None)] {
        let nodes = || Nodes::<Scripted>::cloned(scenario.clone()).config(obeys as Script);
        for method in [Method::Search, Method::Pairs] {
            assert_omission(&nodes().check().method(method).run(), omission);
        }
        assert_omission(&nodes().simulate(walks()), omission);
    }
}

#[test]
fn updates_that_all_fail_are_an_omission() {
    let error = json!({ "type": "error", "code": 11 });
    for calls in [
        json!([["write", error, 0], ["read", 0, 0]]),
        json!([["deposit", { "Err": "Closed" }, 0], ["balance", 0, 0]]),
        json!([["deposit", { "ok": false }, 0]]),
        json!([["GetAndSet", { "error": "not found" }, 0]]),
        json!([["cas", false, 0]]),
        json!([["write", { "NotLeader": 1 }, 0]]),
        json!([["write", "write_failed", 0]]),
        json!([["record_failure", "record_failure_rejected", 0]]),
        json!([["log_error", error, 0]]),
    ] {
        assert_calls(&calls, NO_UPDATE);
    }
}

#[test]
fn reads_and_occasional_failures_are_no_omission() {
    let error = json!({ "type": "error", "code": 11 });
    for calls in [
        json!([["read", error, 0]]),
        json!([["balance", error, 0], ["balance", 0, 0]]),
        json!([["balance", { "Err": "NotFound" }, 0]]),
        json!([["withdraw", error, 0], ["deposit", { "error": null }, 1]]),
        json!([["cas", error, 0], ["write", "ok", 0]]),
        json!([["set", false, 1]]),
        json!([["write", { "error": { "code": 0, "message": "OK" } }, 1]]),
        json!([["write", { "err": "OK" }, 1]]),
        json!([["write", { "error": {} }, 1]]),
    ] {
        assert_calls(&calls, None);
    }
}

#[test]
fn reply_that_repeats_the_name_of_its_call_is_no_omission() {
    for calls in [
        json!([["record_failure", { "type": "record_failure_ok" }, 0]]),
        json!([["set_timeout", { "type": "set_timeout_ok" }, 0]]),
        json!([["LogError", "ErrorLogged", 0]]),
    ] {
        assert_calls(&calls, None);
    }
}

#[test]
fn reply_that_comes_with_a_new_view_is_no_omission() {
    for calls in [
        json!([["report", "failure_recorded", 1]]),
        json!([["set_timeout", { "timeout": 30 }, 1]]),
        json!([["set_status", { "status": "failed" }, 1]]),
        json!([["log", { "error": "disk full" }, 1]]),
        json!([["attempt", { "ok": false }, 1]]),
    ] {
        assert_calls(&calls, None);
    }
}

#[test]
fn view_that_changes_apart_from_failed_updates_keeps_the_omission() {
    let elects: Script = |term, input, context| match input {
        Input::Start => context.set_timer("election", None),
        Input::Timer => *term = 1,
        Input::Call(id, _) => context.reply(id, json!("NotLeader")),
        Input::Accept(..) => {}
    };
    assert_in_every_method(&scenario("nodes = 1\ncalls = 1"), elects, NO_UPDATE);
}

#[test]
fn nodes_whose_data_never_changes_converge_only_trivially() {
    let ignores: Script = |_, input, context| {
        if let Input::Call(id, _) = input {
            context.broadcast(());
            context.reply(id, json!("ok"));
        }
    };
    let cases = [
        ("calls = 1", ignores, true),
        ("calls = 0", gossips, true),
        ("calls = 1\nconverges = false", ignores, false),
    ];
    for (text, script, is_trivial) in cases {
        let nodes = || Nodes::<Scripted>::cloned(scenario(text)).config(script);
        let omission = is_trivial.then_some("no node's data ever changes");
        assert_omission(&nodes().run(), omission);
        assert_omission(&nodes().simulate(walks()), omission);
    }
}

#[test]
fn update_that_fails_in_a_later_step_is_an_omission() {
    let times_out: Script = |pending, input, context| match input {
        Input::Call(id, _) => {
            *pending = id;
            context.set_timer("deadline", None);
        }
        Input::Timer => context.reply(*pending, json!("Timeout")),
        _ => {}
    };
    assert_in_every_method(&scenario("nodes = 1\ncalls = 1"), times_out, NO_UPDATE);
}

#[test]
fn connections_are_an_omission_only_if_all_are_refused() {
    fn connects<const PORT: u16>(_: &mut u32, input: Input, context: &mut Context<Scripted<true>>) {
        match input {
            Input::Start => {
                context.connect(0, 1);
                context.connect(0, PORT);
            }
            Input::Accept(connection, port) if port != 80 => context.reset(connection),
            _ => {}
        }
    }
    type Connects = fn(&mut u32, Input, &mut Context<Scripted<true>>);
    let cases: [(Connects, _); 3] = [
        (connects::<81>, Some("no connection ever opens")),
        (connects::<80>, None),
        (|_, _, _| (), None),
    ];
    for (script, omission) in cases {
        let nodes =
            || Nodes::<Scripted<true>>::cloned(scenario("nodes = 1\ncalls = 0").converges(false));
        let check = || nodes().config(script).check().threads(1);
        assert_omission(&check().run(), omission);
        assert_omission(&check().simulate(walks()), omission);
    }
}

fn gossips(_: &mut u32, _: Input, context: &mut Context<Scripted>) {
    context.broadcast(());
    context.set_timer("gossip", None);
}

#[test]
fn misspelled_timer_is_an_omission_after_an_incomplete_search() {
    for (name, omission) in [
        ("gosip", Some("`timer_firings` names gosip")),
        ("gossip", None),
    ] {
        let text = format!("nodes = 4\ncalls = 0\ntimer_firings = {{ {name} = 2 }}");
        let check = || scripted(scenario(&text), gossips);
        assert_omission(&check().method(Method::Pairs).run(), omission);
        assert_omission(&check().simulate(walks()), omission);
    }
}

#[test]
fn timer_that_short_walks_miss_is_no_omission() {
    let compacts_late: Script = |ticks, _, context| {
        *ticks = 1_000.min(*ticks + 1);
        context.set_timer(if *ticks < 1_000 { "tick" } else { "compact" }, None);
    };
    let scenario = scenario("nodes = 1\ncalls = 0\ntimer_firings = { compact = 1 }");
    assert_omission(&scripted(scenario, compacts_late).simulate(walks()), None);
}

#[test]
fn property_that_no_walk_decides_is_unchecked_and_fails_a_strict_simulation() {
    let diverges: Script = |number, input, context| {
        *number = context.node().try_into().unwrap();
        gossips(number, input, context);
    };
    let bounded = || scenario("nodes = 2\ncalls = 0\ntimer_firings = 3");
    let checked = scripted(bounded(), diverges).simulate(walks());
    assert_omission(&checked, Some("no walk has decided `converges`"));
    assert!(checked.checked_by("converges").is_empty());
    assert_eq!(checked.checked_by("calls_return"), ["simulation"]);

    for (script, flag, code) in [
        (diverges, "", 3),
        (diverges, "--strict", 1),
        (gossips, "--strict", 3),
    ] {
        let check = scripted(bounded(), script);
        let arguments = format!("simulate gossip --walks 3 {flag}");
        command(vec![model("gossip", check)], &arguments, code);
    }
}

#[test]
fn strict_simulation_fails_if_a_bound_leaves_one_node() {
    for (replicas, code) in [(1, 1), (2, 3)] {
        let nodes = Nodes::<Scripted>::cloned(scenario("nodes = 2\ncalls = 0"));
        let check = nodes.config(gossips as Script).check().allow("no_change");
        let arguments = format!("simulate gossip --walks 3 --strict --bound replicas={replicas}");
        command(vec![model("gossip", check)], &arguments, code);
    }
}

/// Sends at the first `COUNT` firings of a timer that never stops.
fn beats<const COUNT: u32>(sent: &mut u32, _: Input, context: &mut Context<Scripted>) {
    if *sent < COUNT {
        *sent += 1;
        context.broadcast(());
    }
    context.set_timer("beat", SECOND);
}

const QUIESCES: &str =
    "nodes = 2\ncalls = 0\nconverges = false\nquiesces = true\nsettle_steps = 50";

#[test]
fn walks_find_that_a_heartbeat_violates_quiesces() {
    let scripts: [Script; 2] = [beats::<{ u32::MAX }>, gossips];
    for script in scripts {
        let checked = scripted(scenario(QUIESCES), script).simulate(walks());
        assert_eq!(checked.verdict("quiesces"), Verdict::Violated, "{checked}");
        assert!(checked.steps("quiesces") < Some(100), "{checked}");
    }
}

#[test]
fn timer_that_stops_sending_or_is_bounded_satisfies_quiesces_in_walks() {
    let cases: [(Script, _); 3] = [
        (beats::<1>, ""),
        (beats::<300>, ""),
        (gossips, "timer_firings = { gossip = 255 }"),
    ];
    for (script, bound) in cases {
        let checked = scripted(scenario(&format!("{QUIESCES}\n{bound}")), script).simulate(walks());
        assert_omission(&checked, None);
        assert_eq!(checked.checked_by("quiesces"), ["simulation"]);
    }
}

/// Returns a check whose states do not show whether its update succeeds. Two of them stand for processes that have taken
/// different steps, which otherwise needs more than the 10,000 states that every process recomputes.
fn updates(succeeds: bool) -> Check<Model> {
    fn replies<const OK: bool>(_: &mut u32, input: Input, context: &mut Context<Scripted>) {
        if let Input::Call(id, _) = input {
            context.reply(id, json!({ "ok": OK }));
        }
    }
    let script = if succeeds {
        replies::<true>
    } else {
        replies::<false>
    };
    scripted(scenario("nodes = 1\ncalls = 1"), script)
}

#[test]
fn resumed_search_counts_an_update_of_an_earlier_process() {
    for (first_succeeds, omission) in [(true, None), (false, NO_UPDATE)] {
        let folder = tempfile::tempdir().unwrap();
        for succeeds in [first_succeeds, false, false] {
            let checked = updates(succeeds).run_on_disk(&Disk::checkpoint(folder.path()));
            assert_omission(&checked.unwrap(), omission);
        }
    }
}

#[test]
fn distributed_search_counts_an_update_of_another_process() {
    for (successes, omission) in [([false, true], None), ([false, false], NO_UPDATE)] {
        thread::scope(|scope| {
            for (process, succeeds) in Process::workers(2).into_iter().zip(successes) {
                scope.spawn(move || {
                    let checked = updates(succeeds).run_distributed(&process);
                    assert_omission(&checked.unwrap(), omission);
                });
            }
        });
    }
}
