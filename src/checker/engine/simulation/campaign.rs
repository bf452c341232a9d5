//! Runs the walks of a [`Simulator`] on all threads, and turns their failures into counterexamples.
//!
//! A walk depends only on the seed and its number, and walks are counted in the order of their numbers. So the result
//! does not depend on the number of threads.

use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Mutex;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread::{self, Scope as ThreadScope, ScopedJoinHandle};
use std::time::Duration;

use concord_search::containment::{STACK_BYTES, halt_if_abandoned, inherit};
use concord_search::counterexample::explanation::Saved;
use concord_search::diagnostics::AuditReport;
use concord_search::error::SearchError;
use concord_search::invalid::{catch_mistake, refuse};
use concord_search::limits::{Clock, Notice, Observer, Progress, Stop};
use concord_search::model::{Description, Kind};
use concord_search::omission::Omission;
use concord_search::readable::counted;
use concord_search::restriction::Restriction;
use concord_search::sampling::Sampling;
use concord_search::simulator::run::{System, Walk, Walker, Witness};
use concord_search::simulator::{Activity, EventKind, Scope, Simulator};
use concord_search::time::{Deadline, Workers};
use concord_search::walk::WalkCoverage;
use serde_json::json;

use super::shrinking::Shrinking;
use super::{Simulation, recording};
use crate::engine::plan::Plan;
use crate::engine::vacuity;

/// The maximum number of groups of findings for one property. Further causes count as the last one.
const MAX_GROUPS: usize = 8;
/// The number of walks without a failure that the audit replays.
const AUDITED_WALKS: usize = 4;
/// The number of undecided walks after a search that are an omission. Fewer can all be undecided by chance.
const MIN_UNDECIDED_WALKS: u64 = 20;
/// The time for shrinking all findings, unless the user has set a timeout.
const DEFAULT_SHRINK_TIME: Duration = Duration::from_secs(30);
/// The share of the user's timeout after which the walks leave the rest to the shrinking of their findings.
const WALK_SHARE: f64 = 0.75;
/// The share of the user's timeout that the audit of the walks may take.
const AUDIT_SHARE: f64 = 0.25;
/// The number of whole replays that may follow the last attempt to shrink, to confirm the script and to record it.
const FINAL_REPLAYS: u32 = 2;
const PROGRESS_INTERVAL: Duration = Duration::from_millis(100);
/// The faults of nodes, with their names in a report.
const FAULTS: [(EventKind, &str); 7] = [
    (EventKind::Crash, "crashes"),
    (EventKind::LoseData, "data losses"),
    (EventKind::BackUp, "backups"),
    (EventKind::Lose, "losses"),
    (EventKind::Duplicate, "duplicates"),
    (EventKind::Partition, "partitions"),
    (EventKind::Break, "broken connections"),
];

/// A simulation of live replicas.
pub(super) struct Campaign<'a> {
    pub(super) simulation: &'a Simulation<'a>,
    pub(super) model: &'a Description<'a>,
    pub(super) simulator: &'a dyn Simulator,
}

/// The result of a [`Campaign`].
pub(super) struct Sample {
    pub(super) sampling: Sampling,
    /// The counterexample of each of the sampling's findings.
    pub(super) findings: Vec<Saved>,
    /// The number of walks that have reached each witness or premise, if any has.
    pub(super) reached: BTreeMap<&'static str, u64>,
    /// The properties that every walk has left undecided.
    pub(super) undecided: Vec<&'static str>,
    pub(super) omissions: Vec<Omission>,
    pub(super) activity: Activity,
    pub(super) covered: WalkCoverage,
    /// The number of events of each kind that has occurred or should have.
    pub(super) actions: BTreeMap<String, u64>,
    pub(super) audit: Option<AuditReport>,
    pub(super) stop: Option<Stop>,
}

/// A walk that has shown a failure first.
pub(super) struct FirstFailure {
    pub(super) walk: Walk,
    pub(super) witness: Witness,
}

/// The results of the walks so far.
struct Tally {
    sample: Sample,
    failures: Vec<FirstFailure>,
    /// The first walks without a failure.
    passed: Vec<Walk>,
    /// The virtual time of the latest firing of a timer with a duration, in nanoseconds.
    latest_timeout: Option<u64>,
    /// The reason why a walk is undecided, with the remedy.
    advice: Option<&'static str>,
    /// Why the system cannot be checked any further.
    error: Option<String>,
}

/// Returns the scope of a model's simulation: its bounds, and the properties that the simulator can check.
pub(crate) fn scope(model: &Description<'_>, simulator: &dyn Simulator) -> Scope {
    let names = model.properties.iter().map(|property| property.doc.name);
    Scope {
        bounds: model.schema().bounds.clone(),
        fixed: Vec::new(),
        properties: names.filter(|name| simulator.checks(name)).collect(),
    }
}

/// Runs `work` on a new thread, so that it shares no thread-local state and no child process with earlier work.
pub(crate) fn isolated<T: Send>(work: impl FnOnce() -> T + Send) -> T {
    thread::scope(|threads| join(spawn(threads, work)))
}

pub(crate) fn spawn<'s, T: Send + 's>(
    threads: &'s ThreadScope<'s, '_>,
    work: impl FnOnce() -> T + Send + 's,
) -> ScopedJoinHandle<'s, T> {
    let builder = thread::Builder::new().stack_size(STACK_BYTES);
    let thread = builder.spawn_scoped(threads, inherit(work));
    thread.unwrap_or_else(|error| refuse(format_args!("cannot start a thread: {error}")))
}

pub(crate) fn join<T>(thread: ScopedJoinHandle<'_, T>) -> T {
    thread.join().unwrap_or_else(|panic| resume_unwind(panic))
}

impl Campaign<'_> {
    /// Runs the walks, and shrinks their failures. Unwinds if the system cannot be checked.
    pub(super) fn run(&self, clock: &Clock<'_>) -> Sample {
        let plan = self.simulation.plan;
        let stopwatch = self.simulation.stopwatch;
        let limits = plan.search.limits;
        let observer = plan.search.observer;
        let mut scope = scope(self.model, self.simulator);
        scope.fixed.clone_from(&plan.fixed);
        if let Some((name, value)) = self.simulation.change {
            scope.bounds.insert(name.to_owned(), value.into());
        }
        // The goals decide when the fair steps end, so a sample pursues the skipped ones too.
        let skipped = self.model.skipped_goals.iter().map(|goal| goal.doc.name);
        scope
            .properties
            .extend(skipped.filter(|name| self.simulator.checks(name)));
        let system = &System::new(self.simulator, scope);
        let is_interrupted = || clock.stop() == Some(Stop::Interrupt);

        let mut tally = Tally::new(system, plan.walks.seed);
        let walked = catch_mistake(|| {
            let workers = Workers::up_to(limits.threads);
            self.walk(system, clock, &mut tally);
            stopwatch.charge_workers();
            drop(workers);
            match &tally.error {
                Some(error) if tally.failures.is_empty() => refuse(error),
                Some(error) if !is_interrupted() => {
                    observer.notice(&Notice::Hint(format!(
                        "the walks have ended early: {error}"
                    )));
                }
                _ => {}
            }
            if system.profile.is_audited && !is_interrupted() {
                // A walk that an error has ended would end the audit too. Its failure must still recur to be shrunk, and
                // so must the many fair steps of a livelock.
                let failed = tally.failures.iter().filter(|it| it.walk.error.is_none());
                let failed = failed.map(|it| it.walk.until(&it.witness));
                let walks: Vec<_> = tally.passed.drain(..).chain(failed).collect();
                tally.sample.audit = Some(isolated(|| audit(system, walks, limits.timeout)));
            }
        });
        // An interrupt also ends the wait for a child process, which then looks like an error.
        if let Err(error) = walked
            && !is_interrupted()
        {
            refuse(error);
        }

        let mut sample = tally.sample;
        // The walks can reveal a restriction, for example by drawing a fresh id.
        sample.sampling.restrictions = self.simulator.profile(&system.scope).restrictions;
        // The restrictions of a data type say which faults it has, because its duplicates are no events of their own.
        if !system.profile.kinds.contains(&EventKind::Apply) {
            let faults = FAULTS.iter();
            let taken = faults.filter(|(kind, _)| sample.actions.get(&kind.name()) > Some(&0));
            sample.sampling.faults = Some(taken.map(|(_, name)| *name).collect());
        }
        sample
            .sampling
            .restrictions
            .extend(tally.latest_timeout.map(|nanos| {
                let time = Duration::from_nanos(nanos);
                Restriction::EarlyTimers { time }
            }));
        if let Some(advice) = tally.advice {
            sample
                .sampling
                .restrictions
                .push(Restriction::UndecidedWalk { condition: advice });
        }
        if sample.sampling.walks > 0 && sample.sampling.findings.is_empty() {
            sample.omissions = self.omissions(system, &sample, tally.advice);
        }
        let time = limits
            .timeout
            .unwrap_or_else(|| stopwatch.elapsed() + DEFAULT_SHRINK_TIME);
        let end = Deadline { stopwatch, time };
        for (index, failure) in tally.failures.iter().enumerate() {
            let remaining = tally.failures.len() - index;
            let property = failure.witness.failure.cause.property;
            let earlier = sample
                .findings
                .iter()
                .filter(|saved| saved.counterexample.property == property);
            let mut deadline = end.part(1.0 / remaining as f64);
            if limits.timeout.is_some() && failure.walk.is_slow() {
                // One counterexample decides the check, unless it awaits certain properties.
                let is_optional =
                    index > 0 && plan.search.job.variant.is_none() && plan.selected.is_empty();
                if is_optional && end.has_passed() {
                    break;
                }
                deadline.time = deadline
                    .time
                    .saturating_sub(failure.walk.duration * FINAL_REPLAYS);
            }
            let shrinking = Shrinking {
                model: self.model,
                job: plan.search.job,
                system,
                failure,
                earlier: earlier.count(),
                clock,
                deadline,
                best: Mutex::default(),
                recorded: Mutex::default(),
            };
            match catch_mistake(|| shrinking.run(observer)) {
                Ok(mut saved) => {
                    let count = sample.sampling.findings[index].first_walk;
                    plan.walks
                        .discovery(count)
                        .record(&mut saved.counterexample);
                    sample.findings.push(saved);
                }
                Err(_) if is_interrupted() => break,
                Err(error) => refuse(format_args!(
                    "{error}\n  so this violation of `{property}` is not confirmed: {}",
                    failure.witness.failure.text
                )),
            }
        }
        if is_interrupted() {
            sample.stop = Some(Stop::Interrupt);
        }
        let limit = if is_interrupted() {
            "interrupt"
        } else {
            "timeout"
        };
        for group in sample.sampling.findings.drain(sample.findings.len()..) {
            let hint =
                format!("{group}, but its counterexample could not be recorded after the {limit}");
            observer.notice(&Notice::Hint(hint));
        }
        sample
    }

    /// Returns the premises that no walk has met, and the properties that none has decided.
    fn omissions(
        &self,
        system: &System<'_>,
        sample: &Sample,
        advice: Option<&str>,
    ) -> Vec<Omission> {
        let is_alone = self.simulation.is_alone;
        let mut omissions = Vec::new();
        // A search has these premises too.
        if is_alone {
            let premises = system.profile.premises.iter().copied();
            let unmet = premises.filter(|it| !sample.reached.contains_key(it.message.as_str()));
            omissions.extend(unmet.cloned());
        }
        if is_alone || sample.sampling.walks >= MIN_UNDECIDED_WALKS {
            let undecided = sample.undecided.iter();
            omissions.extend(undecided.map(|property| vacuity::undecided(property, advice)));
        }
        omissions
    }

    fn walk(&self, system: &System<'_>, clock: &Clock<'_>, tally: &mut Tally) {
        let plan = self.simulation.plan;
        let stopwatch = self.simulation.stopwatch;
        let limits = plan.search.limits;
        let observer = plan.search.observer;
        let count = plan.walks.count;
        let timeout = limits.timeout.map(|time| Deadline { stopwatch, time });
        let shrinking_start = timeout.map(|timeout| timeout.part(WALK_SHARE));
        let next = &AtomicU64::new(0);
        let is_done = &AtomicBool::new(false);
        let walker = Walker {
            seed: plan.walks.seed,
            steps: (!plan.walks.has_mixed_depths).then_some(plan.walks.depth),
            settle_steps: system.profile.settle_steps,
            keeps_going: plan.walks.keeps_going
                || plan.search.job.variant.is_some()
                || !plan.selected.is_empty(),
            is_cancelled: &|| is_done.load(Ordering::Relaxed) || clock.stop().is_some(),
        };
        let (sender, results) = mpsc::channel();
        thread::scope(|scope| {
            let worker = |_| {
                let sender = sender.clone();
                spawn(scope, move || {
                    loop {
                        halt_if_abandoned();
                        let number = next.fetch_add(1, Ordering::Relaxed);
                        if number >= count || (walker.is_cancelled)() {
                            return;
                        }
                        let result = catch_unwind(AssertUnwindSafe(|| system.walk(walker, number)));
                        // The thread's child process is unusable after an error.
                        let has_failed = !matches!(result, Ok(Some(Walk { error: None, .. })));
                        if sender.send((number, result)).is_err() || has_failed {
                            return;
                        }
                    }
                })
            };
            let workers = Vec::from_iter((0..count.min(limits.threads.max(1) as u64)).map(worker));
            drop(sender);
            let mut early: BTreeMap<u64, thread::Result<Option<Walk>>> = BTreeMap::new();
            let mut shown = Duration::ZERO;
            while tally.sample.sampling.walks < count
                && !self.is_enough(tally)
                && tally.error.is_none()
            {
                match early.remove(&tally.sample.sampling.walks) {
                    Some(Ok(Some(walk))) => self.add(tally, walk, observer),
                    Some(Ok(None)) => break,
                    Some(Err(panic)) => {
                        // The scope waits for the other workers before any other panic goes on.
                        is_done.store(true, Ordering::Relaxed);
                        let error =
                            SearchError::of_panic(&*panic).unwrap_or_else(|| resume_unwind(panic));
                        tally.error = Some(error.to_string());
                    }
                    None => match results.recv_timeout(PROGRESS_INTERVAL) {
                        Ok((number, result)) => _ = early.insert(number, result),
                        Err(RecvTimeoutError::Timeout) => {}
                        Err(RecvTimeoutError::Disconnected) => break,
                    },
                }
                if !tally.failures.is_empty() && shrinking_start.is_some_and(Deadline::has_passed) {
                    clock.expire();
                }
                if clock.elapsed() >= shown + PROGRESS_INTERVAL {
                    halt_if_abandoned();
                    shown = clock.elapsed();
                    observer.progress(&tally.progress(count, shown));
                }
            }
            is_done.store(true, Ordering::Relaxed);
            if tally.sample.sampling.walks < count && !self.is_enough(tally) {
                tally.sample.stop = clock.stop();
            }
            // A scope does not wait for the destructors of thread-local values, which end child processes.
            workers.into_iter().for_each(join);
            // A limit or an error has ended an earlier walk, but these have found something.
            early.extend(results);
            for walk in early.into_values().flatten().flatten() {
                if !walk.witnesses.is_empty() && !self.is_enough(tally) {
                    self.add(tally, walk, observer);
                }
            }
        });
    }

    fn add(&self, tally: &mut Tally, mut walk: Walk, observer: &dyn Observer) {
        for goal in &self.model.skipped_goals {
            walk.witnesses
                .retain(|witness| witness.failure.cause.property != goal.doc.name);
            walk.log.undecided.retain(|name| *name != goal.doc.name);
        }
        let known = tally.failures.len();
        tally.add(walk);
        for group in &tally.sample.sampling.findings[known..] {
            if !self.is_enough(tally) {
                observer.notice(&Notice::Found(group.clone()));
            }
        }
    }

    /// Returns whether the work is used up, or the awaited violations are found: all that a variant expects, or else
    /// any selected one.
    fn is_enough(&self, tally: &Tally) -> bool {
        let Plan {
            search,
            walks,
            selected,
            ..
        } = self.simulation.plan;
        let max_steps = self.simulation.max_steps;
        if max_steps.is_some_and(|max| tally.sample.sampling.steps >= max) {
            return true;
        }
        let found = &tally.sample.sampling.findings;
        let is_found = |name: &str| found.iter().any(|group| group.property == name);
        let properties = self.model.properties.iter();
        let mut checked = properties.filter(|property| property.kind != Kind::Sometimes);
        match search.job.variant {
            _ if walks.keeps_going || found.is_empty() => false,
            Some((_, violates)) => checked.all(|property| {
                !violates.contains(&property.doc.name) || is_found(property.doc.name)
            }),
            None => selected.is_empty() || selected.iter().any(|name| is_found(name)),
        }
    }
}

impl Tally {
    fn new(system: &System<'_>, seed: u64) -> Self {
        let kinds = system.profile.kinds.iter();
        let mut sampling = Sampling::with_seed(seed);
        sampling.settle_steps = system.profile.settle_steps;
        let sample = Sample {
            sampling,
            findings: Vec::new(),
            reached: BTreeMap::new(),
            undecided: Vec::new(),
            omissions: Vec::new(),
            activity: Activity::default(),
            covered: WalkCoverage::new(EventKind::COUNT),
            actions: kinds.map(|kind| (kind.name(), 0)).collect(),
            audit: None,
            stop: None,
        };
        Tally {
            sample,
            failures: Vec::new(),
            passed: Vec::new(),
            latest_timeout: None,
            advice: None,
            error: None,
        }
    }

    fn add(&mut self, walk: Walk) {
        let Sample {
            sampling,
            reached,
            undecided,
            activity,
            covered,
            actions,
            ..
        } = &mut self.sample;
        self.error = self.error.take().or_else(|| walk.error.clone());
        self.advice = self.advice.or(walk.log.advice);
        let events = &walk.script.events;
        let last_timeout = events.iter().rfind(|it| it.kind == EventKind::Timeout);
        self.latest_timeout = self.latest_timeout.max(last_timeout.map(|it| it.time));
        // A walk without operations meets most goals at once, so it counts only if no walk has any.
        let has_operations = walk.log.operations > 0;
        if sampling.walks == 0 || has_operations && sampling.operations == 0 {
            undecided.clone_from(&walk.log.undecided);
        } else if has_operations || sampling.operations == 0 {
            undecided.retain(|property| walk.log.undecided.contains(property));
        }
        activity.merge(&walk.log.activity);
        sampling.walks += 1;
        sampling.steps += events.len() as u64;
        sampling.operations += walk.log.operations as u64;
        sampling.max_operations = sampling.max_operations.max(walk.log.operations);
        sampling.max_nodes = sampling.max_nodes.max(walk.script.nodes.into());
        sampling.undecided += u64::from(!walk.log.undecided.is_empty());
        for name in &walk.log.reached {
            *reached.entry(name).or_default() += 1;
        }
        let kinds = Vec::from_iter(events.iter().map(|event| event.kind as u16));
        covered.add(&walk.log.states, &kinds);
        let mut is_counted = [false; EventKind::COUNT];
        for event in events {
            if event.crash_point > 0 {
                let crashes = &mut covered.actions[EventKind::Crash as usize];
                *crashes += 1;
                actions.insert(EventKind::Crash.name(), *crashes);
            }
            if !std::mem::replace(&mut is_counted[event.kind as usize], true) {
                actions.insert(event.kind.name(), covered.actions[event.kind as usize]);
            }
        }
        for witness in &walk.witnesses {
            let cause = &witness.failure.cause;
            let groups = sampling.findings.iter_mut();
            let groups = groups.filter(|group| group.property == cause.property);
            let mut groups = (1..).zip(groups);
            let known = groups.find(|(count, it)| it.cause == cause.origin || *count == MAX_GROUPS);
            if let Some((_, group)) = known {
                group.walks += 1;
                continue;
            }
            sampling.add_group(cause.property, &cause.origin);
            self.failures.push(FirstFailure {
                walk: walk.clone(),
                witness: witness.clone(),
            });
        }
        if walk.witnesses.is_empty() && self.passed.len() < AUDITED_WALKS {
            self.passed.push(walk);
        }
    }

    fn progress(&self, count: u64, elapsed: Duration) -> Progress {
        Progress {
            states: self.sample.covered.states(),
            transitions: self.sample.sampling.steps,
            depth: self.sample.covered.longest,
            queue: (count - self.sample.sampling.walks) as usize,
            elapsed,
            restarts: 0,
        }
    }
}

/// Replays walks, and unwinds if one differs. The report has the fields of a search's audit.
fn audit(system: &System<'_>, mut walks: Vec<Walk>, timeout: Option<Duration>) -> AuditReport {
    let count_steps =
        |walks: &[Walk]| -> usize { walks.iter().map(|walk| walk.script.events.len()).sum() };
    let steps = count_steps(&walks);
    let mut time = timeout.map_or(Duration::MAX, |timeout| timeout.mul_f64(AUDIT_SHARE));
    for walk in &mut walks {
        walk.truncate(time);
        time = time.saturating_sub(walk.duration);
        if let Some(difference) = recording::difference(system, walk) {
            refuse(format_args!(
                "no verdict: the code is not deterministic: {difference}"
            ));
        }
    }
    let repeated = count_steps(&walks);
    let extent = if repeated < steps { ", cut short" } else { "" };
    let walks = counted(walks.len(), "walk");
    AuditReport {
        text: format!("audit{extent}: {walks} repeated on new nodes"),
        json: json!({
            "steps": steps,
            "repeated": repeated,
            "after_other_histories": 0,
            "evaluations": 0,
            "repeated_evaluations": 0,
            "cut_short": repeated < steps,
        }),
    }
}
