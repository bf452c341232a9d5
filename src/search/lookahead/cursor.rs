//! The interface between the depth-first loop and a model, and its implementation for whole states.

use std::any::Any;

use crate::frontier::StateSpace;

/// One thread's access to a model during a turn of the depth-first loop.
pub(crate) trait Cursor {
    type State: Any + Send;
    /// A successor whose fingerprint is known. It need not be built before it proves to be new.
    type Candidate;

    /// The number of candidates that wait while their part of the visited set is fetched into the CPU cache.
    const BATCH: usize;

    /// Returns the initial states with their fingerprints.
    fn initial(&mut self) -> Vec<(u64, Self::State)>;

    /// Calls `each` with the kind of each transition, and with its target's fingerprint and candidate. The transitions
    /// are computed `repeats` more times, as a test of determinism.
    ///
    /// Returns the number of transitions that are omitted because they leave the model's boundary.
    fn expand(
        &mut self,
        parent: &Self::State,
        fingerprint: u64,
        repeats: usize,
        each: impl FnMut(u16, u64, Self::Candidate),
    ) -> u64;

    /// Returns the state of a candidate that is not in the visited set, unless it is outside the model's boundary.
    fn admit(&mut self, parent: &Self::State, candidate: Self::Candidate) -> Option<Self::State>;

    /// Evaluates the predicates whose bits are set in `open`, and returns their values as a bit mask.
    fn evaluate(&mut self, state: &Self::State, open: u64) -> u64;
}

/// The number of transitions for each self-loop, below which it pays to compare a successor with its parent before it
/// is hashed.
const STEPS_PER_SELF_LOOP: usize = 5;

/// The cursor of a model that builds every successor.
pub(super) struct WholeStates<M: StateSpace> {
    space: M,
    actions: Vec<M::Action>,
    steps: usize,
    self_loops: usize,
}

impl<M: StateSpace> WholeStates<M> {
    pub(super) fn new(space: M) -> Self {
        WholeStates {
            space,
            actions: Vec::new(),
            steps: 0,
            self_loops: 0,
        }
    }
}

impl<M: StateSpace<State: 'static>> Cursor for WholeStates<M> {
    type State = M::State;
    type Candidate = M::State;

    // Large states come in smaller batches, which stay in the first-level cache with their heap memory.
    const BATCH: usize = if size_of::<M::State>() > 128 { 3 } else { 8 };

    fn initial(&mut self) -> Vec<(u64, M::State)> {
        let states = self.space.initial().into_iter();
        Vec::from_iter(states.map(|state| (self.space.transient_fingerprint(&state), state)))
    }

    #[inline(always)]
    fn expand(
        &mut self,
        parent: &M::State,
        own: u64,
        repeats: usize,
        mut each: impl FnMut(u16, u64, M::State),
    ) -> u64 {
        let space = self.space;
        let compares_first =
            self.self_loops * STEPS_PER_SELF_LOOP > self.steps && space.needs_parents();
        space.audited_steps(
            parent,
            &mut self.actions,
            repeats,
            #[inline(always)]
            |kind, next| {
                let mut fingerprint = own;
                if !(compares_first && space.is_unchanged(parent, &next)) {
                    fingerprint = space.transient_fingerprint(&next);
                    if fingerprint == own {
                        space.compare_with_parent(parent, &next);
                    }
                }
                self.steps += 1;
                self.self_loops += usize::from(fingerprint == own);
                each(kind, fingerprint, next);
            },
        )
    }

    #[inline(always)]
    fn admit(&mut self, _: &M::State, state: M::State) -> Option<M::State> {
        self.space.observe(&state);
        Some(state)
    }

    #[inline(always)]
    fn evaluate(&mut self, state: &M::State, open: u64) -> u64 {
        self.space.evaluate(state, open)
    }
}
