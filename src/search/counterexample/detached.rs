//! Carries a path to another thread, although the actions of a model need not be `Send`.

use std::rc::Rc;

use super::path::Path;
use crate::model::{Action, AnyValue, Description, State};
use crate::panics::catch_panic;

/// A [`Path`] that is `Send`.
pub struct DetachedPath {
    /// The states, of which there is one more than actions.
    pub states: Vec<State>,
    /// The actions, with `None` for a pseudo-action.
    actions: Vec<Option<DetachedAction>>,
}

enum DetachedAction {
    /// The action of a model whose actions are known to be `Send`. It may be a step that the model does not list.
    Value(Box<dyn AnyValue + Send>),
    /// The index of the action in its state's action list.
    Position(usize),
}

impl DetachedPath {
    /// Copies a path of a model.
    pub fn new(model: &Description<'_>, path: &Path) -> Self {
        let detach = |(state, action): (&State, &Action)| {
            let value = action.value()?;
            if let Some(declared) = model.model.declared() {
                return Some(DetachedAction::Value(declared.detach(value)));
            }
            // Shrinking can move an action to a state in which it has another index.
            let position = listed(model, state).iter().position(|it| it == action);
            let position = position.unwrap_or(action.position() as usize);
            Some(DetachedAction::Position(position))
        };
        DetachedPath {
            states: path.states.clone(),
            actions: path.states.iter().zip(&path.actions).map(detach).collect(),
        }
    }

    /// Recreates the action of a step on this thread. Returns `None` for a pseudo-action, or if it was taken before.
    pub fn take_action(&mut self, model: &Description<'_>, step: usize) -> Option<Action> {
        match self.actions[step].take()? {
            DetachedAction::Value(value) => {
                Some(Action::listed(Rc::<dyn AnyValue + Send>::from(value), 0))
            }
            DetachedAction::Position(at) => listed(model, &self.states[step]).into_iter().nth(at),
        }
    }
}

/// Lists the actions of a state without an audit. The check has already reported any failure of the model.
fn listed(model: &Description<'_>, state: &State) -> Vec<Action> {
    let list = || Some(model.search().actions(model, state.value()?));
    catch_panic(list).ok().flatten().unwrap_or_default()
}
