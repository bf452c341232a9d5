//! The registry entry of the catalog.

use concord_model_definitions::catalog::{commits, engine, nodes, walks};
use concord_model_definitions::replay;

use crate::checking;
use crate::registry::{NotExpressible, Subject, System};

/// The catalog's entry in the registry.
pub const SYSTEM: System = System {
    name: "catalog",
    summary: "Versioned route catalog on an MVCC store: saves, splits, engines, watchers, deltas",
    models,
    replay: replay::catalog,
    not_expressible: NOT_EXPRESSIBLE,
};

const NODES: &str =
    "Checks the current core: nodes interleave the steps of their calls on one store.";
const ENGINE: &str =
    "Checks the current core: threads count accesses and install snapshots on one engine.";
const COMMITS: &str =
    "Checks the current core: transactions commit while their keys move between groups.";
const SEQUENCES: &str =
    "Checks the current core: each sequence of calls is compared with a sequential reference.";
const LARGE_TABLES: &str = "Checks the current core: sequences of calls reach the index, the store's summary, and the \
                            limits of the history and the delta log.";

fn models() -> Vec<Box<dyn Subject>> {
    let [sequences, large_tables] = walks::sequences::models();
    let groups = [
        checking(NODES, nodes::models()),
        checking(ENGINE, [engine::model()]),
        checking(COMMITS, [commits::model()]),
        checking(SEQUENCES, [sequences]),
        checking(LARGE_TABLES, [large_tables]),
    ];
    groups.into_iter().flatten().collect()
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
        "Allowed behavior, shown by `halves_vanished` in catalog/engine.",
    ),
    kept(
        "H3",
        "Corrected in revision 2. The patch `first_key_split_off` brings it back.",
    ),
    kept(
        "H4",
        "Allowed behavior, shown by `accesses_lost` in catalog/engine.",
    ),
    kept(
        "H5",
        "Corrected in revision 2. The patch `empty_table_seeded` brings it back.",
    ),
    kept(
        "H6",
        "Allowed behavior, shown by `routes_without_version` in catalog/foreign_writes.",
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
        "Allowed behavior, shown by `counter_lags` in catalog/foreign_writes.",
    ),
    kept(
        "H11",
        "Allowed behavior, shown by `bad_record_disables` in catalog/foreign_writes.",
    ),
    kept(
        "H12",
        "Allowed behavior, shown by `compacted_past_the_newest` in catalog/foreign_writes.",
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
        "Allowed behavior, shown by `older_reader_fails` in catalog/foreign_deltas.",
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
