//! Eventual consistency of counters and sets.
//!
//! A read sees any subset of the updates that were invoked before it completed and did not fail. A final read sees every
//! successful update, and agrees with the other final reads. No order is searched: each key is checked in one pass, which
//! reaches an update at its invocation and a read at its completion.

mod counter;
mod set;
mod sums;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

use super::convergence::FinalReads;
use super::visibility;
use super::{History, Limits, LogError, Model, Operation, Outcome, Report, Stop, Violation};
use crate::readable::sorted_by_key;
use crate::search::limits::Clock;

/// The number of operations between two checks of the limits.
const LIMITS_INTERVAL: usize = 1024;

/// The options of [`History::check_eventual`]. All are off by default.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[must_use]
pub struct Eventual {
    pub(super) read_your_writes: bool,
    pub(super) monotonic_reads: bool,
    pub(super) only_marked_final: bool,
}

impl Eventual {
    /// Returns the default options.
    pub fn new() -> Self {
        Self::default()
    }

    /// Sets whether an operation must see the earlier successful updates of its own process.
    pub fn read_your_writes(mut self, required: bool) -> Self {
        self.read_your_writes = required;
        self
    }

    /// Sets whether a read must see the updates that the earlier reads of its process saw.
    pub fn monotonic_reads(mut self, required: bool) -> Self {
        self.monotonic_reads = required;
        self
    }

    /// Treats no read as final unless it is [marked](Operation::mark_final), even if no read is marked.
    pub fn only_marked_final(mut self, enabled: bool) -> Self {
        self.only_marked_final = enabled;
        self
    }

    pub(super) fn name(self) -> String {
        let parts = [
            (true, "eventual"),
            (self.read_your_writes, "read-your-writes"),
            (self.monotonic_reads, "monotonic-reads"),
        ];
        let names = parts.iter().filter(|(on, _)| *on).map(|(_, name)| *name);
        Vec::from_iter(names).join("+")
    }
}

/// An operation that succeeded, or an update with an unknown outcome.
struct Step<'a, A> {
    operation: &'a Operation,
    action: A,
    is_read: bool,
    is_final: bool,
    /// Whether this read is explicitly marked final, which asserts that updates with unknown outcomes were decided
    /// before it.
    is_settled: bool,
    /// The index of the process, if the operation succeeded and follows the previous operation of that session. Session
    /// guarantees define no order for other operations.
    session: Option<usize>,
}

/// A violation of eventual consistency, which refers to operations by their index in one key's history.
struct Anomaly {
    message: String,
    /// The indices of the operations that contradict the offending read.
    causes: Vec<usize>,
    minimal: bool,
}

impl Anomaly {
    fn new(message: String, causes: impl IntoIterator<Item = usize>) -> Self {
        Anomaly {
            message,
            causes: causes.into_iter().collect(),
            minimal: true,
        }
    }
}

/// A single-pass eventual consistency checker for the operations on one key.
trait Pass<'a>: Default {
    type Action;

    /// Converts an operation to this data type's action. The result of a read is parsed only if the read succeeded.
    fn parse(operation: &'a Operation) -> Result<Self::Action, String>;

    fn is_read(action: &Self::Action) -> bool;

    /// Checks the last operation in `steps` against the earlier ones, which were already processed.
    fn advance(
        &mut self,
        steps: &[Step<'a, Self::Action>],
        options: Eventual,
    ) -> Result<(), Anomaly>;
}

impl History {
    /// Checks that a counter or a set is eventually consistent, in time O(n log n) for a history of size n.
    ///
    /// Reads that are [marked](Operation::mark_final) are final, unless they overlap an update of their key. If none is
    /// marked, the last read of each process and key is final if it began after all updates had ended. Such reads may
    /// disagree about an update with an unknown outcome, which can take effect between them.
    /// [`Report::convergence`] tells whether there were any final reads.
    ///
    /// # Errors
    ///
    /// If the model is not a counter or a set, the history is empty, or an operation does not belong to the model.
    pub fn check_eventual(
        &self,
        model: Model,
        options: Eventual,
        limits: &Limits,
    ) -> Result<Report, LogError> {
        self.validate()?;
        let report = match model {
            Model::Counter => check::<counter::Counter>(self, model, options, limits),
            Model::Set => check::<set::Set<'_>>(self, model, options, limits),
            Model::Register | Model::Kv => visibility::check_eventual(self, model, options, limits),
        };
        self.without_gaps(report?, options.read_your_writes || options.monotonic_reads)
    }
}

fn check<'a, P: Pass<'a>>(
    history: &'a History,
    model: Model,
    options: Eventual,
    limits: &Limits,
) -> Result<Report, LogError> {
    let clock = Clock::start(limits);
    let operations = history.operations();
    let finals = FinalReads::new(history, options.only_marked_final);
    let step = |&index: &usize| {
        let operation = &operations[index];
        let action = P::parse(operation).map_err(|why| operation.error(why))?;
        let is_read = P::is_read(&action);
        Ok(Step {
            operation,
            action,
            is_read,
            is_final: finals.is_final[index],
            is_settled: is_read && operation.is_final,
            session: None,
        })
    };
    let keys = finals.keys.iter().map(|key| key.iter().map(step).collect());
    let keys: Vec<Vec<_>> = keys.collect::<Result<_, LogError>>()?;
    let reads = keys.iter().flatten().filter(|step| step.is_read);
    let constraining = reads
        .filter(|step| step.operation.outcome == Outcome::Ok)
        .count();
    let mut result = Ok(None);
    for mut steps in keys {
        if let Ok(None) = result {
            prepare(&mut steps);
            result = first_violation::<P>(&steps, options, &clock);
        }
    }
    let mut report = Report::new(history, model.name(), &options.name(), constraining, result);
    report.counts.partitions = finals.keys.len();
    report.convergence = Some(finals.convergence);
    Ok(report)
}

/// Drops the operations that constrain nothing, and assigns sessions.
fn prepare<A>(steps: &mut Vec<Step<'_, A>>) {
    steps.retain(|step| match step.operation.outcome {
        Outcome::Ok => true,
        Outcome::Info => !step.is_read,
        Outcome::Fail => false,
    });
    let mut sessions =
        HashMap::<&str, (usize, Option<u64>), foldhash::fast::RandomState>::default();
    for step in steps {
        let operation = step.operation;
        let start = Some(operation.invoked.position);
        let next = sessions.len();
        let (index, deadline) = sessions.entry(&operation.process).or_insert((next, None));
        if operation.outcome == Outcome::Ok && *deadline < start {
            *deadline = operation.deadline();
            step.session = Some(*index);
        }
    }
}

fn first_violation<'a, P: Pass<'a>>(
    steps: &[Step<'a, P::Action>],
    options: Eventual,
    clock: &Clock<'_>,
) -> Result<Option<Violation>, Stop> {
    let mut pass = P::default();
    for index in 0..steps.len() {
        if index % LIMITS_INTERVAL == 0 {
            clock.stop_growing().map_or(Ok(()), Err)?;
        }
        let Err(anomaly) = pass.advance(&steps[..=index], options) else {
            continue;
        };
        let order = |index: &usize| (steps[*index].operation.invoked.position, *index);
        let indices = sorted_by_key(anomaly.causes.into_iter().chain([index]), order);
        return Ok(Some(Violation {
            message: anomaly.message,
            key: steps[index].operation.key.clone(),
            culprit: indices.partition_point(|other| order(other) < order(&index)),
            operations: Vec::from_iter(indices.iter().map(|at| steps[*at].operation.clone())),
            minimal: anomaly.minimal,
            pattern: None,
            chain: Vec::new(),
        }));
    }
    Ok(None)
}
