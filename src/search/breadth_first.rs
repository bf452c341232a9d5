//! A plain breadth-first traversal, for drawings, test cases and log validation. Checks use [`crate::bfs`].

use std::collections::VecDeque;
use std::hash::Hash;

use foldhash::fast::FixedState;
use indexmap::IndexSet;
use stateright::Model;

use crate::model::{Action, Description, State};

/// An iterator over a model's states with their transitions. States are numbered in the order in which they are found,
/// which is also the order of iteration.
pub struct BreadthFirst<'a, M: Model, K> {
    model: &'a M,
    /// Returns the key that identifies a state, or `None` to skip the state.
    key: &'a dyn Fn(&M::State) -> Option<K>,
    max_states: usize,
    queue: VecDeque<M::State>,
    /// The key of each state that was found.
    pub found: IndexSet<K, FixedState>,
    /// The position of each distinct initial state in `init_states`.
    pub initial: Vec<u32>,
    /// Whether a state was skipped because of `max_states`.
    pub is_cut: bool,
}

/// An action with the id of the state that it leads to.
pub struct Transition<A> {
    /// The action's position in the list that `actions` returns.
    pub position: u32,
    pub action: A,
    pub target: u32,
}

impl<'a, M: Model, K: Hash + Eq> BreadthFirst<'a, M, K> {
    /// Starts a search that identifies states by `key`, and finds at most `max_states` of them.
    pub fn new(model: &'a M, key: &'a dyn Fn(&M::State) -> Option<K>, max_states: usize) -> Self {
        let mut search = Self {
            model,
            key,
            max_states,
            queue: VecDeque::new(),
            found: IndexSet::default(),
            initial: Vec::new(),
            is_cut: false,
        };
        for (position, state) in (0..).zip(model.init_states()) {
            search.number(state);
            search.initial.resize(search.found.len(), position);
        }
        search
    }

    /// Returns whether every state that was found has been visited.
    pub fn is_done(&self) -> bool {
        self.queue.is_empty()
    }

    fn number(&mut self, state: M::State) -> Option<u32> {
        let key = (self.key)(&state)?;
        if self.found.len() >= self.max_states && !self.found.contains(&key) {
            self.is_cut = true;
            return None;
        }
        let (number, is_new) = self.found.insert_full(key);
        self.queue.extend(is_new.then_some(state));
        Some(number as u32)
    }
}

impl<M: Model<Action: Clone>, K: Hash + Eq> Iterator for BreadthFirst<'_, M, K> {
    type Item = (M::State, Vec<Transition<M::Action>>);

    fn next(&mut self) -> Option<Self::Item> {
        let state = self.queue.pop_front()?;
        let mut actions = Vec::new();
        self.model.actions(&state, &mut actions);
        let transitions = (0..).zip(actions).filter_map(|(position, action)| {
            let target = self.number(self.model.next_state(&state, action.clone())?)?;
            Some(Transition {
                position,
                action,
                target,
            })
        });
        let transitions = transitions.collect();
        Some((state, transitions))
    }
}

impl Model for Description<'_> {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        self.initial()
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        actions.extend(self.listed(state));
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        self.successor(state, &action)
    }
}
