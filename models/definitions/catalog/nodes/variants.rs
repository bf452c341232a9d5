//! Variants of the nodes. Each removes a fix, replaces a step or raises a fault budget.

use concord_systems::catalog::strategy::{
    Children, CleanUp, ConflictCheck, Counter, DeltaBase, LateBootstrap, LogRead, Neighbours,
    Retired, Ring, SplitDelta, Stale, StaleAfterSplit, Strategies, SyncRead, Timestamp, Watermark,
};

use crate::registry::{Status, VariantOf};

use super::Nodes;
use super::families::client;
use super::workload::Edit;

use Status::{Fixed, Present};

type Variant = VariantOf<Nodes>;

/// Returns the variants of `catalog/saves`.
pub(super) fn saves() -> Vec<Variant> {
    vec![
        timestamp_before_write(&[
            "version_steps_by_one",
            "no_lost_save",
            "commit_ts_increases",
            "snapshot_is_atomic",
        ]),
        Variant::upstream(
            "stale_split_reported",
            &["D9"],
            &["durable_split_succeeds"],
            Present,
            "A committed split is reported as failed if its engine already has a newer version.",
            |model| model.settings.strategies.stale_after_split = StaleAfterSplit::Reported,
        ),
        conflicts_checked_before_write(&["version_steps_by_one", "no_lost_save"]),
        watermark_before_write(&["snapshot_is_atomic", "crash_leaves_readable_catalog"]),
        upstream(
            &["D2", "D9"],
            &[
                "version_steps_by_one",
                "no_lost_save",
                "commit_ts_increases",
                "snapshot_is_atomic",
                "durable_split_succeeds",
            ],
        ),
        Variant::mutant(
            "stale_installed",
            &["engine_version_monotone"],
            "An engine installs snapshots older than its table.",
            install_stale,
        ),
        Variant::mutant(
            "torn_sync",
            &["engine_mirrors_snapshot"],
            "A watcher reads the routes at the newest timestamp instead of the timestamp at which \
             it read the version.",
            |model| model.settings.strategies.sync_read = SyncRead::Newest,
        ),
        children_active(),
        unfair(),
    ]
}

/// Returns the variants of `catalog/histories`.
pub(super) fn histories() -> Vec<Variant> {
    vec![
        timestamp_before_write(&["saves_linearizable"]),
        conflicts_checked_before_write(&["saves_linearizable"]),
        Variant::upstream(
            "watermark_before_write",
            &["C4"],
            &["saves_linearizable"],
            Fixed,
            "The durable store raises the last commit timestamp before it writes.",
            raise_watermark_early,
        ),
    ]
}

/// Returns the variants of `catalog/tables`.
pub(super) fn tables() -> Vec<Variant> {
    vec![
        Variant::upstream(
            "overlap_saved",
            &["D4"],
            &[
                "table_disjoint_ordered",
                "single_owner",
                "watcher_converges",
            ],
            Present,
            "A save validates each route separately, so it commits overlapping routes that every \
             engine rejects.",
            |model| model.settings.strategies.neighbours = Neighbours::Unchecked,
        ),
        Variant::upstream(
            "retired_id_saved",
            &["D5"],
            &["ids_never_reused"],
            Present,
            "A save does not check new route ids against the next-id counter, so it can reuse a \
             retired id.",
            |model| model.settings.strategies.retired = Retired::Accepted,
        ),
        upstream(
            &["D4", "D5"],
            &["table_disjoint_ordered", "single_owner", "ids_never_reused"],
        ),
        counter_recomputed(),
        unfair(),
    ]
}

/// Returns the variants of `catalog/permissive`.
pub(super) fn permissive() -> Vec<Variant> {
    vec![
        timestamp_before_write(&[
            "version_steps_by_one",
            "no_lost_save",
            "commit_ts_increases",
        ]),
        counter_recomputed(),
    ]
}

/// Returns the variants of `catalog/bootstraps`.
pub(super) fn bootstraps() -> Vec<Variant> {
    vec![
        Variant::upstream(
            "late_bootstrap_fails",
            &["D3"],
            &["bootstrap_agrees"],
            Present,
            "A bootstrap fails if another node bootstrapped first.",
            |model| model.settings.strategies.late_bootstrap = LateBootstrap::Fails,
        ),
        upstream(&["D3"], &["bootstrap_agrees"]),
        conflicts_checked_before_write(&["version_steps_by_one"]),
        watermark_before_write(&["crash_leaves_readable_catalog"]),
    ]
}

/// Returns the variants of `catalog/deltas`.
pub(super) fn deltas() -> Vec<Variant> {
    vec![
        timestamp_before_write(&["commit_ts_increases"]),
        conflicts_checked_before_write(&["version_steps_by_one", "no_lost_save"]),
        upstream(&["D2"], &["commit_ts_increases"]),
        watermark_before_write(&["crash_leaves_readable_catalog"]),
        stale_installed(),
        Variant::mutant(
            "deltas_skipped",
            &["engine_mirrors_snapshot"],
            "A watcher reads only the newest delta, and the engine applies it without checking \
             its base version.",
            |model| {
                model.settings.strategies.log_read = LogRead::Newest;
                model.settings.strategies.delta_base = DeltaBase::Unchecked;
                // Later deltas must not overwrite the skipped one.
                model.clients[0] = client(0, &[Edit::Split("b"), Edit::Move("b", 2)]);
                model.clients[1] = client(1, &[Edit::Fence("a")]);
            },
        ),
        children_active(),
        Variant::mutant(
            "split_without_delta",
            &["delta_log_contiguous"],
            "A split writes no delta.",
            |model| model.settings.strategies.split_delta = SplitDelta::Omitted,
        ),
        Variant::mutant(
            "parent_kept_in_delta",
            &["deltas_compose"],
            "The delta of a split does not delete the parent route.",
            |model| model.settings.strategies.split_delta = SplitDelta::WithoutParent,
        ),
        Variant::mutant(
            "ring_keeps_replaced",
            &["history_matches"],
            "The history ring stores the previous table under each new version.",
            |model| {
                model.settings.strategies.ring = Ring::Replaced;
                // In a seeded model, the first commit would precede the initial state.
                model.seeded = false;
            },
        ),
        unfair(),
    ]
}

/// Returns the variants of the models with rollbacks or foreign writes to reserved keys.
pub(super) fn rollbacks() -> Vec<Variant> {
    vec![stale_installed()]
}

/// Returns the variants of `catalog/clean_up`.
pub(super) fn clean_up() -> Vec<Variant> {
    vec![Variant::upstream(
        "unbounded_clean_up",
        &["D11"],
        &["clean_up_is_bounded"],
        Present,
        "A save deletes all expired entries of the delta log at once, without a limit.",
        |model| model.settings.strategies.clean_up = CleanUp::Unbounded,
    )]
}

fn upstream(ids: &'static [&'static str], violates: &'static [&'static str]) -> Variant {
    Variant::upstream(
        "upstream",
        ids,
        violates,
        Present,
        "The upstream catalog, with all its defects.",
        |model| model.settings.strategies = Strategies::UPSTREAM,
    )
}

fn unfair() -> Variant {
    Variant::mutant(
        "unfair",
        &["watcher_converges"],
        "The correct code without fairness: a watcher may never sync.",
        |model| model.fair = false,
    )
}

fn timestamp_before_write(violates: &'static [&'static str]) -> Variant {
    Variant::upstream(
        "timestamp_before_write",
        &["D2"],
        violates,
        Present,
        "A save chooses its commit timestamp before it writes, so it can commit below the \
         timestamp of an intervening write.",
        |model| model.settings.strategies.timestamp = Timestamp::BeforeWrite,
    )
}

fn conflicts_checked_before_write(violates: &'static [&'static str]) -> Variant {
    Variant::upstream(
        "conflicts_checked_before_write",
        &["C3"],
        violates,
        Fixed,
        "The durable store checks for conflicts and writes in two separate steps.",
        |model| model.settings.strategies.conflict_check = ConflictCheck::BeforeWrite,
    )
}

fn watermark_before_write(violates: &'static [&'static str]) -> Variant {
    Variant::upstream(
        "watermark_before_write",
        &["C4"],
        violates,
        Fixed,
        "The durable store raises the last commit timestamp before it writes, and loses that \
         timestamp in a crash.",
        raise_watermark_early,
    )
}

fn raise_watermark_early(model: &mut Nodes) {
    model.settings.strategies.watermark = Watermark::BeforeWrite;
}

fn counter_recomputed() -> Variant {
    Variant::mutant(
        "counter_recomputed",
        &["counter_above_ids"],
        "The next route id is computed only from the saved table, so it can decrease.",
        |model| model.settings.strategies.counter = Counter::Recomputed,
    )
}

fn children_active() -> Variant {
    Variant::mutant(
        "children_active",
        &["split_preserves_coverage"],
        "The children of a split are active, regardless of the parent's state.",
        |model| model.settings.strategies.children = Children::Active,
    )
}

fn stale_installed() -> Variant {
    Variant::mutant(
        "stale_installed",
        &["engine_version_monotone"],
        "An engine applies snapshots and deltas older than its table.",
        install_stale,
    )
}

fn install_stale(model: &mut Nodes) {
    model.settings.strategies.stale = Stale::Installed;
    model.settings.strategies.delta_base = DeltaBase::Unchecked;
}
