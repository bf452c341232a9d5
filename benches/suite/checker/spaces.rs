//! The state spaces of the benchmark.

use classics::two_phase::TwoPhase;
use concord::Check;
use concord_checker::registry::Budget::{Full, Quick};

use super::models::bakery::Bakery;
use super::models::commit::Commit;
use super::models::{election, paxos, quorum, replicated_log, shared_set};
use super::search::{Engine, Search};

pub(crate) struct Space {
    pub(crate) name: &'static str,
    pub(crate) class: Class,
    /// Whether checkpoints and threads are measured on this space.
    pub(crate) is_largest: bool,
    /// The space whose stateright searches apply to this one.
    pub(crate) baseline: &'static str,
    /// Returns the number of states.
    pub(crate) search: fn(Search) -> usize,
}

/// Determines the speed goal of a space.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Class {
    Actors,
    Cluster,
    SharedMemory,
    Plain,
    /// An actor model under `Check::new`, which does not memoize it.
    UnmemoizedActors,
    /// A model of 0.4 to 4 million states under `Check::new`.
    Unchanged,
    /// Has no speed goal, but is measured with checkpoints and threads.
    Large,
    /// The hand-packed two-phase commit with this many managers, which is compared only with Spin.
    Packed(u32),
}

/// An actor model from a module with `system`, `with_properties` and `with_declared_reads`.
macro_rules! actors {
    ($name:expr, $module:ident($($size:expr),*)) => {
        Space::new($name, Class::Actors, |search| {
            let system = $module::system($($size),*);
            match search.engine {
                Engine::Declared => search.check($module::with_declared_reads(system)),
                _ => search.model($module::with_properties(system), Check::actors),
            }
        })
    };
}

/// The actor model of the space `$baseline`, under `Check::new`.
macro_rules! unmemoized {
    ($name:literal, $baseline:expr, $module:ident($($size:expr),*)) => {
        Space {
            baseline: $baseline,
            ..Space::new($name, Class::UnmemoizedActors, |search| {
                search.plain($module::with_properties($module::system($($size),*)))
            })
        }
    };
}

macro_rules! unchanged {
    ($name:literal, $model:expr) => {
        Space::new(concat!("unchanged ", $name), Class::Unchanged, |search| {
            search.plain($model)
        })
    };
}

macro_rules! built_in {
    ($name:literal, $class:ident) => {
        Space::new($name, Class::$class, |search| search.built_in($name, Quick))
    };
}

const PAXOS: &str = "Paxos, 3 clients";
const QUORUM: &str = "quorum register, 3 servers";
const ELECTION: &str = "leader election, 4 nodes";
const LOG: &str = "replicated log, 3 restarts";

/// The spaces of the goals.
pub(crate) static SPACES: &[Space] = &[
    actors!(PAXOS, paxos(3)).largest(),
    actors!(QUORUM, quorum(3, 2, 4)),
    actors!(ELECTION, election(4, 2)),
    actors!(LOG, replicated_log(2, 3, 3)),
    built_in!("counter/replicated", Cluster),
    built_in!("causal/framed", Cluster),
    built_in!("stats/documented", Cluster),
    Space::new(
        "counter/replicated, full budget",
        Class::Cluster,
        |search| search.built_in("counter/replicated", Full),
    )
    .largest(),
    Space::new("user's cluster, two-phase set", Class::Cluster, |search| {
        search.cluster(shared_set::check([2, 1, 1]))
    }),
    built_in!("catalog/saves", SharedMemory),
    built_in!("catalog/permissive", SharedMemory),
    built_in!("broadcast/capacity_one", SharedMemory),
    built_in!("broadcast/capacity_two", SharedMemory),
    Space::new("two-phase commit, 7 managers", Class::Plain, |search| {
        search.plain(Commit { managers: 7 })
    }),
    Space::new("two-phase commit, 8 managers", Class::Large, |search| {
        search.plain(Commit { managers: 8 })
    })
    .largest(),
    Space::new("bakery lock, 4 processes", Class::Plain, |search| {
        search.plain(Bakery {
            processes: 4,
            max_ticket: 3,
        })
    }),
    unmemoized!("Paxos as a plain model", PAXOS, paxos(3)),
    unmemoized!("quorum register as a plain model", QUORUM, quorum(3, 2, 4)),
    unmemoized!("leader election as a plain model", ELECTION, election(4, 2)),
    unmemoized!(
        "replicated log as a plain model",
        LOG,
        replicated_log(2, 3, 3)
    ),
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
    Space::new(
        "hand-packed two-phase commit, 7 managers",
        Class::Packed(7),
        |search| search.plain(TwoPhase::new(7)),
    ),
    Space::new(
        "hand-packed two-phase commit, 9 managers",
        Class::Packed(9),
        |search| search.plain(TwoPhase::new(9)),
    ),
];

/// Spaces of about ten million states. They have no goals, and only a name selects them.
pub(crate) static TENFOLD: &[Space] = &[
    actors!("tenfold/actors", replicated_log(3, 2, 3)),
    Space::new("tenfold/cluster", Class::Cluster, |search| {
        search.cluster(shared_set::check([2, 2, 2]))
    }),
    Space::new("tenfold/plain", Class::Plain, |search| {
        search.plain(Commit { managers: 9 })
    }),
];

impl Space {
    const fn new(name: &'static str, class: Class, search: fn(Search) -> usize) -> Self {
        Space {
            name,
            class,
            is_largest: false,
            baseline: name,
            search,
        }
    }

    const fn largest(mut self) -> Self {
        self.is_largest = true;
        self
    }

    /// Returns the first space whose name starts with `prefix`.
    pub(crate) fn named(prefix: &str) -> Option<&'static Self> {
        let mut spaces = SPACES.iter().chain(TENFOLD);
        spaces.find(|space| space.name.starts_with(prefix))
    }
}
