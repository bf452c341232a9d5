//! The audit of nodes in Rust: each kind of hidden state or randomness is an error that names it, and never a verdict.

use std::cell::{Cell, RefCell};
use std::collections::{HashMap, HashSet};
use std::hash::{Hash, Hasher};
use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use concord_checker::registry::{Named, model, model_with};
use concord_checker::{Check, Checked};
use concord_distributed::Process;
use concord_node::{Context, Key, Model, Node, Nodes, Scenario};
use concord_search::disk::Disk;
use concord_search::model::Verdict;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use crate::command;

/// The handler of a call of [`Scripted`].
type Script = fn(&mut Scripted, u8, &mut Context<Scripted>);

/// A node whose key, `Eq` and `Hash` cover only `shown`.
#[derive(Clone, Debug, Default)]
struct Scripted {
    shown: Value,
    hidden: u32,
    shared: Arc<AtomicU32>,
}

impl PartialEq for Scripted {
    fn eq(&self, other: &Self) -> bool {
        self.shown == other.shown
    }
}

impl Eq for Scripted {}

impl Hash for Scripted {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.shown.hash(hasher);
    }
}

impl Node for Scripted {
    type Call = u8;
    type Reply = ();
    type Message = Value;
    type Timer = &'static str;
    type View = Value;

    fn start(_: &mut Context<Self>) -> Self {
        Scripted::default()
    }

    fn call(&mut self, id: u32, call: u8, context: &mut Context<Self>) {
        let script: Script = *context.config();
        script(self, call, context);
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, _: Value, _: &mut Context<Self>) {}

    fn view(&self) -> Value {
        self.shown.clone()
    }

    fn key(&self) -> Option<Key> {
        Some(Key::new(self.shown.to_string()))
    }
}

fn scenario(calls: &[u8]) -> Scenario {
    Scenario::without_faults()
        .nodes(2)
        .clients([calls.to_vec()])
        .converges(false)
}

/// Returns the checks of a replayed and of a cloned node.
fn checks(scenario: &Scenario, script: Script) -> [Check<Model>; 2] {
    [Nodes::<Scripted>::replayed, Nodes::cloned]
        .map(|nodes| nodes(scenario.clone()).config(script).check())
}

#[track_caller]
fn assert_error(checked: &Checked<Model>, parts: &[&str]) {
    let error = checked
        .error()
        .unwrap_or_else(|| panic!("there is a verdict: {checked}"));
    assert!(error.starts_with("no verdict: "), "{error}");
    assert!(
        parts.iter().all(|part| error.contains(part)),
        "expected {parts:?}: {error}"
    );
    assert!(
        !error.contains("process") && !error.contains("`state`"),
        "{error}"
    );
    assert_eq!(checked.verdict("no_exception"), Verdict::Unknown);
}

#[track_caller]
fn assert_cause(calls: &[u8], script: Script, parts: &[&str]) {
    for check in checks(&scenario(calls), script) {
        assert_error(&check.run(), parts);
    }
}

/// Asserts that the key and `Eq` are blamed for a script whose call 1 changes only `hidden`.
#[track_caller]
fn assert_too_coarse(calls: &[u8], script: Script, subject: &str) {
    let [replayed, cloned] = checks(&scenario(calls), script).map(|check| check.run());
    assert_error(&replayed, &["key is too coarse", "`Node::key`", subject]);
    assert_error(&cloned, &["`Eq` is too coarse", "hidden: 0 → ", subject]);
}

fn remember(node: &mut Scripted, call: u8) -> bool {
    node.hidden |= u32::from(call == 1);
    call == 2 && node.hidden == 1
}

fn sends_secret(node: &mut Scripted, call: u8, context: &mut Context<Scripted>) {
    if remember(node, call) {
        context.send(1, json!("secret"));
    }
}

fn shuffled() -> Vec<u8> {
    HashSet::<u8>::from_iter(0..6).into_iter().collect()
}

#[test]
fn merged_states_are_found_through_every_output() {
    assert_too_coarse(&[1, 2], sends_secret, "messages");
    let sets_timer: Script = |node, call, context| {
        if remember(node, call) {
            context.set_timer("retry", None);
        }
    };
    assert_too_coarse(&[1, 2], sets_timer, "timers");
    let sets_duration: Script = |node, call, context| {
        let seconds = 1 + u64::from(remember(node, call));
        if call == 2 {
            context.set_timer("retry", Duration::from_secs(seconds));
        }
    };
    assert_too_coarse(&[1, 2], sets_duration, "2s");
    let saves: Script = |node, call, context| {
        if remember(node, call) {
            context.save(&1);
        }
    };
    assert_too_coarse(&[1, 2], saves, "saved value");
    let panics: Script = |node, call, _| assert!(!remember(node, call));
    assert_too_coarse(&[1, 2], panics, "a panic");
}

#[test]
fn merged_states_are_found_twelve_steps_later() {
    let script: Script = |node, call, context| {
        let count = node.shown.as_u64().unwrap_or(0);
        if call == 0 {
            node.shown = json!(count + 1);
        } else if count == 0 || count == 12 {
            sends_secret(node, call, context);
        }
    };
    assert_too_coarse(&[&[1][..], &[0; 12], &[2]].concat(), script, "secret");
}

#[test]
fn counterexample_that_only_a_coarse_key_allows_is_withdrawn() {
    // Only the sixtieth call 1 has an effect, which no random history reaches.
    let script: Script = |node, call, _| {
        node.hidden += u32::from(call == 1);
        assert!(call == 1 || node.hidden == 60);
    };
    let scenario = scenario(&[&[1; 60][..], &[2]].concat());
    let [replayed, _] = checks(&scenario, script);
    assert_error(&replayed.run(), &["key is too coarse"]);
    let [unaudited, _] = checks(&scenario.audit(false), script).map(|check| check.run());
    assert_eq!(unaudited.verdict("no_exception"), Verdict::Violated);
    assert!(
        unaudited.to_string().contains("audit: none of"),
        "{unaudited}"
    );
}

#[test]
fn shallow_clone_is_named() {
    let script: Script = |node, _, context| {
        context.choose(2);
        node.shown = json!(node.shared.fetch_add(1, Ordering::Relaxed) > 0);
    };
    let [_, cloned] = checks(&scenario(&[0]), script);
    assert_error(&cloned.run(), &["clone behaves differently", "`Arc`"]);
}

#[test]
fn order_of_a_hash_table_is_named() {
    let parts = ["iteration order of a `HashMap`", "`BTreeMap`"];
    assert_cause(
        &[0],
        |_, _, context| context.send(1, json!(shuffled())),
        &parts,
    );
    assert_cause(&[0], |node, _, _| node.shown = json!(shuffled()), &parts);
    assert_cause(
        &[0],
        |node, _, _| node.shown = json!(format!("{:?}", shuffled())),
        &parts,
    );
}

#[test]
fn first_entry_of_a_hash_table_is_named() {
    let parts = ["`HashMap` iteration", "`BTreeMap`"];
    assert_cause(&[0], |node, _, _| node.shown = json!(shuffled()[0]), &parts);
}

#[test]
fn order_of_sends_matters_only_on_an_ordered_network() {
    let script: Script = |node, call, context| {
        let squares = HashMap::from([(0, 0), (1, 1), (2, 4)]);
        node.shown = json!((squares[&call], &squares));
        shuffled()
            .into_iter()
            .for_each(|number| context.send(1, json!(number)));
    };
    for check in checks(&scenario(&[2]), script) {
        let checked = check.run();
        checked.assert_holds();
        assert!(
            checked
                .to_string()
                .contains("\naudit: 9 of 9 distinct steps repeated, "),
            "{checked}"
        );
    }
    for check in checks(&scenario(&[2]).fifo(true), script) {
        assert_error(&check.run(), &["iteration order of a `HashMap`"]);
    }
}

#[test]
fn randomly_seeded_generator_is_named() {
    thread_local! {
        static RANDOM: RefCell<ChaCha8Rng> = {
            let seed = std::hash::BuildHasher::hash_one(&std::hash::RandomState::new(), 0);
            RefCell::new(ChaCha8Rng::seed_from_u64(seed))
        };
    }
    let wide: Script =
        |node, _, _| node.shown = json!(RANDOM.with_borrow_mut(|it| it.random::<u64>()));
    assert_cause(
        &[0],
        wide,
        &[
            "depends on a random generator",
            "thread-local",
            "`Context::choose`",
        ],
    );
    let narrow: Script =
        |node, _, _| node.shown = json!(RANDOM.with_borrow_mut(|it| it.random_range(0..4)));
    assert_cause(
        &[0],
        narrow,
        &["thread-local generator", "`Context::choose`"],
    );
}

#[test]
fn audit_reports_seeded_thread_local_state() {
    thread_local! {
        static RANDOM: RefCell<ChaCha8Rng> = RefCell::new(ChaCha8Rng::seed_from_u64(1));
        static COUNT: Cell<u32> = const { Cell::new(0) };
    }
    let parts = [
        "depends on thread-local state",
        "random generator",
        "`Context::choose`",
    ];
    let draws: Script =
        |node, _, _| node.shown = json!(RANDOM.with_borrow_mut(|it| it.random::<bool>()));
    assert_cause(&[0], draws, &parts);
    assert_cause(
        &[0],
        |node, _, _| node.shown = json!(COUNT.replace(COUNT.get() + 1)),
        &parts,
    );
}

#[test]
fn static_state_is_named() {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    fn next() -> u32 {
        COUNT.fetch_add(1, Ordering::Relaxed)
    }
    let parts = ["`static` counter"];
    assert_cause(
        &[0],
        |_, _, context| context.send(1, json!({ "id": next() })),
        &parts,
    );
    assert_cause(&[0], |node, _, _| node.shown = json!(next() % 3), &parts);

    // The first run of each of these steps differs from all later ones.
    let fails_later: Script = |node, call, _| {
        node.shown = json!(call);
        assert!(call == 1 || next() == 0);
    };
    let fails_first: Script = |_, _, _| assert!(next() > 0);
    for (calls, script) in [(&[0, 1][..], fails_later), (&[0], fails_first)] {
        for check in checks(&scenario(calls), script) {
            COUNT.store(0, Ordering::Relaxed);
            assert_error(&check.run(), &["`static`", "a panic", "no failure"]);
        }
    }
}

#[test]
fn random_panic_is_no_violation() {
    let script: Script = |node, call, _| {
        node.shown = json!(call);
        assert!(shuffled()[0] < 3);
    };
    for _ in 0..8 {
        assert_cause(&[0, 1, 2], script, &["not deterministic", "`HashMap`"]);
    }
}

#[test]
fn audit_that_is_cut_short_says_so() {
    let [check, _] = checks(&scenario(&[0, 1]), |node, call, _| node.shown = json!(call));
    let checked = check.timeout(Duration::ZERO).run();
    assert!(
        checked.to_string().contains("audit, cut short: "),
        "{checked}"
    );
}

#[test]
fn every_backend_audits() {
    let check = || {
        checks(&scenario(&[1, 2]), sends_secret)
            .into_iter()
            .next()
            .unwrap()
    };
    assert_error(&check().threads(2).run(), &["too coarse"]);
    assert_error(
        &check().run_on_disk(&Disk::temporary()).unwrap(),
        &["too coarse"],
    );
    std::thread::scope(|scope| {
        for process in Process::workers(2) {
            scope.spawn(move || {
                assert_error(&check().run_distributed(&process).unwrap(), &["too coarse"])
            });
        }
    });
}

#[test]
fn every_subcommand_audits() {
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().display();
    let check = |script: Script| {
        let nodes = Nodes::<Scripted>::replayed(scenario(&[1, 2])).config(script);
        nodes
            .invariant("empty", |views| views[0] != Some(json!(2)))
            .check()
    };
    let sound: Script = |node, call, _| node.shown = json!(call);
    let models = || vec![model("first", check(sound)), model("second", check(sound))];
    let text = command(models(), &format!("check --out {path}/out"), 1);
    assert!(
        text.contains("first: audit: 4 of 4") && text.contains("second: audit: 4 of 4"),
        "{text}"
    );
    for (arguments, steps) in [("check", 8), ("simulate first", 4)] {
        let text = command(models(), &format!("{arguments} --format json"), 1);
        let document: Value = serde_json::Deserializer::from_str(&text)
            .into_iter()
            .next()
            .unwrap()
            .unwrap();
        assert_eq!(document["audit"]["repeated"], steps);
    }

    let random: Script = |node, call, context| {
        node.shown = json!(call);
        context.save(&shuffled());
    };
    for arguments in [
        "check".to_owned(),
        "check --timeout 600 --quiet".to_owned(),
        "check --workers 2".to_owned(),
        "simulate first".to_owned(),
        "explore first --addr 127.0.0.1:0".to_owned(),
        format!("rerun {path}/out"),
        format!("report --html {path}/page.html"),
    ] {
        assert_no_verdict(model("first", check(random)), &arguments);
    }
    // A checkpoint of a random node could not be resumed at all.
    for subcommand in ["check --checkpoint", "resume"] {
        assert_no_verdict(
            model("first", check(sends_secret)),
            &format!("{subcommand} {path}/run"),
        );
    }
    // Each search of this model has a table of its own.
    assert_no_verdict(
        model_with("first", move |_| check(random), Vec::new()),
        "check",
    );
}

#[track_caller]
fn assert_no_verdict(model: Named, arguments: &str) {
    let text = command(vec![model], arguments, 2);
    assert!(
        text.contains("no verdict: ") && !text.contains("VIOLATED"),
        "{arguments}: {text}"
    );
}
