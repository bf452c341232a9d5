//! Tests how the stages of a plan share their time, on a stopwatch that only the checked code advances.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use concord_search::limits::{Clock, Limits, Notice, Observer, Progress, Stop};
use concord_search::model::{Description, Settings, Verdict};
use concord_search::simulator::Work;
use concord_search::time::Stopwatch;

use crate::Check;
use crate::crdt::{Convergence, Replicated};
use crate::engine::backend::Backend;
use crate::engine::diagnostics::LongSearchWatch;
use crate::engine::findings::{Findings, Job};
use crate::engine::plan::stages::{self, Budget, OpenBound, Stage};
use crate::engine::plan::{Change, Models, Plan};
use crate::engine::run::Search;

const JOB: Job<'static> = Job {
    model: "set",
    variant: None,
};

/// Counts a millisecond for each message that a replica receives.
#[derive(Default)]
struct Receipts(AtomicU64);

impl Stopwatch for Receipts {
    fn elapsed(&self) -> Duration {
        Duration::from_millis(self.0.load(Ordering::Relaxed))
    }
}

/// A grow-only set that ignores messages once it has `capacity` items.
struct Set {
    items: BTreeSet<char>,
    capacity: usize,
    stopwatch: Arc<Receipts>,
}

impl Replicated for Set {
    type Op = char;
    type Message = char;
    type Value = BTreeSet<char>;

    fn ops(&self, fresh: char) -> Vec<char> {
        vec![fresh]
    }

    fn apply(&mut self, item: &char) -> Option<char> {
        self.items.insert(*item);
        Some(*item)
    }

    fn receive(&mut self, item: &char) {
        self.stopwatch.0.fetch_add(1, Ordering::Relaxed);
        if self.items.len() < self.capacity {
            self.items.insert(*item);
        }
    }

    fn value(&self) -> BTreeSet<char> {
        self.items.clone()
    }
}

fn describe_set(capacity: usize, stopwatch: Arc<Receipts>) -> Description<'static> {
    let new = move |_| Set {
        items: BTreeSet::new(),
        capacity,
        stopwatch: Arc::clone(&stopwatch),
    };
    let (model, options) = Check::from(Convergence::new(new)).erase();
    Description::new(model, options)
}

/// The findings of a plan, and its time in milliseconds.
struct Ran {
    findings: Findings,
    millis: u128,
}

impl Ran {
    fn operations(&self) -> Option<u64> {
        self.findings.exhausted.as_ref()?.bounds["operations"].as_u64()
    }

    fn cuts(&self) -> &[String] {
        &self.findings.assurance.as_ref().unwrap().cuts
    }

    fn walks(&self) -> u64 {
        self.findings.sampled.as_ref().map_or(0, |it| it.walks)
    }
}

fn run(capacity: usize, stages: impl FnOnce(&Description<'_>) -> Vec<Stage>) -> Ran {
    run_within(None, &Limits::default(), capacity, stages)
}

fn run_within(
    work: Option<Work>,
    limits: &Limits,
    capacity: usize,
    stages: impl FnOnce(&Description<'_>) -> Vec<Stage>,
) -> Ran {
    let stopwatch = Arc::new(Receipts::default());
    let describe = &mut |changes: &[Change]| {
        let mut model = describe_set(capacity, Arc::clone(&stopwatch));
        let bounds = changes.iter().map(|(name, to)| ((*name).to_owned(), *to));
        let settings = Settings {
            bounds: bounds.collect(),
            ..Settings::default()
        };
        model.configure(&settings).unwrap();
        model
    };
    let stages = stages(&describe(&[]));
    let plan = Plan {
        work,
        ..Plan::new(Search::new(JOB, limits, &()))
    };
    let (_, findings) = plan
        .run(&stages, Models::new(describe), &*stopwatch)
        .unwrap();
    let millis = stopwatch.elapsed().as_millis();
    Ran { findings, millis }
}

fn budget(millis: u64) -> Budget {
    Budget {
        time: Duration::from_millis(millis),
        timeout: None,
        is_strict: false,
        is_bounded: false,
    }
}

fn strict(millis: u64) -> Budget {
    Budget {
        is_strict: true,
        ..budget(millis)
    }
}

fn open_stages(model: &Description<'_>, budget: Budget) -> Vec<Stage> {
    stages::check(Some((budget, OpenBound::of(model).unwrap())), false)
}

fn check(capacity: usize, millis: u64) -> Ran {
    run(capacity, |model| open_stages(model, budget(millis)))
}

fn convergence(capacity: usize, millis: u64) -> Ran {
    run(capacity, |model| {
        let bound = OpenBound {
            required: 2,
            ..OpenBound::of(model).unwrap()
        };
        stages::convergence(bound, Some(budget(millis)))
    })
}

#[test]
#[ignore = "long"]
fn larger_budget_widens_the_search_and_walks_use_the_rest() {
    let [small, large] = [10_000, 100_000].map(|millis| check(usize::MAX, millis));
    assert!(small.operations() >= Some(3) && large.operations() > small.operations());
    for (ran, budget) in [(small, 10_000), (large, 100_000)] {
        assert!(ran.findings.run.complete && ran.findings.stop.is_none());
        assert!(ran.walks() > 0);
        // The audit repeats four walks after the end.
        assert!(
            (budget..budget * 3 / 2).contains(&ran.millis),
            "{}",
            ran.millis
        );
    }
}

#[test]
fn check_finishes_its_required_search_after_the_walks() {
    let ran = check(usize::MAX, 20);
    assert_eq!((ran.operations(), ran.findings.stop), (Some(3), None));
    assert!(ran.findings.sampled.is_some());
}

#[test]
fn check_says_when_the_time_has_cut_it_short() {
    let required = run(usize::MAX, |_| stages::check(None, false));
    let findings = check(usize::MAX, 3 * required.millis as u64).findings;
    let searched = findings.assurance.unwrap().restrictions.join("; ");
    assert!(
        searched.contains("not enough time to search operations=4"),
        "{searched}"
    );
    let walked = findings.sampled.unwrap().restrictions.join("; ");
    assert!(walked.contains("not enough time for all"), "{walked}");
}

#[test]
fn extent_of_a_check_that_counts_work_does_not_depend_on_the_time() {
    let extent = |states, millis| {
        let work = Work {
            states,
            walk_steps: 2_000,
            ..Work::IN_PROCESS
        };
        let ran = run_within(Some(work), &Limits::default(), usize::MAX, |model| {
            open_stages(model, strict(millis))
        });
        assert!(ran.findings.run.complete && ran.walks() > 0);
        (ran.operations(), ran.walks())
    };
    let (operations, walks) = extent(4_000, 0);
    assert_eq!(operations, Some(4));
    assert_eq!(extent(4_000, 1_000_000), (operations, walks));
    // The required search finishes even if it exceeds the work.
    assert_eq!(extent(10, 0), (Some(3), walks));
}

/// A default extent that covers four operations.
const SMALL_WORK: Work = Work {
    states: 4_000,
    walk_steps: 20_000,
    ..Work::IN_PROCESS
};

fn check_with_timeout(millis: u128, is_strict: bool) -> Ran {
    let time = Duration::from_millis(millis as u64);
    let budget = Budget {
        time,
        timeout: Some(time),
        is_strict,
        is_bounded: false,
    };
    let limits = Limits {
        timeout: Some(time),
        ..Limits::default()
    };
    run_within(Some(SMALL_WORK), &limits, usize::MAX, |model| {
        open_stages(model, budget)
    })
}

#[test]
fn timeout_cuts_a_check_only_before_its_default_extent() {
    let default = run_within(Some(SMALL_WORK), &Limits::default(), usize::MAX, |model| {
        open_stages(model, strict(0))
    });
    assert!(default.cuts().is_empty());

    let sufficient = check_with_timeout(default.millis * 11 / 10, true);
    assert!(sufficient.cuts().is_empty(), "{:?}", sufficient.cuts());
    assert_eq!(sufficient.operations(), default.operations());
    assert_eq!(sufficient.walks(), default.walks());

    for is_strict in [false, true] {
        let short = check_with_timeout(default.millis / 2, is_strict);
        let last = short.cuts().last().unwrap();
        assert!(last.starts_with("the timeout ended the random walks"));

        let long = check_with_timeout(default.millis * 10, is_strict);
        assert!(long.cuts().is_empty(), "{:?}", long.cuts());
        assert!(long.operations() > default.operations() && long.walks() > default.walks());
    }
}

#[test]
fn walks_find_a_violation_while_the_required_search_is_postponed() {
    let unhurried = check(12, 100_000);
    assert!(unhurried.findings.has_violation() && unhurried.findings.run.complete);
    let hurried = run(12, |model| {
        let mut stages = open_stages(model, budget(100_000));
        stages[0] = open_stages(model, budget(0)).remove(0);
        stages
    });
    assert!(hurried.findings.has_violation() && !hurried.findings.run.complete);
}

#[test]
fn convergence_is_inconclusive_if_its_required_search_takes_the_whole_budget() {
    let ran = convergence(usize::MAX, 1);
    assert_eq!(ran.findings.stop, Some(Stop::Time));
    assert!(ran.operations() < Some(2));
}

#[test]
fn convergence_ends_at_the_fewest_operations_that_violate_a_property() {
    let ran = convergence(1, 100_000);
    assert_eq!(ran.findings.changes, [("operations", 2)]);
    assert_eq!((ran.operations(), ran.walks()), (Some(1), 0));
    assert_eq!(ran.findings.properties[0].verdict, Verdict::Violated);
}

#[derive(Default)]
struct Notices(Mutex<Vec<String>>);

impl Observer for Notices {
    fn progress(&self, _: &Progress) {}

    fn notice(&self, notice: &Notice) {
        self.0.lock().unwrap().push(notice.to_string());
    }
}

#[test]
fn only_a_search_without_a_limit_reports_its_progress() {
    let reports = |limits: Limits| {
        let model = describe_set(1, Arc::default());
        let notices = Notices::default();
        let clock = Clock::start(&limits);
        let watch = LongSearchWatch::new(
            &Search::new(JOB, &limits, &notices),
            &model,
            &Backend::Memory,
            &clock,
        );
        for seconds in 0..=100 {
            watch.progress(&Progress {
                states: 7,
                transitions: 9,
                depth: 2,
                queue: 1,
                elapsed: Duration::from_secs(seconds),
            });
        }
        notices.0.into_inner().unwrap()
    };
    let expected = [30, 90]
        .map(|seconds| format!("still searching after {seconds} s: 7 states, depth 2, queue 1"));
    assert_eq!(reports(Limits::default()), expected);
    let limited = Limits {
        max_states: Some(usize::MAX),
        ..Limits::default()
    };
    assert!(reports(limited).is_empty());
}
