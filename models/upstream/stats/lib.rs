//! Models of upstream's tweet statistics, which no node runs: clusters in both key layouts.
//!
//! With all fixes, the properties hold as long as no node loses its data. This design cannot tolerate that fault:
//! `stats/documented@total_loss` allows it on the unchanged core (defect T-3). The counter survives the same workload.

mod causes;
mod display;
pub mod entry;
mod oracle;
mod properties;
mod protocol;
mod variants;

use concord_checker::Check;
use concord_checker::cluster::ClusterBounds;
use concord_checker::registry::{Budget, Precompiled};
use concord_merkle_models::pair;
use concord_search::model::{Checkable, claims};
use concord_stats::Op;
use concord_stats::replay::strategy::Strategies;
use concord_stats::space::Layout;
use properties::Cluster;
pub use protocol::{Call, Identities, Stats};

/// Returns the models of the two key layouts and that of a failing store, with their summaries.
pub fn models() -> [(&'static str, Precompiled<impl Checkable>); 3] {
    [
        (
            "Checks upstream's design with the documented key layout, three clients and a crash.",
            Precompiled::new("stats/documented", documented, variants::documented()),
        ),
        (
            "Checks upstream's design with the key layout that it shipped, a crash and a loss.",
            Precompiled::new("stats/shipped", shipped, variants::shipped()),
        ),
        (
            "Checks upstream's design with failing writes and reads, and a nested tweet id.",
            Precompiled::new("stats/failures", failures, variants::failures()),
        ),
    ]
}

/// The id of the tweet that most workloads use.
const TWEET: u8 = 1;
/// The id of a second tweet whose keys are nested under the key prefix for the likes of [`TWEET`].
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

/// Returns a cluster without defects, with the given layout and bounds.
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

/// Returns the model of the documented key layout, with two clients on node a and one on node b.
fn documented(budget: Budget) -> Check<Cluster> {
    let second: &[Call] = match budget {
        Budget::Quick => &[like(TWEET, 1)],
        Budget::Full => &[like(TWEET, 1), unlike(TWEET, 1)],
    };
    let mut bounds = pair(&[(0, &[like(TWEET, 0)]), (0, second), (1, &[like(TWEET, 0)])]);
    bounds.faults.crashes = 1;
    Check::precompiled(cluster(Layout::Documented, bounds)).documented(properties::documented)
}

/// Returns the model of the key layout that upstream shipped. A client on node a may undo another client's like.
fn shipped(budget: Budget) -> Check<Cluster> {
    let first: &[Call] = match budget {
        Budget::Quick => &[like(TWEET, 0)],
        Budget::Full => &[like(TWEET, 0), like(TWEET, 1)],
    };
    let mut bounds = pair(&[(0, first), (0, &[unlike(TWEET, 0)]), (1, &[like(TWEET, 0)])]);
    bounds.faults.crashes = 1;
    bounds.faults.losses = 1;
    Check::precompiled(cluster(Layout::Shipped, bounds)).documented(properties::shipped)
}

/// Returns the model with failures: on node a, a store write fails, a like is repeated and reads fail. Node b likes a
/// tweet with a nested id.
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
    Check::precompiled(cluster).documented(properties::failures)
}
