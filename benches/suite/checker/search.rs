//! One search of a model, by concord's public API or by stateright.

use concord::{Check, Checked};
use concord_search::model::Searchable;
use serde::Deserialize;
use stateright::Checker;

#[derive(Clone, Copy, Debug, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Engine {
    /// Concord, with the model's own properties.
    Concord,
    /// Concord, with properties that declare their reads. Only for actor models.
    Declared,
    /// Concord, with `Check::fail_fast`.
    FailFast,
    /// The breadth-first search of stateright.
    Bfs,
    /// The depth-first search of stateright.
    Dfs,
}

impl Engine {
    /// Searches a model that has its own properties, and returns the number of states.
    ///
    /// `run` calls `Check::run` where the model's type is known, as a user does. That selects the engine for actors.
    pub(crate) fn search<M: Searchable>(self, model: M, run: fn(Check<M>) -> Checked<M>) -> usize {
        match self {
            Engine::Concord => passed(&run(Check::new(model))),
            Engine::Declared => panic!("this model declares no reads"),
            Engine::FailFast => passed(&run(Check::new(model).fail_fast())),
            Engine::Bfs => by_stateright(model.checker().threads(1).spawn_bfs()),
            Engine::Dfs => by_stateright(model.checker().threads(1).spawn_dfs()),
        }
    }
}

/// Returns the number of states of a check that must hold.
pub(crate) fn passed<M: Searchable>(checked: &Checked<M>) -> usize {
    checked.assert_holds();
    checked.states()
}

/// Awaits a search that must hold, and returns the number of states.
fn by_stateright<M: Searchable>(checker: impl Checker<M>) -> usize {
    let checker = checker.join();
    checker.assert_properties();
    checker.unique_state_count()
}
