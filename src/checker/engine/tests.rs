//! Tests how the stages of a plan share their time, on a stopwatch that only the checked code advances.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use concord_search::limits::{Clock, Limits, Notice, Observer, Progress};
use concord_search::model::{Description, Settings, Verdict};
use concord_search::simulator::Work;
use concord_search::time::Stopwatch;
use stateright::actor::ActorModel;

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
        &self.findings.run.cuts
    }

    fn walks(&self) -> u64 {
        self.findings.run.sampled.as_ref().map_or(0, |it| it.walks)
    }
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

fn open_stages(model: &Description<'_>, budget: Budget) -> Vec<Stage> {
    stages::check(
        Some((budget, OpenBound::of(model, &[]).unwrap())),
        None,
        false,
    )
}

/// A default extent that covers four operations.
const SMALL_WORK: Work = Work {
    states: 4_000,
    walk_steps: 20_000,
    ..Work::IN_PROCESS
};

fn check(capacity: usize, work: Work) -> Ran {
    run_within(Some(work), &Limits::default(), capacity, |model| {
        open_stages(model, Budget::default())
    })
}

fn check_with_timeout(millis: u128) -> Ran {
    let timeout = Some(Duration::from_millis(millis as u64));
    let budget = Budget {
        spare: timeout,
        timeout,
    };
    let limits = Limits {
        timeout,
        ..Limits::default()
    };
    run_within(Some(SMALL_WORK), &limits, usize::MAX, |model| {
        open_stages(model, budget)
    })
}

#[test]
fn required_search_finishes_even_if_it_exceeds_the_work() {
    let extent = |states| {
        let work = Work {
            states,
            walk_steps: 2_000,
            ..Work::IN_PROCESS
        };
        let ran = check(usize::MAX, work);
        assert!(ran.findings.run.complete && ran.walks() > 0 && ran.cuts().is_empty());
        (ran.operations(), ran.walks())
    };
    let (operations, walks) = extent(4_000);
    assert_eq!(operations, Some(4));
    assert_eq!(extent(10), (Some(3), walks));
}

#[test]
fn timeout_cuts_a_check_only_before_its_default_extent() {
    let default = check(usize::MAX, SMALL_WORK);
    assert!(default.cuts().is_empty());

    let sufficient = check_with_timeout(default.millis * 11 / 10);
    assert!(sufficient.cuts().is_empty(), "{:?}", sufficient.cuts());
    assert_eq!(sufficient.operations(), default.operations());
    assert_eq!(sufficient.walks(), default.walks());

    let short = check_with_timeout(default.millis / 2);
    let last = short.cuts().last().unwrap();
    assert!(last.starts_with("the timeout ended the random walks"));

    let long = check_with_timeout(default.millis * 10);
    assert!(long.cuts().is_empty(), "{:?}", long.cuts());
    assert!(long.operations() > default.operations() && long.walks() > default.walks());
    let searched =
        concord_search::restriction::join(&long.findings.run.assurance.unwrap().restrictions);
    assert!(searched.contains("not enough time to search"), "{searched}");
    let walked =
        concord_search::restriction::join(&long.findings.run.sampled.unwrap().restrictions);
    assert!(walked.contains("not enough time for all"), "{walked}");
}

#[test]
fn walks_find_a_violation_while_the_required_search_is_postponed() {
    let unhurried = check(12, SMALL_WORK);
    assert!(unhurried.findings.has_violation() && unhurried.findings.run.complete);
    let work = Work {
        states: 10,
        ..SMALL_WORK
    };
    let hurried = check(12, work);
    assert!(hurried.findings.has_violation() && !hurried.findings.run.complete);
}

#[test]
fn convergence_ends_at_the_fewest_operations_that_violate_a_property() {
    let ran = run_within(Some(SMALL_WORK), &Limits::default(), 1, |model| {
        let bound = OpenBound {
            required: 2,
            ..OpenBound::of(model, &[]).unwrap()
        };
        stages::convergence(bound, Some(Budget::default()))
    });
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
fn only_a_long_search_of_an_unmemoized_actor_model_gets_the_hint() {
    type Actors = ActorModel<()>;
    let hints = |check: fn(Actors) -> Check<Actors>, seconds: u64| {
        let (model, options) = check(ActorModel::new((), ())).erase();
        let model = Description::new(model, options);
        let limits = Limits::default();
        let notices = Notices::default();
        let clock = Clock::start(&limits);
        let search = Search::new(JOB, &limits, &notices);
        let watch = LongSearchWatch::new(&search, &model, &Backend::Memory, &clock);
        for seconds in 0..=seconds {
            watch.progress(&Progress {
                states: 7,
                transitions: 9,
                depth: 2,
                queue: 1,
                elapsed: Duration::from_secs(seconds),
                restarts: 0,
            });
        }
        let is_reported = watch.given_hint().is_some();
        (notices.0.into_inner().unwrap().len(), is_reported)
    };
    assert_eq!(hints(Check::new, 1), (0, false));
    assert_eq!(hints(Check::new, 5), (1, true));
    assert_eq!(hints(Check::actors, 5), (0, false));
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
                restarts: 0,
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
