//! Compares the reduced search, which ignores past faults and omits covered states, with the unreduced one.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use concord_checker::Check;
use concord_checker::cluster::{ActionOf, Faults};
use concord_checker::extension::CheckExtension as _;
use concord_node::{Context, Model, Node, Nodes, Scenario};
use concord_search::diagnostics::{AuditReport, Diagnostics};
use concord_search::disk::Disk;
use concord_search::limits::{Limits, Progress};
use concord_search::model::{Bounds, Verdict};
use concord_search::proof::Method;
use fuzzer::{seed, sized};
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;

const PHASES: u8 = 3;
pub(super) const SAFETY: [&str; 2] = ["assertions", "apart"];
pub(super) const LIVENESS: [&str; 4] = ["converges", "quiesces", "calls_return", "leaves"];

fn hash(value: impl Hash) -> u64 {
    let mut hasher = DefaultHasher::new();
    value.hash(&mut hasher);
    hasher.finish()
}

/// The parameters of a random protocol.
#[derive(Clone, Copy)]
struct Rules {
    seed: u64,
    has_durations: bool,
}

/// A node whose reaction to each input is a pseudorandom function of its phase.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Random {
    phase: u8,
    sent: u8,
    open_call: Option<u32>,
}

impl Random {
    fn handle(&mut self, input: impl Hash, context: &mut Context<Self>) {
        let rules = *context.config::<Rules>();
        let rule = hash((rules.seed, context.node(), self.phase, input));
        let mut rng = ChaCha8Rng::seed_from_u64(rule);
        self.phase = rng.random_range(0..PHASES);
        if rng.random_ratio(1, 5) {
            self.phase = context.choose(2) as u8;
        }
        context.assert(!rng.random_ratio(1, 50), "unlucky");
        if rng.random() {
            context.save(&self.phase);
        }
        if rng.random() && self.sent < 2 {
            // An uncounted message can circulate forever.
            self.sent += u8::from(rng.random_ratio(3, 4));
            context.send(rng.random_range(0..context.nodes()), rng.random());
        }
        if rng.random_ratio(1, 3) {
            let duration = Duration::from_millis(rng.random_range(1..4));
            context.set_timer((), rules.has_durations.then_some(duration));
        }
        if let Some(id) = self.open_call.take_if(|_| rng.random_ratio(3, 4)) {
            context.reply(id, ());
        }
    }
}

impl Node for Random {
    type Call = ();
    type Reply = ();
    type Message = bool;
    type Timer = ();
    type View = u8;

    fn start(context: &mut Context<Self>) -> Self {
        let mut node = Random {
            phase: context.durable().unwrap_or_default(),
            ..Random::default()
        };
        node.handle("start", context);
        node
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        self.open_call = Some(id);
        self.handle("call", context);
    }

    fn receive(&mut self, _: usize, message: bool, context: &mut Context<Self>) {
        self.handle(message, context);
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        self.handle("timer", context);
    }

    fn view(&self) -> u8 {
        self.phase
    }
}

/// Skips the probe for growth, which takes longer than a search that ends at its limit.
struct NoDiagnostics;

impl Diagnostics for NoDiagnostics {
    fn trace(&self, _: &dyn Fn()) {}

    fn audit(&self, _: &Limits) -> Result<AuditReport, String> {
        Ok(AuditReport {
            text: String::new(),
            json: serde_json::Value::Null,
        })
    }

    fn audit_early(&self, _: &(dyn Fn() -> bool + Sync)) {}

    fn growth(&self, _: &Bounds, _: Option<Duration>) -> Option<String> {
        None
    }

    fn early_growth(&self, _: &Bounds, _: &Progress) -> Option<String> {
        None
    }
}

type Bases = Arc<Mutex<BTreeSet<u64>>>;

/// Returns a random protocol in a random scenario, which `change` can adjust.
pub(super) fn random_nodes(seed: u64, change: impl FnOnce(Scenario) -> Scenario) -> Nodes<Random> {
    let mut rng = ChaCha8Rng::seed_from_u64(seed);
    let has_durations = rng.random();
    let mut scenario = Scenario::without_faults()
        .nodes(2)
        .clients([[()]])
        .quiesces(true)
        .fifo(rng.random_ratio(1, 4))
        .timer_messages(1)
        .clock_drift(0.0)
        .crashes(rng.random_range(0..3))
        .losses(rng.random_range(0..3))
        .duplicates(rng.random_ratio(1, 3).into())
        .partitions(rng.random_ratio(1, 6).into())
        .data_losses(rng.random_ratio(1, 6).into());
    if has_durations && rng.random() {
        scenario = scenario.max_delay(Duration::from_millis(2));
    }
    Nodes::<Random>::cloned(change(scenario))
        .config(Rules {
            seed,
            has_durations,
        })
        .invariant("apart", |views| views != [Some(2), Some(2)])
        .eventually_always("leaves", |views| views[0] != Some(2))
}

pub(super) fn search(nodes: Nodes<Random>) -> Check<Model> {
    let check = nodes.check().method(Method::Search).threads(1);
    check.diagnostics(Arc::new(NoDiagnostics))
}

/// Returns the check of a random protocol and scenario, and the set in which it records the hash of each state
/// without its budgets and past faults.
fn random_check(seed: u64) -> (Check<Model>, Bases) {
    let check = search(random_nodes(seed, |scenario| scenario));
    let bases = Bases::default();
    let recorded = Arc::clone(&bases);
    let check = check.always("recorded", move |_, state| {
        let mut base = state.clone();
        base.left = Faults::default();
        base.struck = 0;
        for host in &mut base.hosts {
            Arc::make_mut(host).lives = 0;
        }
        recorded.lock().unwrap().insert(hash(base));
        true
    });
    (check.reducible(), bases)
}

/// A predicate of the user can read the whole state, so it disables the reduction.
pub(super) fn unreduced(check: Check<Model>) -> Check<Model> {
    check.always("anything", |_, _| true)
}

#[test]
fn reduced_search_matches_unreduced_search() {
    println!("seed {}", seed());
    let mut rng = ChaCha8Rng::seed_from_u64(seed());
    let mut compared = 0;
    let mut states = [0, 0];
    while compared < sized(2, 12) {
        let case = rng.random();
        let (check, all_bases) = random_check(case);
        let full = unreduced(check).max_states(sized(600, 2_400)).run();
        if !full.is_complete() {
            continue;
        }
        compared += 1;
        let (check, bases) = random_check(case);
        let reduced = check.run();
        let report = format!("case {case}:\n{full}\n{reduced}");
        assert!(reduced.is_complete(), "{report}");
        let has_all_bases = *bases.lock().unwrap() == *all_bases.lock().unwrap();
        assert!(has_all_bases, "{report}");
        assert_eq!(reduced.omissions(), full.omissions(), "{report}");
        for property in SAFETY {
            assert_eq!(reduced.steps(property), full.steps(property), "{report}");
        }
        for property in SAFETY.into_iter().chain(LIVENESS) {
            let verdicts = [&reduced, &full].map(|checked| checked.verdict(property));
            assert_eq!(verdicts[0], verdicts[1], "{property} in {report}");
        }
        let parallel = random_check(case).0.threads(3).run();
        assert_eq!(parallel.states(), reduced.states(), "{report}");
        for property in LIVENESS {
            let expected = reduced.counterexample(property);
            assert_eq!(parallel.counterexample(property), expected, "{report}");
        }
        states[0] += reduced.states();
        states[1] += full.states();
    }
    println!("{} of {} states", states[0], states[1]);
    assert!(states[0] < states[1]);
}

/// A node that announces each call once.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Announcer;

impl Node for Announcer {
    type Call = ();
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = ();

    fn start(_: &mut Context<Self>) -> Self {
        Announcer
    }

    fn call(&mut self, id: u32, (): (), context: &mut Context<Self>) {
        context.broadcast(());
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, (): (), _: &mut Context<Self>) {}

    fn view(&self) {}
}

fn announcers() -> Check<Model> {
    let scenario = Scenario::without_faults().nodes(2).clients([[()]]);
    Nodes::<Announcer>::cloned(scenario.crashes(1).losses(1))
        .check()
        .method(Method::Search)
}

#[test]
fn added_predicates_see_budgets_and_incarnations() {
    let checked = announcers()
        .sometimes("spent", |model, state| model.spent(state).losses == 1)
        .sometimes("restarted", |_, state| state.hosts[0].lives == 2)
        .sometimes("struck", |_, state| state.struck != 0)
        .allow("no_view")
        .run();
    checked.assert_holds();
}

#[test]
fn added_fairness_deadlock_checks_and_disk_disable_the_reduction() {
    let all = unreduced(announcers()).run().states();
    assert!(announcers().run().states() < all);
    let fair = announcers().weakly_fair(|action| matches!(action, ActionOf::Crash { .. }));
    assert_eq!(fair.run().states(), all);
    assert_eq!(announcers().no_deadlock().run().states(), all);
    let on_disk = announcers().run_on_disk(&Disk::temporary());
    assert_eq!(on_disk.unwrap().states(), all);
}

/// A node that never answers its second call if it has restarted with a blank value. That takes either a failure of
/// the first call and a crash, or a duplicate and a crash.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Forgetful {
    has_value: bool,
    received: u8,
}

impl Node for Forgetful {
    type Call = bool;
    type Reply = ();
    type Message = ();
    type Timer = ();
    type View = ();

    fn start(context: &mut Context<Self>) -> Self {
        let has_value = context.durable().unwrap_or(false);
        context.save(&has_value);
        Forgetful {
            has_value,
            received: 0,
        }
    }

    fn call(&mut self, id: u32, is_first: bool, context: &mut Context<Self>) {
        if is_first {
            let fails = context.choose(2) == 0;
            context.assert(!fails, "unlucky");
            self.has_value = true;
            context.save(&true);
            context.send(0, ());
        }
        if self.has_value || self.received > 0 {
            context.reply(id, ());
        }
    }

    fn receive(&mut self, _: usize, (): (), context: &mut Context<Self>) {
        self.received += 1;
        self.has_value = self.received < 2;
        context.save(&self.has_value);
    }

    fn view(&self) {}
}

#[test]
fn state_behind_a_failure_hides_no_unanswered_call() {
    let scenario = Scenario::without_faults().nodes(1).clients([[true, false]]);
    let checked = Nodes::<Forgetful>::cloned(scenario.crashes(1).duplicates(1)).run();
    assert_eq!(checked.verdict("calls_return"), Verdict::Violated);
}
