//! Runs one search with its follow-ups at the boundary and after a panic, and constructs the verdicts.

use std::cell::Cell;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use concord_search::assurance::{Assurance, Comparison};
use concord_search::bfs::{Explored, SearchContext};
use concord_search::counterexample::explanation::Saved;
use concord_search::counterexample::path::Path;
use concord_search::counterexample::walk::explain_violation;
use concord_search::disk::Disk;
use concord_search::error::SearchError;
use concord_search::identifier::catch_restart;
use concord_search::invalid::{panic_message, refusal};
use concord_search::limits::{Clock, Limits, Notice, Observer, Provisional, Stop};
use concord_search::liveness::{Answer, Lasso};
use concord_search::lookahead::Speculation;
use concord_search::memory::has_address_space_limit;
use concord_search::model::{
    BoundaryPolicy, Description, Kind, Mode, PropertyInfo, State, Verdict,
};
use concord_search::pool::ThreadPool;
use concord_search::restriction::Restriction;
use concord_search::retry::Retry;
use concord_search::time::Deadline;

use super::backend::Backend;
use super::diagnostics::LongSearchWatch;
use super::early_end::{EarlyEnd, only_seeks_examples};
use super::exploration::explore;
use super::findings::{Finding, Findings, Job};
use super::order::Order;
use super::plan::pacing::{Paced, Pacer};
use super::report::{Run, Strategy};
use super::{comparison, symmetry, vacuity};

/// The explanation for a liveness counterexample that is withdrawn because its fairness depends on the model's
/// boundary.
const STARVES_CUT_ACTION: &str =
    "this path is fair only without a transition that leads beyond the boundary";

/// The explanation for a liveness property that has no counterexample within the bound on the depth.
const NEEDS_LONGER_PATHS: &str =
    "a search to the bound `depth` cannot show that a liveness property holds";
const ACTOR_MEMORY: &str = "the search of an `ActorModel` keeps each distinct actor state, message and history in memory; \
    if these are large, try `--trust-hash` or `Check::trust_hash`, which miss states that differ only in the owner of a timer";

/// The reason reported when a path cannot be replayed to produce its counterexample.
pub(super) const DIVERGED: &str =
    "the model is nondeterministic: replaying the same steps reached a different state";

/// The parameters of a search, apart from the model and the backend.
#[derive(Clone, Copy)]
pub(crate) struct Search<'a> {
    pub(super) job: Job<'a>,
    pub(super) limits: &'a Limits,
    pub(super) observer: &'a dyn Observer,
    pub(crate) max_depth: Option<usize>,
    /// Whether the search of a variant ends once its expected violations are found.
    pub(crate) stops_early: bool,
    /// Whether an in-memory, fail-fast search ends in the middle of a layer. Its counts then depend on the thread
    /// count.
    pub(crate) stops_at_once: bool,
    /// Whether to compute an example path for each `sometimes` property that is reached.
    pub(crate) wants_examples: bool,
    /// Whether the caller needs the depth of any pass, and reproducible counts per action kind from a search that stops.
    pub(super) needs_all_counts: bool,
    /// Whether a search that has no limit and takes long says so on standard error.
    pub(super) prints_hint: bool,
    /// Whether the audit is left to the caller, in [`Run::deferred`].
    pub(crate) defers_audit: bool,
    /// The end of the stage that the search belongs to.
    pub(super) deadline: Option<Deadline<'a>>,
    /// The proof attempt that shares the search's time.
    pub(super) pacer: Option<&'a Pacer<'a>>,
}

impl<'a> Search<'a> {
    pub(crate) fn new(job: Job<'a>, limits: &'a Limits, observer: &'a dyn Observer) -> Self {
        Search {
            job,
            limits,
            observer,
            max_depth: None,
            stops_early: true,
            stops_at_once: false,
            wants_examples: false,
            needs_all_counts: true,
            prints_hint: false,
            defers_audit: false,
            deadline: None,
            pacer: None,
        }
    }

    /// Like [`Self::run`] in memory, where every error is part of the findings.
    pub(super) fn run_in_memory(&self, model: &Description<'_>) -> Findings {
        let findings = self.run(model, &Backend::Memory);
        findings.expect("errors in memory are part of the findings")
    }

    /// Runs the search, and returns the result for every property. In memory, an invalid model is reported in the
    /// findings instead of as an error.
    pub(super) fn run(
        &self,
        given: &Description<'_>,
        backend: &Backend,
    ) -> Result<Findings, SearchError> {
        // Each search starts with empty caches, and its options depend on the backend.
        let model = &given.with(|options| {
            options.is_shared = backend.shares_fingerprints();
            options.is_search = true;
            options.memory = self.limits.memory.map(|all| all / backend.local_workers());
            options.may_reduce = matches!(backend, Backend::Memory);
        });
        let mut limits = self.limits.clone();
        if let Backend::Disk(_) = backend {
            // A search on disk needs a limit, beyond which it spills its states.
            let default = || Limits::default_memory(Disk::DEFAULT_MEMORY);
            limits.memory.get_or_insert_with(default);
        }
        let clock = &Clock::until(&limits, self.deadline).for_search();
        let observer = &LongSearchWatch::new(self, model, backend, clock);
        let may_stop = !self.awaited(model).0.is_empty() || self.limits.max_states.is_some();
        let order = Order::choose(model, self, clock, may_stop);
        let phases = Phases {
            search: Search {
                observer,
                limits: &limits,
                max_depth: self.max_depth.into_iter().chain(model.schema().depth).min(),
                ..*self
            },
            clock,
            speculation: order.speculation(may_stop),
            backend,
        };
        let mut findings = match phases.run(model) {
            Err(error) if matches!(backend, Backend::Memory) => {
                return Ok(Findings::invalid(given, self.job, &error));
            }
            result => result?,
        };
        findings.run.notices.splice(..0, observer.given_hint());
        findings
            .run
            .notices
            .splice(..0, observer.report_hash(false));
        self.add_caveats(model, &limits, &mut findings);
        Ok(findings)
    }

    /// Adds the gaps of a search that the user has not asked for: the default memory limit and omitted properties.
    fn add_caveats(&self, model: &Description<'_>, limits: &Limits, findings: &mut Findings) {
        // The user has set no limit, so the report must say which one the search has reached. Under `ulimit`, that may
        // not be the default one. A violation decides the run, however early the search has ended.
        if findings.run.stop == Some(Stop::Memory)
            && limits.memory.is_none()
            && !has_address_space_limit()
            && !findings.has_violation()
        {
            // A search has no preferred size, so `usize::MAX` leaves only the cap that the machine's memory sets.
            let megabytes = Limits::default_memory(usize::MAX) / 1_000_000;
            let cut = format!("the default memory limit of {megabytes} MB ended the search");
            findings.run.cuts.push(cut);
        }
        // A property that the search could not see is unknown, so that the check does not pass without it. Only liveness
        // properties are omitted, and with `safety_only` the user has not asked for those.
        let omitted = model.schema().omitted.iter();
        for property in omitted.filter(|_| !model.options.safety_only) {
            let why = "`Model::properties` omits them; use `Check::declared`";
            let finding = Finding::new(*property, Verdict::Unknown).because(why);
            findings.properties.push(finding);
        }
        if findings.run.stop == Some(Stop::Memory)
            && model.uses_actor_engine()
            && !model.options.is_exact
        {
            let hint = Notice::Hint(ACTOR_MEMORY.to_owned());
            self.observer.notice(&hint);
            findings.run.notices.insert(0, hint);
        }
    }

    /// Returns the indices of the invariants whose violation ends the search, and whether violating one of them
    /// suffices.
    fn awaited(&self, model: &Description<'_>) -> (Vec<usize>, bool) {
        let select = |is_awaited: &dyn Fn(&PropertyInfo) -> bool| -> Vec<usize> {
            let indices = 0..model.properties.len();
            indices
                .filter(|at| is_awaited(&model.properties[*at]))
                .collect()
        };
        let fails_fast = model.options.fails_fast;
        match (model.guard, self.job.variant) {
            (Some(guard), _) => (vec![guard], false),
            (None, None) => (
                select(&|p| fails_fast && p.kind == Kind::Always),
                fails_fast,
            ),
            (None, Some((_, violates))) => {
                let is_expected = |p: &PropertyInfo| violates.contains(&p.doc.name);
                // A liveness violation needs the whole graph.
                let is_safety = select(&|p| is_expected(p) && p.kind.is_liveness()).is_empty();
                let stops = is_safety && (self.stops_early || fails_fast);
                (select(&|p| stops && is_expected(p)), false)
            }
        }
    }
}

/// The state shared by the main search and the follow-up searches of one check, such as the limits.
struct Phases<'a> {
    search: Search<'a>,
    clock: &'a Clock<'a>,
    speculation: Speculation,
    backend: &'a Backend,
}

impl Phases<'_> {
    fn run(&self, model: &Description<'_>) -> Result<Findings, SearchError> {
        // The search loop does not catch panics, which keeps it fast. A slower search finds the path to one.
        let result = catch_unwind(AssertUnwindSafe(|| {
            vacuity::validate(model, self.search.job);
            let (mut findings, cut) = self.search(model, self.backend)?;
            if cut > 0 {
                self.check_boundary(model, &mut findings)?;
            }
            Ok(findings)
        }));
        result.unwrap_or_else(|panic| {
            let message = panic_message(&*panic);
            match refusal(&message) {
                // A refusal names a mistake in the model, and needs no path.
                Some(why) => Err(SearchError::invalid(why)),
                None if model.options.mode == Mode::Trusted => resume_unwind(panic),
                None => self.diagnose(model, message),
            }
        })
    }

    /// Searches again to find the path on which the model panicked or was nondeterministic. The failure is reported
    /// even if it does not recur.
    fn diagnose(&self, model: &Description<'_>, message: String) -> Result<Findings, SearchError> {
        Retry::Failure.announce(self.search.observer);
        let model = model.with(|options| options.mode = Mode::Diagnosing);
        let search = || self.search(&model, &self.backend.below("panic"));
        let (mut findings, _) = catch_unwind(AssertUnwindSafe(search)).map_err(|panic| {
            let unattributed = || SearchError::invalid(format!("the search panicked: {message}"));
            SearchError::of_panic(&*panic).unwrap_or_else(unattributed)
        })??;
        findings.fail(message);
        Ok(findings)
    }

    /// Rechecks the liveness verdicts that may depend on transitions that leave the model's boundary.
    fn check_boundary(
        &self,
        model: &Description<'_>,
        findings: &mut Findings,
    ) -> Result<(), SearchError> {
        // The optimistic search assumes that every goal is met beyond the boundary, so a violation that it finds is
        // real. The pessimistic one assumes that none is met, so its pass is real.
        for (beyond, name) in [
            (BoundaryPolicy::Optimistic, "within"),
            (BoundaryPolicy::Pessimistic, "beyond"),
        ] {
            let is_in_doubt = |finding: &Finding| match beyond {
                BoundaryPolicy::Optimistic => finding.why.as_deref() == Some(STARVES_CUT_ACTION),
                _ => finding.property.kind.is_liveness() && finding.verdict == Verdict::Holds,
            };
            // All processes of a distributed search must agree on whether to search again.
            if !self
                .backend
                .any(findings.properties.iter().any(is_in_doubt))?
            {
                continue;
            }
            // The next search keeps its own states, and one budget must do for both.
            model.states.clear();
            Retry::Boundary.announce(self.search.observer);
            let model = model.with(|options| options.beyond = beyond);
            let (wider, _) = self.search(&model, &self.backend.below(name))?;
            findings.run.stop = findings.run.stop.or(wider.run.stop);
            findings.run.complete &= wider.run.stop.is_none();
            let pairs = findings.properties.iter_mut().zip(wider.properties);
            for (finding, wider) in pairs.filter(|(finding, _)| is_in_doubt(finding)) {
                // If the wider search passes, the verdict stays: a pass is confirmed, and a withdrawn violation remains
                // unknown.
                if wider.path.as_ref().map(Path::last) == Some(&State::Beyond) {
                    let why =
                        "the last of these steps leads beyond the boundary, where nothing is known";
                    *finding = wider.because(why);
                    finding.verdict = Verdict::Unknown;
                } else if wider.verdict != Verdict::Holds {
                    *finding = wider;
                }
            }
        }
        Ok(())
    }

    /// Runs one search, until all states are explored, the awaited invariants are violated, or a limit is reached.
    /// Returns its results, and the number of transitions that left the model's boundary.
    fn search(
        &self,
        model: &Description<'_>,
        backend: &Backend,
    ) -> Result<(Findings, u64), SearchError> {
        let observer = self.search.observer;
        loop {
            let used_actor_engine = model.uses_actor_engine();
            let Some(result) = catch_restart(|| self.explore(model, backend)) else {
                let retry = match model.hash_notice() {
                    _ if used_actor_engine && !model.uses_actor_engine() => Retry::TiedActions,
                    Some(Notice::Distrusted(_)) => Retry::Distrust,
                    _ => Retry::Collision,
                };
                retry.announce(observer);
                continue;
            };
            let (answers, explored) = result?;
            if backend.is_distributed() && backend.any(model.states.doubt().is_some())? {
                let why = "it has failed its test in another process";
                model.states.distrust(why.to_owned());
            }
            let cut = explored.cut;
            let mut findings = self.conclude(model, backend, answers, explored);
            if has_diverged(&findings) {
                // The depth-first order may be the cause. It can be withdrawn only once, which ends this loop.
                if self.speculation.withdraw() {
                    Retry::Divergence.announce(observer);
                    continue;
                }
                // A model with a guard has the invariant that reports such failures already.
                if model.guard.is_none() {
                    findings.fail(DIVERGED.to_owned());
                }
            }
            return Ok((findings, cut));
        }
    }

    /// Returns the verdicts and the counts of an explored state space. `answers` has those of the liveness properties.
    fn conclude(
        &self,
        model: &Description<'_>,
        backend: &Backend,
        answers: Vec<Answer>,
        mut explored: Explored,
    ) -> Findings {
        // A search that stops at once forgets all violations but the first.
        let is_at_bound = explored.ends_at(model.schema().depth) && !self.search.stops_at_once;
        explored.complete |= is_at_bound;
        let mut assurance = self.audit(model, backend, &mut explored);
        let (mut properties, stop) = self.verdicts(model, &explored, answers);
        let origin = self.search.job.origin();
        let threads = self.search.limits.threads;
        let states = explored.states() + explored.ahead.states;
        let seconds = self.clock.elapsed().as_secs_f64();
        let mut run = Run {
            depth: explored.depth(),
            complete: explored.complete && stop.is_none(),
            peak_bytes: self.clock.memory().peak_bytes,
            ..Run::counted(model, &origin, threads, states, &explored.actions, seconds)
        };
        let omissions = vacuity::of_search(model, &explored, &run);
        let has_all_states = run.complete;
        assurance.restrictions = vacuity::restrictions(model, &run);
        if is_at_bound {
            assurance.within_steps = Some(run.depth);
            let restriction = Restriction::Depth { steps: run.depth };
            assurance.restrictions.push(restriction);
            for finding in &mut properties {
                if finding.property.kind.is_liveness() && finding.verdict != Verdict::Violated {
                    finding.verdict = Verdict::Unknown;
                    finding.why = Some(NEEDS_LONGER_PATHS.to_owned());
                    finding.path = None;
                }
            }
        }
        // The search has ended before its last state, because every property was decided.
        if explored.early_answers.is_some() {
            self.search.observer.notice(&Notice::Decided);
            explored.notices.push(Notice::Decided);
            assurance
                .restrictions
                .push(Notice::Decided.to_string().into());
            // No further state could change this pass.
            run.complete = only_seeks_examples(model);
        }
        if explored.ahead.is_used
            && !explored.complete
            && matches!(explored.stop, None | Some(Stop::States))
        {
            // Count only the breadth-first part, because the progress of the depth-first one depends on the threads.
            run.states = explored.states();
            run.transitions = explored.followed;
        }
        run.stop = stop;
        run.notices = explored.notices;
        run.assurance = Some(assurance);
        let mut findings = Findings::new(run, properties);
        findings.omit(omissions, has_all_states);
        // Whether the graph was in fact discarded depends on the threads, and the result must not.
        if explored.ahead.is_used
            && self.speculation.may_discard_graph(states)
            && explored.complete
            && !findings.has_violation()
        {
            findings.has_depth = false;
        }
        findings
    }

    /// Checks the two shortcuts by which a search may have merged different states: fingerprints and symmetry. If a limit
    /// ends these checks, the search counts as incomplete.
    fn audit(
        &self,
        model: &Description<'_>,
        backend: &Backend,
        explored: &mut Explored,
    ) -> Assurance {
        let comparison = comparison::complete(model, explored, backend, self.clock);
        let comparison = comparison.unwrap_or_else(|stop| {
            explored.stop = Some(stop);
            explored.complete = false;
            Comparison::Sampled
        });
        let has_symmetry = model.guard.is_none() && model.is_symmetric();
        if has_symmetry && explored.complete {
            explored.stop = symmetry::audit(model, explored, self.clock).err();
            explored.complete = explored.stop.is_none();
        }
        let mut assurance = model.options.hashing.assurance(comparison);
        assurance.hash = model.hash_trust();
        assurance.symmetry = has_symmetry;
        assurance.cut_transitions = explored.complete.then_some(explored.cut);
        assurance
    }

    /// Returns the finding of each property, and the limit that has ended the search or the replay of a path.
    fn verdicts(
        &self,
        model: &Description<'_>,
        explored: &Explored,
        answers: Vec<Answer>,
    ) -> (Vec<Finding>, Option<Stop>) {
        let mut answers = answers.into_iter();
        let mut stop = explored.stop;
        let mut properties = Vec::new();
        // Premises are searched like properties, but reports omit them.
        for index in (0..model.properties.len()).filter(|index| !model.premises.contains(index)) {
            let finding = match self.finding(model, explored, index, &mut answers) {
                Ok(finding) => finding,
                Err(limit) => {
                    stop = Some(limit);
                    Finding::new(model.properties[index], Verdict::Unknown)
                }
            };
            // A limit can end a search before it looks for cycles.
            let is_skipped = finding.property.kind.is_liveness()
                && finding.verdict == Verdict::Unknown
                && finding.path.is_none();
            properties.push(if is_skipped {
                finding
            } else {
                finding.by(Strategy::Search)
            });
        }
        (properties, stop)
    }

    fn explore(
        &self,
        model: &Description<'_>,
        backend: &Backend,
    ) -> Result<(Vec<Answer>, Explored), SearchError> {
        let Search {
            job,
            limits,
            observer,
            max_depth,
            stops_at_once,
            pacer,
            ..
        } = self.search;
        let (enough, fails_fast) = self.search.awaited(model);
        let clock = self.clock;
        let goes_on = job.variant.is_none() && enough.is_empty();
        let speculation = &self.speculation;
        ThreadPool::run(limits.threads, observer, |pool, observer| {
            let early_end = EarlyEnd::of(model, job, limits, backend, clock, !enough.is_empty());
            let observer = &Paced {
                observer,
                pacer,
                clock,
                paused: Cell::default(),
            };
            let setting = SearchContext {
                compiled: &model.compiled,
                enough: &enough,
                fails_fast,
                stops_at_once,
                on_found: &|explored, index| {
                    // A follow-up search at the boundary would announce each violation a second time.
                    if goes_on && model.options.beyond == BoundaryPolicy::Cut {
                        announce(model, job, explored, index, observer);
                    }
                },
                ends_early: &|explored, frontier| {
                    early_end
                        .as_ref()
                        .is_some_and(|end| end.attempt(explored, frontier))
                },
                max_depth,
                limits,
                notes: &model.notes,
                identifier: &model.states,
                clock,
                observer,
                pool,
            };
            explore(model, job, backend, &setting, speculation)
        })
    }

    /// Returns the verdict and path for the property at `index`. A liveness property consumes the next of `answers`.
    fn finding(
        &self,
        model: &Description<'_>,
        explored: &Explored,
        index: usize,
        answers: &mut impl Iterator<Item = Answer>,
    ) -> Result<Finding, Stop> {
        let property = model.properties[index];
        let mask = model.compiled.claims[index].mask();
        let finding = |verdict| Finding::new(property, verdict);
        let (if_found, otherwise) = match property.kind {
            Kind::Sometimes => (Verdict::Reached, Verdict::Unreached),
            _ => (Verdict::Violated, Verdict::Holds),
        };
        let found = if property.kind.is_liveness() {
            let Some(answer) = answers.next() else {
                return Ok(finding(Verdict::Unknown));
            };
            answer?
        } else {
            let stem = explored.path_to_decision(&model.compiled, index);
            stem.map(|stem| Lasso {
                stem,
                cycle: Vec::new(),
            })
        };
        let Lasso { stem, cycle } = match found {
            None if explored.complete => return Ok(finding(otherwise)),
            None => return Ok(finding(Verdict::Unknown)),
            Some(_) if if_found == Verdict::Reached && !self.search.wants_examples => {
                return Ok(finding(if_found));
            }
            Some(found) => found,
        };
        // A fresh description repeats its first calls most often, so a nondeterministic step fails again.
        let model = &model.with(|_| ());
        let mut path = execute(model, index, &stem);
        // A cycle can revisit states, so it can cost more than the search did.
        for step in &cycle {
            self.clock.check()?;
            if let Some(prefix) = &mut path
                && prefix.take_enabled(model, *step).is_none()
            {
                path = None;
            }
        }
        let cycle_start = (!cycle.is_empty()).then(|| stem.len() - 1);
        let finding = match &path {
            Some(path) if if_found == Verdict::Reached => {
                if self.speculation.has_begun() && !model.holds(mask.trailing_zeros(), path.last())
                {
                    return Ok(finding(Verdict::Unknown).because(DIVERGED));
                }
                finding(if_found)
            }
            // The search has worked on fingerprints, so a violation counts only if the replayed path confirms it.
            Some(path) if path.objection(model, index, cycle_start).is_none() => {
                match model.spurious(&property, &path.states, &path.actions, cycle_start) {
                    Some(why) => Finding {
                        is_spurious: true,
                        ..finding(Verdict::Unknown).because(why)
                    },
                    None => finding(if_found),
                }
            }
            // The graph lacks the transitions that leave the boundary, so a cycle can be fair in it and unfair in the
            // model. `check_boundary` looks for another one.
            Some(_) if property.kind.is_liveness() && explored.cut > 0 => {
                finding(Verdict::Unknown).because(STARVES_CUT_ACTION)
            }
            _ => return Ok(finding(Verdict::Unknown).because(DIVERGED)),
        };
        Ok(Finding {
            cycle_start,
            ..finding.with_path(model, path)
        })
    }
}

/// Returns whether the steps to some violation or example have led elsewhere when they were taken again.
fn has_diverged(findings: &Findings) -> bool {
    let mut properties = findings.properties.iter();
    properties.any(|finding| finding.why.as_deref() == Some(DIVERGED))
}

/// Replays a spanning tree path on the model, to get the states and actions that decide the property at `index`.
fn execute(model: &Description<'_>, index: usize, stem: &[(u32, u32)]) -> Option<Path> {
    let steps: Vec<_> = stem.iter().map(|(step, _)| *step).collect();
    let path = Path::of_enabled(model, &steps)?.split(model)?;
    Some(path.completed(model, index))
}

/// Reports the violation of an invariant while the search is still running, so that no later error or kill loses it.
fn announce(
    model: &Description<'_>,
    job: Job<'_>,
    explored: &Explored,
    index: usize,
    observer: &dyn Observer,
) {
    let property = &model.properties[index];
    if let (Kind::Always, Some(id)) = (property.kind, explored.found[index])
        && let Some(path) = execute(model, index, &explored.ancestry.path_to(id))
        && path.objection(model, index, None).is_none()
        && model
            .spurious(property, &path.states, &path.actions, None)
            .is_none()
    {
        let counterexample = job.origin().counterexample(model, property, &path, None);
        let steps = Vec::from_iter(counterexample.steps.iter().map(|step| step.text.clone()));
        let saved = Saved {
            explanation: Some(explain_violation(model, &path, &counterexample)),
            counterexample,
        };
        observer.notice(&Notice::Violated(Provisional::of(&saved, 0)));
        observer.violated(property.doc.name, &steps);
    }
}
