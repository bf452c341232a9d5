//! Checks that a linearization can also keep the order of each sequential process's operations.
//!
//! Real time implies that order, unless a process invokes an operation at the instant at which its previous one
//! completes, as is common with a clock of milliseconds. The main search takes such *tied* operations for concurrent,
//! because its prunings are valid only for an order of intervals. A second search therefore follows it.

use concord_search::readable::sorted_by_key;
use foldhash::{HashMap, HashSet};

use super::minimize::Reducer;
use super::product::Product;
use super::program_order::{self, Answer};
use super::view::{Entry, View};
use super::{MINIMIZATION, Meter};
use crate::history::operation::ANONYMOUS;
use crate::history::{Operation, Sequential, Stop, Violation};

/// The operations that the searches of one history may examine: a constant, plus a number per operation of each key
/// with a tie. Examining one takes some tens of nanoseconds.
const BUDGET: (usize, usize) = (1 << 24, 256);
/// The budget of the search across keys. It is divided by their number, because a state has a part for each.
const JOINT_BUDGET: usize = 1 << 22;
/// The memory for finding the ties, which happens without a check of the limits.
const BYTES_PER_OPERATION: usize = 128;

/// The previous successful operation of the process, for each operation that is tied with it. Operations are identified
/// by their indices in the history.
pub(super) type Ties = HashMap<usize, usize>;

/// The searches that ran out of their budgets.
#[derive(Default)]
pub(super) struct Unfinished {
    pub(super) keys: usize,
    pub(super) across_keys: bool,
}

/// Searches a history whose keys are linearizable in real time for a violation of the order of a process.
pub(super) fn find_violation<S: Sequential>(
    spec: &S,
    views: &[View<'_>],
    meter: &mut Meter<'_>,
    unfinished: &mut Unfinished,
) -> Result<Option<Violation>, Stop> {
    let Some(first) = views.first() else {
        return Ok(None);
    };
    meter.reserve(BYTES_PER_OPERATION * first.operations.len())?;
    let whole = first.with(views.iter().flat_map(|view| view.entries.iter().copied()));
    let mut all_ties = ties(&whole, &HashSet::default());
    if all_ties.is_empty() {
        return Ok(None);
    }
    let concurrent = concurrent_processes(&whole);
    all_ties.retain(|later, _| !concurrent.contains(&*whole.operations[*later].process));
    let mut budget = meter.work_limit(BUDGET.0);
    for view in views {
        let ties = ties(view, &concurrent);
        if ties.is_empty() {
            continue;
        }
        budget = budget.saturating_add(BUDGET.1 * view.entries.len());
        match program_order::search(spec, view, &ties, &mut budget, meter)? {
            Answer::Linearizable => {}
            Answer::Undecided => unfinished.keys += 1,
            Answer::Refused(suspect) => {
                return Ok(Some(explain(spec, view, &ties, suspect, meter)));
            }
        }
    }
    if views.len() == 1 {
        return Ok(None);
    }

    let product = Product::new(spec, entangled(&whole, &all_ties));
    if product.keys() == 0 {
        return Ok(None);
    }
    let entries = whole.entries.iter().copied();
    let entries = entries.filter(|entry| product.has(&whole.operations[entry.operation]));
    let joint = whole.with(sorted_by_key(entries, |entry| entry.start).into_iter());
    let ties = ties(&joint, &concurrent);
    let mut budget = JOINT_BUDGET / product.keys();
    match program_order::search(&product, &joint, &ties, &mut budget, meter)? {
        Answer::Linearizable => {}
        Answer::Undecided => unfinished.across_keys = true,
        Answer::Refused(suspect) => {
            return Ok(Some(explain(&product, &joint, &ties, suspect, meter)));
        }
    }
    Ok(None)
}

fn explain<S: Sequential>(
    spec: &S,
    view: &View<'_>,
    ties: &Ties,
    suspect: usize,
    meter: &mut Meter<'_>,
) -> Violation {
    let budget = MINIMIZATION.0 + MINIMIZATION.1 * view.entries.len();
    let reducer = Reducer::new(spec, meter, budget).keeping(ties);
    let mut violation = reducer.minimize(view, view.clone(), suspect);
    violation.message += " (at equal times, the operations of one process keep their order)";
    violation
}

/// Returns the operations that have a process, with their indices, in the order of each process.
fn in_order<'a>(view: &View<'a>) -> impl Iterator<Item = (usize, &'a Operation)> {
    let operations = view.operations;
    // The reads that a scan implies have the last indices, but the line of their scan.
    let entries = sorted_by_key(&view.entries, |entry: &&Entry| {
        let operation = &operations[entry.operation];
        let line = operation.invoked.line;
        (entry.start, operation.end(), line, entry.operation)
    });
    let entries = entries.into_iter();
    let numbered = entries.map(move |entry| (entry.operation, &operations[entry.operation]));
    numbered.filter(|(_, operation)| operation.process != ANONYMOUS)
}

/// Returns whether a mapping has made two operations of one process from the same record.
fn are_one_request(one: &Operation, other: &Operation) -> bool {
    one.invoked.line.is_some() && one.invoked == other.invoked
}

/// Returns the processes that invoke an operation before an earlier one has succeeded. Equal times say nothing about the
/// order of their operations.
fn concurrent_processes<'a>(view: &View<'a>) -> HashSet<&'a str> {
    let mut latest = HashMap::<&str, &Operation>::default();
    let mut concurrent = HashSet::default();
    for (_, operation) in in_order(view) {
        if let Some(previous) = latest.get(&*operation.process)
            && operation.invoked.position < previous.end()
            && !are_one_request(previous, operation)
        {
            concurrent.insert(&*operation.process);
        }
        if operation.deadline().is_some() {
            latest.insert(&operation.process, operation);
        }
    }
    concurrent
}

fn ties(view: &View<'_>, concurrent: &HashSet<&str>) -> Ties {
    let mut latest = HashMap::<&str, usize>::default();
    let mut ties = Ties::default();
    for (index, operation) in in_order(view) {
        if concurrent.contains(&*operation.process) {
            continue;
        }
        if let Some(&earlier) = latest.get(&*operation.process) {
            let previous = &view.operations[earlier];
            // A request may visit its keys in any order.
            if previous.key != operation.key && are_one_request(previous, operation) {
                continue;
            }
            if previous.end() == operation.invoked.position {
                ties.insert(index, earlier);
            }
        }
        // As in a session, nothing follows an operation whose outcome is unknown.
        if operation.deadline().is_some() {
            latest.insert(&operation.process, index);
        }
    }
    ties
}

/// Returns operations on the keys whose linearizations may contradict each other. That takes two processes that each
/// move from one key to another at the same instant: the orders of the keys agree with real time and with any one process.
fn entangled<'a>(view: &View<'a>, ties: &Ties) -> Vec<&'a Operation> {
    let mut moves = Vec::from_iter(ties.iter().map(|(later, earlier)| (*later, *earlier)));
    let operations = view.operations;
    moves.retain(|(later, earlier)| operations[*later].key != operations[*earlier].key);
    let instant = |(later, _): &(usize, usize)| operations[*later].invoked.position;
    let moves = sorted_by_key(moves, |pair| (instant(pair), *pair));
    let mut entangled = Vec::new();
    for simultaneous in moves.chunk_by(|one, other| instant(one) == instant(other)) {
        let process = |(later, _): &(usize, usize)| &operations[*later].process;
        if (simultaneous.iter()).any(|pair| process(pair) != process(&simultaneous[0])) {
            for &(later, earlier) in simultaneous {
                entangled.extend([&operations[earlier], &operations[later]]);
            }
        }
    }
    entangled
}
