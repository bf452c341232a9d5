//! Budgets, limits, threads, walks and schedules.

use std::time::Duration;

use proptest::test_runner::{Config, RngSeed, TestError, TestRunner};

use concord::crdt::{Convergence, Delivery, Replicated as _, Schedule, schedules};
use concord_search::disk::Disk;
use concord_search::model::Verdict;

use crate::textbook::{or_set, pn_counter, rga};
use crate::{Bag, naive_set, violation};

/// Loses its items at the seventh receipt, which no small search reaches.
fn late_bug() -> Convergence<Bag> {
    Bag::check(|bag, _| bag.items.retain(|_| bag.receipts != 7))
}

#[test]
fn unbounded_check_reports_search_and_walks_separately() {
    let check = Bag::check(|_, _| {}).timeout(Duration::MAX);
    let report = check.max_states(500).walks(100).seed(7).run();
    let cut = "the state limit ended the search with operations=4";
    assert_eq!(report.cuts(), [cut]);
    assert_eq!(report.exhaustive().unwrap().operations, 3);
    let operations = report.sampled().unwrap().operations;
    let extent = format!("up to {operations} operations and 3 nodes");
    let sampled = format!("sampled: 100 random walks of {extent}, seed 7");
    assert!(
        operations > 21 && report.to_string().contains(&sampled),
        "{report}"
    );
}

#[test]
fn limit_within_the_bounds_is_inconclusive() {
    let report = or_set(false).max_states(100).run();
    assert_eq!(report.verdict(), Verdict::Unknown);
    assert_eq!(report.exhaustive().unwrap().operations, 2);
    let text = "the state limit ended the search with 3 operations";
    assert!(report.to_string().contains(text), "{report}");
    let report = naive_set().timeout(Duration::ZERO).run();
    assert_eq!(
        (report.verdict(), report.sampled()),
        (Verdict::Unknown, None)
    );
}

#[test]
fn walks_find_and_shrink_bugs_beyond_the_search() {
    late_bug()
        .operations(fuzzer::sized(2, 3))
        .run()
        .assert_holds();
    for seed in 0..fuzzer::sized(1, 2) {
        let run = |threads| {
            let check = late_bug().timeout(Duration::MAX).max_states(500);
            violation(check.seed(seed).threads(threads))
        };
        let found = run(1);
        assert_eq!(
            found.counterexample(),
            run(2).counterexample(),
            "seed {seed}"
        );
        assert_eq!(found.operations(), 7, "seed {seed}\n{found}");
        assert_eq!(late_bug().rerun(found.counterexample()).exit_code(), 0);
    }
}

#[test]
fn state_based_walk_counterexamples_are_shrunk() {
    for seed in 0..5 {
        let check = Bag::check(|bag, items| bag.items.retain(|_| items.len() != 4));
        let check = check.delivery(Delivery::Never).merges(1, Bag::value);
        let found = violation(check.operations(1).walks(1000).seed(seed));
        assert!(
            found.counterexample().steps.len() <= 10,
            "seed {seed}\n{found}"
        );
    }
}

#[test]
#[ignore = "long"]
fn result_is_independent_of_threads_and_disk() {
    let states = |threads| {
        let report = rga(false).threads(threads).run();
        report.exhaustive().unwrap().states
    };
    assert_eq!(states(1), states(3));
    let on_disk = rga(false).model().check();
    let on_disk = on_disk.run_on_disk(&Disk::temporary().spill_at(100));
    assert_eq!(on_disk.unwrap().states(), states(1));
    let found = |threads| violation(rga(true).threads(threads)).saved();
    assert_eq!(found(1), found(3));
}

#[test]
fn violation_beyond_the_lookahead_is_found() {
    let check = Bag::check(|bag, _| bag.items.retain(|_| bag.receipts != 14));
    let check = check.replicas(2).operations(2).duplicates(12);
    assert_eq!(violation(check).operations(), 2);
}

#[test]
fn a_saved_counterexample_reruns_until_the_type_is_fixed() {
    let saved = serde_json::to_vec(&violation(or_set(true)).saved()).unwrap();
    let saved = concord_search::counterexample::explanation::Saved::read(&saved).unwrap();
    assert!(!saved.explanation.unwrap().conclusion.is_empty());
    let mut recorded = saved.counterexample;
    assert_eq!(or_set(true).replicas(2).rerun(&recorded).exit_code(), 0);
    assert_eq!(or_set(false).rerun(&recorded).exit_code(), 1);
    let reordered = violation(or_set(false).delivery(Delivery::Any));
    assert_eq!(
        or_set(false).rerun(reordered.counterexample()).exit_code(),
        0
    );
    recorded.bounds["replicas"] = 99.into();
    assert_eq!(or_set(true).rerun(&recorded).exit_code(), 2);
}

#[test]
fn proptest_finds_and_shrinks_schedules() {
    let seed = 1;
    println!("seed {seed}");
    let run = |has_bug| {
        let config = Config {
            rng_seed: RngSeed::Fixed(seed),
            failure_persistence: None,
            cases: fuzzer::sized(32, 256),
            ..Config::default()
        };
        let check = pn_counter(has_bug).operations(10);
        TestRunner::new(config).run(&schedules(40), |schedule| Ok(check.replay(&schedule)?))
    };
    run(false).unwrap();
    let Err(TestError::Fail(_, schedule)) = run(true) else {
        panic!("the bug escaped");
    };
    let found = pn_counter(true).operations(10).replay(&schedule);
    assert_eq!(found.unwrap_err().operations(), 2);
}

#[test]
fn schedule_replay_completes_all_pending_deliveries() {
    let one_operation = Schedule::from(vec![(0, 0)]);
    let found = Bag::check(|bag, _| bag.items.clear()).replay(&one_operation);
    assert_eq!(found.unwrap_err().counterexample().steps.len(), 2);
    naive_set().replay(&Schedule::default()).unwrap();
}
