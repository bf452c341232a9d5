//! The lower limit of a search's cost: a loop that only calls the model.

use std::collections::HashSet;
use std::hash::{BuildHasher as _, RandomState};
use std::hint::black_box;

use concord_search::model::Searchable;
use stateright::Expectation;

/// Makes the calls that every search must make, without hashing a state or looking it up. A first search records which
/// successors are new, and `start` is called after it. Returns the number of states.
pub(crate) fn replay<M: Searchable>(model: &M, start: impl FnOnce()) -> usize {
    let hasher = RandomState::new();
    let mut visited = HashSet::new();
    let mut answers = Vec::new();
    traverse(model, |state| {
        let is_new = visited.insert(hasher.hash_one(state));
        answers.push(is_new);
        is_new
    });
    start();
    let mut answers = answers.into_iter();
    traverse(model, |_| {
        answers.next().expect("the model is deterministic")
    })
}

fn traverse<M: Searchable>(model: &M, mut is_new: impl FnMut(&M::State) -> bool) -> usize {
    let properties = model.properties().into_iter();
    let invariants =
        Vec::from_iter(properties.filter(|property| property.expectation == Expectation::Always));
    let mut states = 0;
    let mut visit = |state, pending: &mut Vec<_>| {
        if model.within_boundary(&state) && is_new(black_box(&state)) {
            assert!(
                invariants
                    .iter()
                    .all(|invariant| (invariant.condition)(model, &state))
            );
            states += 1;
            pending.push(state);
        }
    };
    let mut pending = Vec::new();
    for state in model.init_states() {
        visit(state, &mut pending);
    }
    let mut actions = Vec::new();
    while let Some(state) = pending.pop() {
        model.actions(&state, &mut actions);
        for next in actions
            .drain(..)
            .filter_map(|action| model.next_state(&state, action))
        {
            visit(next, &mut pending);
        }
    }
    states
}
