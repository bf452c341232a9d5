//! One check: the search, any follow-up searches, and the verdicts.

use std::collections::HashSet;
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::findings::{Finding, Findings, Job, Outcome};
use super::report::Run;
use crate::counterexample::path::Path;
use crate::digest::digest;
use crate::model::{
    COMPUTABLE, Description, Kind, Mode, PropertyInfo, State, Verdict, panic_message,
};
use crate::search::backend::{Backend, SearchError};
use crate::search::bfs::{Explored, Setting};
use crate::search::disk::{Disk, Identity};
use crate::search::frontier::{Detail, StateSpace as _};
use crate::search::limits::{Clock, Limits, Notice, Observer, Stop};
use crate::search::liveness::Answer;
use crate::search::notes::Notes;
use crate::search::pool::ThreadPool;
use crate::search::{bfs, disk, liveness};

/// Why a search in memory is expected to give a result.
pub(crate) const IN_MEMORY: &str = "a search in the memory of one process does not fail";

/// Why a path that was found has no counterexample.
pub(super) const DIVERGED: &str = "the same steps lead elsewhere when they are taken again";

/// The parameters of a check, apart from the model and the backend.
pub(crate) struct Search<'a> {
    job: Job<'a>,
    limits: &'a Limits,
    observer: &'a dyn Observer,
    pub(crate) max_depth: Option<usize>,
    /// Whether the search of a variant ends once its expected violations are found.
    pub(crate) stops_early: bool,
    /// Whether reached `sometimes` properties get a path.
    pub(crate) wants_examples: bool,
}

impl<'a> Search<'a> {
    pub(crate) fn new(job: Job<'a>, limits: &'a Limits, observer: &'a dyn Observer) -> Self {
        Search {
            job,
            limits,
            observer,
            max_depth: None,
            stops_early: true,
            wants_examples: false,
        }
    }

    pub(crate) fn outcome(
        &self,
        model: &Description<'_>,
        backend: &Backend,
    ) -> Result<Outcome, SearchError> {
        let findings = self.run(model, backend)?;
        Ok(findings.outcome(model, self.job, self.observer))
    }

    /// Checks every property.
    pub(super) fn run(
        &self,
        model: &Description<'_>,
        backend: &Backend,
    ) -> Result<Findings, SearchError> {
        let enough = self.awaited(model);
        let search = || self.search(model, backend, &enough);
        if model.options.mode == Mode::Trusted {
            return search();
        }
        // The search loop does not catch panics, which keeps it fast. A slower search finds the path to one.
        let mut findings = match catch_unwind(AssertUnwindSafe(search)) {
            Ok(findings) => self.check_boundary(model, backend, findings?)?,
            Err(panic) => self.diagnose(model, backend, panic_message(&*panic))?,
        };
        let omitted = model.schema().omitted.iter();
        for property in omitted.filter(|_| !model.options.safety_only) {
            let why =
                "`Model::properties` omits it; use `Check::declared`, or state it on the `Check`";
            let finding = Finding::new(*property, Verdict::Unknown).because(why);
            findings.properties.push(finding);
        }
        if !model.schema().is_strict {
            self.excuse_untaken_kinds(&mut findings);
        }
        Ok(findings)
    }

    /// Returns the invariants whose violation ends the search of a variant. A liveness violation needs the whole graph.
    fn awaited(&self, model: &Description<'_>) -> Vec<usize> {
        let Some((variant, violates)) = self.job.variant.filter(|_| self.stops_early) else {
            return Vec::new();
        };
        for name in violates {
            let mut properties = model.schema().properties.iter();
            match properties.find(|p| p.doc.name == *name).map(|p| p.kind) {
                None => panic!("{variant} must violate {name}, which it does not claim"),
                Some(Kind::Sometimes) => {
                    panic!("{variant} must violate {name}, a `sometimes`: no path can")
                }
                Some(kind) if kind.is_liveness() && model.has_liveness => return Vec::new(),
                Some(_) => {}
            }
        }
        let is_awaited = |at: &usize| violates.contains(&model.properties[*at].doc.name);
        (0..model.properties.len()).filter(is_awaited).collect()
    }

    /// Searches for the path to a failure of the model's code. The failure is reported even if it does not recur.
    fn diagnose(
        &self,
        model: &Description<'_>,
        backend: &Backend,
        message: String,
    ) -> Result<Findings, SearchError> {
        let model = model.with(|options| options.mode = Mode::Diagnosing);
        let mut findings = self.search(&model, &backend.below("panic"), model.guard.as_slice())?;
        findings.fail(message);
        Ok(findings)
    }

    /// Withdraws liveness verdicts that depend on transitions across the boundary.
    fn check_boundary(
        &self,
        model: &Description<'_>,
        backend: &Backend,
        mut findings: Findings,
    ) -> Result<Findings, SearchError> {
        let may_depend = |finding: &Finding| {
            let is_decided = finding.verdict != Verdict::Unknown;
            finding.property.kind.is_liveness() && is_decided && finding.cycle_start.is_none()
        };
        let has_cut = model.notes.lock().flags & Notes::CUT != 0;
        if !has_cut || !findings.properties.iter().any(may_depend) {
            return Ok(findings);
        }
        let model = model.with(|options| options.shows_beyond = true);
        let wider = self.search(&model, &backend.below("beyond"), &[])?;
        let pairs = findings.properties.iter_mut().zip(wider.properties);
        for (finding, wider) in pairs.filter(|(finding, _)| may_depend(finding)) {
            if wider.path.as_ref().map(Path::last) == Some(&State::Beyond) {
                let why =
                    "the last of these steps leads beyond the boundary, where nothing is known";
                *finding = wider.because(why);
                finding.verdict = Verdict::Unknown;
            } else if wider.verdict == Verdict::Unknown {
                *finding = wider;
            }
        }
        Ok(findings)
    }

    /// Moves kinds that were never taken from the run, which they would fail, into a notice.
    fn excuse_untaken_kinds(&self, findings: &mut Findings) {
        let run = &mut findings.run;
        let untaken = run.actions.extract_if(.., |_, count| *count == 0);
        let untaken: Vec<_> = untaken.map(|(kind, _)| kind).collect();
        if run.complete && run.is_correct() && !untaken.is_empty() {
            let notice = Notice::NeverTaken(untaken);
            self.observer.notice(&notice);
            findings.notices.push(notice);
        }
    }

    /// Searches until the space is covered, the invariants in `enough` are violated, or a limit is reached.
    fn search(
        &self,
        model: &Description<'_>,
        backend: &Backend,
        enough: &[usize],
    ) -> Result<Findings, SearchError> {
        let mut limits = self.limits.clone();
        if let Backend::Disk(_) = backend {
            let default = || Limits::default_memory(Disk::DEFAULT_MEMORY);
            limits.memory.get_or_insert_with(default);
        }
        let (clock, job, max_depth) = (&Clock::start(&limits), self.job, self.max_depth);
        let found = ThreadPool::run(limits.threads, self.observer, |pool, observer| {
            let setting = Setting {
                compiled: &model.compiled,
                enough,
                max_depth,
                limits: &limits,
                notes: &model.notes,
                clock,
                observer,
                pool,
            };
            explore(model, job, backend, &setting)
        });
        let (answers, explored) = found?;
        let stop = answers.iter().find_map(|answer| answer.as_ref().err());
        let stop = stop.copied().or(explored.stop);
        let (origin, seconds) = (job.origin(), clock.elapsed().as_secs_f64());
        let (states, actions) = (explored.states(), &explored.actions);
        let run = Run {
            depth: explored.depth(),
            complete: explored.complete && stop.is_none(),
            peak_bytes: clock.memory().peak_bytes,
            ..Run::counted(model, &origin, limits.threads, states, actions, seconds)
        };
        let mut answers = answers.into_iter();
        let finding = |property| self.finding(model, &explored, property, &mut answers);
        let properties: Vec<_> = (0..model.properties.len()).map(finding).collect();
        let has_diverged = properties
            .iter()
            .any(|p| p.why.as_deref() == Some(DIVERGED));
        let mut findings = Findings {
            run,
            stop,
            notices: explored.notices,
            properties,
        };
        if has_diverged && model.guard.is_none() {
            findings.fail(DIVERGED.to_owned());
        }
        Ok(findings)
    }

    /// Returns the result for one property. A liveness property takes the next of `answers`.
    fn finding(
        &self,
        model: &Description<'_>,
        explored: &Explored,
        index: usize,
        answers: &mut impl Iterator<Item = Answer>,
    ) -> Finding {
        let property = model.properties[index];
        let finding = |verdict| Finding::new(property, verdict);
        let (if_found, otherwise) = match property.kind {
            Kind::Sometimes => (Verdict::Reached, Verdict::Unreached),
            _ => (Verdict::Violated, Verdict::Holds),
        };
        let found = match property.kind.is_liveness().then(|| answers.next()) {
            None => explored.found[index].map(|id| (explored.ancestry.path_to(id), Vec::new())),
            Some(_) if splits_instance(model, explored) => {
                let why =
                    "a fairness closure selects only part of an instance that the model declares";
                return finding(Verdict::Unknown).because(why);
            }
            Some(Some(Ok(lasso))) => lasso.map(|lasso| (lasso.stem, lasso.cycle)),
            Some(_) => return finding(Verdict::Unknown),
        };
        let (stem, cycle) = match found {
            None if explored.complete => return finding(otherwise),
            None => return finding(Verdict::Unknown),
            Some(_) if if_found == Verdict::Reached && !self.wants_examples => {
                return finding(if_found);
            }
            Some(found) => found,
        };
        let cycle_start = (!cycle.is_empty()).then(|| stem.len() - 1);
        let steps: Vec<_> = stem.iter().map(|(step, _)| *step).chain(cycle).collect();
        // A fresh description repeats its first calls most often, so a nondeterministic step fails again.
        let model = &model.with(|_| ());
        let is_trusted = model.options.mode == Mode::Trusted || if_found == Verdict::Reached;
        match Path::of_enabled(model, &steps) {
            Some(path) if is_trusted || path.objection(model, index, cycle_start).is_none() => {
                Finding {
                    cycle_start,
                    ..finding(if_found).with_path(model, path)
                }
            }
            _ => finding(Verdict::Unknown).because(DIVERGED),
        }
    }
}

impl Findings {
    /// Records a failure of the model's code, after which nothing counts as proved.
    fn fail(&mut self, why: String) {
        let guard = self
            .properties
            .pop_if(|p| p.property.doc.name == COMPUTABLE);
        for finding in &mut self.properties {
            if matches!(finding.verdict, Verdict::Holds | Verdict::Unreached) {
                finding.verdict = Verdict::Unknown;
            }
        }
        let property = PropertyInfo::new(COMPUTABLE, Kind::Always);
        let unlocated = Finding::new(property, Verdict::Violated).because(why);
        let located = guard.filter(|guard| guard.verdict == Verdict::Violated);
        self.properties.push(located.unwrap_or(unlocated));
        self.run.complete = false;
    }
}

/// Explores the space on a backend, and answers the liveness properties in order.
fn explore(
    model: &Description<'_>,
    job: Job<'_>,
    backend: &Backend,
    setting: &Setting<'_>,
) -> Result<(Vec<Answer>, Explored), SearchError> {
    let is_liveness = |at: &usize| model.properties[*at].kind.is_liveness();
    let questions = (0..model.properties.len()).filter(is_liveness);
    let questions: Vec<_> = questions.map(|at| model.liveness(at)).collect();
    let detail = match model.has_liveness {
        true => Detail::Graph,
        false => Detail::NewStates,
    };
    let values = || model.values(setting.pool, detail);
    let explored = match backend {
        Backend::Memory => model.with_frontier(setting.pool, detail, |frontier| {
            bfs::explore(frontier, setting, None)
        }),
        Backend::Disk(disk) => disk::explore(&mut *values(), setting, disk, &identity(model, job))?,
        #[cfg(feature = "distributed")]
        Backend::Distributed(process) => {
            use crate::search::distributed::search;
            let identity = identity(model, job);
            return search(&mut *values(), setting, &questions, process, identity);
        }
    };
    // A partial graph may contain a violation too, but only the state limit cuts it reproducibly.
    let is_reproducible = explored.complete || explored.stop == Some(Stop::States);
    let answers = match explored.edges.is_some() && is_reproducible {
        true => liveness::violations(&explored, &questions, setting.clock, setting.pool),
        false => Vec::new(),
    };
    Ok((answers, explored))
}

/// Returns the identity that a checkpoint or another process must share with this search.
fn identity(model: &Description<'_>, job: Job<'_>) -> Identity {
    let mut first = Vec::new();
    for state in model.initial() {
        let value = state.value();
        first.extend(value.and_then(|value| model.model.representative(model, value)));
        first.push(state.fingerprint());
        first.extend(
            model
                .enabled(&state)
                .map(|(_, next)| model.fingerprint(&next)),
        );
    }
    let properties = model.properties.iter();
    let properties = properties.map(|p| (p.doc.name, p.kind, model.fair_kinds(p)));
    Identity {
        model: format!("{}@{}", job.model, job.origin().variant),
        bounds: model.schema().bounds.clone().into(),
        digest: digest(&(Vec::from_iter(properties), &model.kinds.declared, first)),
        process: None,
    }
}

/// Returns whether closures gave one declared instance several labels. Fairness to each of them would assume more than
/// the model declares.
fn splits_instance(model: &Description<'_>, explored: &Explored) -> bool {
    let mut seen = HashSet::new();
    let mut instances = explored.instances.iter().flatten();
    instances.any(|it| model.kinds.is_fair(it.kind) && !seen.insert((it.kind, it.number)))
}
