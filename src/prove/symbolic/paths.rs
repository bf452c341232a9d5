//! Symbolic execution by replay: code runs once for each sequence of branches, and the results join into terms.
//!
//! No solver is asked whether a path is possible. An impossible path has a contradictory condition, and is harmless.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ops::Range;
use std::panic::resume_unwind;

use concord_search::invalid::abort_check;
use concord_search::panics::catch_panic;

use super::term::{Head, Term};
use crate::property::{self, Property};

/// The maximum number of branches of one path.
const MAX_BRANCHES: usize = 500;
/// The maximum number of comparisons of one path, including those whose result is known.
const MAX_COMPARISONS: usize = 100_000;
const MAX_PATHS: usize = 50_000;

/// The branches of the current path through one call of [`explore`].
#[derive(Default)]
struct Frame {
    /// Each condition with its value. Those from `taken` on are still to be replayed.
    branches: Vec<(Term, bool)>,
    taken: usize,
    comparisons: usize,
    /// The number of free variables.
    level: usize,
}

thread_local!(static FRAMES: RefCell<Vec<Frame>> = RefCell::default());

/// The joined result of all paths.
#[derive(Clone, Default)]
pub(crate) struct Summary {
    /// The result, unless every path panics. It is arbitrary under the condition of a failure.
    pub(crate) leaves: Option<Vec<Term>>,
    /// The condition under which each property is violated.
    pub(crate) failures: BTreeMap<Property, Term>,
}

impl Summary {
    /// Returns the condition under which a property is violated.
    pub(crate) fn failure(&self, property: Property) -> Term {
        *self.failures.get(property).unwrap_or(&Term::FALSE)
    }

    fn select(condition: Term, yes: Self, no: Self) -> Self {
        let properties = yes.failures.keys().chain(no.failures.keys());
        let select_failure = |&it| (it, condition.select(yes.failure(it), no.failure(it)));
        let failures = properties.map(select_failure).collect();
        let leaves = match (yes.leaves, no.leaves) {
            (Some(yes), Some(no)) => Some(select(condition, &yes, &no)),
            (yes, no) => yes.or(no),
        };
        Summary { leaves, failures }
    }
}

pub(crate) fn select(condition: Term, yes: &[Term], no: &[Term]) -> Vec<Term> {
    let pairs = yes.iter().zip(no);
    pairs.map(|(yes, no)| condition.select(*yes, *no)).collect()
}

/// Returns the value of a condition on the current path.
pub(crate) fn branch(condition: Term) -> bool {
    if let Some(operand) = condition.negated() {
        return !branch(operand);
    }
    let decided = FRAMES.with_borrow_mut(|frames| decide(frames, condition));
    decided.unwrap_or_else(|why| abort_check(why))
}

/// Counts an iteration of a loop as a comparison, so that an endless loop exceeds their limit.
pub fn iterate() {
    branch(Term::TRUE);
}

/// Returns the value of a comparison if the current path has decided it, and otherwise the comparison.
pub(crate) fn resolved(comparison: Term) -> Term {
    let known = FRAMES.with_borrow(|frames| known(frames, comparison));
    known.map_or(comparison, Term::Bool)
}

fn known(frames: &[Frame], condition: Term) -> Option<bool> {
    let mut taken = frames.iter().flat_map(|it| &it.branches[..it.taken]);
    match condition {
        Term::Bool(value) => Some(value),
        _ => Some(taken.find(|branch| branch.0 == condition)?.1),
    }
}

fn decide(frames: &mut [Frame], condition: Term) -> Result<bool, &'static str> {
    let known = known(frames, condition);
    let Some(frame) = frames.last_mut() else {
        return known.ok_or("the symbolic form runs only in a proof");
    };
    frame.comparisons += 1;
    if frame.taken == MAX_BRANCHES || frame.comparisons > MAX_COMPARISONS {
        return Err("a loop depends on a symbolic value, or never ends");
    }
    if let Some(known) = known {
        return Ok(known);
    }
    if frame.taken == frame.branches.len() {
        frame.branches.push((condition, true));
    }
    let (replayed, value) = frame.branches[frame.taken];
    frame.taken += 1;
    if replayed != condition {
        return Err(NONDETERMINISTIC);
    }
    Ok(value)
}

const NONDETERMINISTIC: &str = "the code is not deterministic";

/// Ends the current path with a violation.
pub(crate) fn fail(property: Property) -> ! {
    resume_unwind(Box::new(property::message(property)))
}

/// Discards the paths that an abort has left unfinished.
pub(crate) fn reset() {
    FRAMES.take();
}

/// Returns the number of free variables.
pub(crate) fn level() -> usize {
    FRAMES.with_borrow(|frames| frames.last().map_or(0, |frame| frame.level))
}

/// Runs every path through `run`, which gets `width` new free variables.
pub(crate) fn explore(width: usize, run: &dyn Fn(&[Term]) -> Vec<Term>) -> Summary {
    let level = level();
    let key = variables(level..level + width, Head::Free);
    let mut branches = Vec::new();
    // The summary of the true side of each branch whose false side is being explored.
    let mut finished = Vec::new();
    for _ in 0..MAX_PATHS {
        let frame = Frame {
            branches,
            level: level + width,
            ..Frame::default()
        };
        FRAMES.with_borrow_mut(|frames| frames.push(frame));
        let result = catch_panic(|| run(&key));
        let frame = FRAMES.with_borrow_mut(Vec::pop).unwrap_or_default();
        branches = frame.branches;
        if frame.taken < branches.len() {
            abort_check(NONDETERMINISTIC);
        }
        let mut summary = Summary::default();
        match result {
            Ok(leaves) => summary.leaves = Some(leaves),
            Err(panic) => summary.failures = [(property::of_panic(&panic), Term::TRUE)].into(),
        }
        while let Some((condition, _)) = branches.pop_if(|(_, value)| !*value) {
            summary = Summary::select(condition, finished.pop().unwrap_or_default(), summary);
        }
        let Some((_, value)) = branches.last_mut() else {
            return summary;
        };
        *value = false;
        finished.push(summary);
    }
    abort_check(format_args!(
        "a function has more than {MAX_PATHS} paths; wrap its conditions in `joined`"
    ))
}

/// Runs `run` on an arbitrary key of `width` integers, and returns its result as functions of that key. The current
/// path fails if `run` fails for some key.
pub(crate) fn for_every_key(width: usize, run: &dyn Fn(&[Term]) -> Vec<Term>) -> Vec<Term> {
    let level = level();
    let Summary { leaves, failures } = explore(width, run);
    for (property, condition) in failures {
        if !branch(Head::All(width).of(&[condition.not().bind(level, width)])) {
            fail(property);
        }
    }
    // Without leaves, one of the conditions holds, so this path is impossible.
    let leaves = leaves.unwrap_or_else(|| fail(property::NO_PANIC));
    leaves.iter().map(|leaf| leaf.bind(level, width)).collect()
}

pub(crate) fn variables(numbers: Range<usize>, head: fn(usize) -> Head) -> Vec<Term> {
    numbers.map(|number| head(number).of(&[])).collect()
}
