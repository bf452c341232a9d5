//! The operations of one object, numbered and indexed for the search.

use std::cmp::Reverse;

use foldhash::fast::FixedState;
use indexmap::IndexSet;

use super::view::View;
use crate::history::{Effect, LogError, Sequential};

/// The placeholder for a missing index of an operation, slot, pool or completion. It is greater than any valid index.
pub(super) const NONE: u32 = u32::MAX;

/// An operation as the linearizability search sees it. Steps are numbered in the order of invocation.
#[derive(Clone, Copy)]
pub(super) struct Step {
    /// The operation's index in the history.
    pub(super) operation: usize,
    pub(super) call: u32,
    pub(super) effect: Effect<u32>,
    /// The operation's index in the order of completions, or `NONE` if its outcome is unknown.
    pub(super) cursor: u32,
    /// The operation's index in a search node's status array, or `NONE` if its outcome is unknown. Concurrent
    /// operations have different slots.
    pub(super) slot: u32,
    /// The index of the operation's pool of equal unknown-outcome operations, or `NONE` if it succeeded or cannot
    /// matter.
    pub(super) pool: u32,
}

impl Step {
    /// Returns whether the operation succeeded and is impossible in some state.
    pub(super) fn is_constraining(&self) -> bool {
        self.cursor != NONE && !self.effect.is_total()
    }
}

/// The completion event of a successful operation. Its index in the order of completions is a *cursor*.
#[derive(Clone, Copy)]
pub(super) struct Completion {
    pub(super) step: u32,
    /// The number of operations invoked before this completion.
    pub(super) invoked: u32,
}

/// A group of equal operations with unknown outcomes. Once invoked they are interchangeable, so the search only counts
/// how many it has linearized.
pub(super) struct Pool {
    pub(super) steps: Vec<u32>,
    /// The index of the last completion whose result may depend on an operation from this pool.
    pub(super) expiry: u32,
}

impl Pool {
    /// Returns how many of the pool's operations are among the first `invoked` invocations.
    pub(super) fn available(&self, invoked: u32) -> u32 {
        self.steps.partition_point(|&step| step < invoked) as u32
    }
}

pub(super) struct Plan<'a, S: Sequential> {
    pub(super) spec: &'a S,
    pub(super) calls: IndexSet<S::Call, FixedState>,
    /// The interned states of the object, the initial one first. The search adds the states that it reaches.
    pub(super) states: IndexSet<S::State, FixedState>,
    pub(super) steps: Vec<Step>,
    pub(super) completions: Vec<Completion>,
    pub(super) pools: Vec<Pool>,
    pub(super) slots: usize,
    /// Whether every operation is a read, overwrite or swap of specific states, as for a register.
    pub(super) is_explicit: bool,
    /// For each object state, whether some compare-and-swap expects it. Used only if `is_explicit`.
    pub(super) is_swapped: Vec<bool>,
}

impl<'a, S: Sequential> Plan<'a, S> {
    pub(super) fn new(spec: &'a S, view: &View<'_>) -> Result<Self, LogError> {
        let size = view.entries.len();
        let mut plan = Plan {
            spec,
            calls: IndexSet::with_capacity_and_hasher(size.min(1024), FixedState::default()),
            states: IndexSet::with_capacity_and_hasher(size.min(1024), FixedState::default()),
            steps: Vec::with_capacity(size),
            completions: Vec::with_capacity(size),
            pools: Vec::new(),
            slots: 0,
            is_explicit: true,
            is_swapped: Vec::new(),
        };
        plan.states.insert(spec.initial());
        let mut effects = Vec::new();
        let (mut starts, mut deadlines) = (Vec::with_capacity(size), Vec::with_capacity(size));
        for entry in &view.entries {
            let Some(call) = view.call(spec, entry)? else {
                continue;
            };
            let (call, is_new) = plan.calls.insert_full(call);
            if is_new {
                let effect = spec.effect(&plan.calls[call]);
                let effect = effect.map(|state| plan.states.insert_full(state).0 as u32);
                effects.push(match effect {
                    Effect::Swap(old, new) if old == new => Effect::Read(old),
                    effect => effect,
                });
            }
            let effect = effects[call];
            match entry.deadline {
                Some(deadline) => deadlines.push((deadline, plan.steps.len() as u32)),
                None if effect.is_read_only() => continue,
                None => {}
            }
            plan.is_explicit &= effect.required().or(effect.produced()).is_some();
            starts.push(entry.start);
            plan.steps.push(Step {
                operation: entry.operation,
                call: call as u32,
                effect,
                cursor: NONE,
                slot: NONE,
                pool: NONE,
            });
        }
        deadlines.sort_unstable();
        plan.assign_slots(&starts, &deadlines);
        plan.fill_pools();
        plan.is_swapped = vec![false; plan.states.len()];
        for effect in effects {
            if let Effect::Swap(old, _) = effect {
                plan.is_swapped[old as usize] = true;
            }
        }
        Ok(plan)
    }

    fn assign_slots(&mut self, starts: &[u64], deadlines: &[(u64, u32)]) {
        for (cursor, &(_, step)) in deadlines.iter().enumerate() {
            self.steps[step as usize].cursor = cursor as u32;
        }
        let (mut invoked, mut free) = (0, Vec::new());
        for &(deadline, step) in deadlines {
            while starts.get(invoked).is_some_and(|&start| start <= deadline) {
                if self.steps[invoked].cursor != NONE {
                    self.steps[invoked].slot = free.pop().unwrap_or_else(|| {
                        self.slots += 1;
                        self.slots as u32 - 1
                    });
                }
                invoked += 1;
            }
            free.push(self.steps[step as usize].slot);
            let invoked = invoked as u32;
            self.completions.push(Completion { step, invoked });
        }
    }

    fn fill_pools(&mut self) {
        if self.completions.len() == self.steps.len() {
            return;
        }
        let last_needs = self
            .is_explicit
            .then(|| last_needs(&self.steps, self.states.len()));
        let mut pool_of_call = vec![NONE; self.calls.len()];
        for (index, step) in (0..).zip(&mut self.steps) {
            let expiry = match (&last_needs, step.effect.produced()) {
                _ if step.cursor != NONE => None,
                (Some(last_needs), Some(state)) => last_needs[state as usize],
                _ => (self.completions.len() as u32).checked_sub(1),
            };
            let Some(expiry) = expiry.filter(|&at| index < self.completions[at as usize].invoked)
            else {
                continue;
            };
            let pool = &mut pool_of_call[step.call as usize];
            if *pool == NONE {
                *pool = self.pools.len() as u32;
                let steps = Vec::new();
                self.pools.push(Pool { steps, expiry });
            }
            step.pool = *pool;
            self.pools[*pool as usize].steps.push(index);
        }
    }

    pub(super) fn step(&self, step: u32) -> &Step {
        &self.steps[step as usize]
    }

    pub(super) fn call(&self, step: u32) -> &S::Call {
        &self.calls[self.step(step).call as usize]
    }

    pub(super) fn state(&self, state: u32) -> &S::State {
        &self.states[state as usize]
    }

    /// Returns the id of the object's state after an operation, or `None` if the operation is impossible in `state`.
    pub(super) fn apply(&mut self, state: u32, step: u32) -> Option<u32> {
        match self.step(step).effect {
            Effect::Read(required) => (state == required).then_some(state),
            Effect::Overwrite(new) => Some(new),
            Effect::Swap(old, new) => (state == old).then_some(new),
            _ => {
                let next = self.spec.apply(self.state(state), self.call(step))?;
                Some(self.states.insert_full(next).0 as u32)
            }
        }
    }

    /// Returns whether an operation is possible in `state` and leaves it unchanged.
    pub(super) fn preserves(&self, state: u32, step: u32) -> bool {
        match self.step(step).effect {
            Effect::Read(only) | Effect::Overwrite(only) => state == only,
            Effect::Swap(..) => false,
            _ => {
                let state = self.state(state);
                self.spec.apply(state, self.call(step)).as_ref() == Some(state)
            }
        }
    }
}

/// Returns, for each object state, the index of the last completion whose operation requires it, directly or through
/// compare-and-swaps with unknown outcomes. It is no method of `Plan`, so that its sort is compiled only once.
fn last_needs(steps: &[Step], states: usize) -> Vec<Option<u32>> {
    let mut needs = vec![None; states];
    let mut swaps = Vec::new();
    for step in steps {
        match (step.cursor, step.effect) {
            (NONE, Effect::Swap(old, new)) => swaps.push((new as usize, old as usize)),
            (NONE, _) => {}
            (cursor, effect) => {
                if let Some(state) = effect.required() {
                    needs[state as usize] = needs[state as usize].max(Some(cursor));
                }
            }
        }
    }
    swaps.sort_unstable();
    swaps.dedup();
    // With the latest need first, no state is raised twice.
    let mut stack: Vec<_> = swaps.iter().map(|&(new, _)| new).collect();
    stack.dedup();
    stack.sort_by_key(|&state| Reverse(needs[state]));
    stack.reverse();
    while let Some(state) = stack.pop() {
        let first = swaps.partition_point(|&(new, _)| new < state);
        for &(_, old) in swaps[first..].iter().take_while(|&&(new, _)| new == state) {
            if needs[old] < needs[state] {
                needs[old] = needs[state];
                stack.push(old);
            }
        }
    }
    needs
}
