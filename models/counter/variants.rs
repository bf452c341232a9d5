//! The variants of the counter. Each removes a remedy, replaces a step, or allows another fault.

use concord_systems::counter::{
    Acknowledged, Commit, Difference, FlushedTotal, Fold, Lock, PublishFailure, Strategies,
    TotalSource,
};
use concord_systems::merkle::{
    FirstFetch, Height, Interruption, LocalWrite, Merge, Unreadable, WalkRoot,
};

use crate::cluster::{ClientProgram, Publications};
use crate::registry::{Status, VariantOf};

use super::properties::Cluster;
use super::protocol::{Call, Generations};
use super::{DOWN, UP};

use Status::{Fixed, Present};

type Variant = VariantOf<Cluster>;

/// Returns the variants that apply to every cluster of at least two nodes.
fn common() -> Vec<Variant> {
    vec![
        orphan_after_crash(),
        walk_unmarked(),
        publish_failure_forgets(|_| {}),
        Variant::upstream(
            "foreign_write",
            &["C-12"],
            &["sub_counter_monotone", "no_invention"],
            Present,
            "A peer writes under another node's sub-counter and is believed.",
            |cluster| {
                let forge = Call::Forge(0, 5);
                cluster.bounds.clients = ClientProgram::of(&[(0, &[UP, UP]), (1, &[forge])]);
            },
        ),
        Variant::upstream(
            "total_read_back",
            &["C-H1"],
            &["sub_counter_monotone", "ack_raises"],
            Fixed,
            "The own total is read back at every bump, and a failed read is taken for zero.",
            |cluster| {
                cluster.protocol.strategies.total = TotalSource::ReadBack;
                let calls = [UP, UP, Call::IncrementUnreadable(0)];
                cluster.bounds.clients = ClientProgram::of(&[(0, &calls)]);
            },
        ),
        Variant::upstream(
            "key_per_operation",
            &["C-H4"],
            &["bounded_keys"],
            Fixed,
            "Every bump is an entry of its own.",
            |cluster| cluster.protocol.strategies.total = TotalSource::Events,
        ),
        generation_reused(),
        latest_arrival_wins(|_| {}),
        Variant::mutant(
            "written_heads_stay",
            &["heads_are_tips"],
            "A write leaves the heads on which it stands in place.",
            |cluster| cluster.protocol.strategies.store.local_write = LocalWrite::BesideHeads,
        ),
        Variant::mutant(
            "walked_heads_stay",
            &["heads_are_tips"],
            "An announced block leaves the heads in place that are its ancestors.",
            |cluster| cluster.protocol.strategies.store.walk_root = WalkRoot::BesideHeads,
        ),
        Variant::mutant(
            "height_above_lowest",
            &["own_heights_rise"],
            "A write stands one above the lowest head instead of the highest.",
            |cluster| {
                cluster.protocol.strategies.store.height = Height::AboveLowest;
                cluster.bounds.clients = ClientProgram::of(&[(0, &[UP; 3]), (1, &[UP])]);
            },
        ),
        Variant::mutant(
            "acknowledged_unsynced",
            &["sub_counter_monotone"],
            "Bumps are acknowledged and announced before they are synced.",
            leave_unsynced,
        ),
        difference_wraps(),
    ]
}

/// Adds the common variants whose names are not in `variants` yet.
fn with_common(mut variants: Vec<Variant>) -> Vec<Variant> {
    let is_taken = |name| variants.iter().any(|own| own.variant().name == name);
    let mut others = common();
    others.retain(|common| !is_taken(common.variant().name));
    variants.extend(others);
    variants
}

fn upstream(ids: &'static [&'static str], violates: &'static [&'static str]) -> Variant {
    Variant::upstream(
        "upstream",
        ids,
        violates,
        Present,
        "The counter as upstream has it, with no remedy.",
        |cluster| cluster.protocol.strategies = Strategies::UPSTREAM,
    )
}

fn unfair(violates: &'static [&'static str]) -> Variant {
    Variant::mutant(
        "unfair",
        violates,
        "The correct counter on a network and with timers that owe nothing.",
        |cluster| cluster.protocol.fair = false,
    )
}

fn publish_failure_forgets(set_workload: fn(&mut Cluster)) -> Variant {
    Variant::upstream(
        "publish_failure_forgets",
        &["C-1"],
        &["ack_raises"],
        Present,
        "A bump that could not be announced is forgotten, and the next one writes the same \
         total.",
        move |cluster| {
            set_workload(cluster);
            cluster.protocol.strategies.publish_failure = PublishFailure::ForgetsTotal;
            cluster.bounds.publications = Publications::Awaited;
            cluster.bounds.faults.failed_publications = 1;
        },
    )
}

fn latest_arrival_wins(set_workload: fn(&mut Cluster)) -> Variant {
    Variant::mutant(
        "latest_arrival_wins",
        &["merge_function", "agreement_at_rest"],
        "Of two writes to one key the one that arrives last wins.",
        move |cluster| {
            set_workload(cluster);
            cluster.protocol.strategies.store.merge = Merge::LatestWins;
        },
    )
}

fn orphan_after_crash() -> Variant {
    Variant::upstream(
        "orphan_after_crash",
        &["C-2"],
        &["heads_cover"],
        Present,
        "Entry, mark and head are written one after the other: a crash after the entry leaves a \
         unit that no peer ever sees.",
        |cluster| {
            cluster.protocol.strategies.store.local_write = LocalWrite::Stepwise;
            allow_crash(cluster);
        },
    )
}

fn walk_unmarked() -> Variant {
    Variant::upstream(
        "walk_unmarked",
        &["C-5"],
        &["processed_closed"],
        Present,
        "A crash in the middle of a walk leaves no flag behind.",
        |cluster| {
            cluster.protocol.strategies.store.interruption = Interruption::Unmarked;
            allow_crash(cluster);
        },
    )
}

fn generation_reused() -> Variant {
    Variant::mutant(
        "generation_reused",
        &["sub_counter_monotone", "single_writer", "in_doubt_one"],
        "A restarted process goes on under the generation of its former life.",
        |cluster| {
            cluster.protocol.generations = Generations::Reused;
            allow_crash(cluster);
            cluster.bounds.clients = ClientProgram::of(&[(0, &[UP; 3])]);
        },
    )
}

fn allow_crash(cluster: &mut Cluster) {
    cluster.bounds.faults.crashes = 1;
    cluster.bounds.never = &[];
}

fn leave_unsynced(cluster: &mut Cluster) {
    cluster.protocol.syncs = false;
    allow_crash(cluster);
}

fn difference_wraps() -> Variant {
    Variant::mutant(
        "difference_wraps",
        &["read_is_difference"],
        "A read below zero wraps to a huge number.",
        |cluster| {
            cluster.protocol.strategies.difference = Difference::Wrapping;
            cluster.bounds.clients = ClientProgram::of(&[(0, &[DOWN])]);
        },
    )
}

/// Variants of `counter/replicated`.
pub(super) fn replicated() -> Vec<Variant> {
    with_common(vec![
        upstream(&["C-2"], &["heads_cover", "convergence"]),
        orphan_after_crash().violating(&["heads_cover", "convergence"]),
        Variant::upstream(
            "exchange_unwired",
            &["C-H5"],
            &["convergence"],
            Fixed,
            "The block exchange is never told of the peers, so no fetch is answered.",
            |cluster| cluster.bounds.exchange = false,
        ),
        unfair(&["convergence", "no_stall_at_a", "no_stall_at_b"]),
    ])
}

/// Variants of `counter/three_writers`.
pub(super) fn three_writers() -> Vec<Variant> {
    // These two need a sub-counter that is written twice.
    let twice =
        |cluster: &mut Cluster| cluster.bounds.clients = ClientProgram::of(&[(0, &[UP, UP])]);
    with_common(vec![
        publish_failure_forgets(twice),
        latest_arrival_wins(twice),
        unfair(&[
            "convergence",
            "no_stall_at_a",
            "no_stall_at_b",
            "no_stall_at_c",
        ]),
    ])
}

/// Variants of `counter/recovery`.
pub(super) fn recovery() -> Vec<Variant> {
    with_common(vec![
        upstream(
            &["C-2", "C-14"],
            &["heads_cover", "convergence", "no_stall_at_b", "recovery"],
        ),
        Variant::upstream(
            "node_keyed",
            &["C-H3"],
            &["loss_is_harmless", "sub_counter_monotone"],
            Fixed,
            "One key per node, its total seeded once from the store: after a total loss the node \
             counts on from nothing over what its peers remember.",
            |cluster| {
                cluster.protocol.strategies.total = TotalSource::Seeded;
                cluster.protocol.generations = Generations::Reused;
                cluster.bounds.clients = ClientProgram::of(&[(0, &[UP; 5])]);
            },
        ),
        Variant::upstream(
            "first_fetch_endless",
            &["C-14"],
            &["no_stall_at_b", "recovery"],
            Present,
            "A replica without heads waits for an announced block without limit.",
            |cluster| cluster.protocol.strategies.store.first_fetch = FirstFetch::Endless,
        ),
        unfair(&["convergence", "recovery", "no_stall_at_a", "no_stall_at_b"]),
    ])
}

/// Variants of `counter/fetches`.
pub(super) fn fetches() -> Vec<Variant> {
    with_common(vec![
        upstream(
            &["C-2", "C-4", "C-5", "C-15"],
            &["heads_cover", "processed_closed", "convergence"],
        ),
        Variant::upstream(
            "hole_forgotten",
            &["C-4"],
            &["heads_cover", "processed_closed"],
            Present,
            "A block whose ancestor is missing becomes no head, so repair does not find it and \
             clears the flag.",
            |cluster| cluster.protocol.strategies.store.walk_root = WalkRoot::OnContact,
        ),
        walk_unmarked().violating(&["processed_closed", "convergence"]),
        Variant::upstream(
            "unreadable_forgotten",
            &["C-15"],
            &["processed_closed", "convergence"],
            Present,
            "A parent that arrives unreadable stays reserved and is not asked for again.",
            |cluster| cluster.protocol.strategies.store.unreadable = Unreadable::Reserved,
        ),
        unfair(&["convergence", "no_stall_at_b"]),
    ])
}

/// Variants of `counter/publication`.
pub(super) fn publication() -> Vec<Variant> {
    with_common(vec![
        upstream(&["C-1", "C-9"], &["ack_raises", "own_publication_only"]),
        Variant::upstream(
            "lock_across_publication",
            &["C-9"],
            &["own_publication_only"],
            Present,
            "The mutex is held while a bump is announced, so every other bump waits for the \
             network.",
            |cluster| cluster.protocol.strategies.lock = Lock::AcrossPublication,
        ),
        unfair(&["convergence", "bump_returns", "no_stall_at_b"]),
    ])
}

/// Adds the variants that apply to grouped commits. Flushes write totals from memory, so a failed announcement forgets
/// nothing (defect C-1) and no total is read back (defect C-H1).
fn with_grouped(mut variants: Vec<Variant>) -> Vec<Variant> {
    variants.extend([
        Variant::mutant(
            "stale_total_flushed",
            &["acknowledged_survives", "in_doubt_unflushed"],
            "A flush writes the totals that the flush before it should have written, and calls \
             return.",
            |cluster| cluster.protocol.strategies.flushed = FlushedTotal::Stale,
        ),
        Variant::mutant(
            "difference_flushed",
            &[
                "acknowledged_survives",
                "in_doubt_unflushed",
                "flushed_totals_rise",
            ],
            "A flush writes what was counted since the flush before it.",
            |cluster| cluster.protocol.strategies.flushed = FlushedTotal::Difference,
        ),
        generation_reused().violating(&[
            "sub_counter_monotone",
            "single_writer",
            "in_doubt_unflushed",
        ]),
        Variant::mutant(
            "acknowledged_unsynced",
            &[
                "sub_counter_monotone",
                "acknowledged_survives",
                "announced_is_durable",
            ],
            "Flushes end and are announced before they are synced.",
            leave_unsynced,
        ),
        difference_wraps().violating(&["read_is_difference", "live_value_is_current"]),
    ]);
    let mut variants = with_common(variants);
    variants.retain(|variant| !variant.variant().violates.contains(&"ack_raises"));
    variants
}

/// Variants of `counter/grouped`.
pub(super) fn grouped() -> Vec<Variant> {
    with_grouped(vec![
        Variant::mutant(
            "acknowledged_when_counted",
            &["acknowledged_survives"],
            "The call of a bump returns when it is counted, before any flush.",
            |cluster| cluster.protocol.strategies.commit = Commit::Grouped(Acknowledged::Counted),
        ),
        Variant::mutant(
            "acknowledged_by_any_flush",
            &["acknowledged_survives"],
            "The call of a bump returns with the flush under way, which began before the bump and \
             does not write it.",
            |cluster| cluster.protocol.strategies.commit = Commit::Grouped(Acknowledged::AnyFlush),
        ),
        unfair(&["convergence", "bump_returns", "no_stall_at_b"]),
    ])
}

/// Variants of `counter/deferred`.
pub(super) fn deferred() -> Vec<Variant> {
    with_grouped(vec![unfair(&["convergence", "no_stall_at_b"])])
}

/// Variants of `counter/restarts`: alternative rules that also keep storage from growing with restarts.
pub(super) fn restarts() -> Vec<Variant> {
    let folded = |name, violates, statement, fold| {
        Variant::mutant(name, violates, statement, move |cluster| {
            cluster.protocol.strategies.total = TotalSource::Folded(fold);
            cluster.protocol.generations = Generations::Fresh;
        })
    };
    let mut variants = with_common(vec![
        upstream(&["C-2"], &["heads_cover"]),
        Variant::mutant(
            "generation_outlives_store",
            &["loss_is_harmless", "sub_counter_monotone"],
            "A node goes on with its generation also after its store was lost, and counts on from nothing.",
            |cluster| {
                cluster.protocol.generations = Generations::Reused;
                cluster.bounds.clients = ClientProgram::of(&[(0, &[UP; 5])]);
            },
        ),
        Variant::mutant(
            "totals_from_zero",
            &[
                "sub_counter_monotone",
                "acknowledged_kept",
                "sums_never_fall",
            ],
            "A restarted node goes on with the generation of its store, and its totals begin at zero.",
            |cluster| {
                cluster.protocol.strategies.total = TotalSource::Remembered;
                cluster.bounds.clients = ClientProgram::of(&[(0, &[UP; 3])]);
            },
        ),
        folded(
            "folded_seen_twice",
            &["no_invention"],
            "A restarted node adds up its earlier sub-counters in a new one and sets them to zero: a peer may see the \
             sum before the zeros.",
            Fold::RaisedLast,
        ),
        folded(
            "folded_seen_late",
            &["sums_never_fall"],
            "The same, and a peer may see the zeros before the sum.",
            Fold::RaisedFirst,
        ),
        unfair(&["convergence", "recovery", "no_stall_at_a", "no_stall_at_b"]),
    ]);
    // The first is defined above. The second (defect C-1) is harmless if totals start from the own entry.
    let others = ["generation_reused", "publish_failure_forgets"];
    variants.retain(|variant| !others.contains(&variant.variant().name));
    variants
}
