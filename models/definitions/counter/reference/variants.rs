//! The counter's variants (seeded bugs). Each removes a fix, replaces a step, or allows another fault.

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
            "A peer writes to another node's sub-counter, and replicas accept the write.",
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
            "Every update reads the node's own total from the store, and treats a failed read as \
             zero.",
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
            "Every update creates a separate entry.",
            |cluster| cluster.protocol.strategies.total = TotalSource::Events,
        ),
        generation_reused(),
        latest_arrival_wins(|_| {}),
        Variant::mutant(
            "written_heads_stay",
            &["heads_are_tips"],
            "A local write does not remove its parents from the heads.",
            |cluster| cluster.protocol.strategies.store.local_write = LocalWrite::BesideHeads,
        ),
        Variant::mutant(
            "walked_heads_stay",
            &["heads_are_tips"],
            "Merging an announced block does not remove its ancestors from the heads.",
            |cluster| cluster.protocol.strategies.store.walk_root = WalkRoot::BesideHeads,
        ),
        Variant::mutant(
            "height_above_lowest",
            &["own_heights_rise"],
            "A new block's height is one above the lowest head instead of the highest.",
            |cluster| {
                cluster.protocol.strategies.store.height = Height::AboveLowest;
                cluster.bounds.clients = ClientProgram::of(&[(0, &[UP; 3]), (1, &[UP])]);
            },
        ),
        Variant::mutant(
            "acknowledged_unsynced",
            &["sub_counter_monotone"],
            "Updates are acknowledged and announced before they are synced to disk.",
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
        "The counter with all upstream defects.",
        |cluster| cluster.protocol.strategies = Strategies::UPSTREAM,
    )
}

fn unfair(violates: &'static [&'static str]) -> Variant {
    Variant::mutant(
        "unfair",
        violates,
        "The correct counter without fairness: messages may never arrive and timers may never \
         fire.",
        |cluster| cluster.protocol.fair = false,
    )
}

fn publish_failure_forgets(set_workload: fn(&mut Cluster)) -> Variant {
    Variant::upstream(
        "publish_failure_forgets",
        &["C-1"],
        &["ack_raises"],
        Present,
        "An update whose announcement fails is forgotten, so the next update writes the same \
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
        "Of two writes to one key, the one that arrives last wins.",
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
        "The entry, the processed mark and the head are written separately, so a crash after the \
         entry leaves an update that no peer ever sees.",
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
        "A crash during a DAG walk does not leave the dirty flag set.",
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
        "A restarted process reuses the generation of its previous incarnation.",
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
        "A negative value wraps around to a huge number instead of being clamped at zero.",
        |cluster| {
            cluster.protocol.strategies.difference = Difference::Wrapping;
            cluster.bounds.clients = ClientProgram::of(&[(0, &[DOWN])]);
        },
    )
}

/// Returns the variants of `counter/replicated`.
pub(super) fn replicated() -> Vec<Variant> {
    with_common(vec![
        upstream(&["C-2"], &["heads_cover", "convergence"]),
        orphan_after_crash().violating(&["heads_cover", "convergence"]),
        Variant::upstream(
            "exchange_unwired",
            &["C-H5"],
            &["convergence"],
            Fixed,
            "The block exchange is never informed of connected peers, so no fetch is answered.",
            |cluster| cluster.bounds.exchange = false,
        ),
        unfair(&["convergence", "no_stall_at_a", "no_stall_at_b"]),
    ])
}

/// Returns the variants of `counter/three_writers`.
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

/// Returns the variants of `counter/recovery`.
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
            "Each node has one key, whose total it loads once from the store. After losing its \
             data, the node counts from zero and overwrites the total that its peers hold.",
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
            "A replica without heads fetches an announced block with no timeout.",
            |cluster| cluster.protocol.strategies.store.first_fetch = FirstFetch::Endless,
        ),
        unfair(&["convergence", "recovery", "no_stall_at_a", "no_stall_at_b"]),
    ])
}

/// Returns the variants of `counter/fetches`.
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
            "A block with a missing ancestor does not become a head, so repair misses it and \
             clears the dirty flag.",
            |cluster| cluster.protocol.strategies.store.walk_root = WalkRoot::OnContact,
        ),
        walk_unmarked().violating(&["processed_closed", "convergence"]),
        Variant::upstream(
            "unreadable_forgotten",
            &["C-15"],
            &["processed_closed", "convergence"],
            Present,
            "A parent block that cannot be decoded stays reserved and is never fetched again.",
            |cluster| cluster.protocol.strategies.store.unreadable = Unreadable::Reserved,
        ),
        unfair(&["convergence", "no_stall_at_b"]),
    ])
}

/// Returns the variants of `counter/publication`.
pub(super) fn publication() -> Vec<Variant> {
    with_common(vec![
        upstream(&["C-1", "C-9"], &["ack_raises", "own_publication_only"]),
        Variant::upstream(
            "lock_across_publication",
            &["C-9"],
            &["own_publication_only"],
            Present,
            "The mutex is held while an update is announced, so every other update waits for the \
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
            "A flush writes the totals from the time of the previous flush, but still acknowledges \
             the waiting calls.",
            |cluster| cluster.protocol.strategies.flushed = FlushedTotal::Stale,
        ),
        Variant::mutant(
            "difference_flushed",
            &[
                "acknowledged_survives",
                "in_doubt_unflushed",
                "flushed_totals_rise",
            ],
            "A flush writes the change since the previous flush instead of the total.",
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
            "Flushes complete and are announced before they are synced to disk.",
            leave_unsynced,
        ),
        difference_wraps().violating(&["read_is_difference", "live_value_is_current"]),
    ]);
    let mut variants = with_common(variants);
    variants.retain(|variant| !variant.variant().violates.contains(&"ack_raises"));
    variants
}

/// Returns the variants of `counter/grouped`.
pub(super) fn grouped() -> Vec<Variant> {
    with_grouped(vec![
        Variant::mutant(
            "acknowledged_when_counted",
            &["acknowledged_survives"],
            "An update is acknowledged as soon as it is counted in memory, before any flush.",
            |cluster| cluster.protocol.strategies.commit = Commit::Grouped(Acknowledged::Counted),
        ),
        Variant::mutant(
            "acknowledged_by_any_flush",
            &["acknowledged_survives"],
            "An update is acknowledged by a flush that began before it and does not include it.",
            |cluster| cluster.protocol.strategies.commit = Commit::Grouped(Acknowledged::AnyFlush),
        ),
        unfair(&["convergence", "bump_returns", "no_stall_at_b"]),
    ])
}

/// Returns the variants of `counter/deferred`.
pub(super) fn deferred() -> Vec<Variant> {
    with_grouped(vec![unfair(&["convergence", "no_stall_at_b"])])
}

/// Returns the variants of `counter/restarts`, which are wrong ways to keep storage from growing with restarts.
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
            "A node keeps its generation after losing its store, and counts from zero again.",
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
            "A restarted node keeps the generation of its store, but restarts its totals at zero.",
            |cluster| {
                cluster.protocol.strategies.total = TotalSource::Remembered;
                cluster.bounds.clients = ClientProgram::of(&[(0, &[UP; 3])]);
            },
        ),
        folded(
            "folded_seen_twice",
            &["no_invention"],
            "A restarted node moves its earlier sub-counters into a new one and zeroes them. A \
             peer may see the new total before the zeros.",
            Fold::RaisedLast,
        ),
        folded(
            "folded_seen_late",
            &["sums_never_fall"],
            "A restarted node moves its earlier sub-counters into a new one and zeroes them. A \
             peer may see the zeros before the new total.",
            Fold::RaisedFirst,
        ),
        unfair(&["convergence", "recovery", "no_stall_at_a", "no_stall_at_b"]),
    ]);
    // The first is defined above. The second (defect C-1) is harmless if totals start from the own entry.
    let others = ["generation_reused", "publish_failure_forgets"];
    variants.retain(|variant| !others.contains(&variant.variant().name));
    variants
}
