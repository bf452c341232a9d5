//! The state spaces of the benchmark.

use super::models::bakery::Bakery;
use super::models::commit::Commit;
use super::models::{election, paxos, quorum, replicated_log};
use super::search::{Engine, passed};

pub(crate) struct Space {
    pub(crate) name: &'static str,
    /// The engines of concord that are compared with stateright.
    pub(crate) engines: &'static [Engine],
    /// Returns the number of states.
    pub(crate) search: fn(Engine) -> usize,
}

/// An actor model, from a module with `system`, `with_properties` and `with_declared_reads`.
macro_rules! actors {
    ($name:literal, $module:ident($($size:expr),*)) => {
        Space {
            name: $name,
            engines: &[Engine::Concord, Engine::FailFast, Engine::Declared],
            search: |engine| {
                let system = $module::system($($size),*);
                match engine {
                    Engine::Declared => passed(&$module::with_declared_reads(system).run()),
                    _ => engine.search($module::with_properties(system), |check| check.run()),
                }
            },
        }
    };
}

macro_rules! plain {
    ($name:literal, $model:expr) => {
        Space {
            name: $name,
            engines: &[Engine::Concord, Engine::FailFast],
            search: |engine| engine.search($model, |check| check.run()),
        }
    };
}

pub(crate) static SPACES: &[Space] = &[
    plain!("medium two-phase commit", Commit { managers: 8 }),
    plain!(
        "medium bakery lock",
        Bakery {
            processes: 4,
            max_ticket: 6
        }
    ),
    actors!("medium Paxos", paxos(3)),
    actors!("medium quorum register", quorum(3, 2, 5)),
    actors!("medium leader election", election(3, 4)),
    actors!("medium replicated log", replicated_log(2, 3, 4)),
    plain!("large two-phase commit", Commit { managers: 9 }),
];
