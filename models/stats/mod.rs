//! Models of the tweet statistics: nodes on a cluster in either layout, and the repositories of one
//! node.
//!
//! The remedied statistics hold as long as no node loses its data. That one fault has no remedy in
//! this design: `stats/documented@total_loss` opens its budget on the unchanged core (T-3), and the
//! same workload on the counter is harmless.

mod calls;
mod causes;
mod display;
mod oracle;
mod properties;
mod protocol;
mod repositories;
mod variants;

use concord_systems::replay::Replayed;
use concord_systems::stats::{Layout, Op, Strategies, trace};

use crate::check::{Check, model_with};
use crate::checker::claims;
use crate::cluster::ClusterBounds;
use crate::lockstep;
use crate::merkle::pair;
use crate::registry::{Budget, NotExpressible, Source, Subject, System};

use properties::Cluster;

pub use protocol::{Call, Identities, Stats};

/// The tweet statistics.
pub const SYSTEM: System = System {
    name: "stats",
    summary: "Per-node counters for tweet statistics on a Merkle-CRDT store, before generations",
    models,
    replay,
    not_expressible: &[
        NotExpressible {
            id: "T-11",
            reason: "The process aborts. The core answers a parent that is present and empty as \
                     one that is absent.",
        },
        NotExpressible {
            id: "T-16",
            reason: "Opening the store always fails, before there is a node to model. The core \
                     takes an open store as given.",
        },
        NotExpressible {
            id: "T-21",
            reason: "A handle that is empty and does not look absent, on which the process \
                     aborts. A node of the core has a store or has none.",
        },
    ],
};

fn models() -> Vec<Box<dyn Subject>> {
    let models = [
        model_with("stats/documented", documented, variants::documented()),
        model_with("stats/shipped", shipped, variants::shipped()),
        model_with("stats/repositories", repositories, repositories::variants()),
        lockstep::model::<calls::Calls>(),
        model_with("stats/failures", failures, variants::failures()),
    ];
    models.map(Into::into).into()
}

fn replay(source: &mut dyn Source) -> std::io::Result<Replayed> {
    trace::replay(source)
}

/// The tweet of most workloads.
const TWEET: u8 = 1;
/// A tweet whose id reads like a path below the likes of [`TWEET`].
const NESTED: u8 = 0x21;

fn correct(layout: Layout) -> Stats {
    Stats {
        layout,
        strategies: Strategies::CORRECT,
        identities: Identities::Own,
        subscribed: true,
        fair: true,
    }
}

/// The correct statistics in these bounds.
fn cluster(layout: Layout, bounds: ClusterBounds<Stats>) -> Cluster {
    Cluster::new(
        correct(layout),
        bounds,
        match layout {
            Layout::Documented => |cluster| claims(properties::documented(cluster)),
            Layout::Shipped => |cluster| claims(properties::shipped(cluster)),
        },
    )
}

fn like(tweet: u8, user: u8) -> Call {
    Call::Sound(Op::Like { tweet, user })
}

fn unlike(tweet: u8, user: u8) -> Call {
    Call::Sound(Op::Unlike { tweet, user })
}

/// Two callers of node a and one of node b.
fn documented(budget: Budget) -> Check<Cluster> {
    let second: &[Call] = match budget {
        Budget::Quick => &[like(TWEET, 1)],
        Budget::Full => &[like(TWEET, 1), unlike(TWEET, 1)],
    };
    let mut bounds = pair(&[(0, &[like(TWEET, 0)]), (0, second), (1, &[like(TWEET, 0)])]);
    bounds.faults.crashes = 1;
    Check::declared(cluster(Layout::Documented, bounds)).documented(properties::documented)
}

/// Two callers of node a, one of whom may take back what the other does.
fn shipped(budget: Budget) -> Check<Cluster> {
    let first: &[Call] = match budget {
        Budget::Quick => &[like(TWEET, 0)],
        Budget::Full => &[like(TWEET, 0), like(TWEET, 1)],
    };
    let mut bounds = pair(&[(0, first), (0, &[unlike(TWEET, 0)]), (1, &[like(TWEET, 0)])]);
    bounds.faults.crashes = 1;
    bounds.faults.losses = 1;
    Check::declared(cluster(Layout::Shipped, bounds)).documented(properties::shipped)
}

/// On node a, a put fails, a like is repeated and reads fail. Node b likes a tweet with a nested id.
fn failures(budget: Budget) -> Check<Cluster> {
    let op = |user| Op::Like { tweet: TWEET, user };
    let mut bounds = pair(&[
        (0, &[Call::Unwritable(op(0)), like(TWEET, 0)]),
        (0, &[Call::Unreadable(op(1))]),
        (1, &[like(NESTED, 0)]),
    ]);
    match budget {
        Budget::Quick => bounds.never = &["give_up", "repair"],
        Budget::Full => bounds.faults.crashes = 1,
    }
    let stats = correct(Layout::Documented);
    let cluster = Cluster::new(stats, bounds, |cluster| {
        claims(properties::failures(cluster))
    });
    Check::declared(cluster).documented(properties::failures)
}

fn repositories(budget: Budget) -> Check<repositories::Repositories> {
    Check::declared(repositories::correct(budget)).documented(repositories::properties)
}
