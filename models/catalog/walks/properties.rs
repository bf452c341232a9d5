//! The properties of the walks and of the searched sequences.

use std::fmt::{Arguments, Debug};

use concord_model_harness::comparisons::comparison;
use concord_model_harness::world::{Requirement, Violation};

pub(super) const CALLS_MATCH: Requirement = Requirement {
    name: "calls_match_reference",
    ids: "no_lost_save snapshot_is_atomic crash_leaves_readable_catalog bootstrap_agrees",
    statement: comparison!(
        "Each call is accepted or refused, and returns its result, as on a plain sequential route table."
    ),
};
pub(super) const STORE_MATCHES: Requirement = Requirement {
    name: "store_matches_reference",
    ids: "commit_ts_increases codec_round_trip delta_log_contiguous split_preserves_coverage",
    statement: comparison!(
        "The store holds exactly the specified records, and reads at any timestamp return their contents."
    ),
};
pub(super) const ENGINE_MATCHES: Requirement = Requirement {
    name: "engine_matches_reference",
    ids: "engine_version_monotone load_accounting no_double_split",
    statement: comparison!(
        "An engine has the version, the routes and the loads of a plain list, and answers queries like a linear scan."
    ),
};
pub(super) const HISTORY_MATCHES: Requirement = Requirement {
    name: "history_matches",
    ids: "history_matches composed_1 composed_1a",
    statement: comparison!(
        "An engine remembers its last 32 tables, and checks commits against the observed and the current one."
    ),
};
pub(super) const VALID_COMMITS: Requirement = Requirement {
    name: "commits_are_valid",
    ids: "version_steps_by_one ids_never_reused counter_above_ids table_disjoint_ordered single_owner",
    statement: "A commit raises the version by one, stores disjoint routes, and reuses no id. Assumes strict admission \
                and no hazard of the specification.",
};
pub(super) const ENGINE_MIRRORS: Requirement = Requirement {
    name: "engine_mirrors_snapshot",
    ids: "engine_mirrors_snapshot deltas_compose",
    statement: "An engine gives a key the group and the state that the durable table of its version does. Assumes \
                strict admission and no hazard of the specification.",
};
pub(super) const ENGINE_FOLLOWS: Requirement = Requirement {
    name: "engine_follows_store",
    ids: "engine_follows_store",
    statement: "If a whole sync leaves an engine unchanged, the engine has the store's version and owners, also after a \
                restore. The sync may fail instead only if the catalog is unwritten, unreadable or overlapping.",
};
pub(super) const UPDATE_IS_LOCAL: Requirement = Requirement {
    name: "update_is_local",
    ids: "update_is_local",
    statement: "A registration gives its range to its group, whose former owner can no longer commit there, and leaves \
                all other keys alone.",
};
pub(super) const SPLIT_DIVIDES_LOAD: Requirement = Requirement {
    name: "split_divides_load",
    ids: "split_divides_load",
    statement: "A hot route is split only at an accessed key, so the table grows by at most one route for each such key.",
};
pub(super) const SEED_HAS_ROUTES: Requirement = Requirement {
    name: "seed_has_routes",
    ids: "seed_has_routes",
    statement: "A bootstrap never saves an empty table.",
};
pub(super) const LOAD_ACCOUNTING: Requirement = Requirement {
    name: "load_accounting",
    ids: "load_accounting",
    statement: "An access adds one to the load of its route, and discards that load only if it finds the route hot.",
};
pub(super) const NO_DOUBLE_SPLIT: Requirement = Requirement {
    name: "no_double_split",
    ids: "no_double_split",
    statement: "An access splits its route only if the route is still hot.",
};
pub(super) const SPLIT_PRESERVES_COVERAGE: Requirement = Requirement {
    name: "split_preserves_coverage",
    ids: "split_preserves_coverage",
    statement: "The split of a hot route leaves the group and the state of every key unchanged.",
};
pub(super) const ENGINE_IS_DISJOINT: Requirement = Requirement {
    name: "table_disjoint_ordered",
    ids: "table_disjoint_ordered single_owner",
    statement: "An engine's routes are sorted and disjoint.",
};
pub(super) const VERSION_MONOTONE: Requirement = Requirement {
    name: "engine_version_monotone",
    ids: "engine_version_monotone",
    statement: "A snapshot that is installed long after its validation never lowers an engine's version.",
};
pub(super) const DELTAS_ACCEPTED: Requirement = Requirement {
    name: "deltas_accepted",
    ids: "deltas_compose",
    statement: "An engine accepts the delta that follows its version, also after a registration. Assumes no restore and \
                no foreign write to reserved keys.",
};
pub(super) const COMMITS_ARE_GUARDED: Requirement = Requirement {
    name: "commits_are_guarded",
    ids: "composed_1 composed_1a",
    statement: "A commit with a group and an observed version passes exactly if the engine remembers that version, and the \
                group owns each key in its durable table, in that of the engine's version, and in the engine. Any other \
                commit passes. Assumes no restore and no foreign write to reserved keys.",
};
pub(super) const INVARIANTS: &[Requirement] = &[
    CALLS_MATCH,
    STORE_MATCHES,
    ENGINE_MATCHES,
    HISTORY_MATCHES,
    VALID_COMMITS,
    ENGINE_MIRRORS,
    ENGINE_FOLLOWS,
    UPDATE_IS_LOCAL,
    SPLIT_DIVIDES_LOAD,
    SEED_HAS_ROUTES,
    LOAD_ACCOUNTING,
    NO_DOUBLE_SPLIT,
    SPLIT_PRESERVES_COVERAGE,
    ENGINE_IS_DISJOINT,
    VERSION_MONOTONE,
    DELTAS_ACCEPTED,
    COMMITS_ARE_GUARDED,
];

pub(super) const WATCHER_CONVERGES: Requirement = Requirement {
    name: "watcher_converges",
    ids: "watcher_converges",
    statement: "Once commits stop, every engine reaches the durable version. Assumes strict admission and no hazard of \
                the specification.",
};

pub(super) const WITNESSES: &[(&str, &str)] = &[
    (
        "overlap_refused",
        "A save with overlapping routes was refused.",
    ),
    (
        "retired_id_refused",
        "A save that reuses a retired route id was refused.",
    ),
    (
        "slower_bootstrap_adopts",
        "A bootstrap lost the race for the first table.",
    ),
    (
        "ambiguous_commit",
        "A commit was durable although its call failed.",
    ),
    (
        "commit_between_reads",
        "Another writer committed between two reads of one step.",
    ),
    (
        "reset_to_a_snapshot",
        "The delta log no longer reached back to an engine.",
    ),
    (
        "splits_summarized",
        "The store's summary listed several splits.",
    ),
    (
        "restored_behind_engine",
        "An engine followed a restored store to a lower version.",
    ),
    (
        "restored_to_equal_version",
        "An engine followed a restored store that had reached its version with another table.",
    ),
    (
        "restored_past_engine",
        "An engine followed a restored store that had passed its version, instead of applying deltas to a lost table.",
    ),
    ("history_full", "An engine with a full history was queried."),
];

pub(super) type Checked = Result<(), Violation>;

/// Returns a violation unless the core's value equals the reference's. The format arguments name the value.
macro_rules! compare {
    ($invariant:expr, $actual:expr, $expected:expr, $($name:tt)+) => {
        match (&$actual, &$expected) {
            (actual, expected) if actual == expected || $invariant.is_ignored() => {}
            (actual, expected) => {
                use $crate::walks::properties::mismatch;
                return Err(mismatch(&$invariant, format_args!($($name)+), actual, expected));
            }
        }
    };
}
pub(super) use compare;

#[cold]
pub(super) fn mismatch(
    invariant: &Requirement,
    name: Arguments<'_>,
    actual: &dyn Debug,
    expected: &dyn Debug,
) -> Violation {
    Violation::new(
        invariant,
        format_args!("{name} should be {expected:?}, but is {actual:?}"),
    )
}
