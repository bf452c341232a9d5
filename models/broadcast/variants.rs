//! The variants of the broadcaster. Each removes a remedy or replaces a step.

use std::num::NonZeroU64;

use concord_systems::broadcast::{
    Close, Drained, Losses, Mutation, Overflow, Publication, Shutdown, Strategies, Waiting,
};

use crate::registry::{Status, VariantOf};

use super::threads::Threads;

use Status::{Fixed, Present};

type Variant = VariantOf<Threads>;

/// Returns the variants of the model with this capacity. Defect B-3 needs a capacity of at least 2.
pub(super) fn variants(capacity: NonZeroU64) -> Vec<Variant> {
    let mut variants = if capacity > NonZeroU64::MIN {
        vec![
            upstream(
                &["B-1", "B-2", "B-3", "B-5"],
                &[
                    "drop_only_when_full",
                    "no_phantom",
                    "losses_told",
                    "shutdown_ends",
                ],
            ),
            Variant::upstream(
                "dropped_with_room",
                &["B-3"],
                &["drop_only_when_full"],
                Present,
                "A Receive that found the queue full drops the oldest message, even if there is \
                 room by then.",
                |threads| threads.strategies.overflow = Overflow::Oldest,
            ),
        ]
    } else {
        vec![upstream(
            &["B-1", "B-2", "B-5"],
            &["no_phantom", "losses_told", "shutdown_ends"],
        )]
    };
    variants.extend(common());
    variants
}

fn upstream(ids: &'static [&'static str], violates: &'static [&'static str]) -> Variant {
    Variant::upstream(
        "upstream",
        ids,
        violates,
        Present,
        "The broadcaster as upstream has it, with no remedy.",
        |threads| threads.strategies = Strategies::UPSTREAM,
    )
}

/// Returns the variants that apply to every capacity.
fn common() -> Vec<Variant> {
    vec![
        Variant::upstream(
            "no_message_after_close",
            &["B-1"],
            &["no_phantom", "shutdown_ends"],
            Present,
            "A Next on a closed queue without messages may return neither a message nor an error.",
            |threads| threads.strategies.drained = Drained::NoMessage,
        ),
        Variant::upstream(
            "cancelled_for_ever",
            &["B-2"],
            &["shutdown_ends"],
            Present,
            "Every Next after the cancellation tells of it, and the store's loop calls again.",
            |threads| threads.strategies.shutdown = Shutdown::Cancelled,
        ),
        Variant::upstream(
            "losses_silent",
            &["B-5"],
            &["losses_told"],
            Present,
            "Consumers are not told how many messages were dropped.",
            |threads| threads.strategies.losses = Losses::Silent,
        ),
        Variant::upstream(
            "newest_dropped",
            &["B-H2"],
            &["newest_kept"],
            Fixed,
            "A full queue discards the new message.",
            |threads| threads.strategies.overflow = Overflow::Newest,
        ),
        Variant::upstream(
            "close_bare",
            &["B-H3"],
            &["no_panic"],
            Fixed,
            "Every Next that learns of the cancellation closes the queue, without the mutex and \
             unseen by Receive.",
            |threads| threads.strategies.close = Close::Bare,
        ),
        Variant::upstream(
            "removal_blocks",
            &["B-H4"],
            &["receive_returns"],
            Fixed,
            "A Receive that found the queue full waits under the mutex for a message to drop.",
            |threads| threads.strategies.overflow = Overflow::OldestBlocking,
        ),
        Variant::upstream(
            "close_once_unseen",
            &["B-H5"],
            &["no_panic"],
            Fixed,
            "The queue is closed once, without the mutex and unseen by Receive.",
            |threads| threads.strategies.close = Close::Once,
        ),
        Variant::upstream(
            "publication_locks",
            &["B-H6"],
            &["publication_delays_nobody"],
            Fixed,
            "A Broadcast holds the mutex while it publishes.",
            |threads| threads.strategies.publication = Publication::Locked,
        ),
        Variant::mutant(
            "removal_unlocked",
            &["bounded", "fifo"],
            "A Receive that found the queue full gives the mutex up before it drops the oldest \
             message.",
            |threads| threads.strategies.overflow = Overflow::OldestUnlocked,
        ),
        Variant::mutant(
            "taken_stays",
            &["exactly_once_out"],
            "A message that is returned stays pending.",
            |threads| threads.strategies.mutation = Mutation::TakenStays,
        ),
        Variant::mutant(
            "rejection_uncounted",
            &["accounting"],
            "A rejected message is not counted.",
            |threads| threads.strategies.mutation = Mutation::RejectionUncounted,
        ),
        Variant::mutant(
            "close_unlocked",
            &["no_panic"],
            "The queue is closed once and seen by Receive, but without the mutex.",
            |threads| threads.strategies.close = Close::Unlocked,
        ),
        Variant::mutant(
            "close_repeated",
            &["no_panic"],
            "The queue is closed under the mutex, as often as a Next learns of the cancellation.",
            |threads| threads.strategies.close = Close::Repeated,
        ),
        Variant::mutant(
            "reopened",
            &["close_final"],
            "A Next that closed the queue leaves it open.",
            |threads| threads.strategies.mutation = Mutation::Reopened,
        ),
        Variant::mutant(
            "parked_closes",
            &["close_needs_cancel"],
            "A Next that finds no case closes the queue.",
            |threads| threads.strategies.mutation = Mutation::ParkedCloses,
        ),
        Variant::mutant(
            "wait_unchecked",
            &["consumer_wakes", "other_consumer_wakes"],
            "Between finding no case and waiting, a Next can be told of one in vain.",
            |threads| threads.strategies.waiting = Waiting::Unchecked,
        ),
        Variant::mutant(
            "unfair",
            &[
                "receive_returns",
                "consumer_wakes",
                "other_consumer_wakes",
                "shutdown_ends",
            ],
            "The correct broadcaster, with threads that need never be scheduled.",
            |threads| threads.fair = false,
        ),
    ]
}
