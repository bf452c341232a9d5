//! The variants of the statistics on a cluster. Each removes a remedy, replaces a step, or allows another fault.

use concord_systems::merkle::{LocalWrite, Merge};
use concord_systems::stats::{
    Calls, Isolation, Layout, LikeResult, Op, PutValue, RepeatedLike, ReplyParent, Strategies,
    Subtraction,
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
        "A like by a user who likes the tweet already raises the own entry.",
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
            "Calls of one node overlap, so the put of the later commit may come first.",
            |cluster| cluster.protocol.strategies.calls = Calls::Overlap,
        ),
        Variant::upstream(
            "entry_read_back",
            &["T-4"],
            &["own_entry_current", "heal"],
            Fixed,
            "The new value is the own entry plus one, read without a lock, so that two likes \
             write the same and nothing heals.",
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
            "A put takes the write lock and then asks for a sum, which waits for that lock.",
            |cluster| cluster.protocol.strategies.put_value = PutValue::SumUnderLock,
        ),
        Variant::upstream(
            "nothing_subscribes",
            &["T-20"],
            &["convergence"],
            Fixed,
            "Nobody takes announcements in, so nodes never exchange anything.",
            |cluster| cluster.protocol.subscribed = false,
        ),
        Variant::upstream(
            "orphan_after_crash",
            &["C-2"],
            &["agreement_at_rest", "convergence"],
            Present,
            "Entry, mark and head are written one after the other: a crash after the entry leaves \
             a value that no peer sees until the next action on the tweet.",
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
            "A peer writes under the name of another node and is believed.",
            |cluster| {
                cluster.protocol.identities = Identities::Shared;
                cluster.bounds.clients =
                    ClientProgram::of(&[(0, &[like(TWEET, 0)]), (1, &[like(TWEET, 0)])]);
            },
        ),
        Variant::mutant(
            "latest_arrival_wins",
            &["merge_function", "agreement_at_rest"],
            "Of two writes to one key the one that arrives last wins.",
            |cluster| cluster.protocol.strategies.store.merge = Merge::LatestWins,
        ),
        Variant::mutant(
            "subtraction_wraps",
            &["local_never_negative"],
            "Taking a reply from a parent that has none gives a huge number.",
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
            "The correct statistics on a network and with timers that owe nothing.",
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

/// Variants of `stats/documented`.
pub(super) fn documented() -> Vec<Variant> {
    let mut variants = vec![
        upstream(
            &["T-4", "T-8", "C-2"],
            &["own_entry_current", "count_is_sum", "agreement_at_rest"],
            "The statistics as upstream has them, in the documented layout, with no remedy.",
        ),
        Variant::upstream(
            "shipped_layout",
            &["T-1"],
            &["read_your_writes", "sum_of_nodes"],
            Fixed,
            "Writes put the node first and reads look for the tweet first, so every count is 0.",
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
            "A node that lost its data counts on from nothing over what its peers remember.",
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
            "A like that changes something returns the local counter.",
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
            "A sum takes in every entry below its prefix, those of nested ids included.",
            |cluster| {
                cluster.protocol.strategies.isolation = Isolation::AnyDepth;
                cluster.bounds.clients =
                    ClientProgram::of(&[(0, &[like(TWEET, 0)]), (1, &[like(NESTED, 0)])]);
            },
        ),
        Variant::mutant(
            "read_error_is_zero",
            &["own_entry_current", "no_loss_after_recovery"],
            "The new value is the own entry plus one, and an entry that cannot be read counts as \
             0 (section 6, item 3).",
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

/// Variants of `stats/shipped`.
pub(super) fn shipped() -> Vec<Variant> {
    let mut variants = vec![upstream(
        &["T-4", "C-2"],
        &["own_entry_current", "agreement_at_rest"],
        "The statistics as upstream shipped them, with no remedy.",
    )];
    variants.extend(common());
    variants
}

/// Variants of `stats/failures`.
pub(super) fn failures() -> Vec<Variant> {
    let violations: &[(&str, &[&str])] = &[
        ("nested_ids", &["key_isolation", "sum_of_nodes"]),
        ("entry_read_back", &["own_entry_current", "heal"]),
        ("repeated_like_raises", &["per_user_once"]),
    ];
    subset::variants(documented(), violations)
}
