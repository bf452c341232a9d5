//! The steps of a world's executions.

use serde::{Deserialize, Serialize};

/// An action, which in the counterexample of a walk includes the [choices](super::World::is_choice) just before it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged, expecting = "the model has no such action")]
pub(super) enum Step<A> {
    Plain(A),
    Prepared { choices: Vec<A>, action: A },
}

impl<A: Clone> Step<A> {
    pub(super) fn action(&self) -> &A {
        let (Step::Plain(action) | Step::Prepared { action, .. }) = self;
        action
    }

    pub(super) fn choices(&self) -> &[A] {
        match self {
            Step::Plain(_) => &[],
            Step::Prepared { choices, .. } => choices,
        }
    }

    /// Returns the choices and then the action.
    pub(super) fn parts(&self) -> impl Iterator<Item = A> {
        self.choices().iter().chain([self.action()]).cloned()
    }
}
