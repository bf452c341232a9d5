//! Chooses the steps of a random walk through a model's states: first by a [`Policy`], then by a [`FairSchedule`].
//!
//! The checker drives the walks. This part is here because it reads every action of every state, and must be optimized.

mod coverage;
mod fair;
mod policy;
mod weighted;

pub use coverage::WalkCoverage;
pub use fair::{FairSchedule, Turn};
pub use policy::Policy;

use crate::model::{Action, Description, State};

/// An enabled action with the state that it leads to.
pub struct Step {
    /// The index of the action among the listed actions of its state.
    pub choice: u32,
    pub action: Action,
    pub next: State,
}

impl Step {
    /// Takes the action with the index `choice`, unless it is disabled.
    fn take(
        model: &Description<'_>,
        state: &State,
        actions: &[Action],
        choice: usize,
    ) -> Option<Self> {
        Some(Step {
            next: model.successor(state, &actions[choice])?,
            choice: choice as u32,
            action: actions[choice].clone(),
        })
    }
}
