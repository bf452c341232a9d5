//! A whole run: search, verdicts, counterexamples.

use crate::checker::{Checkable, Goal, Kind, Tabling};
use crate::counterexample::format::{Counterexample, Origin};
use crate::counterexample::path::Path;
use crate::engine::report::{CORRECT, FairKinds, PropertyVerdict, Reference, Run, Verdict};
use crate::model::plan::{CompiledProperties, Expectation, Plan};
use crate::search::backend::{Backend, SearchError};
use crate::search::bfs::{Explored, Setting, explore};
use crate::search::disk::{self, Disk, Identity, Replayed};
use crate::search::distributed::{self, Process};
use crate::search::frontier::Frontier;
use crate::search::limits::{Clock, Limits, Observer, Stop};
use crate::search::liveness::{self, Answer, Lasso, Liveness};
use crate::search::pool::ThreadPool;
use crate::search::values::Values;

/// What a run gave.
#[derive(Clone, Debug)]
pub struct Outcome {
    pub run: Run,
    /// A counterexample for each violated property.
    pub counterexamples: Vec<Counterexample>,
    /// The limit that ended the run, if one did.
    pub stop: Option<Stop>,
}

/// The run to make.
#[derive(Clone, Copy, Debug)]
pub struct Job<'a> {
    /// Name of the model, `system/model`.
    pub model: &'a str,
    /// The variant that the model is, with the names of the properties it must violate; none for the
    /// correct model.
    pub variant: Option<(&'a str, &'a [&'a str])>,
}

impl<'a> Job<'a> {
    pub(crate) fn origin(self) -> Origin<'a> {
        Origin {
            model: self.model,
            variant: self.variant.map_or(CORRECT, |(name, _)| name),
        }
    }
}

/// What a search found of a model.
pub(crate) struct Found {
    pub(crate) explored: Explored,
    /// Of each claim, in the order of the model.
    pub(crate) claims: Vec<Finding>,
    pub(crate) seconds: f64,
    peak_bytes: usize,
}

/// What is known of a claim, and the path that violates it if it is about liveness.
pub(crate) struct Finding {
    pub(crate) verdict: Verdict,
    lasso: Option<Trail>,
}

/// A path by numbers: that of its initial state, then those of its steps.
#[derive(Clone)]
pub(crate) struct Trail {
    pub(crate) numbers: Vec<u32>,
    /// Index of the step where its cycle starts, if it ends with one.
    pub(crate) cycle_start: Option<usize>,
}

impl Found {
    /// The path that violates a claim or reaches a `sometimes`.
    pub(crate) fn trail(&self, claim: usize) -> Option<Trail> {
        let Some(state) = self.explored.found[claim] else {
            return self.claims[claim].lasso.clone();
        };
        let steps = self.explored.ancestry.path_to(state).into_iter();
        Some(Trail {
            numbers: steps.map(|(step, _)| step).collect(),
            cycle_start: None,
        })
    }

    /// The run as reports have it, but for its properties.
    pub(crate) fn run<M: Checkable>(
        &self,
        plan: &Plan<'_, M>,
        origin: &Origin<'_>,
        threads: usize,
    ) -> Run {
        let explored = &self.explored;
        Run {
            depth: explored.depth(),
            complete: explored.complete && explored.stop.is_none(),
            peak_bytes: self.peak_bytes,
            ..Run::counted(
                plan,
                origin,
                threads,
                explored.states(),
                &explored.actions,
                self.seconds,
            )
        }
    }
}

impl Run {
    /// A run of so many states and actions of each kind, of which nothing else is known.
    pub(crate) fn counted<M: Checkable>(
        plan: &Plan<'_, M>,
        origin: &Origin<'_>,
        threads: usize,
        states: usize,
        actions: &[u64],
        seconds: f64,
    ) -> Self {
        let kinds = plan.kinds.iter().map(|kind| (*kind).to_owned());
        Run {
            system: origin.system().to_owned(),
            model: origin.model.to_owned(),
            variant: origin.variant.to_owned(),
            bounds: plan.model.bounds(),
            strategy: "bfs".to_owned(),
            threads,
            states,
            transitions: actions.iter().sum(),
            depth: 0,
            complete: false,
            seconds,
            states_per_second: (states as f64 / seconds.max(1e-6)) as u64,
            peak_bytes: 0,
            actions: kinds.zip(actions.iter().copied()).collect(),
            properties: Vec::new(),
        }
    }
}

/// Checks every claim of `model`.
///
/// It takes the model at its word. [`Check`](crate::Check) also finds steps that differ from call to
/// call, shows the way to a panic, and leaves open what holds only because of the boundary.
pub fn check<M: Checkable>(
    model: &M,
    job: Job<'_>,
    limits: &Limits,
    observer: &dyn Observer,
) -> Outcome {
    check_with(&Plan::new(model), job, limits, &Backend::Memory, observer).expect(IN_MEMORY)
}

/// Why a search in memory is expected to give a result.
pub(crate) const IN_MEMORY: &str = "a search in the memory of one process does not fail";

/// As [`check()`], with the same result, for a space beyond [`Limits::memory`] or a run that is to resume.
/// [`Limits::max_states`] ends it before the round that would exceed them.
///
/// # Errors
///
/// If the files cannot be opened, or are the checkpoint of another search. A disk that fills up is a limit, and no error.
pub fn check_on_disk<M: Checkable>(
    model: &M,
    job: Job<'_>,
    limits: &Limits,
    disk: &Disk,
    observer: &dyn Observer,
) -> Result<Outcome, SearchError> {
    check_with(
        &Plan::new(model),
        job,
        limits,
        &Backend::Disk(disk.clone()),
        observer,
    )
}

/// As [`check()`], with the same result, together with other processes that make the same call. A limit that one of them
/// reaches ends all.
///
/// # Errors
///
/// If a process is lost or makes another search, or a checkpoint cannot be used. Later searches of all then fail, too.
pub fn check_distributed<M: Checkable>(
    model: &M,
    job: Job<'_>,
    limits: &Limits,
    process: &Process,
    observer: &dyn Observer,
) -> Result<Outcome, SearchError> {
    check_with(
        &Plan::new(model),
        job,
        limits,
        &Backend::Distributed(process.clone()),
        observer,
    )
}

/// Any of them.
pub(crate) fn check_with<M: Checkable>(
    plan: &Plan<'_, M>,
    job: Job<'_>,
    limits: &Limits,
    backend: &Backend,
    observer: &dyn Observer,
) -> Result<Outcome, SearchError> {
    let enough = enough(plan, job);
    let origin = job.origin();
    let found = search(plan, &origin, &enough, limits, backend, observer)?;
    let mut properties = Vec::new();
    let mut counterexamples = Vec::new();
    for (index, (claim, finding)) in plan.claims.iter().zip(&found.claims).enumerate() {
        let is_violated = finding.verdict == Verdict::Violated;
        let trail = is_violated.then(|| found.trail(index)).flatten();
        let counterexample = trail.map(|trail| {
            let path = Path::along(plan, trail.numbers);
            Counterexample::new(plan, &origin, index, &path, trail.cycle_start)
        });
        properties.push(PropertyVerdict {
            name: claim.name.to_owned(),
            kind: claim.goal.kind(),
            fairness: FairKinds::of(&claim.goal, claim.fairness),
            verdict: finding.verdict,
            expected: expected(claim.name, claim.goal.kind(), job),
            counterexample: counterexample.as_ref().map(|counterexample| Reference {
                length: counterexample.steps.len(),
                file: None,
            }),
        });
        counterexamples.extend(counterexample);
    }
    Ok(Outcome {
        run: Run {
            properties,
            ..found.run(plan, &origin, limits.threads)
        },
        counterexamples,
        stop: found.explored.stop,
    })
}

/// Searches until every claim is settled, or the claims in `enough` are violated, or a limit is reached.
pub(crate) fn search<M: Checkable>(
    plan: &Plan<'_, M>,
    origin: &Origin<'_>,
    enough: &[usize],
    limits: &Limits,
    backend: &Backend,
    observer: &dyn Observer,
) -> Result<Found, SearchError> {
    let limits = &Limits {
        memory: limits
            .memory
            .or(matches!(backend, Backend::Disk(_)).then_some(Disk::DEFAULT_MEMORY)),
        ..limits.clone()
    };
    let clock = Clock::start(limits);
    ThreadPool::run(limits.threads, observer, |pool, observer| {
        let setting = Setting {
            compiled: &plan.compiled,
            enough,
            limits,
            clock: &clock,
            observer,
            pool,
        };
        let questions = questions(plan);
        let answered = |explored: Explored| (lassos(&explored, &questions, &clock, pool), explored);
        let (lassos, mut explored) = match backend {
            Backend::Memory => answered(explore(
                &mut *frontier_of(plan, pool, plan.has_liveness),
                &setting,
                None,
            )),
            Backend::Disk(disk) => {
                let identity = Identity::of(plan, origin);
                answered(disk::explore(
                    &mut Replayed::new(plan, pool),
                    &setting,
                    disk,
                    &identity,
                )?)
            }
            Backend::Distributed(process) => {
                let identity = Identity::of(plan, origin);
                distributed::search(
                    &mut Replayed::new(plan, pool),
                    &setting,
                    &questions,
                    process,
                    identity,
                )?
            }
        };
        let mut lassos = lassos.into_iter();
        let claims = (0..plan.claims.len())
            .map(|claim| judge(&plan.compiled, &mut explored, claim, &mut lassos))
            .collect();
        Ok(Found {
            explored,
            claims,
            seconds: clock.elapsed().as_secs_f64(),
            peak_bytes: clock.memory().peak_bytes,
        })
    })
}

/// The claims whose violation ends the run of a variant. None if a liveness violation is awaited,
/// which needs the whole graph.
fn enough<M: Checkable>(plan: &Plan<'_, M>, job: Job<'_>) -> Vec<usize> {
    let Some((variant, violates)) = job.variant else {
        return Vec::new();
    };
    let find = |name: &&str| {
        let claim = plan.claims.iter().position(|claim| claim.name == *name);
        let claim = claim
            .unwrap_or_else(|| panic!("{variant} must violate {name}, which it does not claim"));
        let is_sometimes = matches!(plan.claims[claim].goal, Goal::Sometimes(_));
        assert!(
            !is_sometimes,
            "{variant} must violate {name}, a `sometimes`: no path can"
        );
        claim
    };
    let claims: Vec<usize> = violates.iter().map(find).collect();
    let is_safety = |claim: &usize| matches!(plan.claims[*claim].goal, Goal::Always(_));
    if claims.iter().all(is_safety) {
        claims
    } else {
        Vec::new()
    }
}

/// What has to be found of a claim.
pub(crate) fn expected(name: &str, kind: Kind, job: Job<'_>) -> Option<Verdict> {
    match (job.variant, kind) {
        (Some((_, violates)), _) => violates.contains(&name).then_some(Verdict::Violated),
        (None, Kind::Sometimes) => Some(Verdict::Reached),
        (None, _) => Some(Verdict::Holds),
    }
}

/// The states of a model in the form that suits it. If `needs_targets`, the search is told where every
/// step leads, not only the new ones.
pub(crate) fn frontier_of<'a, M: Checkable>(
    plan: &'a Plan<'_, M>,
    pool: ThreadPool,
    needs_targets: bool,
) -> Box<dyn Frontier + 'a> {
    match plan.model.tabling(plan.wanted(pool)) {
        Some(Tabling(memo)) => Box::new(memo),
        None => Box::new(Values::new(plan, pool, needs_targets)),
    }
}

/// What is found for each liveness claim, in their order.
fn lassos(
    explored: &Explored,
    questions: &[Liveness<'_>],
    clock: &Clock<'_>,
    pool: ThreadPool,
) -> Vec<Answer> {
    // What a limit cut short may still hold a violation. It is looked for only where the result is the
    // same at every run and nobody waits for the end.
    if explored.edges.is_none() || (!explored.complete && explored.stop != Some(Stop::States)) {
        return Vec::new();
    }
    liveness::violations(explored, questions, clock, pool)
}

fn questions<'a, M: Checkable>(plan: &'a Plan<'_, M>) -> Vec<Liveness<'a>> {
    let claims = plan.compiled.claims.iter().zip(&plan.claims);
    let questions = claims.filter_map(|(compiled, claim)| match compiled {
        Expectation::LeadsTo(..) | Expectation::Stays(_) => Some(Liveness {
            compiled: *compiled,
            fairness: claim.fairness,
            kinds: &plan.kinds,
        }),
        Expectation::Always(_) | Expectation::Sometimes(_) => None,
    });
    questions.collect()
}

fn judge(
    compiled: &CompiledProperties,
    explored: &mut Explored,
    claim: usize,
    lassos: &mut impl Iterator<Item = Answer>,
) -> Finding {
    let mut lasso = None;
    let verdict = match (compiled.claims[claim], explored.found[claim]) {
        (Expectation::Always(_), None) => settled(explored, Verdict::Holds),
        (Expectation::Always(_), Some(_)) => Verdict::Violated,
        (Expectation::Sometimes(_), None) => settled(explored, Verdict::Unreached),
        (Expectation::Sometimes(_), Some(_)) => Verdict::Reached,
        (Expectation::LeadsTo(..) | Expectation::Stays(_), _) => match lassos.next() {
            None => Verdict::Unknown,
            Some(Ok(None)) => settled(explored, Verdict::Holds),
            Some(Ok(Some(found))) => {
                lasso = Some(Trail::around(found));
                Verdict::Violated
            }
            Some(Err(stop)) => {
                explored.stop = Some(stop);
                Verdict::Unknown
            }
        },
    };
    Finding { verdict, lasso }
}

/// A verdict that needs the whole space.
fn settled(explored: &Explored, verdict: Verdict) -> Verdict {
    match explored.complete {
        true => verdict,
        false => Verdict::Unknown,
    }
}

impl Trail {
    fn around(lasso: Lasso) -> Self {
        let is_cyclic = !lasso.cycle.is_empty();
        let cycle_start = is_cyclic.then(|| lasso.stem.len() - 1);
        let stem = lasso.stem.into_iter().map(|(step, _)| step);
        Trail {
            numbers: stem.chain(lasso.cycle).collect(),
            cycle_start,
        }
    }
}
