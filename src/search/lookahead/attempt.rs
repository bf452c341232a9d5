//! Runs a search with the lookahead, and its second pass if it needs one. The *lookahead* expands states depth first,
//! ahead of the breadth-first search.

use std::any::Any;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};

use super::turn::PredicatePanic;
use super::{Expander, Lookahead, Speculation};
use crate::bfs::{self, Explored, SearchContext};
use crate::engine::Engine;
use crate::frontier::Frontier;
use crate::identifier::Restart;
use crate::model::Description;
use crate::retry::Retry;

const LOST_VIOLATION: &str = "the model is nondeterministic: a second search did not reach the violation that the first had found";

/// The result of a search with the lookahead.
pub enum Attempt {
    /// The lookahead has carried out the search.
    Finished(Box<Explored>),
    /// The search must run without the lookahead.
    Declined,
    /// The search must run without the lookahead, which has met this panic. Its state may lie beyond the search's end.
    Panicked(Box<dyn Any + Send>),
}

/// Searches in memory with the lookahead, if that suits the model, its properties and the limits. Liveness and a limit on
/// the depth need the breadth-first graph. After a panic that the order may have caused, the caller must search without it.
pub fn attempt(
    model: &Description<'_>,
    setting: &SearchContext<'_>,
    speculation: &Speculation,
) -> Attempt {
    if speculation.is_withdrawn() || setting.compiled.has_liveness() || setting.max_depth.is_some()
    {
        return Attempt::Declined;
    }
    let engine = Engine::new(model, setting.pool);
    let Some(expander) = engine.lookahead() else {
        return Attempt::Declined;
    };
    let search = || search(&engine, &expander, setting, speculation);
    let panic = match catch_unwind(AssertUnwindSafe(search)) {
        Ok(explored) => return Attempt::Finished(Box::new(explored)),
        Err(panic) if panic.is::<Restart>() => resume_unwind(panic),
        Err(panic) => panic,
    };
    // A breadth-first search may decide a property before it reaches the state in which the predicate panics.
    let (panic, is_in_predicate) = match panic.downcast::<PredicatePanic>() {
        Ok(panic) => (panic.0, true),
        Err(panic) => (panic, false),
    };
    // The panic is final if the order was still breadth first, and nothing could have ended the search before it.
    if !speculation.withdraw() && !speculation.may_stop {
        resume_unwind(panic);
    }
    Retry::DepthFirstFailure.announce(setting.observer);
    // Only the panic of a predicate that ran out of order is dropped, because the next search meets it again if it matters.
    if is_in_predicate && speculation.has_begun() {
        Attempt::Declined
    } else {
        Attempt::Panicked(panic)
    }
}

/// Searches with the lookahead. Searches again, breadth first, if the first pass has found a violation whose path may not
/// be the shortest, or if its deep states are too costly.
fn search(
    engine: &Engine<'_>,
    expander: &Expander<'_>,
    setting: &SearchContext<'_>,
    speculation: &Speculation,
) -> Explored {
    let ends_early = |explored: &mut Explored, frontier: &mut dyn Frontier| {
        explored.ahead.needs_second_pass || (setting.ends_early)(explored, frontier)
    };
    let first_setting = SearchContext {
        ends_early: &ends_early,
        ..*setting
    };
    let mut frontier = Lookahead::new(engine, expander, setting, speculation);
    let mut first = bfs::explore(&mut frontier, &first_setting, None);
    if !first.ahead.needs_second_pass || first.stop.is_some() {
        first.examples = frontier.examples();
        return first;
    }
    drop(first);
    let has_violation = frontier.is_violated();
    let retry = if has_violation {
        Retry::DepthFirstViolation
    } else {
        Retry::CostlyDeepStates
    };
    retry.announce(setting.observer);
    frontier = Lookahead::new(engine, expander, setting, speculation);
    frontier.is_second_pass = true;
    let second = bfs::explore(&mut frontier, setting, None);
    if has_violation && second.complete && !frontier.has_counterexample() {
        resume_unwind(Box::new(LOST_VIOLATION));
    }
    second
}
