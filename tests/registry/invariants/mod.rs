//! Tests users' questions about the built-in models: the views tell the truth, and violations replay.

mod answers;
mod bounds;
mod questions;

use concord::advanced::Named;
use concord::models::invariants::{self, Counter, Event, Invariants, View};
use concord_checker::engine::{Run, Walks};
use concord_checker::registry::{Budget, Subject as _};
use concord_search::counterexample::format::Counterexample;
use concord_search::counterexample::rerun::RerunKind;
use concord_search::limits::Limits;
use concord_search::model::Verdict;

use crate::runs::{limits, replay};

fn search(model: &Named, max_states: usize) -> Run {
    let limits = Limits {
        max_states: Some(max_states),
        ..limits(1)
    };
    model.check(None, Budget::Quick, &limits, &())
}

fn walk(model: &Named, count: u64) -> Run {
    let seed = common::seed();
    println!("seed {seed}");
    let simulated = model.simulate(
        None,
        Budget::Quick,
        Walks::mixed(seed, count),
        &limits(1),
        &(),
    );
    simulated.expect("it can be walked")
}

fn verdict(outcome: &Run, property: &str) -> Verdict {
    let mut properties = outcome.properties.iter();
    properties
        .find(|it| it.name == property)
        .expect("it is checked")
        .verdict
}

/// Checks the start of the search and some walks.
fn assert_no_violation([searched, walked]: [Named; 2]) {
    for outcome in [
        search(&searched, common::sized(300, 10_000)),
        walk(&walked, common::sized(2, 30)),
    ] {
        assert!(outcome.transitions > 10, "{}", outcome.model);
        assert_eq!(outcome.counterexamples, [], "{}", outcome.model);
    }
}

fn is_monotonic(view: &View<Counter>) -> bool {
    view.before_and_after().all(|(before, after)| {
        let mut values = before.values.iter();
        values.all(|(key, value)| after.values[key] >= *value)
    })
}

fn increments() -> Invariants<Counter> {
    invariants::counter().without(Event::Decrement)
}

#[test]
fn violations_are_shrunk_and_replay_only_while_the_invariant_fails() {
    let models = || increments().always("monotonic", is_monotonic).models();
    let [searched, walked] = models();
    let outcomes = [search(&searched, 300), walk(&walked, 200)];
    let excused = increments().always("monotonic", |view| view.faults() > 0 || is_monotonic(view));
    for ((outcome, model), excused) in outcomes.iter().zip(models()).zip(excused.models()) {
        let text = serde_json::to_string(&outcome.counterexamples[0]).expect("it has a JSON form");
        let found: Counterexample = serde_json::from_str(&text).expect("it is read from that");
        assert!(found.steps.len() <= 12, "{text}");
        assert_eq!(replay(&model, &found).kind, RerunKind::Confirmed);
        assert_ne!(replay(&excused, &found).kind, RerunKind::Confirmed);
        let cause = model.explain(&found).expect("it replays").cause;
        assert!(cause.contains(", previously {/"), "{cause}");
    }
}

#[test]
fn counter_is_monotonic_without_decrements_and_faults() {
    let models = increments()
        .without_faults()
        .always("monotonic", is_monotonic)
        .models();
    assert_eq!(
        verdict(&search(&models[0], 10_000), "monotonic"),
        Verdict::Holds
    );
    assert_no_violation(models);
}

#[test]
fn counter_reads_at_most_the_requested_increments() {
    let counter = invariants::counter().always("bounded", |view| {
        let requested = |key| {
            view.nodes
                .iter()
                .map(|node| node.incremented[key])
                .sum::<u128>()
        };
        let mut values = view.nodes.iter().flat_map(|node| &node.values);
        values.all(|(key, value)| u128::from(*value) <= requested(key))
    });
    assert_no_violation(counter.models());
}

#[test]
fn causal_node_forgets_no_delivered_message_while_it_runs() {
    let causal = invariants::causal().always("keeps", |view| {
        view.before_and_after().all(|(before, after)| {
            let is_kept =
                before.starts() != after.starts() || before.delivered.is_subset(&after.delivered);
            is_kept && after.delivered.is_disjoint(&after.waiting)
        })
    });
    assert_no_violation(causal.models());
}

#[test]
fn pullsync_node_offers_only_chunks_that_it_stores() {
    let pullsync = invariants::pullsync().always("stored", |view| {
        let mut nodes = view.nodes.iter();
        nodes.all(|node| node.index.values().all(|chunk| node.chunks.contains(chunk)))
    });
    assert_no_violation(pullsync.models());
}

#[test]
fn broadcaster_loses_only_the_messages_that_it_drops() {
    let broadcast = invariants::broadcast().always("accounted", |view| {
        view.before_and_after().all(|(before, after)| {
            let has_left = |message: &&u32| {
                !after.waiting.contains(message) && !after.delivered.contains(message)
            };
            before.waiting.iter().filter(has_left).count() as u64 == after.dropped - before.dropped
        })
    });
    assert_no_violation(broadcast.models());
}

/// A user's first true invariant must get its verdict without a change of bounds.
#[test]
#[ignore = "long"]
fn every_search_finishes_with_all_its_faults_at_full_size() {
    for [model, _] in [
        invariants::counter().always("true", |_| true).models(),
        invariants::causal().always("true", |_| true).models(),
        invariants::pullsync().always("true", |_| true).models(),
        invariants::catalog().always("true", |_| true).models(),
        invariants::broadcast().always("true", |_| true).models(),
    ] {
        let outcome = search(&model, 500_000);
        assert_eq!(
            verdict(&outcome, "true"),
            Verdict::Holds,
            "{}",
            outcome.model
        );
    }
}

#[test]
fn panic_of_a_predicate_names_its_property() {
    let counter = increments().always("indexed", |view| {
        view.faults() == 0 || view.nodes[9].is_running()
    });
    let [model, _] = counter.models();
    let found = &search(&model, 300).counterexamples[0];
    let text = serde_json::to_string(found).expect("it has a JSON form");
    assert!(
        text.contains("in the property `indexed`: index out of bounds"),
        "{text}"
    );
}

/// A fault that the view does not list would still end a process.
#[test]
fn no_process_ends_without_faults() {
    fn runs_on<R>(view: &View<R>) -> bool {
        let mut nodes = view.before_and_after();
        view.faults() == 0
            && nodes.all(|(before, after)| {
                after.starts() <= 1 && after.is_running() >= before.is_running()
            })
    }
    assert_no_violation(
        invariants::counter()
            .without_faults()
            .always("runs_on", runs_on)
            .models(),
    );
    assert_no_violation(
        invariants::causal()
            .without_faults()
            .always("runs_on", runs_on)
            .models(),
    );
    assert_no_violation(
        invariants::pullsync()
            .without_faults()
            .always("runs_on", runs_on)
            .models(),
    );
    assert_no_violation(
        invariants::catalog()
            .without_faults()
            .always("runs_on", runs_on)
            .models(),
    );
}

/// Checks that the search and the walks reach each of these events, in a view that satisfies `is_shown`.
macro_rules! assert_occur {
    ($subject:ident, $is_shown:expr, search: [$($searched:ident),+], walks: [$($walked:ident),+]) => {{
        let models = |events: &[(&'static str, Event)]| {
            let mut subject = invariants::$subject().sometimes("is_shown", $is_shown);
            for &(name, event) in events {
                subject = subject.sometimes(name, move |view| view.count(event) > 0);
            }
            subject.models()
        };
        let searched = [$((stringify!($searched), Event::$searched)),+];
        let walked = [$((stringify!($searched), Event::$searched),)+ $((stringify!($walked), Event::$walked)),+];
        for outcome in [search(&models(&searched)[0], 20_000), walk(&models(&walked)[1], 150)] {
            for property in outcome.properties.iter().filter(|it| it.name != "built_in_invariants") {
                assert_eq!(property.verdict, Verdict::Reached, "{} {}", outcome.model, property.name);
            }
        }
    }};
}

#[test]
#[ignore = "long"]
fn every_documented_event_of_counter_occurs() {
    assert_occur!(counter, |view| view.nodes[1].values.values().any(|value| *value > 0),
        search: [Increment, Decrement, Crash, DiskLoss],
        walks: [Shutdown, PowerFailure, Restore, Copy, Damage, NetworkFault, Death]);
}

#[test]
#[ignore = "long"]
fn every_documented_event_of_causal_occurs() {
    assert_occur!(causal, |view| view.running().any(|node| !node.waiting.is_empty()),
        search: [Broadcast, NetworkFault],
        walks: [Shutdown, Crash, PowerFailure, DiskLoss, Restore, Copy, Damage, Death]);
}

#[test]
#[ignore = "long"]
fn every_documented_event_of_pullsync_occurs() {
    assert_occur!(pullsync, |view| view.running().any(|node| !node.waiting.is_empty() && !node.synced.is_empty()),
        search: [Upload, Delete, Crash, DiskLoss],
        walks: [Shutdown, PowerFailure, Restore, Damage, StoreError, NetworkFault, Death]);
}

#[test]
#[ignore = "long"]
fn every_documented_event_of_catalog_occurs() {
    assert_occur!(catalog, |view| view.running().any(|node| node.version() > 1 && node.routes().len() > 1),
        search: [Save, Split, Crash],
        walks: [Register, Restore, Damage, StoreError]);
}

#[test]
#[ignore = "long"]
fn every_documented_event_of_broadcast_occurs() {
    assert_occur!(broadcast, |view| view.nodes[0].dropped > 0 && !view.nodes[0].delivered.is_empty(),
        search: [Receive],
        walks: [Cancel]);
}
