//! The registry entry of the catalog.

use std::io;

use concord_checker::registry::{Named, NotExpressible, Source, Subject, System};
use concord_model_harness::entry::{checking, presets, sampled};
use concord_trace::{Reference, Replayed};

use crate::{nodes, route_table, walks};

/// The catalog's entry in the registry.
pub const SYSTEM: System = System {
    name: "catalog",
    summary: "Versioned route catalog on an MVCC store: saves, splits, engines, watchers, deltas",
    models,
    replay,
    not_expressible: NOT_EXPRESSIBLE,
};

const SEQUENCES: &str = "Checks the current core: each short sequence of calls on small tables is compared with a sequential reference.";
const LARGE_TABLES: &str = "Checks the current core: sequences of calls reach the index, the store's summary, and the \
                            limits of the history and the delta log.";
const ROUTE_TABLE: &str = "Checks the current core's plain type: each sequence of calls on a `RouteTable` is compared with a list.";

#[inline]
fn models() -> Vec<Box<dyn Subject>> {
    let [sequences, large_tables] = walks::sequences::models();
    let groups = [
        presets(nodes::models()),
        checking(ROUTE_TABLE, [route_table::model()]),
        checking(SEQUENCES, [sequences]),
        checking(LARGE_TABLES, [large_tables]),
    ];
    groups.into_iter().flatten().collect()
}

/// Returns the sampled model `catalog/walks`.
#[inline]
pub fn walks() -> Named {
    sampled(crate::walks::model())
}

/// Replays a trace on the correct reference, which is the only one.
fn replay(source: &mut dyn Source, _: Reference) -> io::Result<Replayed> {
    concord_catalog::replay::replay(source)
}

const NOT_EXPRESSIBLE: &[NotExpressible] = &[
    kept(
        "D1",
        "Affects only an error code, which the test `truncated_route_is_an_invalid_record` checks.",
    ),
    kept(
        "D3",
        "Corrected. The patch `late_bootstrap_fails` brings it back.",
    ),
    kept(
        "D6",
        "The catalog writes no unknown mutation. The test \
         `batch_with_an_unknown_op_changes_nothing` covers both stores.",
    ),
    kept(
        "D7",
        "Corrected. The patch `scan_includes_its_end` brings it back.",
    ),
    kept("D8", "Corrected. The patch `active_halves` brings it back."),
    kept(
        "D9",
        "Corrected. The patch `stale_split_reported` brings it back.",
    ),
    kept(
        "D10",
        "Only revision 1 has equal starts. The trace of the test \
         `newest_route_wins_on_equal_starts` checks their order.",
    ),
    kept(
        "D11",
        "Corrected. The patch `unbounded_clean_up` brings it back.",
    ),
    kept(
        "H1",
        "Corrected in revision 2. The patch `route_hides_host` brings it back.",
    ),
    kept(
        "H2",
        "Allowed behavior, shown by the test `hotspot_splits_vanish_with_the_next_snapshot`.",
    ),
    kept(
        "H3",
        "Corrected in revision 2. The patch `first_key_split_off` brings it back.",
    ),
    kept(
        "H4",
        "Allowed behavior, shown by the test `accesses_during_a_split_are_not_counted`.",
    ),
    kept(
        "H5",
        "Corrected in revision 2. The patch `empty_table_seeded` brings it back.",
    ),
    kept(
        "H6",
        "Allowed behavior, shown by the test `routes_without_a_version_are_invisible`.",
    ),
    kept(
        "H7",
        "Corrected in revision 2. The patch `restore_ignored` brings it back.",
    ),
    kept(
        "H8",
        "Corrected in revision 2. The patch `restore_ignored` brings it back.",
    ),
    kept(
        "H9",
        "Allowed behavior, shown by the test `timestamps_restart_with_each_engine`.",
    ),
    kept(
        "H10",
        "Allowed behavior, shown by the test `the_next_id_may_lag`.",
    ),
    kept(
        "H11",
        "Allowed behavior, shown by the test `one_bad_record_disables_the_catalog`.",
    ),
    kept(
        "H12",
        "Allowed behavior, shown by the test `compaction_past_the_newest_commit_stops_the_catalog`.",
    ),
    kept(
        "H13",
        "Allowed behavior, shown by `fenced_route_split` in catalog/saves and catalog/deltas.",
    ),
    kept(
        "H14",
        "Allowed behavior, shown by `id_changes_hands` in catalog/histories.",
    ),
    kept(
        "H15",
        "Allowed behavior, shown by `durable_split_fails` in catalog/permissive.",
    ),
    kept(
        "H16",
        "Allowed behavior, shown by `sync_fails_again` in catalog/permissive.",
    ),
    kept(
        "H17",
        "Requires nodes with separate stores, but all nodes of the models share one.",
    ),
    kept(
        "H18",
        "Allowed behavior, shown by the test `level_1_reader_fails_after_a_level_2_write`.",
    ),
    kept(
        "H19",
        "Corrected in revision 2. The patch `delta_keeps_local_route` brings it back.",
    ),
    kept(
        "H20",
        "Corrected in revision 2. The patch `restore_ignored` brings it back.",
    ),
    kept(
        "H21",
        "Corrected in revision 2. The patch `restore_ignored` brings it back.",
    ),
    kept(
        "H22",
        "Corrected in revision 2. The patch `guard_ignores_local_route` brings it back.",
    ),
    kept(
        "C1",
        "A data race within one engine, which the loom test `shared_stripe_loses_no_accesses` rules out.",
    ),
    kept(
        "C2",
        "Keys are immutable buffers, so the compiler rejects any change through them, as a \
         doctest of the shell shows.",
    ),
    kept(
        "C5",
        "Affects only the error and the version in a reply, not the state. Tests check that a \
         split returns its own version, and reports a conflict as such.",
    ),
    kept(
        "C6",
        "Affects only a reply's fields. This implementation returns the commit timestamp in a \
         separate field.",
    ),
];

const fn kept(id: &'static str, reason: &'static str) -> NotExpressible {
    NotExpressible { id, reason }
}
