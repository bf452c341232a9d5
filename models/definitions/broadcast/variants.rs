//! The broadcaster's variants (seeded bugs). Each removes a fix or replaces a step.

use std::num::NonZeroU64;

use concord_systems::broadcast::strategy::{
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
            dropped_with_room(),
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

pub(super) fn dropped_with_room() -> Variant {
    Variant::upstream(
        "dropped_with_room",
        &["B-3"],
        &["drop_only_when_full"],
        Present,
        "A Receive call that found the queue full drops the oldest message, even if there \
         is room by then.",
        |threads| threads.strategies.overflow = Overflow::Oldest,
    )
}

fn upstream(ids: &'static [&'static str], violates: &'static [&'static str]) -> Variant {
    Variant::upstream(
        "upstream",
        ids,
        violates,
        Present,
        "The broadcaster with all upstream defects.",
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
            "A Next call on a closed, empty queue may return neither a message nor an error.",
            |threads| threads.strategies.drained = Drained::NoMessage,
        ),
        Variant::upstream(
            "cancelled_for_ever",
            &["B-2"],
            &["shutdown_ends"],
            Present,
            "After cancellation, Next always reports the cancellation instead of the end of the \
             stream, so the store's loop retries forever.",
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
            "A full queue discards the new message instead of the oldest.",
            |threads| threads.strategies.overflow = Overflow::Newest,
        ),
        Variant::upstream(
            "close_bare",
            &["B-H3"],
            &["no_panic"],
            Fixed,
            "Every Next call that observes the cancellation closes the queue without the mutex, \
             and Receive does not check for the close.",
            |threads| threads.strategies.close = Close::Bare,
        ),
        Variant::upstream(
            "removal_blocks",
            &["B-H4"],
            &["receive_returns"],
            Fixed,
            "A Receive call that found the queue full blocks, holding the mutex, until there is a \
             message to drop.",
            |threads| threads.strategies.overflow = Overflow::OldestBlocking,
        ),
        Variant::upstream(
            "close_once_unseen",
            &["B-H5"],
            &["no_panic"],
            Fixed,
            "The queue is closed only once, but without the mutex, and Receive does not check for \
             the close.",
            |threads| threads.strategies.close = Close::Once,
        ),
        Variant::upstream(
            "publication_locks",
            &["B-H6"],
            &["publication_delays_nobody"],
            Fixed,
            "A Broadcast call holds the mutex while it publishes.",
            |threads| threads.strategies.publication = Publication::Locked,
        ),
        Variant::mutant(
            "removal_unlocked",
            &["bounded", "fifo"],
            "A Receive call that found the queue full releases the mutex before it drops the \
             oldest message.",
            |threads| threads.strategies.overflow = Overflow::OldestUnlocked,
        ),
        Variant::mutant(
            "taken_stays",
            &["exactly_once_out"],
            "A message stays in the queue after Next returns it.",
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
            "The queue is closed only once and Receive checks for the close, but closing does not \
             take the mutex.",
            |threads| threads.strategies.close = Close::Unlocked,
        ),
        Variant::mutant(
            "close_repeated",
            &["no_panic"],
            "Every Next call that observes the cancellation closes the queue under the mutex, even \
             if it is already closed.",
            |threads| threads.strategies.close = Close::Repeated,
        ),
        Variant::mutant(
            "reopened",
            &["close_final"],
            "The queue is open again after a Next call closed it.",
            |threads| threads.strategies.mutation = Mutation::Reopened,
        ),
        Variant::mutant(
            "parked_closes",
            &["close_needs_cancel"],
            "A Next call that finds no select case ready closes the queue.",
            |threads| threads.strategies.mutation = Mutation::ParkedCloses,
        ),
        Variant::mutant(
            "wait_unchecked",
            &["consumer_wakes", "other_consumer_wakes"],
            "A Next call misses a wakeup that arrives after it found no select case ready and \
             before it blocks.",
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
            "The correct broadcaster without fairness: a thread may never be scheduled.",
            |threads| threads.fair = false,
        ),
    ]
}
