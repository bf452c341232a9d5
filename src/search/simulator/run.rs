//! Drives one execution: by the scheduler, by a script, or fairly until it has settled.

use std::time::{Duration, Instant};

use rand::{RngExt as _, SeedableRng as _};

use super::{
    Effect, Event, EventKind, Execution, Failure, Log, Matching, NONDETERMINISM, Profile, Purpose,
    Random, Scheduler, Scope, Setup, Simulator,
};
use crate::invalid::{catch_mistake, refuse};

/// The number of steps up to which the expensive checks follow every step. Later, the intervals grow.
const DENSE_CHECKS: usize = 16;

/// The duration from which the replays of a walk matter to a timeout.
const SLOW_WALK: Duration = Duration::from_millis(200);

/// The data that replays an execution.
#[derive(Clone, PartialEq)]
pub struct Script {
    pub nodes: u8,
    /// The value of [`Setup::seed`].
    pub seed: u32,
    pub events: Vec<Event>,
}

impl Script {
    pub(crate) fn with_events(&self, events: &[Event]) -> Self {
        Script {
            events: events.to_vec(),
            ..*self
        }
    }
}

/// A simulator with its scope.
pub struct System<'a> {
    pub(super) simulator: &'a dyn Simulator,
    pub scope: Scope,
    pub profile: Profile,
}

/// An execution with its events so far.
pub struct Run<E: ?Sized = dyn Execution> {
    pub script: Script,
    pub execution: Box<E>,
}

/// A run that the scheduler has drawn.
#[derive(Clone)]
pub struct Walk {
    pub script: Script,
    pub log: Log,
    /// The witness of each of the log's failures.
    pub witnesses: Vec<Witness>,
    /// Why the system could not be checked any further, if that has ended a walk with witnesses.
    pub error: Option<String>,
    /// The wall time that the walk has taken, which predicts that of a replay.
    pub duration: Duration,
    /// Whether the fair steps have reached their maximum.
    is_cut_off: bool,
    /// Whether the script lacks the last steps of the log.
    is_truncated: bool,
}

impl Walk {
    /// Returns this walk without the fair steps after a witness of a liveness property.
    #[must_use]
    pub fn until(&self, witness: &Witness) -> Walk {
        let mut walk = self.clone();
        if witness.is_liveness {
            let fraction = witness.steps as f64 / self.script.events.len().max(1) as f64;
            walk.duration = self.duration.mul_f64(fraction);
            walk.script.events.truncate(witness.steps);
        }
        walk
    }

    /// Returns whether the replays of this walk matter to a timeout.
    #[must_use]
    pub fn is_slow(&self) -> bool {
        self.duration >= SLOW_WALK
    }

    /// Keeps the first steps that a replay is expected to take within this time.
    pub fn truncate(&mut self, time: Duration) {
        if self.is_slow() && time < self.duration {
            let steps = self.script.events.len() as f64 * time.div_duration_f64(self.duration);
            self.script.events.truncate(steps as usize);
            self.duration = time;
            self.is_truncated = true;
        }
    }

    /// Returns the script that shows a witness's failure without any shrinking.
    #[must_use]
    pub fn script_of(&self, witness: &Witness) -> Script {
        if witness.is_liveness && !self.is_cut_off {
            return self.script.clone();
        }
        let mut script = self
            .script
            .with_events(&self.script.events[..witness.steps]);
        if witness.is_liveness {
            script.events.push(Event::new(EventKind::Settle, 0));
        }
        script
    }
}

/// The prefix of a walk that leads to a failure.
#[derive(Clone)]
pub struct Witness {
    pub failure: Failure,
    pub(crate) steps: usize,
    /// Whether the failure shows only at the end of a fair schedule after these steps.
    pub is_liveness: bool,
}

/// The settings of a walk.
#[derive(Clone, Copy)]
pub struct Walker<'a> {
    pub seed: u64,
    /// The number of steps before the faults stop, unless the scheduler draws it.
    pub steps: Option<usize>,
    /// The maximum number of fair steps afterwards.
    pub settle_steps: usize,
    /// Whether a walk continues after it has violated an invariant.
    pub keeps_going: bool,
    /// Returns whether to abandon the walk.
    pub is_cancelled: &'a (dyn Fn() -> bool + Sync),
}

impl<'a> System<'a> {
    /// Creates the system that a simulator runs in this scope.
    pub fn new(simulator: &'a dyn Simulator, scope: Scope) -> Self {
        System {
            profile: simulator.profile(&scope),
            simulator,
            scope,
        }
    }

    /// Starts the nodes of a script, without taking its events.
    pub fn start(&self, script: &Script, purpose: Purpose) -> Run {
        let setup = Setup {
            scope: &self.scope,
            nodes: script.nodes,
            seed: script.seed,
            purpose,
        };
        Run::new(script, self.simulator.start(setup))
    }

    /// Draws the walk with this number, and lets it settle. Returns `None` if it was cancelled before it had a
    /// witness.
    pub fn walk(&self, walker: Walker<'_>, number: u64) -> Option<Walk> {
        let nodes = self.profile.nodes.clone();
        let mut scheduler = Scheduler::new(walker.seed, number, nodes, walker.steps);
        let empty = Script {
            nodes: scheduler.nodes,
            seed: scheduler.random().random(),
            events: Vec::new(),
        };
        let mut run = self.start(&empty, Purpose::Walk);
        let mut watch = Watch {
            walker,
            witnesses: Vec::new(),
            next_check: 0,
        };
        let started = Instant::now();
        let result = catch_mistake(|| self.drive(&mut run, &mut scheduler, &mut watch));
        let is_cut_off = matches!(result, Ok(End::CutOff(_)));
        let error = match result {
            Ok(End::Abandoned) if watch.witnesses.is_empty() && (walker.is_cancelled)() => {
                return None;
            }
            Ok(_) => None,
            Err(error) if watch.witnesses.is_empty() => refuse(error),
            Err(error) => Some(error.to_string()),
        };
        Some(Walk {
            log: run.execution.log().clone(),
            script: run.script,
            witnesses: watch.witnesses,
            error,
            duration: started.elapsed(),
            is_cut_off,
            is_truncated: false,
        })
    }

    /// Takes the steps of a walk, and checks its properties.
    fn drive(&self, run: &mut Run, scheduler: &mut Scheduler, watch: &mut Watch<'_>) -> End {
        let walker = watch.walker;
        let mut candidates = Vec::new();
        let mut length = 0;
        while watch.continues(run) && length < scheduler.steps {
            candidates.clear();
            run.execution.candidates(&mut candidates);
            let Some(candidate) = scheduler.pick(&candidates) else {
                break;
            };
            let event = run.execution.draw(&candidate, scheduler);
            // Listing the operations may have failed, which the event must repeat.
            if run.execution.log().has_ended {
                run.script.events.push(event);
                break;
            }
            let effect = run.take(event, Matching::Exact);
            assert!(effect != Effect::Disabled, "a drawn event is enabled");
            scheduler.observe(&candidate, effect);
            // An operation pays for its deliveries, or the runs that postpone them would get most of the time.
            length += match (candidate.kind, walker.steps) {
                (EventKind::Apply, None) => usize::from(scheduler.nodes),
                (EventKind::Receive, None) => 0,
                _ => 1,
            };
        }
        let steps = run.script.events.len();
        run.execution.check(false);
        let end = run.settle(walker.settle_steps, &mut |run| watch.continues(run));
        if (walker.is_cancelled)() {
            watch.note(run, run.script.events.len(), false);
            return End::Abandoned;
        }
        run.execution.check(true);
        watch.note(run, run.script.events.len(), false);
        run.check_liveness(end);
        watch.note(run, steps, true);
        end
    }

    /// Lets the simulator [confirm](Simulator::confirm) the failure of a script.
    pub fn confirm(&self, script: &Script) {
        self.simulator.confirm(&|| {
            let mut run = self.start(script, Purpose::Walk);
            for event in &script.events {
                run.take(event.clone(), Matching::Exact);
            }
            run.settle(self.profile.settle_steps, &mut |_| true) == End::Settled
        });
    }

    /// Replays a walk. Returns the number of the first step whose outputs differ, if there is one, with an explanation.
    pub fn first_difference(&self, walk: &Walk) -> Option<(usize, String)> {
        let mut run = self.start(&walk.script, Purpose::Walk);
        let step = repeat(&mut run, walk)?;
        let explanation = run.execution.explain_difference(&walk.log, step);
        Some((
            step,
            explanation.unwrap_or_else(|| NONDETERMINISM.to_owned()),
        ))
    }
}

/// Takes the events of a walk, and returns the number of the first step whose outputs differ, if there is one.
fn repeat(run: &mut Run, walk: &Walk) -> Option<usize> {
    for (number, event) in (1..).zip(&walk.script.events) {
        // A failure may show earlier than in the walk, whose checks were deferred.
        if run.execution.log().has_ended {
            break;
        }
        if run.take(event.clone(), Matching::Exact) == Effect::Disabled {
            return run.difference(&walk.log).or(Some(number));
        }
    }
    if !walk.is_truncated {
        run.execution.boot();
    }
    run.execution.check(true);
    let differs = !walk.is_truncated && run.execution.log().has_ended != walk.log.has_ended;
    run.difference(&walk.log)
        .or(differs.then_some(run.script.events.len()))
}

/// Follows the failures of a walk.
struct Watch<'a> {
    walker: Walker<'a>,
    witnesses: Vec<Witness>,
    next_check: usize,
}

impl Watch<'_> {
    /// Runs the checks that are due, and returns whether the walk goes on.
    fn continues(&mut self, run: &mut Run) -> bool {
        let steps = run.script.events.len();
        if steps >= self.next_check {
            run.execution.check(false);
            self.next_check = if steps < DENSE_CHECKS {
                steps + 1
            } else {
                steps * 3 / 2
            };
        }
        self.note(run, steps, false);
        !run.execution.log().has_ended
            && (self.walker.keeps_going || self.witnesses.is_empty())
            && !(self.walker.is_cancelled)()
    }

    fn note(&mut self, run: &Run, steps: usize, is_liveness: bool) {
        let new = &run.execution.log().failures[self.witnesses.len()..];
        self.witnesses.extend(new.iter().map(|failure| Witness {
            failure: failure.clone(),
            steps,
            is_liveness,
        }));
    }
}

/// The way in which a fair schedule has ended.
#[derive(Clone, Copy, PartialEq)]
pub enum End {
    /// The system has settled, or cannot move.
    Settled,
    /// The system has not settled in this many steps.
    CutOff(usize),
    Abandoned,
}

impl<E: Execution + ?Sized> Run<E> {
    /// Starts a run with the settings of `script`, but without its events.
    pub fn new(script: &Script, execution: Box<E>) -> Self {
        let script = script.with_events(&[]);
        Run { script, execution }
    }

    /// Takes an event, and appends it to the script if it is enabled.
    pub fn take(&mut self, mut event: Event, matching: Matching) -> Effect {
        if event.kind != EventKind::Clock {
            self.execution.boot();
        }
        let is_valid = event.node.max(event.peer) < self.script.nodes;
        if !is_valid || event.kind == EventKind::Settle || self.execution.log().has_ended {
            return Effect::Disabled;
        }
        let effect = self.execution.take(&mut event, matching);
        if effect != Effect::Disabled {
            self.script.events.push(event);
        }
        effect
    }

    /// Takes fair steps while `continues` holds: as many as the pending messages need, and `limit` more. A system
    /// that then [seems settled](Execution::seems_settled) goes on until it has settled, or shows that it has not.
    pub fn settle(&mut self, limit: usize, continues: &mut dyn FnMut(&mut Self) -> bool) -> End {
        self.execution.boot();
        let mut random = Random::seed_from_u64(0);
        let limit = limit.saturating_add(self.execution.backlog());
        let mut steps = 0;
        loop {
            if !continues(self) || self.execution.log().has_ended {
                return End::Abandoned;
            }
            let Some(event) = self.execution.fair_event(&mut random) else {
                return End::Settled;
            };
            if steps >= limit && !self.execution.seems_settled() {
                return End::CutOff(limit);
            }
            let effect = self.take(event, Matching::Exact);
            assert!(effect != Effect::Disabled, "a fair event is enabled");
            steps += 1;
        }
    }

    /// Checks the liveness properties, unless the run has ended or was abandoned.
    pub fn check_liveness(&mut self, end: End) {
        match end {
            _ if self.execution.log().has_ended => {}
            End::Settled => self.execution.check_liveness(&self.script, None),
            End::CutOff(steps) => self.execution.check_liveness(&self.script, Some(steps)),
            End::Abandoned => {}
        }
    }

    fn difference(&self, log: &Log) -> Option<usize> {
        let mut pairs = self.execution.log().outputs.iter().zip(&log.outputs);
        let (one, other) = pairs.find(|(one, other)| one != other)?;
        Some(one.0.min(other.0) as usize)
    }
}
