//! The properties that every CRDT check has: convergence, absence of panics, and the user's specifications and invariants.

pub(super) use crate::engine::vacuity::COMPARED;
use concord_search::model::{Claim, Predicate, Stated};

use super::history::Input;
use super::model::ConvergenceModel;
use super::state::State;
use super::{diagnosis, invariant};

pub(super) const CONVERGES: &str = "converges";
pub(super) const NO_PANIC: &str = "no_panic";

type Explainer = fn(&ConvergenceModel, &State) -> String;

/// Lists a predicate and an explainer for each index. Both are function pointers, so the index must be a const parameter.
macro_rules! indexed {
    ($predicate:ident, $explainer:ident: $($index:literal)*) => {
        &[$(($predicate::<$index>, $explainer::<$index>)),*]
    };
}

pub(super) const SPECIFICATIONS: &[(Predicate<ConvergenceModel>, Explainer)] =
    indexed!(satisfies, mismatch: 0 1 2 3 4 5 6 7);

/// As many as a search can check.
pub(super) const INVARIANTS: &[(Predicate<ConvergenceModel>, Explainer)] = indexed!(
    preserves, breach:
    0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23 24 25 26 27 28 29 30 31
    32 33 34 35 36 37 38 39 40 41 42 43 44 45 46 47 48 49 50 51 52 53 54 55 56 57 58 59 60 61 62 63
);

pub(super) fn properties(model: &ConvergenceModel) -> Vec<Stated<ConvergenceModel>> {
    let invariant = |name, statement, predicate| {
        let claim = Claim::always(name, predicate);
        claim.stated(statement).witness(COMPARED)
    };
    let mut properties =
        vec![
        invariant(
            CONVERGES,
            "Replicas that have the same causally closed set of operations read the same value.",
            |_, state| divergence(state).is_none(),
        ).explains(|_, state| diagnosis::diverging_values(state)),
        invariant(NO_PANIC, "No call to a replica panics.", |_, state| {
            !state.has_panicked()
        }).explains(|_, state| diagnosis::panic(state)),
    ];
    for (info, (predicate, explain)) in model.specifications.iter().zip(SPECIFICATIONS) {
        properties.push(invariant(info.name, info.statement, *predicate).explains(*explain));
    }
    let compared = Claim::sometimes(COMPARED, |_, state| is_compared(state));
    let statement = "Two replicas have the same operations after an exchange.";
    properties.push(compared.stated(statement));
    for (info, (predicate, explain)) in model.invariants.iter().zip(INVARIANTS) {
        let claim = Claim::always(info.name, *predicate);
        properties.push(claim.stated(info.statement()).explains(*explain));
    }
    properties
}

/// A set of properties: one bit each, with [`CONVERGES`] lowest.
pub(super) type PropertySet = u128;

/// Returns the set of invariants that a state violates, plus [`COMPARED`] if the state satisfies that property.
pub(super) fn decided(model: &ConvergenceModel, state: &State) -> PropertySet {
    let flags = [
        divergence(state).is_some(),
        state.has_panicked(),
        is_compared(state),
    ];
    let specifications = state.replicas().flat_map(|r| state.history(r).violated());
    let specifications = specifications.map(|(index, _)| flags.len() + index);
    let invariants = (0..model.invariants.len())
        .filter(|index| invariant::violation(model, state, *index).is_some())
        .map(|index| flags.len() + SPECIFICATIONS.len() + index);
    let indices = (0..flags.len())
        .filter(|at| flags[*at])
        .chain(specifications)
        .chain(invariants);
    indices.fold(0, |set, index| set | 1 << index)
}

/// A violation of [`CONVERGES`].
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Divergence {
    /// These two replicas have the same operations, but read different values.
    Between(u8, u8),
    /// An input without a new operation changed this replica's value.
    Within(u8),
}

pub(super) fn divergence(state: &State) -> Option<Divergence> {
    let differ = |(a, b): &(u8, u8)| state.history(*a).value != state.history(*b).value;
    let has_changed = |replica: &u8| {
        let after = state.history(*replica);
        let before = &state.table[after.inputs.parent];
        after.inputs.last != Input::Start
            && after.inputs.is_closed()
            && after.inputs.seen == before.inputs.seen
            && after.value.get().is_some()
            && after.value != before.value
    };
    let between = comparable(state).find(differ);
    let between = between.map(|(a, b)| Divergence::Between(a, b));
    between.or_else(|| state.replicas().find(has_changed).map(Divergence::Within))
}

/// Returns the pairs of replicas that have the same causally closed set of operations.
pub(super) fn comparable(state: &State) -> impl Iterator<Item = (u8, u8)> {
    let pairs = state.replicas().flat_map(|b| (0..b).map(move |a| (a, b)));
    pairs.filter(|(a, b)| {
        let (a, b) = (state.history(*a), state.history(*b));
        a.inputs.seen == b.inputs.seen
            && a.inputs.is_closed()
            && a.value.get().and(b.value.get()).is_some()
    })
}

fn is_compared(state: &State) -> bool {
    comparable(state).any(|(a, b)| {
        let (a, b) = (&state.history(a).inputs, &state.history(b).inputs);
        a.seen != 0 && (a.has_received || b.has_received)
    })
}

fn satisfies<const INDEX: usize>(_: &ConvergenceModel, state: &State) -> bool {
    let mut violated = state.replicas().flat_map(|r| state.history(r).violated());
    violated.all(|(index, _)| *index != INDEX)
}

fn mismatch<const INDEX: usize>(model: &ConvergenceModel, state: &State) -> String {
    diagnosis::mismatch(model, state, INDEX)
}

fn preserves<const INDEX: usize>(model: &ConvergenceModel, state: &State) -> bool {
    invariant::violation(model, state, INDEX).is_none()
}

fn breach<const INDEX: usize>(model: &ConvergenceModel, state: &State) -> String {
    invariant::violation(model, state, INDEX).unwrap_or_default()
}
