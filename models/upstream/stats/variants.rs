//! The variants of the statistics: defects of upstream, and faults that its design cannot tolerate.

use Status::{Fixed, Present};
use concord_checker::cluster::ClientProgram;
use concord_checker::registry::{Status, VariantOf};
use concord_merkle::strategy::LocalWrite;
use concord_stats::replay::strategy::{Calls, LikeResult, QueryFailure, Strategies};
use concord_stats::space::{Isolation, Layout};

use super::properties::Cluster;
use super::protocol::Identities;
use super::{NESTED, TWEET, like};

type Variant = VariantOf<Cluster>;

fn upstream(
    ids: &'static [&'static str],
    violates: &'static [&'static str],
    statement: &'static str,
) -> Variant {
    Variant::upstream("upstream", ids, violates, Present, statement, |cluster| {
        cluster.protocol.strategies = Strategies::UPSTREAM
    })
}

/// Returns the variants of `stats/documented`.
pub(super) fn documented() -> Vec<Variant> {
    vec![
        upstream(
            &["T-4", "T-8", "C-2"],
            &["own_entry_current", "count_is_sum", "agreement_at_rest"],
            "The statistics with all upstream defects, in the documented key layout.",
        ),
        Variant::upstream(
            "shipped_layout",
            &["T-1"],
            &["read_your_writes", "sum_of_nodes"],
            Fixed,
            "Writes use keys that start with the node, but reads look for keys that start with the \
             tweet, so every count is 0.",
            |cluster| cluster.protocol.layout = Layout::Shipped,
        ),
        Variant::upstream(
            "total_loss",
            &["T-3"],
            &[
                "no_loss_after_recovery",
                "own_entry_current",
                "read_your_writes",
            ],
            Fixed,
            "A node that lost its data counts from zero and overwrites the total that its peers \
             hold.",
            |cluster| {
                cluster.bounds.faults.data_losses = 1;
                let likes = [0, 1, 2].map(|user| like(TWEET, user));
                cluster.bounds.clients = ClientProgram::of(&[(0, &likes)]);
            },
        ),
        Variant::upstream(
            "local_count_returned",
            &["T-8"],
            &["count_is_sum"],
            Present,
            "A new like returns the local counter instead of the sum over all nodes.",
            |cluster| {
                cluster.protocol.strategies.like_result = LikeResult::LocalCount;
                cluster.bounds.clients =
                    ClientProgram::of(&[(0, &[like(TWEET, 0)]), (1, &[like(TWEET, 0)])]);
            },
        ),
        Variant::upstream(
            "failed_read_is_zero",
            &["T-2"],
            &["error_visible"],
            Fixed,
            "A failed store read returns 0 instead of an error, so the fallback to the local \
             counter is never used.",
            |cluster| cluster.protocol.strategies.query_failure = QueryFailure::TakenForZero,
        ),
        nested_ids(),
        Variant::upstream(
            "puts_reordered",
            &["T-4"],
            &["own_entry_current"],
            Fixed,
            "Calls on one node overlap, so their store writes may run in a different order than \
             their commits.",
            |cluster| cluster.protocol.strategies.calls = Calls::Overlap,
        ),
        Variant::upstream(
            "nothing_subscribes",
            &["T-20"],
            &["convergence"],
            Fixed,
            "No node subscribes to announcements, so nodes never exchange data.",
            |cluster| cluster.protocol.subscribed = false,
        ),
        Variant::upstream(
            "orphan_after_crash",
            &["C-2"],
            &["agreement_at_rest", "convergence"],
            Present,
            "The entry, the processed mark and the head are written separately, so a crash after \
             the entry leaves a value that no peer sees until the next operation on the tweet.",
            |cluster| {
                cluster.protocol.strategies.store.local_write = LocalWrite::Stepwise;
                cluster.bounds.clients = ClientProgram::of(&[(0, &[like(TWEET, 0)])]);
            },
        ),
        Variant::upstream(
            "foreign_write",
            &["C-12"],
            &["one_writer"],
            Present,
            "A peer writes under another node's name, and replicas accept the write.",
            |cluster| {
                cluster.protocol.identities = Identities::Shared;
                cluster.bounds.clients =
                    ClientProgram::of(&[(0, &[like(TWEET, 0)]), (1, &[like(TWEET, 0)])]);
            },
        ),
        Variant::mutant(
            "unfair",
            &["convergence", "call_returns"],
            "The correct statistics without fairness: messages may never arrive and timers may \
             never fire.",
            |cluster| cluster.protocol.fair = false,
        ),
    ]
}

/// Returns the variants of `stats/shipped`.
pub(super) fn shipped() -> Vec<Variant> {
    vec![upstream(
        &["T-4", "C-2"],
        &["own_entry_current", "agreement_at_rest"],
        "The statistics with all upstream defects, in the key layout that upstream shipped.",
    )]
}

/// Returns the variants of `stats/failures`.
pub(super) fn failures() -> Vec<Variant> {
    vec![nested_ids()]
}

fn nested_ids() -> Variant {
    Variant::upstream(
        "nested_ids",
        &["T-18"],
        &["key_isolation", "sum_of_nodes"],
        Present,
        "A sum includes every entry under its key prefix, even entries of nested ids.",
        |cluster| {
            cluster.protocol.strategies.isolation = Isolation::AnyDepth;
            cluster.bounds.clients =
                ClientProgram::of(&[(0, &[like(TWEET, 0)]), (1, &[like(NESTED, 0)])]);
        },
    )
}
