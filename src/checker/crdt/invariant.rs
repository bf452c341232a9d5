//! The user's invariants. Unlike specifications, they read only values, and apply in every reachable state.

use std::ops::Range;

use super::executor;
use super::model::ConvergenceModel;
use super::state::State;
use crate::cluster::letter;

/// The part of an invariant that does not depend on the user's types.
#[derive(Clone, Copy)]
pub(super) struct InvariantInfo {
    pub(super) name: &'static str,
    /// Whether it reads the value of one replica at a time.
    pub(super) is_local: bool,
}

impl InvariantInfo {
    pub(super) fn statement(self) -> &'static str {
        if self.is_local {
            "This invariant holds for the value of each replica in every state."
        } else {
            "This invariant holds for the values of all replicas in every state."
        }
    }

    /// Returns each group of replicas on whose values the invariant is evaluated.
    pub(super) fn groups(self, replicas: u8) -> impl Iterator<Item = Range<u8>> {
        let size = if self.is_local { 1 } else { replicas };
        (0..replicas / size).map(move |group| group * size..(group + 1) * size)
    }

    /// Describes a violation by the values of a group, and by the invariant's reason unless that is empty.
    pub(super) fn cause(self, group: Range<u8>, value: impl Fn(u8) -> String, why: &str) -> String {
        let reads = group.map(|replica| format!("{} reads {}", letter(replica), value(replica)));
        let reads = Vec::from_iter(reads).join(", ");
        if why.is_empty() {
            format!("{reads}, which violates {}", self.name)
        } else {
            format!("{why} ({reads})")
        }
    }
}

/// Returns whether one of the invariants relates the values of several replicas.
pub(super) fn has_global(invariants: &[InvariantInfo]) -> bool {
    invariants.iter().any(|invariant| !invariant.is_local)
}

/// Returns the cause if a state of the search violates the invariant with this index.
pub(super) fn violation(model: &ConvergenceModel, state: &State, index: usize) -> Option<String> {
    // A replica that has panicked has no value, and the state violates `no_panic` instead.
    let values = state.replicas().map(|r| state.history(r).value.get());
    let values: Vec<_> = values.map(Option::<&_>::copied).collect::<Option<_>>()?;
    let invariant = model.invariants[index];
    executor::with(model.current_type(), &state.table, |executor| {
        invariant.groups(values.len() as u8).find_map(|group| {
            let read = &values[group.start.into()..group.end.into()];
            let why = executor.invariant(&state.table, index, read)?;
            Some(invariant.cause(group, |replica| state.text(replica).to_owned(), &why))
        })
    })
}
