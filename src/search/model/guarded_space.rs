//! Puts the states of a search into [`DropGuard`]s.

use std::mem::{ManuallyDrop, take};

use crate::drops::DropGuard;
use crate::fairness::Instance;
use crate::fingerprint::Fingerprint;
use crate::frontier::{Listed, StateSpace};

/// A state space whose states or actions have destructors.
#[derive(Clone, Copy)]
pub(super) struct GuardedSpace<M>(pub(super) M);

impl<M: StateSpace> StateSpace for GuardedSpace<M> {
    type State = DropGuard<M::State>;
    type Action = M::Action;

    fn initial(self) -> Vec<Self::State> {
        self.0.initial().into_iter().map(DropGuard::new).collect()
    }

    #[inline(always)]
    fn steps(
        self,
        state: &Self::State,
        buffer: &mut Vec<M::Action>,
        mut each: impl FnMut(Listed<'_, M::Action>, Self::State),
    ) -> u64 {
        // A panic leaks the actions, because it may come from the destructor of a copy of one.
        let mut actions = ManuallyDrop::new(take(buffer));
        let cut = self.0.steps(state, &mut actions, |action, next| {
            each(action, DropGuard::new(next));
        });
        *buffer = ManuallyDrop::into_inner(actions);
        cut
    }

    #[inline(always)]
    fn audited_steps(
        self,
        state: &Self::State,
        buffer: &mut Vec<M::Action>,
        repeats: usize,
        mut each: impl FnMut(u16, Self::State),
    ) -> u64 {
        self.0.audited_steps(
            state,
            buffer,
            repeats,
            #[inline(always)]
            |kind, next| each(kind, DropGuard::new(next)),
        )
    }

    fn successor(
        self,
        state: &Self::State,
        buffer: &mut Vec<M::Action>,
        position: u32,
    ) -> Option<Self::State> {
        let next = self.0.successor(state, buffer, position);
        next.map(DropGuard::new)
    }

    #[inline(always)]
    fn classify(
        self,
        state: &Self::State,
        action: Listed<'_, M::Action>,
    ) -> (u16, Option<Instance>) {
        self.0.classify(state, action)
    }

    #[inline(always)]
    fn fingerprint(self, state: &Self::State) -> Fingerprint {
        self.0.fingerprint(state)
    }

    #[inline(always)]
    fn transient_fingerprint(self, state: &Self::State) -> u64 {
        self.0.transient_fingerprint(state)
    }

    #[inline(always)]
    fn needs_parents(self) -> bool {
        self.0.needs_parents()
    }

    #[inline(always)]
    fn compare_with_parent(self, parent: &Self::State, successor: &Self::State) {
        self.0.compare_with_parent(parent, successor);
    }

    #[inline(always)]
    fn evaluate(self, state: &Self::State, open: u64) -> u64 {
        self.0.evaluate(state, open)
    }

    fn audit(self, state: &Self::State, repeats: usize) {
        self.0.audit(state, repeats);
    }
}
