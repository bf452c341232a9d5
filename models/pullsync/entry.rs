//! The registry entry of pullsync.

use std::io;

use concord_checker::registry::{Named, NotExpressible, Source, Subject, System};
use concord_model_harness::entry::{checking, presets, sampled};
use concord_trace::{Reference, Replayed};

use crate::{formats, intervals, world};

/// Pullsync's entry in the registry.
pub const SYSTEM: System = System {
    name: "pullsync",
    summary: "Pull-based chunk replication that tracks synced intervals: offers, wants, \
        deliveries, cursors and cancels",
    models,
    replay,
    not_expressible: NOT_EXPRESSIBLE,
};

#[inline]
fn models() -> Vec<Box<dyn Subject>> {
    let mut models = checking(
        "Checks the current core's `IntervalSet` against a plain set of numbers.",
        [intervals::model()],
    );
    models.extend(checking(
        "Checks fixed samples of the current core's messages, addresses and stamps against the specification.",
        [formats::model()],
    ));
    models.extend(presets(world::presets::models()));
    models
}

/// Returns the sampled model `pullsync/walks`.
#[inline]
pub fn walks() -> Named {
    sampled(world::model())
}

/// Replays a trace on the correct reference, which is the only one.
fn replay(source: &mut dyn Source, _: Reference) -> io::Result<Replayed> {
    concord_pullsync::replay::replay(source)
}

/// Accounts for a defect that a patch in `models/pullsync/bugs` seeds.
macro_rules! patched {
    ($id:literal, $patch:literal) => {
        NotExpressible {
            id: $id,
            reason: concat!(
                "It needs a change of the core, which the patch `",
                $patch,
                "` makes."
            ),
        }
    };
}

/// Accounts for a defect that a test in `tests/pullsync/core` rules out.
macro_rules! tested {
    ($id:literal, $test:literal) => {
        NotExpressible {
            id: $id,
            reason: concat!(
                "It needs a change of the core. The test `",
                $test,
                "` rules it out."
            ),
        }
    };
}

const NOT_EXPRESSIBLE: &[NotExpressible] = &[
    tested!(
        "D1",
        "intervals::examples::upstream_scenarios_give_canonical_sets"
    ),
    tested!(
        "D2",
        "intervals::examples::upstream_scenarios_give_canonical_sets"
    ),
    tested!(
        "D3",
        "intervals::examples::upstream_scenarios_give_canonical_sets"
    ),
    tested!(
        "D4",
        "intervals::examples::gaps_at_both_ends_of_the_numbers_are_exact"
    ),
    tested!(
        "D5",
        "intervals::examples::gaps_at_both_ends_of_the_numbers_are_exact"
    ),
    NotExpressible {
        id: "D6",
        reason: "Merging a set into itself needs two conflicting borrows, which the compiler \
            rejects.",
    },
    NotExpressible {
        id: "D7",
        reason: "Parsing returns a new set, so it cannot change an existing one.",
    },
    tested!("D8", "bits::surplus_bits_are_out_of_range"),
    tested!("D9", "wire::frames::truncated_frame_is_unexpected_eof"),
    tested!("D10", "wire::frames::a_body_has_at_most_128_kibibytes"),
    tested!(
        "D11",
        "wire::refused::a_packed_number_may_not_cross_the_end_of_its_block"
    ),
    patched!("D12", "early_want_lost"),
    patched!("D13", "repeated_hash_wanted_twice"),
    patched!("D14", "zero_hash_wanted"),
    patched!("D15", "topmost_unchecked"),
    tested!(
        "D16",
        "exchange::topmost_must_be_in_range_and_below_the_maximum"
    ),
    patched!("D17", "bad_stamp_fails_page"),
    tested!("D18", "node::failed_put_is_the_exchange_error"),
    tested!("D19", "node::hook_is_called_only_for_stored_chunks"),
    tested!(
        "D20",
        "store::a_cached_chunk_is_held_and_not_in_the_pull_index"
    ),
    patched!("D21", "fetched_from_every_peer"),
    patched!("D22", "bin_truncated"),
    tested!("D23", "store::the_bin_is_checked_before_the_range"),
    tested!("D24", "server::equal_ruids_of_two_peers_do_not_collide"),
    tested!(
        "D25",
        "server::a_handler_of_the_same_key_is_cancelled_and_replaced"
    ),
    patched!("D26", "early_cancel_forgotten"),
    patched!("D27", "timeout_is_not_cancelled"),
    tested!("D28", "node::unopened_stream_is_not_cancelled"),
    patched!("D29", "missing_chunk_withholds_page"),
    tested!("D30", "store::cursors_never_decrease"),
    patched!("D31", "failed_scan_completes_page"),
    NotExpressible {
        id: "D32",
        reason: "Allowed behavior: a handler may wait forever for a page, until a cancel, a \
            disconnect or a shutdown ends it.",
    },
    tested!("D33", "node::a_second_close_is_harmless"),
    NotExpressible {
        id: "D34",
        reason: "The defect is a delay. The models have no clock, and this implementation has no \
            such delay.",
    },
    tested!("D35", "node::seals_of_both_workers_survive"),
    patched!("D36", "failed_worker_stays"),
    tested!(
        "D37",
        "puller::a_dropped_peer_is_asked_for_its_cursors_again"
    ),
    patched!("D38", "long_cursor_list_accepted"),
    tested!(
        "D39",
        "node::a_silent_peer_does_not_stall_the_fetches_of_others"
    ),
    patched!("D40", "only_one_bin_reset"),
    patched!("D41", "lower_depth_keeps_sets"),
    patched!("D42", "history_requests_up_to_cursor"),
    patched!("D44", "live_worker_restarts_at_one"),
    tested!("D45", "puller::bin_reset_does_not_match_bins_by_prefix"),
];
