//! Runs the exact searches within a budget, and shrinks the violations that they find.

use super::{Limits, Outcome, Step, Stop};
use crate::history::meter::Meter;

/// The work that each operation adds to the budget of its search. A unit of work takes some tens of nanoseconds.
const WORK_PER_OPERATION: usize = 128;
/// The budget for shrinking a violation, as a multiple of the budget for finding it.
const SHRINKING_FACTOR: usize = 4;
/// The work between two checks of the limits.
const LIMITS_INTERVAL: usize = 1 << 14;

/// The reason why a search ended without a result.
pub(super) enum Cutoff {
    Budget,
    Limit(Stop),
}

/// A search for the views of the reads. It takes the operations to keep: it ignores any other read, and treats the
/// outcome of any other update as unknown. It returns the first read that has no view, if there is one.
pub(super) type Search<'a> = &'a dyn Fn(&[bool], &mut Budget<'_>) -> Result<Option<usize>, Cutoff>;

/// A read that has no view, and the successful operations that it contradicts.
pub(super) struct Refutation {
    pub(super) culprit: usize,
    pub(super) causes: Vec<usize>,
    pub(super) minimal: bool,
}

/// Counts the work of all searches in one history, so that a verdict does not depend on the machine's speed.
pub(super) struct Budget<'a> {
    /// Counts the dead ends as states.
    pub(super) meter: Meter<'a>,
    /// The work that the searches may do beyond the shares of their operations.
    pub(super) reserve: usize,
    left: usize,
    /// The work since the limits were last checked.
    unchecked: usize,
    /// Whether a search ran out of budget.
    pub(super) is_exceeded: bool,
}

impl<'a> Budget<'a> {
    pub(super) fn new(limits: &'a Limits, reserve: usize) -> Self {
        Budget {
            meter: Meter::new(limits),
            reserve,
            left: reserve,
            unchecked: 0,
            is_exceeded: false,
        }
    }

    /// Lets the searches run until the timeout, if there is one.
    pub(super) fn until_timeout(mut self) -> Self {
        self.left = self.meter.work_limit(self.left);
        self
    }

    pub(super) fn spend(&mut self, work: usize) -> Result<(), Cutoff> {
        self.left = self.left.checked_sub(work).ok_or(Cutoff::Budget)?;
        self.unchecked += work;
        if self.unchecked >= LIMITS_INTERVAL {
            self.unchecked = 0;
            self.meter.check().map_err(Cutoff::Limit)?;
        }
        Ok(())
    }

    /// Counts a dead end. These are the states that [`Limits::max_states`] bounds.
    pub(super) fn backtrack(&mut self) -> Result<(), Cutoff> {
        self.meter.count().map_err(Cutoff::Limit)
    }

    /// Runs a search over `steps`. Returns `None` if every read has a view, or if the budget does not suffice.
    pub(super) fn refute<A>(
        &mut self,
        steps: &[&Step<'_, A>],
        search: Search<'_>,
    ) -> Result<Option<Refutation>, Stop> {
        let share = WORK_PER_OPERATION.saturating_mul(steps.len());
        self.left = self.left.saturating_add(share);
        let is_ok = |step: &&Step<'_, A>| step.operation.outcome == Outcome::Ok;
        let mut kept = Vec::from_iter(steps.iter().map(is_ok));
        match search(&kept, self) {
            Ok(Some(culprit)) => {
                kept.truncate(culprit + 1);
                let candidates = (0..culprit).filter(|at| kept[*at]);
                let (reads, updates): (Vec<_>, _) = candidates.partition(|at| steps[*at].is_read);
                self.left = SHRINKING_FACTOR.saturating_mul(self.reserve + share);
                // The reads go first: fewer reads make a search easier, and more unknown outcomes make it harder.
                let minimal = self.shrink(&mut kept, vec![&updates, &reads], search);
                Ok(Some(Refutation {
                    culprit,
                    causes: (0..culprit).filter(|at| kept[*at]).collect(),
                    minimal: minimal.is_ok(),
                }))
            }
            Ok(None) => Ok(None),
            Err(Cutoff::Budget) => {
                self.is_exceeded = true;
                Ok(None)
            }
            Err(Cutoff::Limit(stop)) => Err(stop),
        }
    }

    /// Removes as many operations of `chunks` from `kept` as possible while the violation remains. Uses bisection.
    fn shrink(
        &mut self,
        kept: &mut Vec<bool>,
        mut chunks: Vec<&[usize]>,
        search: Search<'_>,
    ) -> Result<(), Cutoff> {
        while let Some(chunk) = chunks.pop() {
            let mut fewer = kept.clone();
            chunk.iter().for_each(|at| fewer[*at] = false);
            if !chunk.is_empty() && search(&fewer, self)?.is_some() {
                *kept = fewer;
            } else if chunk.len() > 1 {
                let (earlier, later) = chunk.split_at(chunk.len() / 2);
                chunks.extend([later, earlier]);
            }
        }
        Ok(())
    }
}
