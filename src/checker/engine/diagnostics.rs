//! Applies a model's [`Diagnostics`](concord_search::diagnostics::Diagnostics) to a run.

use std::cell::Cell;
use std::io::{self, Write as _};
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::time::Duration;

use concord_search::counterexample::path::Path;
use concord_search::diagnostics::Diagnosis;
use concord_search::error::SearchError;
use concord_search::invalid::catch_mistake;
use concord_search::limits::{Clock, Notice, Observer, Progress};
use concord_search::model::{Description, Verdict};
use concord_search::progress::Estimate;
use concord_search::readable::escape;

use super::backend::Backend;
use super::findings::Findings;
use super::plan::Plan;
use super::run::Search;

/// The number of steps for which an audit follows the cycle of a counterexample.
const CYCLE_STEPS: usize = 256;
/// The duration after which a search is audited before it goes on. A shorter one reaches its final audit soon enough.
const EARLY_AUDIT: Duration = Duration::from_secs(1);
/// The duration after which a search without a limit reports its progress, and the interval of further reports.
const FIRST_REPORT: Duration = Duration::from_secs(30);
const REPORT_INTERVAL: Duration = Duration::from_secs(60);
/// The duration from which a restart or a faster way to search is worth a notice.
const NOTABLE: Duration = Duration::from_secs(2);

const USE_ACTORS: &str =
    "this `ActorModel` is searched as whole states; `Check::actors(model)` is usually much faster";

/// Adds the audits and the hint of a diagnosis to the findings, or replaces them after a failed audit, unless the caller
/// defers that.
pub(super) fn apply_diagnosis(
    mut diagnosis: Diagnosis,
    model: &Description<'_>,
    plan: &Plan<'_>,
    mut findings: Findings,
) -> Result<Findings, SearchError> {
    let Search { job, limits, .. } = plan.search;
    let Some(source) = &model.schema().diagnostics else {
        return Ok(findings);
    };
    let violated =
        (findings.properties.iter()).filter(|finding| finding.verdict == Verdict::Violated);
    for finding in violated {
        if let Some(path) = &finding.path {
            let replay = || retake(model, path, finding.cycle_start);
            // The audit reports an error of these steps.
            let _ = catch_mistake(|| source.trace(&replay));
        }
    }
    diagnosis.timeout = limits.timeout;
    if plan.search.defers_audit {
        findings.run.deferred = Some(diagnosis);
        return Ok(findings);
    }
    let mut audits = diagnosis.audit(limits);
    if plan.backend.any(audits.is_err())? && audits.is_ok() {
        let why = "no verdict: the audit has failed in another process";
        audits = Err(SearchError::invalid(why));
    }
    match audits {
        Err(error) => findings = Findings::invalid(model, job, &error),
        Ok(_) if findings.error().is_some() => {}
        Ok(audits) => {
            findings.run.audits.extend(audits);
            findings.run.hint = diagnosis.growth();
        }
    }
    Ok(findings)
}

/// Computes the states of a path again. Its cycle is repeated, which shows a counter that the states leave out.
fn retake(model: &Description<'_>, path: &Path, cycle_start: Option<usize>) {
    model.search().initial();
    let steps = path.states.iter().zip(&path.actions);
    let cycle = steps
        .clone()
        .skip(cycle_start.unwrap_or(path.actions.len()));
    for (state, action) in steps.chain(cycle.cycle().take(CYCLE_STEPS)) {
        if let Some((state, action)) = state.value().zip(action.value()) {
            model.search().successor(state, action);
        }
    }
}

/// An observer that audits a long search early. If the search has no limit, it also reports its progress, and says once
/// if it seems endless. It counts the restarts, and passes on only those of a long search.
pub(super) struct LongSearchWatch<'a> {
    observer: &'a dyn Observer,
    model: &'a Description<'a>,
    clock: &'a Clock<'a>,
    /// Whether an early audit may end the search. The processes of a distributed search must agree on an error.
    may_audit: bool,
    /// Whether the notices also go to standard error, because the caller may never get a result to read them in.
    prints: bool,
    wants_hint: Cell<bool>,
    has_advised_actors: Cell<bool>,
    has_reported_hash: Cell<bool>,
    restarts: Cell<usize>,
    /// The time of the next report of progress, or `None` if the search has a limit.
    next_report: Cell<Option<Duration>>,
}

impl<'a> LongSearchWatch<'a> {
    pub(super) fn new(
        search: &Search<'a>,
        model: &'a Description<'_>,
        backend: &Backend,
        clock: &'a Clock<'a>,
    ) -> Self {
        let limits = search.limits;
        let is_limited = limits.max_states.is_some()
            || limits.timeout.is_some()
            || search.deadline.is_some()
            || search.max_depth.is_some();
        LongSearchWatch {
            observer: search.observer,
            model,
            clock,
            may_audit: matches!(backend, Backend::Memory | Backend::Disk(_)),
            prints: search.prints_hint && limits.memory.is_none(),
            wants_hint: Cell::new(!is_limited),
            has_advised_actors: Cell::new(false),
            has_reported_hash: Cell::new(false),
            restarts: Cell::new(0),
            next_report: Cell::new((!is_limited).then_some(FIRST_REPORT)),
        }
    }

    /// Returns the hint for the report, if the search of an unmemoized actor model has taken long.
    pub(super) fn given_hint(&self) -> Option<Notice> {
        let hint = || Notice::Hint(USE_ACTORS.to_owned());
        self.has_advised_actors.get().then(hint)
    }

    /// Returns the notice about a coarse `Hash`, if there is one, and reports it the first time.
    pub(super) fn report_hash(&self, is_running: bool) -> Option<Notice> {
        let notice = self.model.hash_notice()?;
        if !self.has_reported_hash.replace(true) {
            // The search may now never end, or run out of memory.
            if is_running {
                self.report(&notice);
            } else {
                self.observer.notice(&notice);
            }
        }
        Some(notice)
    }

    fn with_restarts(&self, progress: &Progress) -> Progress {
        Progress {
            restarts: self.restarts.get(),
            ..*progress
        }
    }

    fn watch(&self, progress: &Progress) {
        let schema = self.model.schema();
        self.report_hash(true);
        if schema.is_actor_model
            && !schema.has_actor_engine
            && !self.model.options.trusts_hash
            && progress.elapsed >= NOTABLE
            && !self.has_advised_actors.replace(true)
        {
            self.report(&Notice::Hint(USE_ACTORS.to_owned()));
        }
        if let Some(diagnostics) = &schema.diagnostics {
            let clock = self.clock;
            let has_stopped = || clock.stop().is_some();
            if self.may_audit
                && progress.elapsed >= EARLY_AUDIT
                && let Err(abort) =
                    catch_unwind(AssertUnwindSafe(|| diagnostics.audit_early(&has_stopped)))
            {
                // With several threads, the search runs on others than this one, and the unwinding waits for them.
                self.clock.expire();
                resume_unwind(abort);
            }
            if self.wants_hint.get()
                && let Some(hint) = diagnostics.early_growth(&schema.bounds, progress)
            {
                self.wants_hint.set(false);
                self.report(&Notice::Hint(hint));
            }
        }
        if self
            .next_report
            .get()
            .is_some_and(|due| progress.elapsed >= due)
        {
            self.next_report
                .set(Some(progress.elapsed + REPORT_INTERVAL));
            self.report(&Notice::Running(*progress));
        }
    }

    fn report(&self, notice: &Notice) {
        if self.prints {
            // A test harness would hold back the output of `eprintln` until the test ends.
            let _ = writeln!(
                io::stderr(),
                "{}",
                escape::terminal(&notice.to_string(), None)
            );
        }
        self.observer.notice(notice);
    }
}

impl Observer for LongSearchWatch<'_> {
    fn progress(&self, progress: &Progress) {
        let progress = &self.with_restarts(progress);
        self.observer.progress(progress);
        self.watch(progress);
    }

    fn estimated(&self, progress: &Progress, estimate: &Estimate) {
        let progress = &self.with_restarts(progress);
        self.observer.estimated(progress, estimate);
        self.watch(progress);
    }

    fn notice(&self, notice: &Notice) {
        if !matches!(notice, Notice::Restarted(_)) {
            return self.observer.notice(notice);
        }
        self.restarts.update(|restarts| restarts + 1);
        let elapsed = self.clock.elapsed();
        if elapsed >= FIRST_REPORT && self.next_report.get().is_some() {
            self.report(notice);
        } else if elapsed >= NOTABLE {
            self.observer.notice(notice);
        }
    }

    fn violated(&self, property: &str, steps: &[String]) {
        self.observer.violated(property, steps);
    }
}
