//! Proves the properties of a cluster by an inductive invariant over pairs of facts, without listing its states.
//!
//! `docs/internals/pairs.md` has the argument. A proof runs on its own thread and table, because it may give a node
//! inputs that no execution has, on which the node may fail or hang.

pub mod defects;
mod fairness;
mod goals;
mod invariant;
mod pause;
mod stage;
mod system;
mod tuples;
mod verify;

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::mpsc::{Receiver, RecvTimeoutError, Sender, channel};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use concord_checker::Check;
use concord_checker::cluster::ClusterBounds;
use concord_checker::extension::CheckExtension as _;
use concord_search::containment::{STACK_BYTES, inherit};
use concord_search::limits::Limits;
use concord_search::model::{Bounds, Checkable as _};
use concord_search::omission::Omission;
use concord_search::proof::{Attempt, Proof, Prover};
use concord_search::restriction::Restriction;
use concord_search::simulator::Activity;

use self::pause::Pause;
use self::system::System;
pub use self::verify::NOT_INDUCTIVE;
use crate::activity::replies;
use crate::cluster::{Adapter, Call};
use crate::diagnostics::Diagnostics;
use crate::properties::Features;
use crate::properties::table::Property;
use crate::table::Table;
use crate::{Error, Model};

/// The numeric bounds of a cluster that the proof models. All others must be 0.
const SUPPORTED: [&str; 10] = [
    "replicas",
    "clients",
    "calls",
    "crashes",
    "data_losses",
    "losses",
    "duplicates",
    "partitions",
    "timer_messages",
    "preemptions",
];
/// The number of steps that the audit repeats in any case. It adds one for every [`AUDITED_ONE_IN`] steps.
const MIN_AUDITED: usize = 1_000;
const AUDITED_ONE_IN: usize = 200;

/// The reason why there is no proof. It says nothing about the properties.
type Unproved = String;

/// Adds the pair invariant to the check of a node.
#[must_use]
pub(crate) fn with_prover(
    check: Check<Model>,
    diagnostics: &Arc<Diagnostics>,
    features: &Features,
) -> Check<Model> {
    let shared = Arc::new(Shared {
        diagnostics: Arc::clone(diagnostics),
        features: features.clone(),
        current: Mutex::default(),
        activity: Mutex::default(),
        defect: defects::current(),
    });
    check.prover(move |model| {
        Arc::new(Pairs {
            shared: Arc::clone(&shared),
            adapter: model.protocol.clone(),
            bounds: model.bounds.clone(),
            named_bounds: model.bounds(),
        })
    })
}

/// The part of a prover that outlasts a change of bounds.
struct Shared {
    diagnostics: Arc<Diagnostics>,
    features: Features,
    /// The latest attempt. A check under a time limit runs in rounds, which continue it.
    current: Mutex<Option<Current>>,
    /// The facts of the latest proof. Its steps include those of every execution.
    activity: Mutex<Activity>,
    /// The defect that a test has injected into the thread that built the check.
    defect: Option<defects::Defect>,
}

/// The prover of a cluster under fixed bounds.
struct Pairs {
    shared: Arc<Shared>,
    adapter: Adapter,
    bounds: ClusterBounds<Adapter>,
    named_bounds: Bounds,
}

/// Everything on which the result of an attempt depends, apart from the node and its scenario.
#[derive(PartialEq)]
struct Problem {
    bounds: Bounds,
    reverses_ids: bool,
    clients: Vec<(usize, Vec<Call>)>,
    properties: Vec<&'static str>,
    max_iterations: u64,
}

struct Current {
    problem: Problem,
    attempt: Attempt,
    /// The thread of a paused attempt. It ends once this is dropped, unless a handler hangs.
    worker: Option<Worker>,
}

struct Worker {
    deadlines: Sender<Instant>,
    /// Receives a message once the nodes have started, and disconnects when the thread ends.
    signals: Receiver<()>,
    thread: JoinHandle<Result<Verified, Unproved>>,
}

/// A verified invariant whose steps are yet to be audited.
struct Verified {
    table: Arc<Table>,
    proof: Proof,
}

impl Pairs {
    fn current(&self) -> MutexGuard<'_, Option<Current>> {
        (self.shared.current.lock()).unwrap_or_else(PoisonError::into_inner)
    }

    fn proved_activity(&self) -> MutexGuard<'_, Activity> {
        (self.shared.activity.lock()).unwrap_or_else(PoisonError::into_inner)
    }

    /// Starts the thread of an attempt, and waits for the nodes' start, which every execution has.
    fn spawn(&self, properties: &[&'static str], max_iterations: u64) -> Result<Worker, Unproved> {
        let mut bounds = self.named_bounds.iter();
        let unsupported = bounds
            .find(|(name, value)| value.as_u64() > Some(0) && !SUPPORTED.contains(&name.as_str()));
        if let Some((name, _)) = unsupported {
            return Err(format!("it does not support the bound `{name}`"));
        }
        if self.adapter.has_connections {
            return Err("it does not support connections".to_owned());
        }
        let goals = goals::named(properties, &self.adapter.scenario, &self.shared.features)?;
        let table = (self.shared.diagnostics.new_table)().map_err(|error| first_line(&error))?;
        let adapter = Adapter {
            table: Arc::clone(&table),
            ..self.adapter.clone()
        };
        let system = System::new(adapter, self.bounds.clone())?;
        let (deadlines, granted) = channel();
        let (started, signals) = channel();
        let defect = defects::current();
        let work = move || {
            let pause = Pause::new(granted, max_iterations);
            let prove = || defects::with(defect, || prove(system, &goals, &pause, &started));
            // The table unwinds after an error of the node.
            let proof = catch_unwind(AssertUnwindSafe(prove)).unwrap_or_else(|panic| {
                Err(first_line(
                    &table.error().unwrap_or_else(|| resume_unwind(panic)),
                ))
            })?;
            Ok(Verified { table, proof })
        };
        let thread = thread::Builder::new()
            .stack_size(STACK_BYTES)
            .spawn(inherit(work));
        let thread = thread.map_err(|error| format!("cannot start a thread: {error}"))?;
        // A thread that has already ended is joined later.
        let _ = signals.recv();
        Ok(Worker {
            deadlines,
            signals,
            thread,
        })
    }

    fn audit(&self, verified: Verified, limits: &Limits) -> Result<Attempt, Unproved> {
        let Verified { table, mut proof } = verified;
        proof.steps = table.memo().reactions.len();
        let activity = table.activity();
        // Only a search can tell whether such a step is reachable.
        if let Some(Omission { message, .. }) = replies::omission(&activity) {
            return Err(format!("on inputs that may be impossible, {message}"));
        }
        *self.proved_activity() = activity;
        let mut restrictions = self.adapter.scenario.proof_restrictions();
        restrictions.extend(table.id_restriction());
        let sample = MIN_AUDITED + proof.steps / AUDITED_ONE_IN;
        let diagnostics = self.shared.diagnostics.of_table(table, sample);
        let audit = diagnostics.run_audit(limits);
        proof.audited_steps = audit.map_err(|error| first_line(&error))?.repeated;
        let crashes = self.bounds.faults.crashes > 0;
        restrictions.extend(crashes.then_some(Restriction::AtomicWrites));
        Ok(Attempt::Proved(proof, restrictions))
    }
}

impl Prover for Pairs {
    fn advance(
        &self,
        properties: &[&'static str],
        total: Duration,
        max_iterations: u64,
        limits: &Limits,
    ) -> Attempt {
        let clients = self.bounds.clients.iter();
        let problem = Problem {
            bounds: self.named_bounds.clone(),
            reverses_ids: self.adapter.reverses_ids,
            clients: Vec::from_iter(clients.map(|client| (client.node, client.calls.clone()))),
            properties: properties.to_vec(),
            max_iterations,
        };
        let mut current = self.current();
        current.take_if(|current| current.problem != problem);
        let current = current.get_or_insert_with(|| {
            let spawn = || self.spawn(properties, max_iterations);
            let (attempt, worker) = match defects::with(self.shared.defect, spawn) {
                Ok(worker) => (Attempt::Paused(Duration::ZERO), Some(worker)),
                Err(why) => (Attempt::Failed(why), None),
            };
            Current {
                problem,
                attempt,
                worker,
            }
        });
        if let Attempt::Paused(spent) = current.attempt
            && spent < total
            && let Some(worker) = current.worker.take()
        {
            let slice = total - spent;
            let _ = worker.deadlines.send(Instant::now() + slice);
            if worker.signals.recv_timeout(slice) == Err(RecvTimeoutError::Timeout) {
                current.worker = Some(worker);
                current.attempt = Attempt::Paused(total);
            } else {
                let verified = (worker.thread.join()).unwrap_or_else(|panic| resume_unwind(panic));
                let attempt = verified.and_then(|verified| self.audit(verified, limits));
                current.attempt = attempt.unwrap_or_else(Attempt::Failed);
            }
        }
        current.attempt.clone()
    }

    fn activity(&self) -> Activity {
        self.proved_activity().clone()
    }

    fn abandon(&self, why: &str) {
        if let Some(current) = &mut *self.current() {
            current.attempt = Attempt::Failed(why.to_owned());
            current.worker = None;
        }
    }
}

/// Computes the invariant, checks the goals on it, and verifies it.
fn prove(
    mut system: System,
    goals: &[Property],
    pause: &Pause,
    started: &Sender<()>,
) -> Result<Proof, Unproved> {
    (0..system.nodes()).try_for_each(|node| system.starts(node).map(drop))?;
    let _ = started.send(());
    let invariant = invariant::compute(&mut system, pause, &mut |system, stage, pairs| {
        goals::check(goals, system, stage, pairs, pause)
    })?;
    verify::verify(&mut system, &invariant, pause)?;

    let mut proof = Proof::default();
    proof.local_states = system.states.iter().map(|it| it.count_ones(..)).sum();
    proof.unbounded = vec!["losses", "duplicates", "partitions"];
    // An invariant over views also depends on the number of nodes that are down.
    let is_counted = invariant.keys().any(|stage| stage.crashes > 0)
        || goals.iter().any(|goal| !goal.kind().is_liveness());
    if system.bounds.faults.crashes > 0 && !is_counted {
        proof.unbounded.push("crashes");
    }
    Ok(proof)
}

fn first_line(error: &Error) -> Unproved {
    let text = error.to_string();
    let line = text.lines().next().unwrap_or_default();
    let line = line.strip_prefix("no verdict: ").unwrap_or(line);
    format!("on inputs that may be impossible, {line}")
}
