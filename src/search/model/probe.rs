//! Detects at run time that a generic `M: Model` is a cluster, to recover its [`Checkable`] methods.
//!
//! Without specialization, generic code cannot ask whether `M` also implements [`Checkable`]. It can call
//! [`Model::properties`], though, and a cluster answers that call through a thread-local slot.

use std::any::Any;
use std::cell::RefCell;

use stateright::Model;

use super::declared::{SearchHooks, SetupHooks};
use super::{Checkable, PropertyInfo};

/// Every [`Checkable`] method of a model.
type Hooks<M> = (SearchHooks<M>, SetupHooks<M>);

#[derive(Default)]
struct Answers {
    hooks: Vec<Box<dyn Any>>,
    omitted: Vec<PropertyInfo>,
}

thread_local! {
    /// The data that a model reports from inside `Model::properties`. `Some` only while [`probe`] runs.
    static ANSWERS: RefCell<Option<Answers>> = const { RefCell::new(None) };
}

/// Calls [`Model::properties`] to discover the model's `Checkable` methods, if it offers them, and the liveness
/// properties that it omits there.
pub(super) fn probe<M: Model + 'static>(model: &M) -> (Option<Hooks<M>>, Vec<PropertyInfo>) {
    let outer = ANSWERS.replace(Some(Answers::default()));
    model.properties();
    let Answers { hooks, omitted } = ANSWERS.replace(outer).unwrap_or_default();
    // A wrapper may have asked a model of another type.
    let hooks = hooks.into_iter().find_map(|hooks| hooks.downcast().ok());
    (hooks.map(|hooks| *hooks), omitted)
}

/// Reports to the enclosing `probe` call, if there is one, that `M` implements [`Checkable`].
pub fn offer<M: Checkable>() {
    let hooks: Hooks<M> = (SearchHooks::new(), SetupHooks::new());
    answer(|answers| answers.hooks.push(Box::new(hooks)));
}

/// Reports to the enclosing `probe` call, if there is one, a liveness property that stateright cannot express.
pub(super) fn omit(property: PropertyInfo) {
    answer(|answers| answers.omitted.push(property));
}

fn answer(update: impl FnOnce(&mut Answers)) {
    ANSWERS.with_borrow_mut(|answers| answers.as_mut().map(update));
}
