//! Omits each state that an earlier one *covers*: the two are equal, except that the earlier one has more budget left.
//!
//! This is subsumption, as in the coverability search of Finkel and Schnoebelen, "Well-Structured Transition Systems
//! Everywhere!", 2001. A state without its budgets is its *base*. Invariant: every reachable state has a visited state
//! with the same base, at least its budgets, and at most its depth. `docs/internals/cluster-model.md` has the argument
//! for liveness.
//!
//! One thread decides in (parent, action) order, so the result is independent of the number of threads.

use super::expanded::Expanded;
use super::worker::retain;
use crate::frontier::Steps;
use crate::numbers::{NONE, prefetch};
use crate::visited::{UNKNOWN, Visited};

/// A value of the last part of a state, which holds the budgets.
#[derive(Clone, Copy)]
pub struct Budgets {
    /// The id of the value without its budgets.
    pub base: u32,
    pub left: [u8; 11],
}

impl Budgets {
    fn covers(&self, other: &Budgets) -> bool {
        let mut pairs = self.left.iter().zip(&other.left);
        pairs.all(|(own, other)| own >= other)
    }
}

/// A visited state, in the list of those with its base.
#[derive(Clone, Copy)]
struct Member {
    state: u32,
    /// The id of the state's [`Budgets`].
    budgets: u32,
    /// The index of the next member in [`Covering::others`], or [`NONE`].
    next: u32,
}

/// The visited set of a reduced search.
#[derive(Default)]
pub(super) struct Covering {
    pub(super) bases: Visited,
    /// The first state of each base.
    firsts: Vec<Member>,
    others: Vec<Member>,
    /// Whether covered states are visited too from now on.
    pub(super) keeps_covered: bool,
}

impl Covering {
    /// Numbers the new successors of a chunk, and removes all others from the lists of possibly new ones.
    ///
    /// `steps` must have the fingerprint of each successor's base, and the base's id if it is known. Afterwards its
    /// targets are states. That of a transition to a covered state is [`UNKNOWN`], which is on no cycle.
    pub(super) fn number(
        &mut self,
        steps: &mut Steps,
        expanded: &mut Expanded,
        all_budgets: &[Budgets],
        width: usize,
    ) {
        let first = |base: &u32| self.firsts.get(*base as usize).map_or(0, |it| it.state);
        prefetch(steps.targets.iter().map(first));
        let mut are_new = Vec::with_capacity(steps.targets.len());
        let successors = steps.unknown.drain(..).zip(&expanded.unknown);
        for (target, (fingerprint, (step, _))) in steps.targets.iter_mut().zip(successors) {
            let base = match *target {
                UNKNOWN => self.bases.insert(fingerprint).0,
                base => base,
            };
            let budgets = expanded.target(*step as usize, width)[width - 1];
            let next_id = self.len();
            *target = self.insert(base, budgets, all_budgets);
            are_new.push(*target == next_id);
        }
        retain(&mut steps.places, &are_new);
        retain(&mut expanded.unknown, &are_new);
        steps.are_new = true;
    }

    fn len(&self) -> u32 {
        (self.firsts.len() + self.others.len()) as u32
    }

    /// Returns the id of a state, or [`UNKNOWN`] if it is unvisited and covered. A new state gets the next id.
    #[inline]
    fn insert(&mut self, base: u32, budgets: u32, all_budgets: &[Budgets]) -> u32 {
        let state = self.len();
        let mut new = Member {
            state,
            budgets,
            next: NONE,
        };
        let Some(first) = self.firsts.get_mut(base as usize) else {
            self.firsts.push(new);
            return state;
        };
        let mut is_covered = false;
        let mut listed = Some(&*first);
        while let Some(member) = listed {
            if member.budgets == budgets {
                return member.state;
            }
            is_covered |=
                all_budgets[member.budgets as usize].covers(&all_budgets[budgets as usize]);
            listed = self.others.get(member.next as usize);
        }
        if is_covered && !self.keeps_covered {
            return UNKNOWN;
        }
        new.next = std::mem::replace(&mut first.next, self.others.len() as u32);
        self.others.push(new);
        state
    }
}
