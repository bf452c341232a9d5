//! Models of the counter: replicas on a cluster, and the reads of one process.

mod grouped;
mod oracle;
mod properties;
mod protocol;
mod reads;
mod variants;
pub mod workload;

use concord_systems::counter::{Acknowledged, Commit, Strategies, trace};
use concord_systems::replay::Replayed;

use crate::check::{Check, model_with};
use crate::checker::claims;
use crate::cluster::{ClientProgram, ClusterBounds, Faults, Publications, Timers};
use crate::registry::{Budget, NotExpressible, Source, Subject, System};

use properties::{Cluster, properties};

pub use protocol::{Call, Counter, Generations};

/// The counter.
pub const SYSTEM: System = System {
    name: "counter",
    summary: "PN-counter with per-process generations on a Merkle-CRDT key-value store",
    models,
    replay,
    not_expressible: &[
        NotExpressible {
            id: "C-7",
            reason: "It breaks a promise of cost (section 8) and no invariant, and no remedy is \
                     known: reference and correct model keep every block alike.",
        },
        NotExpressible {
            id: "C-10",
            reason: "The flag that a user likes is the caller's. The counter's part, a bump that \
                     failed and left nothing behind, is allowed by CTR-S6.",
        },
        NotExpressible {
            id: "C-11",
            reason: "Who liked is remembered by the caller, not by the counter, which stays \
                     correct.",
        },
        NotExpressible {
            id: "C-13",
            reason: "A started process that is left running. The core takes its generation as an \
                     argument and starts nothing.",
        },
        NotExpressible {
            id: "C-H2",
            reason: "It breaks no invariant: a local write is visible before it returns, so the \
                     total read back is the total remembered.",
        },
    ],
};

fn models() -> Vec<Box<dyn Subject>> {
    let models = [
        model_with(
            "counter/replicated",
            |budget| {
                Check::declared(cluster(Commit::EachBump, replicated(budget)))
                    .documented(properties)
            },
            variants::replicated(),
        ),
        model_with(
            "counter/recovery",
            |budget| {
                Check::declared(cluster(Commit::EachBump, recovery(budget))).documented(properties)
            },
            variants::recovery(),
        ),
        model_with(
            "counter/restarts",
            |budget| Check::declared(restarts(budget)).documented(properties),
            variants::restarts(),
        ),
        model_with(
            "counter/fetches",
            |budget| {
                Check::declared(cluster(Commit::EachBump, fetches(budget))).documented(properties)
            },
            variants::fetches(),
        ),
        model_with(
            "counter/publication",
            |budget| {
                Check::declared(cluster(Commit::EachBump, publication(budget)))
                    .documented(properties)
            },
            variants::publication(),
        ),
        model_with(
            "counter/grouped",
            |budget| Check::declared(cluster(FLUSHED, grouped(budget))).documented(properties),
            variants::grouped(),
        ),
        model_with(
            "counter/deferred",
            |budget| Check::declared(cluster(COUNTED, deferred(budget))).documented(properties),
            variants::deferred(),
        ),
        model_with(
            "counter/reads",
            |budget| Check::declared(reads::correct(budget)).documented(reads::properties),
            reads::variants(),
        ),
    ];
    models.map(Into::into).into()
}

fn replay(source: &mut dyn Source) -> std::io::Result<Replayed> {
    trace::replay(source)
}

const FLUSHED: Commit = Commit::Grouped(Acknowledged::Flushed);
const COUNTED: Commit = Commit::Grouped(Acknowledged::Counted);

type Bounds = ClusterBounds<Counter>;

/// The correct counter in these bounds.
pub(crate) fn cluster(commit: Commit, bounds: Bounds) -> Cluster {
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

fn replicated(budget: Budget) -> Bounds {
    let quick = Bounds {
        replicas: 2,
        timers: Timers::AfterDelivery,
        publications: Publications::AtOnce,
        clients: ClientProgram::of(&[
            (0, &[Call::Increment(0), Call::Increment(0)]),
            (1, &[Call::Decrement(0)]),
        ]),
        faults: Faults {
            crashes: 1,
            losses: 1,
            duplicates: 1,
            ..Faults::default()
        },
        ..Bounds::default()
    };
    match budget {
        Budget::Quick => quick,
        Budget::Full => Bounds {
            replicas: 3,
            clients: ClientProgram::of(&[(0, &[Call::Increment(0)]), (1, &[Call::Decrement(0)])]),
            faults: Faults {
                failed_queries: 1,
                ..quick.faults
            },
            ..quick
        },
    }
}

fn recovery(budget: Budget) -> Bounds {
    let writes: &[Call] = match budget {
        Budget::Quick => &[Call::Increment(0), Call::Increment(0)],
        Budget::Full => &[Call::Increment(0), Call::Increment(0), Call::Increment(0)],
    };
    Bounds {
        replicas: 2,
        timers: Timers::AfterDelivery,
        publications: Publications::AtOnce,
        clients: ClientProgram::of(&[(0, writes), (1, &[Call::Increment(0)])]),
        faults: Faults {
            crashes: 1,
            data_losses: 1,
            ..Faults::default()
        },
        ..Bounds::default()
    }
}

/// Restarted nodes go on with the generation of their store.
fn restarts(budget: Budget) -> Cluster {
    let mut restarts = cluster(Commit::EachBump, recovery(budget));
    restarts.protocol.generations = Generations::OfStore;
    restarts.protocol.strategies = restarts.protocol.strategies.resuming();
    restarts
}

fn fetches(budget: Budget) -> Bounds {
    let theirs: &[Call] = match budget {
        Budget::Quick => &[],
        Budget::Full => &[Call::Increment(0)],
    };
    Bounds {
        replicas: 2,
        timers: Timers::AfterDelivery,
        publications: Publications::AtOnce,
        clients: ClientProgram::of(&[
            (
                0,
                &[Call::Increment(0), Call::Increment(1), Call::Increment(0)],
            ),
            (1, theirs),
        ]),
        faults: Faults {
            crashes: 1,
            failed_queries: 1,
            corrupt_answers: 1,
            ..Faults::default()
        },
        ..Bounds::default()
    }
}

fn publication(budget: Budget) -> Bounds {
    let last: &[Call] = match budget {
        Budget::Quick => &[Call::Increment(0)],
        Budget::Full => &[Call::Increment(0), Call::Increment(1)],
    };
    Bounds {
        replicas: 2,
        timers: Timers::AfterDelivery,
        clients: ClientProgram::of(&[(0, &[Call::Decrement(0), Call::Increment(0)]), (0, last)]),
        faults: Faults {
            failed_publications: 1,
            partitions: 1,
            ..Faults::default()
        },
        ..Bounds::default()
    }
}

/// Every bump returns once it is flushed: clients share flushes.
fn grouped(budget: Budget) -> Bounds {
    let ours: [&[Call]; 2] = [
        &[Call::Increment(0), Call::Increment(0)],
        &[Call::Decrement(1)],
    ];
    committed_later(budget, &ours, 0)
}

/// Bumps return at once; a timer flushes, and so does a client that wants to be sure.
fn deferred(budget: Budget) -> Bounds {
    let ours: &[Call] = &[
        Call::Increment(0),
        Call::Decrement(1),
        Call::Flush,
        Call::Increment(0),
    ];
    committed_later(budget, &[ours], 1)
}

/// Clients of one node, whose other node receives and within full bounds also counts.
fn committed_later(budget: Budget, ours: &[&[Call]], duplicates: u8) -> Bounds {
    let mut clients: Vec<(usize, &[Call])> = ours.iter().map(|calls| (0, *calls)).collect();
    let faults = match budget {
        Budget::Quick => Faults {
            crashes: 1,
            losses: 1,
            duplicates,
            ..Faults::default()
        },
        Budget::Full => {
            clients.push((1, &[Call::Decrement(0)]));
            Faults {
                crashes: 1,
                ..Faults::default()
            }
        }
    };
    Bounds {
        replicas: 2,
        timers: Timers::AfterDelivery,
        publications: Publications::AtOnce,
        clients: ClientProgram::of(&clients),
        faults,
        ..Bounds::default()
    }
}
