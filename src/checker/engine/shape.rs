//! What a model means to the search, in sixteen hex digits.

use sha2::{Digest as _, Sha256};

use crate::checker::{Checkable, frontier_of};
use crate::counterexample::format::first_digits;
use crate::model::plan::Plan;
use crate::search::bfs::{Setting, explore};
use crate::search::frontier::Steps;
use crate::search::limits::{Clock, Limits};
use crate::search::pool::ThreadPool;

/// Stands for the graph of `model` within its bounds: the number of steps out of each state, their kinds
/// and where they lead, in the order in which a breadth-first search finds them, and the first
/// state that settles each claim about safety.
///
/// It is the same on every platform, for any number of threads, and whatever form the states have. So
/// where it changes, the meaning of the model has changed.
pub fn shape<M: Checkable>(model: &M) -> String {
    let plan = Plan::new(model);
    let limits = Limits::default();
    let clock = Clock::start(&limits);
    let mut frontier = frontier_of(&plan, ThreadPool::ALONE, true);
    let mut sum = Sum::default();
    let setting = Setting {
        compiled: &plan.compiled,
        enough: &[],
        limits: &limits,
        clock: &clock,
        observer: &(),
        pool: ThreadPool::ALONE,
    };
    let mut note = |steps: &Steps, row| sum.add(steps, row);
    let explored = explore(&mut *frontier, &setting, Some(&mut note));
    for kind in &plan.kinds {
        sum.0.update(kind);
    }
    for found in &explored.found {
        sum.0.update(found.unwrap_or(u32::MAX).to_le_bytes());
    }
    first_digits(&sum.0.finalize())
}

#[derive(Default)]
struct Sum(Sha256);

impl Sum {
    fn add(&mut self, steps: &Steps, row: std::ops::Range<usize>) {
        self.0.update((row.len() as u32).to_le_bytes());
        for at in row {
            self.0.update(steps.kinds[at].to_le_bytes());
            self.0.update(steps.targets[at].to_le_bytes());
        }
    }
}
