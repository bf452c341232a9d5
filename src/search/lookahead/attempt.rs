//! Runs a search with the lookahead, and gives it up if only the plain breadth-first search has the right result.

use std::any::Any;
use std::cell::RefCell;
use std::panic::{AssertUnwindSafe, catch_unwind};

use super::sweep::Sweep;
use super::{BUDGET, LookaheadMode, Speculation};
use crate::bfs::{self, Explored, SearchContext};
use crate::frontier::{Detail, Frontier};
use crate::identifier::Restart;
use crate::model::Description;

/// Replaces [`BUDGET`] in a search that ends at its first violation, whose user waits for a shallow one.
const FAIL_FAST_BUDGET: usize = 32;

/// The result of a search with the lookahead.
pub enum Attempt {
    /// The lookahead has carried out the search.
    Finished(Box<Explored>),
    /// The search must run without the lookahead.
    Declined,
    /// The search must run without the lookahead, which has met this panic. Its state may lie beyond the search's end.
    Panicked(Box<dyn Any + Send>),
}

/// Searches in memory with the lookahead, if that suits the model, its properties and the limits.
pub fn attempt(
    model: &Description<'_>,
    setting: &SearchContext<'_>,
    speculation: &Speculation,
) -> Attempt {
    let mode = speculation.mode();
    let is_optimistic = mode == LookaheadMode::Optimistic;
    let may_stop = speculation.may_stop;
    let may_save_memory = is_optimistic && speculation.is_large(setting.limits.state_limit());
    if mode == LookaheadMode::Off
        || setting.compiled.has_liveness()
        || setting.max_depth.is_some()
        || may_stop && !may_save_memory
    {
        return Attempt::Declined;
    }
    let Some(mut frontier) = model.lookahead(setting.pool, speculation) else {
        return Attempt::Declined;
    };
    if is_optimistic {
        speculation.begin_optimistically();
    }
    let budget = if setting.fails_fast {
        FAIL_FAST_BUDGET
    } else {
        BUDGET
    };
    // The place at which a search stops is defined in breadth-first order, and so are its counts.
    let is_lost = |explored: &Explored| {
        may_stop
            && (speculation.mode() != LookaheadMode::Optimistic
                || explored.states() + explored.ahead.states > setting.limits.state_limit())
    };
    let sweep = RefCell::new(None);
    let ends_early = |explored: &mut Explored, frontier: &mut dyn Frontier| {
        if explored.ahead.has_discarded_graph {
            let start = || Sweep::new(model.values(setting.pool, Detail::NewStates), setting);
            let mut sweep = sweep.borrow_mut();
            let share = (explored.states() + explored.ahead.states) / budget;
            model.states.pause(true);
            let is_safe = sweep.get_or_insert_with(start).is_safe_up_to(share);
            model.states.pause(false);
            if !is_safe {
                speculation.restart_with_graph();
            }
        }
        is_lost(explored) || (setting.ends_early)(explored, frontier)
    };
    let mut watched = SearchContext {
        ends_early: &ends_early,
        ..*setting
    };
    if !may_stop {
        return Attempt::Finished(Box::new(bfs::explore(&mut *frontier, &watched, None)));
    }
    // The search that follows a violation announces it.
    watched.on_found = &|_, _| {};
    let search = || bfs::explore(&mut *frontier, &watched, None);
    let attempt = match catch_unwind(AssertUnwindSafe(search)) {
        Ok(explored) if explored.complete && !is_lost(&explored) => {
            return Attempt::Finished(Box::new(explored));
        }
        Err(panic) if !panic.is::<Restart>() => Attempt::Panicked(panic),
        _ => Attempt::Declined,
    };
    speculation.withdraw();
    attempt
}
