//! Eventual consistency of counters and sets.
//!
//! `docs/spec/consistency.md` has the definition: each read must have a *view*, a set of updates that explains its result.
//! A single pass over each key checks the rules that need no choice of views. It reaches an update at its invocation and
//! a read at its completion. A search then decides the rest, within a budget.

mod budget;
mod counter;
mod set;
#[cfg(test)]
mod tests;

use std::iter;

use concord_search::readable::sorted_by_key;
use indexmap::IndexMap;

use self::budget::Budget;
use super::convergence::FinalReads;
use super::visibility;
use super::{History, Limits, LogError, Model, Operation, Outcome, Report, Stop, Violation};

/// The number of operations between two checks of the limits.
const LIMITS_INTERVAL: usize = 1024;
/// The [reserve](Budget::reserve) of a check of eventual consistency.
const RESERVE: usize = 1 << 23;
/// The reserve of the check that precedes the search for a linearization.
const SMALL_RESERVE: usize = 1 << 16;
/// The name of the search for views in reports.
pub(super) const EXACT_SEARCH: &str = "the exact search";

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

    /// Treats no read as final unless it is [marked](Operation::mark_final), even if no read is marked. A key then
    /// needs no final read.
    pub fn only_marked_final(mut self, enabled: bool) -> Self {
        self.only_marked_final = enabled;
        self
    }

    pub(super) fn has_sessions(self) -> bool {
        self.read_your_writes || self.monotonic_reads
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
    /// Whether this read sees the updates that succeeded before it began, and the views of the reads that did.
    is_fresh: bool,
    /// Whether this read is explicitly marked final, which asserts that updates with unknown outcomes were decided
    /// before it.
    is_settled: bool,
    /// The index of the process, if a session guarantee is checked and the operation succeeded without overlapping the
    /// previous operation of that session. Session guarantees define no order for other operations.
    session: Option<usize>,
    /// Orders the steps of one session. Their indices do not, if an update is invoked at the instant at which an earlier
    /// read of its session completes: it then has the lower index, since other reads of that instant may see it.
    rank: usize,
    /// Whether this is such an update.
    is_deferred: bool,
    /// The index of the next step of the session.
    next: Option<usize>,
}

impl<A> Step<'_, A> {
    /// Returns whether this step comes after `other` in one session.
    fn follows(&self, other: &Self) -> bool {
        self.session.is_some() && self.session == other.session && self.rank > other.rank
    }
}

/// The relation of two operations of one process, if the second is invoked at the instant at which the first completes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Ties {
    Ordered,
    Concurrent,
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

/// An eventual consistency checker for the operations on one key.
trait Pass<'a>: Clone {
    type Action;

    /// Returns the checker for an object with the history's initial value.
    fn new(history: &'a History) -> Result<Self, LogError>;

    /// Converts an operation to this data type's action. The result of a read is parsed only if the read succeeded.
    fn parse(operation: &'a Operation) -> Result<Self::Action, String>;

    fn is_read(action: &Self::Action) -> bool;

    /// Checks the last operation in `steps` against the earlier ones, which were already processed.
    fn advance(
        &mut self,
        steps: &[Step<'a, Self::Action>],
        options: Eventual,
    ) -> Result<(), Anomaly>;

    /// Makes the later operations of a session see its update `steps[update]`. It is called under read-your-writes, after
    /// [`Pass::advance`] has processed that update and all earlier steps of the session.
    fn add_own_update(&mut self, steps: &[Step<'a, Self::Action>], update: usize, session: usize);

    /// Searches for the views of the reads, after all `steps` have passed. Returns the index of a read that has none.
    fn search(
        &self,
        steps: &[Step<'a, Self::Action>],
        options: Eventual,
        budget: &mut Budget<'_>,
    ) -> Result<Option<(usize, Anomaly)>, Stop>;
}

impl History {
    /// Checks that an object is eventually consistent: each read returns the effect of some of the updates, and a final
    /// read includes every update that succeeded or that an earlier read saw.
    ///
    /// Reads that are [marked](Operation::mark_final) are final, unless they overlap an update of their key. If none is
    /// marked, the last read of each process and key is final if it began after all updates had ended. Such reads may
    /// disagree about an update with an unknown outcome, which can take effect between them.
    /// The check is inconclusive if an updated key has no final read, unless [`Eventual::only_marked_final`] is set.
    ///
    /// # Errors
    ///
    /// If the history is empty, or if an operation or the initial value does not fit the model.
    pub fn check_eventual(
        &self,
        model: Model,
        options: Eventual,
        limits: &Limits,
    ) -> Result<Report, LogError> {
        self.check_readings(options.has_sessions(), limits, &|history, limits| {
            let finals = FinalReads::new(history, options.only_marked_final);
            let mut report = history.eventual_report(model, options, &finals, limits)?;
            if !options.only_marked_final {
                report.require_final_reads();
            }
            Ok(report)
        })
    }

    /// Checks eventual consistency of a valid history.
    pub(super) fn eventual_report(
        &self,
        model: Model,
        options: Eventual,
        finals: &FinalReads,
        limits: &Limits,
    ) -> Result<Report, LogError> {
        let budget = Budget::new(limits, RESERVE).until_timeout();
        match model {
            Model::Counter => check::<counter::Counter>(self, model, options, finals, budget),
            Model::Set => check::<set::Set<'_>>(self, model, options, finals, budget),
            Model::Register | Model::Kv => {
                visibility::check_eventual(self, model, options, finals, limits)
            }
        }
    }

    /// Returns a violation of the rules that linearizability implies and that take little time: both session guarantees
    /// hold, and every read is fresh. Final reads need not agree, since an unknown update may take effect between them.
    /// Errors and limits are left to the search for a linearization.
    pub(super) fn refute_linearizability(
        &self,
        model: Model,
        limits: &Limits,
    ) -> Option<Violation> {
        match model {
            Model::Counter => refute::<counter::Counter>(self, true, limits),
            Model::Set => refute::<set::Set<'_>>(self, false, limits),
            Model::Register | Model::Kv => None,
        }
    }
}

fn check<'a, P: Pass<'a>>(
    history: &'a History,
    model: Model,
    options: Eventual,
    finals: &FinalReads,
    mut budget: Budget<'_>,
) -> Result<Report, LogError> {
    let pass = P::new(history)?;
    let mut result = Ok(None);
    let mut unfinished = 0;
    let mut constraining = 0;
    let mut overlapping = 0;
    for indices in &finals.keys {
        let mut steps = steps::<P>(history, indices, &finals.is_final)?;
        if options.has_sessions() {
            overlapping += link_sessions(&mut steps, Ties::Ordered);
        }
        constraining += steps.iter().filter(|step| step.is_read).count();
        if let Ok(None) = result {
            result = first_violation(pass.clone(), &steps, options, true, &mut budget);
            unfinished += usize::from(std::mem::take(&mut budget.is_exceeded));
        }
    }
    let is_partial = unfinished > 0 && matches!(result, Ok(None));
    let mut report = Report::new(history, model.name(), &options.name(), constraining, result);
    report.counts.partitions = finals.keys.len();
    report.counts.states = budget.meter.states;
    report.convergence = Some(finals.convergence);
    report.omit_from_sessions(overlapping);
    if is_partial {
        report.set_unfinished_keys(EXACT_SEARCH, unfinished);
    }
    Ok(report)
}

/// Implements [`History::refute_linearizability`], with or without the search for views.
fn refute<'a, P: Pass<'a>>(
    history: &'a History,
    searches: bool,
    limits: &Limits,
) -> Option<Violation> {
    let options = Eventual::new().read_your_writes(true).monotonic_reads(true);
    let mut budget = Budget::new(limits, SMALL_RESERVE);
    let pass = P::new(history).ok()?;
    let is_final = vec![false; history.operations().len()];
    FinalReads::new(history, true)
        .keys
        .iter()
        .find_map(|indices| {
            let mut steps = steps::<P>(history, indices, &is_final).ok()?;
            link_sessions(&mut steps, Ties::Concurrent);
            steps
                .iter_mut()
                .for_each(|step| step.is_fresh = step.is_read);
            first_violation(pass.clone(), &steps, options, searches, &mut budget).ok()?
        })
}

/// Converts the operations on one key, and drops those that constrain nothing.
fn steps<'a, P: Pass<'a>>(
    history: &'a History,
    indices: &[usize],
    is_final: &[bool],
) -> Result<Vec<Step<'a, P::Action>>, LogError> {
    let mut steps = Vec::with_capacity(indices.len());
    for &index in indices {
        let operation = &history.operations()[index];
        if operation.outcome == Outcome::Fail {
            continue;
        }
        let action = P::parse(operation).map_err(|why| operation.error(why))?;
        let is_read = P::is_read(&action);
        if is_read && operation.outcome != Outcome::Ok {
            continue;
        }
        steps.push(Step {
            operation,
            action,
            is_read,
            is_final: is_final[index],
            is_fresh: is_final[index],
            is_settled: is_read && operation.is_final,
            session: None,
            // The order of the records decides between operations with equal times.
            rank: index,
            is_deferred: false,
            next: None,
        });
    }
    Ok(steps)
}

/// Assigns the successful steps to the sessions of their processes. Returns the number of those that are left out,
/// because they overlap the previous step of their session.
fn link_sessions<A>(steps: &mut [Step<'_, A>], ties: Ties) -> usize {
    /// The indices of a session's latest step, and of the step that the pass reaches last.
    struct Session {
        last: usize,
        furthest: usize,
    }
    let mut order = Vec::new();
    for (at, step) in steps.iter().enumerate() {
        if let Some(end) = step.operation.deadline() {
            order.push((step.operation.invoked.position, end, step.rank, at));
        }
    }
    order.sort_unstable();
    let mut sessions = IndexMap::<&str, Session, foldhash::fast::RandomState>::default();
    let mut overlapping = 0;
    for (rank, (start, _, _, at)) in order.into_iter().enumerate() {
        let entry = sessions.entry(&steps[at].operation.process);
        let number = entry.index();
        let session = entry.or_insert(Session {
            last: at,
            furthest: at,
        });
        if session.last != at {
            let end = steps[session.last].operation.end();
            if start < end || start == end && ties == Ties::Concurrent {
                overlapping += 1;
                continue;
            }
            steps[session.last].next = Some(at);
        }
        steps[at].session = Some(number);
        steps[at].rank = rank;
        steps[at].is_deferred = at < session.furthest;
        session.last = at;
        session.furthest = session.furthest.max(at);
    }
    overlapping
}

fn first_violation<'a, P: Pass<'a>>(
    mut pass: P,
    steps: &[Step<'a, P::Action>],
    options: Eventual,
    searches: bool,
    budget: &mut Budget<'_>,
) -> Result<Option<Violation>, Stop> {
    for index in 0..steps.len() {
        if index % LIMITS_INTERVAL == 0 {
            budget.meter.check()?;
        }
        if let Err(mut anomaly) = pass.advance(&steps[..=index], options) {
            // The read before a deferred update may be impossible on its own, which only the search would find.
            anomaly.minimal &= !anomaly.causes.iter().any(|at| steps[*at].is_deferred);
            return Ok(Some(violation(steps, index, anomaly)));
        }
        if let Some(session) = steps[index].session
            && options.read_your_writes
            && !steps[index].is_deferred
        {
            // The deferred updates that follow this step have been waiting for it.
            let deferred = |at: &usize| steps[*at].next.filter(|next| *next < index);
            for update in iter::successors(Some(index), deferred).filter(|at| !steps[*at].is_read) {
                pass.add_own_update(&steps[..=index], update, session);
            }
        }
    }
    if !searches {
        return Ok(None);
    }
    let found = pass.search(steps, options, budget)?;
    Ok(found.map(|(culprit, anomaly)| violation(steps, culprit, anomaly)))
}

fn violation<A>(steps: &[Step<'_, A>], culprit: usize, anomaly: Anomaly) -> Violation {
    let order = |index: &usize| {
        let step = &steps[*index];
        // A deferred update may be invoked at the same time as the read before it.
        let rank = step.is_deferred.then_some(step.rank);
        (step.operation.invoked.position, rank, *index)
    };
    let indices = sorted_by_key(anomaly.causes.into_iter().chain([culprit]), order);
    Violation {
        message: anomaly.message,
        key: steps[culprit].operation.key.clone(),
        culprit: indices.partition_point(|other| order(other) < order(&culprit)),
        operations: Vec::from_iter(indices.iter().map(|at| steps[*at].operation.clone())),
        minimal: anomaly.minimal,
        pattern: None,
        chain: Vec::new(),
    }
}
