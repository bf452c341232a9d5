//! The state spaces of the benchmark.

use concord::Check;

use super::models::bakery::Bakery;
use super::models::commit::Commit;
use super::models::{election, paxos, quorum, replicated_log};
use super::search::{Engine, by_concord};

pub(crate) struct Space {
    pub(crate) name: &'static str,
    /// The engines of concord that are compared with stateright.
    pub(crate) engines: [Engine; 2],
    /// Returns the number of states.
    pub(crate) search: fn(Engine) -> usize,
}

/// An actor model under `Check::actors`, from a module with `system`, `with_properties` and `with_declared_reads`.
macro_rules! memoized {
    ($name:literal, $module:ident($($size:expr),*)) => {
        Space {
            name: concat!("memoized ", $name),
            engines: [Engine::Concord, Engine::Declared],
            search: |engine| {
                let system = $module::system($($size),*);
                match engine {
                    Engine::Declared => by_concord($module::with_declared_reads(system)),
                    _ => engine.search($module::with_properties(system), Check::actors),
                }
            },
        }
    };
}

/// A stateright model under `Check::new`.
macro_rules! unchanged {
    ($name:literal, $model:expr) => {
        Space {
            name: concat!("unchanged ", $name),
            engines: [Engine::Concord, Engine::FailFast],
            search: |engine| engine.search($model, Check::new),
        }
    };
}

pub(crate) static SPACES: &[Space] = &[
    memoized!("Paxos, 3 clients", paxos(3)),
    memoized!("quorum register, 3 servers", quorum(3, 2, 4)),
    memoized!("leader election, 4 nodes", election(4, 2)),
    memoized!("replicated log, 3 restarts", replicated_log(2, 3, 3)),
    unchanged!("two-phase commit", Commit { managers: 8 }),
    unchanged!(
        "bakery lock",
        Bakery {
            processes: 4,
            max_ticket: 6
        }
    ),
    unchanged!("Paxos", paxos::with_properties(paxos::system(3))),
    unchanged!(
        "quorum register",
        quorum::with_properties(quorum::system(3, 2, 5))
    ),
    unchanged!(
        "leader election",
        election::with_properties(election::system(3, 4))
    ),
    unchanged!(
        "replicated log",
        replicated_log::with_properties(replicated_log::system(2, 3, 4))
    ),
];
