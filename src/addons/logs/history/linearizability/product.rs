//! The objects of several keys as one object, for a search that must find one order for all of them.

use std::cell::RefCell;

use foldhash::fast::FixedState;
use indexmap::IndexSet;
use serde_json::Value;

use crate::history::{Effect, Operation, Sequential};

pub(super) struct Product<'a, S: Sequential> {
    spec: &'a S,
    keys: IndexSet<&'a Option<Value>, FixedState>,
    /// The interned states of single objects, the initial one first.
    states: RefCell<IndexSet<S::State, FixedState>>,
}

impl<'a, S: Sequential> Product<'a, S> {
    /// Creates the product of the keys of these operations.
    pub(super) fn new(spec: &'a S, operations: Vec<&'a Operation>) -> Self {
        Product {
            spec,
            keys: operations.iter().map(|operation| &operation.key).collect(),
            states: RefCell::new(IndexSet::from_iter([spec.initial()])),
        }
    }

    pub(super) fn keys(&self) -> usize {
        self.keys.len()
    }

    pub(super) fn has(&self, operation: &Operation) -> bool {
        self.keys.contains(&&operation.key)
    }
}

impl<S: Sequential> Sequential for Product<'_, S> {
    /// The number of each object's state.
    type State = Vec<u32>;
    /// The number of a key, and a call to its object.
    type Call = (usize, S::Call);

    fn initial(&self) -> Vec<u32> {
        vec![0; self.keys.len()]
    }

    fn call(&self, operation: &Operation) -> Result<Option<Self::Call>, String> {
        let key = self.keys.get_index_of(&&operation.key);
        Ok(key.zip(self.spec.call(operation)?))
    }

    fn apply(&self, state: &Vec<u32>, (key, call): &Self::Call) -> Option<Vec<u32>> {
        let mut states = self.states.borrow_mut();
        let part = self.spec.apply(&states[state[*key] as usize], call)?;
        let mut next = state.clone();
        next[*key] = states.insert_full(part).0 as u32;
        Some(next)
    }

    fn effect(&self, (_, call): &Self::Call) -> Effect<Vec<u32>> {
        match self.spec.effect(call) {
            effect if effect.is_read_only() => Effect::ReadOnly,
            effect if effect.is_total() => Effect::Total,
            _ => Effect::Any,
        }
    }

    fn contributes(&self, update: &Self::Call, goal: &Self::Call) -> bool {
        update.0 == goal.0 && self.spec.contributes(&update.1, &goal.1)
    }
}
