//! Runs a check as a list of [`stages`] under one stopwatch, and joins their results into one [`Findings`].

mod cuts;
mod decision;
pub(crate) mod id_order;
mod narrowing;
pub(super) mod pacing;
mod probing;
pub(crate) mod stages;
mod unfinished;

use std::time::{Duration, Instant};

use concord_search::diagnostics::Diagnosis;
use concord_search::error::SearchError;
use concord_search::invalid::catch_mistake;
use concord_search::limits::{Limits, Stop};
use concord_search::model::{Description, PREEMPTIONS};
use concord_search::proof::Method;
use concord_search::restriction::Restriction;
use concord_search::simulator::Work;
use concord_search::time::{self, Deadline, Stopwatch, Workers};

use self::decision::Decision;
use self::probing::Probed;
use self::stages::{Budget, OpenBound, Pace, Stage, Task};
use super::backend::Backend;
use super::diagnostics::apply_diagnosis;
use super::findings::{Extent, Findings};
use super::run::Search;
use super::simulation::{Simulation, Walks};

pub(crate) const DEFAULT_MEMORY: usize = 4 << 30;
pub(crate) const DEFAULT_WALKS: u64 = 10_000;
/// The name of a data type's bound on operations that a sync overtakes. A model lists it only if it is positive.
pub(crate) const OVERTAKEN: &str = "overtaken";
/// The typical number of a prover's iterations for each distinct step of the nodes.
const ITERATIONS_PER_STEP: f64 = 4.0;

/// The name and the new value of a bound.
pub(crate) type Change = (&'static str, u64);

/// Returns the model with these bounds changed. The caller must first drop the description from the previous call.
pub(crate) type Describe<'f, 'm> = dyn FnMut(&[Change]) -> Description<'m> + 'f;

/// The settings of a check that may exceed the model's default bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct OpenCheck {
    /// The time until which larger searches and walks go on beyond the default extent.
    pub budget: Option<Duration>,
    /// The user's limit on states. The limits of the check may have the lower one of a round.
    pub max_states: Option<usize>,
    pub seed: u64,
}

/// The settings of a check, apart from its model and its stages.
pub(crate) struct Plan<'a> {
    pub(crate) search: Search<'a>,
    pub(crate) backend: &'a Backend,
    /// Whether a proof may replace a search, because the caller neither bounds it nor chooses its backend.
    pub(crate) may_prove: bool,
    /// Whether a search is repeated in part under the larger bounds that the model names.
    pub(crate) deepens: bool,
    /// Whether the caller repeats a check that reaches the state limit, with a larger one.
    pub(crate) has_rounds: bool,
    /// The seed and the extent of all random walks.
    pub(crate) walks: Walks,
    /// The properties that the user has selected.
    pub(crate) selected: &'a [String],
    /// The names of the bounds that the command line has set.
    pub(crate) fixed: Vec<String>,
    /// The default extent, if the user has not bounded the workload.
    pub(crate) work: Option<Work>,
    /// The user's limit on states. The limits of the search may have the lower one of a round.
    pub(crate) max_states: Option<usize>,
    /// Whether the user has asked for the number of walks, so that a pass needs them all.
    pub(crate) needs_all_walks: bool,
}

impl<'a> Plan<'a> {
    pub(crate) fn new(search: Search<'a>) -> Self {
        Plan {
            search,
            backend: &Backend::Memory,
            may_prove: false,
            deepens: true,
            has_rounds: false,
            walks: Walks::mixed(0, DEFAULT_WALKS),
            selected: &[],
            fixed: Vec::new(),
            work: None,
            max_states: search.limits.max_states,
            needs_all_walks: false,
        }
    }

    /// Runs the [stages of a `Check`](stages::check). Only a backend other than the memory returns errors.
    pub(crate) fn check<'m>(
        mut self,
        describe: &mut Describe<'_, 'm>,
        open: Option<OpenCheck>,
    ) -> Result<(Description<'m>, Findings), SearchError> {
        let timeout = self.search.limits.timeout;
        let stopwatch = time::stopwatch(timeout);
        let mut models = Models::new(describe);
        self.walks.seed = open.map_or(0, |open| open.seed);
        let model = models.with(&[]);
        let budget = open.map(|open| Budget {
            spare: open.budget,
            timeout,
        });
        let simulator = model.schema().simulator.as_ref();
        let narrowing = budget.filter(|_| self.may_narrow(model));
        let open = budget.zip(OpenBound::of(model, &self.fixed));
        let requested_walks = simulator.map_or(0, |it| it.requested_walks());
        let omission = self.omission(model);
        let omission = omission.filter(|_| open.is_some() || requested_walks > 0);
        self.needs_all_walks = requested_walks > 0 && omission.is_none();
        if self.needs_all_walks {
            self.walks.count = requested_walks;
        }
        let stages = stages::check(
            open.filter(|_| omission.is_none()),
            narrowing,
            self.needs_all_walks,
        );
        let mut tasks = stages.iter().map(|stage| stage.task);
        if tasks.any(|task| matches!(task, Task::Enlarge { .. })) {
            self.work = simulator.map(|it| it.work());
        }
        let (model, mut findings) = self.run(&stages, models, &*stopwatch)?;
        if let Some((assurance, cause)) = findings.run.assurance.as_mut().zip(omission) {
            let restriction = format!("no larger searches or random walks {cause}");
            assurance.restrictions.push(restriction.into());
        }
        Ok((model, findings))
    }

    /// Returns the choice of the user that rules out larger searches and walks, if there is one.
    fn omission(&self, model: &Description<'_>) -> Option<&'static str> {
        if !matches!(self.backend, Backend::Memory) {
            return Some("on disk or with several workers");
        }
        // The prover gets all the time, so there is no budget to share.
        let only_proves = model.options.method == Method::Pairs && model.schema().prover.is_some();
        only_proves.then_some("with the method `pairs`")
    }

    /// Runs stages in memory.
    pub(crate) fn in_memory(&self, stages: &[Stage], describe: &mut Describe<'_, '_>) -> Findings {
        let stopwatch = time::stopwatch(self.search.limits.timeout);
        let result = self.run(stages, Models::new(describe), &*stopwatch);
        result.expect("errors in memory are part of the findings").1
    }

    /// Runs the [stages of a simulation](stages::simulation).
    pub(crate) fn simulate(&self, model: &Description<'_>) -> Findings {
        let stages = stages::simulation(model, self.search.limits.timeout);
        self.in_memory(&stages, &mut |_| model.with(|_| ()))
    }

    /// Runs the stages, and returns their findings with the model that those are about.
    pub(super) fn run<'m>(
        &self,
        stages: &[Stage],
        models: Models<'_, 'm>,
        stopwatch: &dyn Stopwatch,
    ) -> Result<(Description<'m>, Findings), SearchError> {
        let mut execution = Execution {
            plan: self,
            models,
            stopwatch,
            started: Instant::now(),
            worker: Some(Workers::one()),
            searched: None,
            walked: None,
            pace: Pace::Whole,
            largest: 0,
            unsearched: None,
            preemptions: None,
            has_sampled_unfinished: false,
            estimate: Duration::ZERO,
            is_cut_off: false,
            remaining_work: 1.0,
            estimated_work: 0.0,
            probed: Probed::default(),
            cuts: Vec::new(),
        };
        for stage in stages {
            execution.run(stage)?;
        }
        let mut findings = execution.take_findings();
        execution.report_unfinished(&mut findings);
        let model = execution.models.take(&findings.changes);
        // A sample has further omissions, once it is known to be complete.
        if !self.walks.is_sample {
            findings.conclude_omissions(&model);
        }
        findings.list_unchecked();
        findings.retract_conditional_verdicts();
        findings.add_cuts(execution.cuts);
        Ok((model, findings))
    }
}

/// Provides the model of a check under changed bounds. A model is reconfigured in place, so only one description exists
/// at a time.
pub(super) struct Models<'f, 'm> {
    describe: &'f mut Describe<'f, 'm>,
    current: Option<(Vec<Change>, Description<'m>)>,
    /// The audit of the models that were searched.
    diagnosis: Diagnosis,
}

impl<'f, 'm> Models<'f, 'm> {
    pub(super) fn new(describe: &'f mut Describe<'f, 'm>) -> Self {
        Models {
            describe,
            current: None,
            diagnosis: Diagnosis::default(),
        }
    }

    fn take(&mut self, changes: &[Change]) -> Description<'m> {
        let current = self.current.take().filter(|(known, _)| known == changes);
        current.map_or_else(|| (self.describe)(changes), |(_, model)| model)
    }

    fn with(&mut self, changes: &[Change]) -> &Description<'m> {
        let model = self.take(changes);
        &self.current.insert((changes.to_vec(), model)).1
    }

    /// Drops the current description, unless it has the bounds `kept`. Then waits for the other workers of a distributed
    /// search, and returns whether `condition` holds for any of them.
    ///
    /// The workers in one process share one model, whose bounds can change only while none of them has a description of
    /// it. So all must call this before any asks for other bounds.
    fn release(
        &mut self,
        kept: Option<&[Change]>,
        backend: &Backend,
        condition: bool,
    ) -> Result<bool, SearchError> {
        self.current
            .take_if(|(changes, _)| Some(changes.as_slice()) != kept);
        backend.any(condition)
    }

    /// Returns the model under whichever bounds it has, which saves building it again.
    fn any(&mut self) -> &Description<'m> {
        &self
            .current
            .get_or_insert_with(|| (Vec::new(), (self.describe)(&[])))
            .1
    }

    /// Returns a model that the audit must cover.
    fn audited(&mut self, changes: &[Change]) -> &Description<'m> {
        let model = self.take(changes);
        self.diagnosis.add(&model);
        &self.current.insert((changes.to_vec(), model)).1
    }
}

/// Returns the share of the work that a search or a proof has taken.
fn spent_share(total: Work, findings: &Findings) -> f64 {
    let partial = findings.run.partial_states();
    let states = findings.run.states + partial.unwrap_or(0);
    let steps = findings.proof().map_or(0, |proof| proof.steps);
    states as f64 / total.states as f64
        + steps as f64 * ITERATIONS_PER_STEP / total.proof_iterations as f64
}

/// The settings of the walks that one stage takes.
#[derive(Clone, Copy)]
struct Batch<'a> {
    search: Search<'a>,
    walks: Walks,
    /// The number of steps after which no further walk on live replicas counts.
    max_steps: Option<u64>,
    deadline: Option<Deadline<'a>>,
}

/// The kind of a stage's walks.
#[derive(Clone, Copy)]
enum Walker {
    States,
    /// Walks on live replicas, with the bound that a probe changes.
    Live(Option<Change>),
}

/// The state of a plan between its stages.
struct Execution<'a, 'f, 'm> {
    plan: &'a Plan<'a>,
    models: Models<'f, 'm>,
    stopwatch: &'a dyn Stopwatch,
    started: Instant,
    /// Counts this check among those that share the CPU time of the process.
    worker: Option<Workers>,
    /// The findings of the last accepted search. A larger search that is discarded leaves them unchanged.
    searched: Option<Findings>,
    /// The merged findings of all walks so far.
    walked: Option<Findings>,
    /// The pace of the current stage.
    pace: Pace,
    /// The largest value of the open bound that an optional search has covered.
    largest: u64,
    /// The next value of the open bound, unless it is known to add no state.
    unsearched: Option<Change>,
    /// The bound on preemptions of the last search, if the check has chosen one and that search is complete.
    preemptions: Option<u64>,
    /// Whether [`Task::SampleUnfinished`] has taken its walks.
    has_sampled_unfinished: bool,
    /// The expected duration of the search with the next value of the open bound.
    estimate: Duration,
    /// Whether the end of its stage has cut off a required search.
    is_cut_off: bool,
    /// The share of the plan's work that the searches and proofs have left.
    remaining_work: f64,
    /// The share of that work that the next value of the open bound is expected to take.
    estimated_work: f64,
    probed: Probed,
    /// The parts of the default extent that a limit has cut short.
    cuts: Vec<String>,
}

impl<'a> Execution<'a, '_, '_> {
    /// Runs a stage, unless the findings so far make it unnecessary.
    fn run(&mut self, stage: &Stage) -> Result<(), SearchError> {
        self.pace = stage.pace;
        let all = || self.searched.iter().chain(&self.walked);
        let has_ended = all().any(|findings| self.has_ended(findings));
        let has_violation = all().any(Findings::has_violation);
        let may_search = !has_ended && !has_violation;
        let may_widen = may_search && self.searched.as_ref().is_none_or(|it| it.run.complete);
        let may_walk = !has_ended && (!has_violation || self.plan.walks.keeps_going);
        let deadline = self.deadline(stage.end);
        if stage.pace == Pace::Spare
            && (!self.cuts.is_empty() || deadline.is_some_and(Deadline::has_passed))
        {
            return Ok(());
        }
        match stage.task {
            Task::Decide(change) if may_widen => self.require(change, usize::MAX, deadline)?,
            Task::Attempt => self.require(None, narrowing::MAX_STATES, deadline)?,
            Task::Narrow if may_search => self.narrow(deadline)?,
            Task::Resume if may_search && self.has_used_extent() => {
                self.unsearched.take_if(|(bound, _)| *bound == PREEMPTIONS);
                self.has_sampled_unfinished = false;
                self.require(None, usize::MAX, deadline)?;
            }
            Task::Probe => self.probe_by_search(may_search, deadline)?,
            Task::Enlarge { bound, is_thorough } if self.preemptions.is_none() => {
                self.unsearched = bound.after(self.largest);
                if may_widen {
                    self.enlarge(bound, is_thorough, deadline)?;
                }
            }
            Task::SampleUnfinished if may_widen || may_search && self.has_used_extent() => {
                self.sample_unfinished(deadline)
            }
            Task::WalkStates if may_walk && stages::needs_state_walks(self.models.any()) => {
                self.walk(self.batch(deadline), Walker::States)
            }
            Task::WalkLive { .. } if self.models.any().schema().live_simulator().is_none() => {}
            // A search without walks has nothing to report about them.
            Task::WalkLive { .. } if self.plan.walks.count == 0 && self.searched.is_some() => {}
            Task::WalkLive { .. } if has_ended => {
                self.cut(Some(Stop::States), "the check before its walks");
            }
            Task::WalkLive { .. } if stage.pace == Pace::Spare && self.has_all_walks() => {}
            Task::WalkLive { min_time } if may_walk => {
                // A required search can run past the end of this stage, and the walks must still get their minimum
                // time.
                let end = stage
                    .end
                    .map(|end| end.max(self.stopwatch.elapsed() + min_time));
                let deadline = self.deadline(end);
                // Walks that are counted after a search keep all of the time.
                let is_counted = stage.end.is_none() && self.searched.is_some();
                let own = if is_counted {
                    deadline
                } else {
                    self.before_probe(deadline)
                };
                self.walk(self.batch(own), Walker::Live(None));
                self.probe_by_walks(self.batch(deadline));
            }
            Task::Audit => self.audit()?,
            _ => {}
        }
        Ok(())
    }

    /// Returns the earlier of a stage's end and the user's timeout.
    fn deadline(&self, end: Option<Duration>) -> Option<Deadline<'a>> {
        let time = end
            .into_iter()
            .chain(self.plan.search.limits.timeout)
            .min()?;
        let stopwatch = self.stopwatch;
        Some(Deadline { stopwatch, time })
    }

    /// Returns the default extent, if it ends the current stage.
    fn work(&self) -> Option<Work> {
        self.plan.work.filter(|_| self.pace == Pace::Work)
    }

    /// Returns whether the default extent, and no limit of the user, has ended the required search.
    fn has_used_extent(&self) -> bool {
        let stop = self.searched.as_ref().and_then(|it| it.run.stop);
        self.is_cut_off && stop == Some(Stop::States)
    }

    fn has_all_walks(&self) -> bool {
        let walked = self.walked.as_ref();
        walked.is_some_and(|it| it.walks() == self.plan.walks.count)
    }

    /// Returns whether only the audit may follow: after an error, an interrupt, or the state limit of a round.
    fn has_ended(&self, findings: &Findings) -> bool {
        let limits = self.plan.search.limits;
        // A partial search under a larger bound leaves no `stop`, so its number of states shows whether it hit the
        // limit.
        let partial = findings.run.partial_states();
        let is_limited = findings.run.stop == Some(Stop::States) && !self.is_cut_off
            || partial
                .zip(limits.max_states)
                .is_some_and(|(states, max)| states >= max);
        findings.is_aborted() || self.plan.has_rounds && limits.max_states.is_some() && is_limited
    }

    /// Runs a search of at most `max_states` states, whose result counts even if it does not finish.
    fn require(
        &mut self,
        change: Option<Change>,
        max_states: usize,
        deadline: Option<Deadline<'a>>,
    ) -> Result<(), SearchError> {
        let mut limits = self.plan.search.limits.clone();
        let work = self.work();
        let max_states = work.map_or(max_states, |work| work.states.min(max_states));
        let is_own_limit = max_states < limits.state_limit();
        if is_own_limit {
            limits.max_states = Some(max_states);
        }
        let findings = self.decide(change, &limits, deadline, work)?;
        let has_used_work = findings.run.stop == Some(Stop::States) && is_own_limit;
        self.is_cut_off = has_used_work || deadline.is_some_and(Deadline::has_passed);
        self.cut_partial_search(&findings);
        self.accept(findings);
        Ok(())
    }

    /// Returns the limits of a search that a pass does not need.
    fn optional_limits(&self) -> Limits {
        let limits = self.plan.search.limits;
        Limits {
            // Reaching the limit of a round makes the caller repeat the check, which an optional search must not cause.
            max_states: self.plan.max_states,
            // The user has not asked for these searches, so they have a memory limit in any case.
            memory: limits
                .memory
                .or_else(|| Some(Limits::default_memory(DEFAULT_MEMORY))),
            ..limits.clone()
        }
    }

    /// Runs [`Task::Enlarge`].
    fn enlarge(
        &mut self,
        bound: OpenBound,
        is_thorough: bool,
        deadline: Option<Deadline<'a>>,
    ) -> Result<(), SearchError> {
        let limits = self.optional_limits();
        for value in bound.required.max(self.largest) + 1..=bound.max {
            let change = (bound.name, value);
            // The work that the default extent has left for this search, if it includes it.
            let has_work = self.remaining_work > self.estimated_work;
            let due = self.plan.work.filter(|_| has_work);
            let due = due.map(|work| work.share(self.remaining_work));
            let work = self.work().and(due);
            if self.pace == Pace::Work && work.is_none() {
                break;
            }
            // A search that a pass needs is worth trying even if it is not expected to finish.
            let min_time = work.map_or(self.estimate, |_| Duration::ZERO);
            if deadline.is_some_and(|deadline| deadline.remaining() <= min_time) {
                self.report_shortage(Some(Stop::Time), change);
                self.cut_larger_search(Some(Stop::Time), change, 0, due);
                break;
            }
            let larger = self.decide(Some(change), &limits, deadline, work)?;
            let is_final = larger.is_final();
            // An unfinished search is discarded, so that the check still holds under the smaller bound.
            if !is_final && !larger.run.complete {
                self.report_shortage(larger.run.stop, change);
                self.cut_larger_search(larger.run.stop, change, larger.run.states, due);
                break;
            }
            let is_saturated = self.searched.as_ref().map(Findings::size) == Some(larger.size());
            if !is_final && is_saturated && !is_thorough {
                self.unsearched = None;
                break;
            }
            if due.is_some() {
                self.cut_partial_search(&larger);
            }
            self.largest = value;
            self.unsearched = bound.after(value);
            self.accept(larger);
            if is_final {
                break;
            }
        }
        Ok(())
    }

    /// Adds a restriction if a limit that depends on the machine has prevented a search beyond the default extent.
    fn report_shortage(&mut self, stop: Option<Stop>, (bound, value): Change) {
        let shortage = match stop {
            _ if self.pace != Pace::Spare => return,
            Some(Stop::Time) => Restriction::NoTime { bound, value },
            Some(Stop::Memory) => Restriction::NoMemory { bound, value },
            _ => return,
        };
        let searched = self.searched.as_mut();
        if let Some(assurance) = searched.and_then(|it| it.run.assurance.as_mut()) {
            assurance.restrictions.push(shortage);
        }
    }

    /// Runs a [`Decision`], and estimates the cost of the one with the next value of the open bound.
    fn decide(
        &mut self,
        change: Option<Change>,
        limits: &Limits,
        deadline: Option<Deadline<'_>>,
        work: Option<Work>,
    ) -> Result<Findings, SearchError> {
        let max_states = work.map(|work| work.states.min(limits.state_limit()));
        let limits = &Limits {
            max_states: max_states.or(limits.max_states),
            ..limits.clone()
        };
        // Only a plan with deadlines needs estimates, and reading the CPU time costs more than a small search.
        let now = || deadline.map_or(Duration::ZERO, |_| self.stopwatch.elapsed());
        let started = now();
        // A proof that has failed would fail under a larger bound too.
        let previous = self.searched.as_ref().filter(|_| change.is_some());
        let decision = Decision {
            plan: self.plan,
            search: Search {
                limits,
                deadline,
                ..self.plan.search
            },
            backend: self.plan.backend,
            stopwatch: self.stopwatch,
            changes: Vec::from_iter(change),
            work,
            may_prove: self.plan.may_prove && previous.is_none_or(|it| it.proof().is_some()),
        };
        let findings = decision.run_in_both_orders(&mut self.models)?;
        // Half the expected time: a search that may just finish is worth starting.
        let growth = previous.map_or(1.0, |it| findings.size() as f64 / it.size() as f64 / 2.0);
        self.estimate = time::share(now().saturating_sub(started), growth);
        if let Some(total) = self.plan.work {
            let spent = spent_share(total, &findings);
            self.remaining_work -= spent;
            self.estimated_work = spent * growth;
        }
        Ok(findings)
    }

    /// Replaces the findings of the last search.
    fn accept(&mut self, mut findings: Findings) {
        // After a violation or a limit, the report still names the largest search that has passed.
        let earlier = self.searched.take().and_then(|it| it.exhausted);
        findings.exhausted = Extent::of(&findings).or(earlier);
        self.searched = Some(findings);
    }

    /// Returns the walks of the current stage.
    fn batch(&self, deadline: Option<Deadline<'a>>) -> Batch<'a> {
        Batch {
            search: self.plan.search,
            walks: self.plan.walks,
            max_steps: self.work().map(|work| work.walk_steps),
            deadline,
        }
    }

    /// Takes walks on the model with these bounds changed.
    fn take_walks(&mut self, batch: Batch<'_>, walker: Walker, changes: &[Change]) -> Findings {
        let model = self.models.with(changes);
        let mut walks = batch.walks;
        walks.depth = walks.depth.saturating_add(model.schema().scripted_steps());
        if let (Walker::States, Some(depth)) = (walker, model.schema().depth) {
            walks.depth = walks.depth.min(depth);
        }
        let plan = Plan {
            search: batch.search,
            walks,
            fixed: self.plan.fixed.clone(),
            ..*self.plan
        };
        let change = match walker {
            Walker::Live(change) => change,
            Walker::States => None,
        };
        let simulation = Simulation {
            plan: &plan,
            stopwatch: self.stopwatch,
            deadline: batch.deadline,
            is_alone: self.searched.is_none() && change.is_none(),
            change,
            max_steps: batch.max_steps,
        };
        let walk = || match walker {
            Walker::Live(_) => simulation.walk_live(model),
            // Only the description of a simulation is guarded already.
            Walker::States if model.guard.is_none() => simulation.walk_states(&model.guarded()),
            Walker::States => simulation.walk_states(model),
        };
        catch_mistake(walk)
            .unwrap_or_else(|error| Findings::invalid(model, plan.search.job, &error))
    }

    /// Takes walks on the user's model, and adds their findings to those of the earlier ones.
    fn walk(&mut self, batch: Batch<'_>, walker: Walker) {
        let mut findings = self.take_walks(batch, walker, &[]);
        self.cut_walks(&findings, batch);
        match self.walked.take().filter(|_| findings.error().is_none()) {
            // These walks have begun with the earlier ones, and may not have got as far.
            Some(earlier) if self.pace == Pace::Spare => {
                if !findings.is_final() && findings.walks() <= earlier.walks() {
                    findings = earlier;
                }
            }
            Some(earlier) => findings.merge(earlier),
            None => {}
        }
        self.walked = Some(findings);
    }

    fn audit(&mut self) -> Result<(), SearchError> {
        let findings = self.take_findings();
        // The audit has its own stopwatch.
        self.worker = None;
        let mut diagnosis = std::mem::take(&mut self.models.diagnosis);
        let max_depth = self.plan.search.max_depth;
        let is_too_deep = max_depth.is_some_and(|max| findings.run.depth >= max);
        // A search under a larger bound can find a violation before it is given up, and no limit is then to blame.
        let is_deeper_violation = findings.has_violation() && !findings.changes.is_empty();
        if !findings.run.complete
            && (findings.run.stop.is_some() || is_too_deep)
            && !is_deeper_violation
        {
            // This asks for a hint about the growth of the search.
            diagnosis.unfinished = Some(findings.run.bounds.clone());
        }
        self.models
            .release(Some(&findings.changes), self.plan.backend, false)?;
        let model = self.models.with(&findings.changes);
        diagnosis.is_required =
            findings.run.complete && !findings.has_violation() && self.cuts.is_empty();
        self.searched = Some(apply_diagnosis(diagnosis, model, self.plan, findings)?);
        Ok(())
    }

    /// Returns the findings of all stages so far.
    fn take_findings(&mut self) -> Findings {
        let mut findings = self.join_findings();
        self.report_probe(&mut findings);
        findings
    }

    /// Joins the findings of the searches and the walks.
    fn join_findings(&mut self) -> Findings {
        let Some(mut walked) = self.walked.take() else {
            return self.searched.take().expect("a plan has a search or walks");
        };
        let mut findings = match self.searched.take() {
            Some(mut searched) if walked.error().is_none() => {
                if let (Some(Stop::Time), Some(sampled)) =
                    (walked.run.stop, &mut walked.run.sampled)
                    && self.cuts.is_empty()
                {
                    let count = self.plan.walks.count;
                    sampled
                        .restrictions
                        .push(Restriction::UnfinishedWalks { count });
                }
                // The walks are meant to use up the time, which does not make the search incomplete.
                walked.run.stop.take_if(|stop| *stop != Stop::Interrupt);
                searched.merge(walked);
                searched
            }
            searched => {
                walked.exhausted = searched.and_then(|it| it.exhausted);
                walked
            }
        };
        findings.run.seconds = self.started.elapsed().as_secs_f64();
        findings
    }
}
