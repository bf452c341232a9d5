//! Executes runs in parallel, and reports their progress.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::atomic::Ordering;
use std::sync::{Mutex, PoisonError, mpsc};
use std::thread;
use std::time::{Duration, Instant};

use anyhow::Result;
use concord_checker::engine::{Backend, Judgement, Run};
use concord_checker::registry::Budget;
use concord_search::counterexample::format::{CORRECT, run_name};
use concord_search::error::SearchError;
use concord_search::limits::{Limits, Notice, Observer, Progress, Stop};
use concord_search::progress::Estimate;
use concord_search::watch::Working;

use super::backend::search_on_all;
use super::bar::Bar;
use super::saved::{self, Out};
use crate::Console;
use crate::console::printable;
use crate::registry::Selected;
use crate::watchdog;

/// The state limit of each run in the first round under a time limit, so that small models finish before large ones.
const FIRST_ROUND: usize = 1 << 12;
/// The factor by which the state limit grows in each round.
const GROWTH: usize = 8;

/// The duration after which a run prints the steps of a violation at once, instead of waiting for its report.
const LONG_RUN: Duration = Duration::from_secs(2);

/// Executes the runs of a check under one shared time limit.
pub(crate) struct Runner<'a> {
    budget: Budget,
    limits: Limits,
    /// The backend, or one for each worker of a distributed search in this process.
    backends: Vec<Backend>,
    deadline: Option<Instant>,
    /// Every run in the order of the report.
    runs: Vec<(&'a Selected, Option<&'static str>)>,
    /// The number of runs that execute at once.
    workers: usize,
    /// The queued runs by state limit and index, each with the result of its previous round.
    waiting: Mutex<BTreeMap<(usize, usize), Option<Run>>>,
    /// The directory in which counterexamples are saved while they are being shrunk.
    pub(super) out: Option<Out<'a>>,
    /// The names of the variants whose counterexamples are saved although they are expected.
    pub(super) saved_variants: BTreeSet<String>,
}

/// Whether to continue with the remaining runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    Continue,
    Stop,
}

/// A callback that receives each run with its model.
pub(crate) type OnRun<'f, 'a, T> = dyn FnMut(&mut Console<'_>, &'a Selected, Run) -> T + 'f;

/// The result, error or panic of a run.
type RunResult = thread::Result<Result<Run, SearchError>>;

/// A message from a worker to the thread that owns the console.
enum Event {
    Note(String),
    RunResult(usize, Box<RunResult>),
}

impl<'a> Runner<'a> {
    /// Creates a runner and starts its time limit.
    pub(crate) fn new(
        budget: Budget,
        limits: Limits,
        backends: Vec<Backend>,
        selected: &'a [Selected],
    ) -> Self {
        let variants = |selected: &'a Selected| {
            let variants = selected.variants.iter();
            variants.map(move |variant| (selected, *variant))
        };
        let runs: Vec<_> = selected.iter().flat_map(variants).collect();
        // Two parallel runs are faster than two threads on one run. Under a memory limit, runs are sequential, because
        // otherwise chance would decide which one reaches it.
        let is_in_memory = matches!(backends[..], [Backend::Memory]);
        let workers = match limits.memory {
            None if is_in_memory => limits.threads.min(runs.len()).max(1),
            _ => 1,
        };
        let max_states = limits.max_states.unwrap_or(usize::MAX);
        let first = match limits.timeout {
            Some(_) if is_in_memory => FIRST_ROUND.min(max_states),
            _ => max_states,
        };
        Runner {
            budget,
            // A timeout too long to add is no timeout.
            deadline: limits
                .timeout
                .and_then(|timeout| Instant::now().checked_add(timeout)),
            limits,
            backends,
            workers,
            waiting: Mutex::new((0..runs.len()).map(|at| ((first, at), None)).collect()),
            runs,
            out: None,
            saved_variants: BTreeSet::new(),
        }
    }

    /// Returns whether the counterexamples of a run are saved whatever its verdict.
    pub(super) fn saves(&self, model: &str, variant: &str) -> bool {
        variant == CORRECT || self.saved_variants.contains(&run_name(model, variant))
    }

    /// Returns whether the check consists of exactly one run.
    pub(crate) fn is_alone(&self) -> bool {
        self.runs.len() == 1
    }

    /// Executes all runs and passes them to `each` in order, until a run is interrupted or `each` stops.
    pub(crate) fn run(
        &self,
        console: &mut Console<'_>,
        each: &mut OnRun<'_, 'a, Result<Next>>,
    ) -> Result<()> {
        let bar = Bar::start(console);
        let interrupt = console.interrupt.clone();
        let (ended, outcomes) = mpsc::channel();
        thread::scope(|scope| {
            for _ in 0..self.workers {
                let (ended, bar) = (ended.clone(), &bar);
                scope.spawn(move || self.work(bar, &ended));
            }
            drop(ended);
            let mut early: BTreeMap<usize, RunResult> = BTreeMap::new();
            // Each round of a run repeats the notes of the one before.
            let mut notes = BTreeSet::new();
            for (at, (selected, _)) in self.runs.iter().enumerate() {
                let outcome = loop {
                    if let Some(outcome) = early.remove(&at) {
                        break outcome;
                    }
                    match outcomes.recv().expect("every run ends, be it in a panic") {
                        Event::Note(note) if notes.insert(note.clone()) => {
                            bar.0.suspend(|| console.note(note))
                        }
                        Event::Note(_) => {}
                        Event::RunResult(at, outcome) => _ = early.insert(at, *outcome),
                    }
                };
                let is_last = matches!(&outcome, Ok(Ok(run)) if run.stop == Some(Stop::Interrupt));
                let shown = match outcome {
                    Ok(Ok(run)) => bar.0.suspend(|| each(console, selected, run)),
                    Ok(Err(error)) => Err(error.into()),
                    Err(panic) => {
                        interrupt.store(true, Ordering::Relaxed);
                        resume_unwind(panic);
                    }
                };
                if is_last || !matches!(shown, Ok(Next::Continue)) {
                    // Cancel the remaining runs.
                    interrupt.store(true, Ordering::Relaxed);
                    return shown.map(drop);
                }
            }
            Ok(())
        })
    }

    /// Executes queued runs until the queue is empty.
    fn work(&self, bar: &Bar, events: &mpsc::Sender<Event>) {
        loop {
            let next = self.waiting().pop_first();
            let Some(((states, at), earlier)) = next else {
                return;
            };
            let outcome = catch_unwind(AssertUnwindSafe(|| {
                self.make(bar, events, at, states, earlier)
            }));
            let max_states = self.limits.max_states.unwrap_or(usize::MAX);
            if let Ok(Ok(run)) = &outcome
                && needs_more_states(run, states)
                && states < max_states
            {
                let more = states.saturating_mul(GROWTH).min(max_states);
                self.waiting().insert((more, at), Some(run.clone()));
                continue;
            }
            if let Ok(Ok(run)) = &outcome {
                watchdog::record(run);
            }
            if matches!(outcome, Ok(Err(_))) {
                // The error ends the check once it is reported, which waits for the earlier runs.
                self.waiting().retain(|(_, other), _| *other < at);
            }
            // The receiver is gone once the check has stopped.
            if events
                .send(Event::RunResult(at, Box::new(outcome)))
                .is_err()
            {
                return;
            }
        }
    }

    fn waiting(&self) -> std::sync::MutexGuard<'_, BTreeMap<(usize, usize), Option<Run>>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Executes a run with a limit of `states`. After the deadline, returns the result of the previous round instead.
    fn make(
        &self,
        bar: &Bar,
        events: &mpsc::Sender<Event>,
        at: usize,
        states: usize,
        earlier: Option<Run>,
    ) -> Result<Run, SearchError> {
        let (selected, variant) = self.runs[at];
        let now = Instant::now();
        if let Some(earlier) = earlier
            && self.deadline.is_some_and(|deadline| deadline <= now)
        {
            let stop = Some(Stop::Time);
            return Ok(Run { stop, ..earlier });
        }
        let limits = Limits {
            threads: (self.limits.threads / self.workers).max(1),
            timeout: self
                .deadline
                .map(|deadline| deadline.saturating_duration_since(now)),
            max_states: (states < usize::MAX).then_some(states),
            ..self.limits.clone()
        };
        let subject = &selected.subject;
        let name = run_name(subject.name(), variant.unwrap_or(CORRECT));
        let _working = Working::on(&name);
        let label = printable(format_args!("[{}/{}] {name}", at + 1, self.runs.len()));
        bar.0.set_prefix(label.clone());
        let watcher = Watcher {
            name,
            label,
            bar,
            events,
            out: (self.out).filter(|_| self.saves(subject.name(), variant.unwrap_or(CORRECT))),
            paths: RefCell::default(),
        };
        let search = |limits: &Limits, backend: &Backend, observer: &dyn Observer| {
            subject.search(variant, self.budget, limits, backend, observer)
        };
        let result = search_on_all(&self.backends, &limits, &watcher, &search);
        for reason in result.iter().flat_map(Run::reasons) {
            watcher.note(&reason);
        }
        match result {
            Err(SearchError::Invalid { why })
            | Ok(Run {
                error: Some(why), ..
            }) => {
                // No report will show the violations that the search has found before the error.
                watcher
                    .paths
                    .take()
                    .iter()
                    .for_each(|path| watcher.note(path));
                let why = format!("{}: {why}", watcher.name);
                Err(SearchError::Invalid { why })
            }
            result => result,
        }
    }
}

/// Returns whether the limit of `states` left a run undecided, or cut its deeper search short.
fn needs_more_states(run: &Run, states: usize) -> bool {
    let partial = run.partial_states();
    run.stop == Some(Stop::States) && run.judgement() == Judgement::Inconclusive
        || partial.is_some_and(|partial| partial >= states)
}

/// The observer of one run, which forwards its progress and violations to the console.
struct Watcher<'a> {
    name: String,
    /// The position and the name of the run on the progress line.
    label: String,
    bar: &'a Bar,
    events: &'a mpsc::Sender<Event>,
    out: Option<Out<'a>>,
    /// The steps of violations that are not shown yet.
    paths: RefCell<Vec<String>>,
}

impl Watcher<'_> {
    fn note(&self, text: &str) {
        // The receiver is gone once the check has stopped.
        let _ = self
            .events
            .send(Event::Note(format!("{}: {text}", self.name)));
    }

    fn show(&self, progress: &Progress, estimate: Option<&Estimate>) {
        self.bar.0.set_prefix(self.label.clone());
        self.bar.show(progress, estimate);
        if progress.elapsed >= LONG_RUN {
            self.paths.take().iter().for_each(|path| self.note(path));
        }
    }
}

impl Observer for Watcher<'_> {
    fn progress(&self, progress: &Progress) {
        self.show(progress, None);
    }

    fn estimated(&self, progress: &Progress, estimate: &Estimate) {
        self.show(progress, Some(estimate));
    }

    fn notice(&self, notice: &Notice) {
        // The bar reports the progress.
        if !matches!(notice, Notice::Running(_)) {
            self.note(&saved::note(notice, self.out));
        }
    }

    fn violated(&self, property: &str, steps: &[String]) {
        let steps = (1..)
            .zip(steps)
            .map(|(number, text)| format!("\n{number:>5}  {text}"));
        let path = format!(
            "the steps that violate {property} (--fail-fast stops here):{}",
            String::from_iter(steps)
        );
        self.paths.borrow_mut().push(path);
    }
}
