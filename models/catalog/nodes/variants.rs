//! Variants of the nodes. Each changes how a batch is committed, the admission or the fairness.

use concord_catalog::Admission;
use concord_checker::registry::Status::{Fixed, Present};
use concord_checker::registry::VariantOf;

use super::Nodes;
use super::driver_bug::{DriverBug, Phase};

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
            "conflicts_checked_before_write",
            &["C3"],
            &["version_steps_by_one", "no_lost_save"],
            Fixed,
            "The durable store checks for conflicts and writes in two separate steps.",
            |model| model.bug = Some(DriverBug::Early(Phase::ConflictCheck)),
        ),
        Variant::upstream(
            "watermark_before_write",
            &["C4"],
            &["snapshot_is_atomic"],
            Fixed,
            "The durable store raises the last commit timestamp before it writes.",
            |model| model.bug = Some(DriverBug::Early(Phase::Watermark)),
        ),
    ]
}

/// Returns the variants of `catalog/histories`.
pub(super) fn histories() -> Vec<Variant> {
    vec![timestamp_before_write(&["saves_linearizable"])]
}

/// Returns the variants of `catalog/tables`.
pub(super) fn tables() -> Vec<Variant> {
    vec![
        Variant::upstream(
            "permissive_admission",
            &["D4", "D5"],
            &[
                "table_disjoint_ordered",
                "single_owner",
                "ids_never_reused",
                "watcher_converges",
            ],
            Present,
            "A save validates each route separately, so it can reuse a retired id, and commit \
             overlapping routes that every engine rejects.",
            |model| model.settings.admission = Admission::Permissive,
        ),
        Variant::mutant(
            "unfair",
            &["watcher_converges"],
            "The correct code without fairness: a watcher may never sync.",
            |model| model.fair = false,
        ),
    ]
}

/// Returns the variants of `catalog/deltas`.
pub(super) fn deltas() -> Vec<Variant> {
    vec![Variant::mutant(
        "split_without_delta",
        &["delta_log_contiguous"],
        "A split writes no delta.",
        |model| model.bug = Some(DriverBug::DeltaLost),
    )]
}

fn timestamp_before_write(violates: &'static [&'static str]) -> Variant {
    Variant::upstream(
        "timestamp_before_write",
        &["D2"],
        violates,
        Present,
        "A save chooses its commit timestamp before it writes, so it can commit below the \
         timestamp of an intervening write.",
        |model| model.bug = Some(DriverBug::Early(Phase::Timestamp)),
    )
}
