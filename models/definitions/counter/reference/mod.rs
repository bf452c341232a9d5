//! Models of the reference core, `counter::State`, which nodes do not run: clusters of replicas, reads within one
//! process, and comparisons with simpler implementations.

pub mod calls;
mod causes;
mod grouped;
mod oracle;
mod properties;
mod protocol;
pub mod reads;
pub mod store;
pub mod three_writers;
mod variants;

use concord_systems::counter::{Acknowledged, Commit, Strategies};

use crate::checker::{Checkable, claims};
use crate::cluster::{ClientProgram, ClusterBounds, Publications};
use crate::documented_model;
use crate::merkle::pair;
use crate::registry::{Budget, Precompiled};

use properties::{Cluster, properties};

pub use protocol::{Call, Counter, Generations};

/// Returns the cluster models with two writers.
pub fn clusters() -> [Precompiled<impl Checkable>; 7] {
    let model = |name, build: fn(Budget) -> Cluster, variants| {
        documented_model(name, build, properties, variants)
    };
    [
        model("counter/replicated", replicated, variants::replicated()),
        model("counter/recovery", recovery, variants::recovery()),
        model("counter/restarts", restarts, variants::restarts()),
        model("counter/fetches", fetches, variants::fetches()),
        model("counter/publication", publication, variants::publication()),
        model("counter/grouped", grouped, variants::grouped()),
        model("counter/deferred", deferred, variants::deferred()),
    ]
}

const UP: Call = Call::Increment(0);
const DOWN: Call = Call::Decrement(0);

type Bounds = ClusterBounds<Counter>;

/// Returns the correct counter with all its properties, for a workload of your own.
#[must_use]
pub fn cluster(commit: Commit, bounds: Bounds) -> Cluster {
    let counter = Counter {
        strategies: Strategies {
            commit,
            ..Strategies::CORRECT
        },
        contract: commit,
        generations: Generations::Fresh,
        syncs: true,
        fair: true,
    };
    Cluster::new(counter, bounds, |cluster| claims(properties(cluster)))
}

fn replicated(budget: Budget) -> Cluster {
    let mut bounds = pair(&[(0, &[UP, UP]), (1, &[DOWN])]);
    bounds.faults.crashes = 1;
    bounds.faults.losses = 1;
    bounds.faults.duplicates = 1;
    if budget == Budget::Full {
        bounds.replicas = 3;
        bounds.clients = ClientProgram::of(&[(0, &[UP]), (1, &[DOWN])]);
        bounds.faults.failed_queries = 1;
    }
    cluster(Commit::EachBump, bounds)
}

fn recovery(budget: Budget) -> Cluster {
    let writes: &[Call] = match budget {
        Budget::Quick => &[UP, UP],
        Budget::Full => &[UP, UP, UP],
    };
    let mut bounds = pair(&[(0, writes), (1, &[UP])]);
    bounds.faults.crashes = 1;
    bounds.faults.data_losses = 1;
    cluster(Commit::EachBump, bounds)
}

/// Returns a cluster in which a restarted node keeps the generation recorded in its store.
fn restarts(budget: Budget) -> Cluster {
    let mut restarts = recovery(budget);
    restarts.protocol.generations = Generations::OfStore;
    restarts.protocol.strategies = restarts.protocol.strategies.resuming();
    restarts
}

fn fetches(budget: Budget) -> Cluster {
    let theirs: &[Call] = match budget {
        Budget::Quick => &[],
        Budget::Full => &[UP],
    };
    let mut bounds = pair(&[(0, &[UP, Call::Increment(1), UP]), (1, theirs)]);
    bounds.faults.crashes = 1;
    bounds.faults.failed_queries = 1;
    bounds.faults.corrupt_answers = 1;
    cluster(Commit::EachBump, bounds)
}

fn publication(budget: Budget) -> Cluster {
    let last: &[Call] = match budget {
        Budget::Quick => &[UP],
        Budget::Full => &[UP, Call::Increment(1)],
    };
    let mut bounds = pair(&[(0, &[DOWN, UP]), (0, last)]);
    bounds.publications = Publications::Awaited;
    bounds.faults.failed_publications = 1;
    bounds.faults.partitions = 1;
    cluster(Commit::EachBump, bounds)
}

/// Returns a cluster with grouped commits: each update returns once it is flushed, and clients share flushes.
fn grouped(budget: Budget) -> Cluster {
    let bounds = committed_later(budget, &[(0, &[UP, UP]), (0, &[Call::Decrement(1)])], 0);
    cluster(Commit::Grouped(Acknowledged::Flushed), bounds)
}

/// Returns a cluster with deferred commits: updates return at once, and a timer or a client's call flushes them.
fn deferred(budget: Budget) -> Cluster {
    let calls = [UP, Call::Decrement(1), Call::Flush, UP];
    let bounds = committed_later(budget, &[(0, &calls)], 1);
    cluster(Commit::Grouped(Acknowledged::Counted), bounds)
}

/// Returns the bounds for grouped commits: `clients` on node a, and one client on node b in the full budget.
fn committed_later(budget: Budget, clients: &[(usize, &[Call])], duplicates: u8) -> Bounds {
    let mut bounds: Bounds = pair(clients);
    bounds.faults.crashes = 1;
    match budget {
        Budget::Quick => {
            bounds.faults.losses = 1;
            bounds.faults.duplicates = duplicates;
        }
        Budget::Full => bounds.clients.extend(ClientProgram::of(&[(1, &[DOWN])])),
    }
    bounds
}
