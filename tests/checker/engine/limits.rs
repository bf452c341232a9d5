//! Tests of runs that a limit ends early.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use concord_checker::engine::{Job, Judgement, Report, Run};
use concord_search::limits::{Limits, Observer, Progress, Stop};
use concord_search::model::Verdict;

use super::graph::{Graph, plain};
use super::line::Line;
use super::{check, counterexample, run, threads, verdict};

const ENDLESS: u32 = u32::MAX;

fn assert_cut(outcome: &Run, stop: Stop) {
    assert_eq!(outcome.stop, Some(stop));
    assert!(!outcome.complete);
    for property in &outcome.properties {
        assert!(
            matches!(
                property.verdict,
                Verdict::Unknown | Verdict::Violated | Verdict::Reached
            ),
            "{property:?}"
        );
    }
}

#[test]
fn truncated_run_is_inconclusive() {
    let limits = Limits {
        max_states: Some(3),
        ..threads(1)
    };
    let outcome = run(&Line::to(ENDLESS), &limits);
    assert_cut(&outcome, Stop::States);
    assert_eq!((outcome.states, outcome.transitions), (3, 2));
    assert_eq!(verdict(&outcome, "below_three"), Verdict::Unknown);
    assert_eq!(outcome.judgement(), Judgement::Inconclusive);
    assert_eq!(Report::new(vec![outcome], 0.0).exit_code(), 3);
}

#[test]
fn violation_before_the_limit_stays_a_violation() {
    let limits = Limits {
        max_states: Some(4),
        ..threads(1)
    };
    let outcome = run(&Line::to(ENDLESS), &limits);
    assert_cut(&outcome, Stop::States);
    assert_eq!(verdict(&outcome, "below_three"), Verdict::Violated);
    assert_eq!(verdict(&outcome, "below_twenty"), Verdict::Unknown);
    assert_eq!(outcome.judgement(), Judgement::Fail);
    assert_eq!(Report::new(vec![outcome], 0.0).exit_code(), 1);
}

#[test]
fn state_limit_equal_to_the_state_count_completes() {
    let limits = Limits {
        max_states: Some(3),
        ..threads(1)
    };
    let outcome = run(&Line::to(2), &limits);
    assert_eq!((outcome.stop, outcome.complete), (None, true));
    assert_eq!(outcome.judgement(), Judgement::Pass);
}

#[test]
fn zero_state_limit_stops_the_search() {
    let limits = Limits {
        max_states: Some(0),
        ..threads(1)
    };
    assert_cut(&run(&Line::to(2), &limits), Stop::States);
}

#[test]
fn unexpanded_state_is_not_treated_as_terminal() {
    let limits = Limits {
        max_states: Some(3),
        ..threads(1)
    };
    let chain: Vec<_> = (0..9).map(|state| plain(state, state + 1)).collect();
    let outcome = run(&Graph::eventually(&chain, &[]), &limits);
    assert_eq!(verdict(&outcome, "live"), Verdict::Unknown);
}

#[test]
fn cycle_before_the_limit_is_found() {
    let limits = Limits {
        max_states: Some(3),
        ..threads(1)
    };
    let mut arrows: Vec<_> = (0..9).map(|state| plain(state, state + 1)).collect();
    arrows.push(plain(1, 0));
    let outcome = run(&Graph::eventually(&arrows, &[]), &limits);
    assert_eq!(counterexample(&outcome, "live").cycle_start, Some(0));
    assert_cut(&outcome, Stop::States);
}

#[test]
fn timeout_is_honoured_on_one_thread() {
    let limits = Limits {
        timeout: Some(Duration::from_millis(200)),
        ..threads(1)
    };
    let began = Instant::now();
    assert_cut(&run(&Line::to(ENDLESS), &limits), Stop::Time);
    assert!(began.elapsed() < Duration::from_secs(20));
}

#[test]
fn memory_limit_ends_a_run() {
    let limits = Limits {
        memory: Some(100_000),
        ..threads(2)
    };
    let outcome = run(&Line::to(ENDLESS), &limits);
    assert_cut(&outcome, Stop::Memory);
    assert!(outcome.peak_bytes > 100_000);
}

#[test]
fn interrupt_ends_a_run() {
    let limits = Limits {
        interrupt: Some(Arc::new(AtomicBool::new(true))),
        ..threads(2)
    };
    assert_cut(&run(&Line::to(ENDLESS), &limits), Stop::Interrupt);
}

#[test]
fn progress_is_reported_periodically() {
    struct Notes {
        notes: RefCell<Vec<Progress>>,
        enough: Arc<AtomicBool>,
    }
    impl Observer for Notes {
        fn progress(&self, progress: &Progress) {
            let mut notes = self.notes.borrow_mut();
            notes.push(*progress);
            self.enough.store(notes.len() >= 3, Ordering::Relaxed);
        }
    }
    let enough = Arc::default();
    let limits = Limits {
        interrupt: Some(Arc::clone(&enough)),
        ..threads(1)
    };
    let job = Job {
        model: "fixture/model",
        variant: None,
    };
    let notes = Notes {
        notes: RefCell::default(),
        enough,
    };
    check(&Line::to(ENDLESS), job, &limits, &notes);
    let notes = notes.notes.into_inner();
    assert!(notes.len() >= 3, "{notes:?}");
    assert!(notes.is_sorted_by_key(|progress| progress.states));
}
