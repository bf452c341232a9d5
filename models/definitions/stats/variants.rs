//! The variants (seeded bugs) of the statistics on a cluster. Each removes a fix, replaces a step, or allows another
//! fault.

use concord_systems::merkle::strategy::{LocalWrite, Merge};
use concord_systems::stats::Op;
use concord_systems::stats::space::Layout;
use concord_systems::stats::strategy::{
    Calls, Isolation, LikeResult, PutValue, RepeatedLike, ReplyParent, Strategies, Subtraction,
};

use crate::cluster::ClientProgram;
use crate::registry::{Status, VariantOf};
use crate::subset;

use super::properties::Cluster;
use super::protocol::{Call, Identities};
use super::{NESTED, TWEET, like};

use Status::{Fixed, Present};

type Variant = VariantOf<Cluster>;

/// Returns the variant in which a repeated like raises the entry. The cluster and repository models share it.
pub(super) fn repeated_like_raises<M: 'static>(make: fn(&mut M)) -> VariantOf<M> {
    VariantOf::upstream(
        "repeated_like_raises",
        &["T-14"],
        &["per_user_once"],
        Fixed,
        "A repeated like by the same user raises the node's replicated entry again.",
        make,
    )
}

/// Returns the variants that apply to both layouts.
fn common() -> Vec<Variant> {
    vec![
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
            "entry_read_back",
            &["T-4"],
            &["own_entry_current", "heal"],
            Fixed,
            "A like reads the node's entry without a lock and writes it back plus one, so two \
             likes can write the same value and the lost one is never repaired.",
            |cluster| {
                cluster.protocol.strategies.put_value = PutValue::ReadModifyWrite;
                let unwritable = Call::Unwritable(Op::Like {
                    tweet: TWEET,
                    user: 0,
                });
                cluster.bounds.clients = ClientProgram::of(&[(0, &[unwritable, like(TWEET, 1)])]);
            },
        ),
        repeated_like_raises(|cluster: &mut Cluster| {
            cluster.protocol.strategies.repeated_like = RepeatedLike::RaisesEntry;
            cluster.bounds.clients = ClientProgram::of(&[(0, &[like(TWEET, 0), like(TWEET, 0)])]);
        }),
        Variant::upstream(
            "lock_reentered",
            &["T-15"],
            &["call_returns"],
            Fixed,
            "A store write takes the write lock and then queries a sum, which deadlocks on that \
             lock.",
            |cluster| cluster.protocol.strategies.put_value = PutValue::SumUnderLock,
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
            "latest_arrival_wins",
            &["merge_function", "agreement_at_rest"],
            "Of two writes to one key, the one that arrives last wins.",
            |cluster| cluster.protocol.strategies.store.merge = Merge::LatestWins,
        ),
        Variant::mutant(
            "subtraction_wraps",
            &["local_never_negative"],
            "Deleting a reply from a parent with no replies wraps its counter around to a huge \
             number.",
            |cluster| {
                cluster.protocol.strategies.subtraction = Subtraction::Wraps;
                cluster.protocol.strategies.reply_parent = ReplyParent::Given;
                let (root, parent, id) = (TWEET, 2, 3);
                let reply = Op::Reply {
                    root,
                    parent: Some(parent),
                    id,
                };
                let parent = 4;
                let delete = Op::DeleteReply { root, parent, id };
                let calls = [reply, delete].map(Call::Sound);
                cluster.bounds.clients = ClientProgram::of(&[(0, &calls)]);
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
    let mut variants = vec![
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
        ),
        Variant::mutant(
            "read_error_is_zero",
            &["own_entry_current", "no_loss_after_recovery"],
            "A like reads the node's entry and writes it back plus one, treating a failed read as \
             0 (spec section 6, item 3).",
            |cluster| {
                cluster.protocol.strategies.put_value = PutValue::ReadModifyWrite;
                let unreadable = Call::Unreadable(Op::Like {
                    tweet: TWEET,
                    user: 2,
                });
                let calls = [like(TWEET, 0), like(TWEET, 1), unreadable];
                cluster.bounds.clients = ClientProgram::of(&[(0, &calls)]);
            },
        ),
    ];
    variants.extend(common());
    variants
}

/// Returns the variants of `stats/shipped`.
pub(super) fn shipped() -> Vec<Variant> {
    let mut variants = vec![upstream(
        &["T-4", "C-2"],
        &["own_entry_current", "agreement_at_rest"],
        "The statistics with all upstream defects, in the key layout that upstream shipped.",
    )];
    variants.extend(common());
    variants
}

/// Returns the variants of `stats/failures`.
pub(super) fn failures() -> Vec<Variant> {
    let violations: &[(&str, &[&str])] = &[
        ("nested_ids", &["key_isolation", "sum_of_nodes"]),
        ("entry_read_back", &["own_entry_current", "heal"]),
        ("repeated_like_raises", &["per_user_once"]),
    ];
    subset::variants(documented(), violations)
}
