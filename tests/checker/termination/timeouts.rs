//! A timeout limits every phase of the check of a slow node. The tests count steps, of which a busy machine takes fewer.

use std::sync::Arc;
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread;
use std::time::Duration;

use concord_checker::Check;
use concord_checker::engine::Walks;
use concord_node::{Context, Model, Node, Nodes, Scenario};
use concord_search::counterexample::rerun::RerunVerdict;
use concord_search::model::Verdict;
use concord_search::proof::Method;

const SEED: u64 = 1;

/// Counts and delays the steps of all nodes.
struct Meter {
    steps: AtomicU32,
    delay: Duration,
    /// Only the multiples of this number are delayed.
    period: u32,
}

impl Meter {
    fn new(millis: u64, period: u32) -> Arc<Self> {
        Arc::new(Meter {
            steps: AtomicU32::new(0),
            delay: Duration::from_millis(millis),
            period,
        })
    }

    fn step(&self, number: u32) {
        self.steps.fetch_add(1, Ordering::Relaxed);
        if number.is_multiple_of(self.period) {
            thread::sleep(self.delay);
        }
    }

    #[track_caller]
    fn assert_at_most(&self, max: u32) {
        let steps = self.steps.load(Ordering::Relaxed);
        assert!(steps <= max, "{steps} steps, seed {SEED}");
    }
}

/// A node that passes a growing number back and forth forever.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct Player(u32);

impl Node for Player {
    type Call = u32;
    type Reply = ();
    type Message = u32;
    type Timer = ();
    type View = u32;

    fn start(_: &mut Context<Self>) -> Self {
        Player(0)
    }

    fn call(&mut self, id: u32, number: u32, context: &mut Context<Self>) {
        self.receive(0, number, context);
        context.reply(id, ());
    }

    fn receive(&mut self, _: usize, number: u32, context: &mut Context<Self>) {
        context.config::<Arc<Meter>>().step(number);
        context.assert(number != 20, "the game is over");
        self.0 = number;
        context.broadcast(number + 1);
    }

    fn view(&self) -> u32 {
        self.0
    }
}

/// Returns the check of a game that starts with this number.
fn game(first: u32, meter: &Arc<Meter>) -> Check<Model> {
    let scenario = Scenario::without_faults()
        .nodes(2)
        .clients([[first]])
        .converges(false)
        .quiesces(true)
        .settle_steps(100);
    Nodes::<Player>::cloned(scenario)
        .config(Arc::clone(meter))
        .check()
        .method(Method::Search)
}

#[test]
fn timeout_limits_the_audits_and_the_growth_hint() {
    let meter = Meter::new(20, 1);
    let checked = game(100, &meter).timeout(meter.delay * 60).run();
    assert!(
        checked.to_string().contains("audit, cut short"),
        "{checked}"
    );
    // The search and the audit get 60 steps each, and the hint 50. Each audit may finish one history.
    meter.assert_at_most(210);
}

#[test]
fn timeout_limits_the_audit_of_a_counterexample() {
    let meter = Meter::new(5, 1);
    let checked = game(1, &meter).timeout(meter.delay * 600).run();
    assert_eq!(
        checked.verdict("assertions"),
        Verdict::Violated,
        "{checked}"
    );
    // Without a timeout, this audit takes 1,760 steps.
    meter.assert_at_most(1_300);
}

#[test]
fn livelock_is_replayed_only_once_if_time_is_short() {
    // One long step makes the walk's duration nearly independent of the load.
    let meter = Meter::new(2_000, 150);
    let checked = game(100, &meter)
        .timeout(meter.delay * 3)
        .simulate(Walks::new(SEED, 1, 30));
    // The walk and the recording take up to 130 steps each, and the audit 30.
    meter.assert_at_most(290);
    assert_eq!(checked.verdict("quiesces"), Verdict::Violated, "{checked}");
    let found = &checked.findings()[0].counterexample;
    assert!(found.is_suspected_livelock(), "{checked}");
    assert_eq!(
        game(100, &Meter::new(0, 1)).rerun(found).verdict,
        RerunVerdict::Confirmed
    );
}
