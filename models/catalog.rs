//! The registry entry of the catalog.

use concord_model_definitions::catalog::{commits, engine, large_store, records};
use concord_model_definitions::replay;

use crate::checking;
use crate::registry::{NotExpressible, Subject, System};

#[doc(hidden)]
pub use concord_model_definitions::catalog::{nodes, store};

/// The catalog's entry in the registry.
pub const SYSTEM: System = System {
    name: "catalog",
    summary: "Versioned route catalog on an MVCC store: saves, splits, engines, watchers, deltas",
    models,
    replay: replay::catalog,
    not_expressible: NOT_EXPRESSIBLE,
};

const CORE: &str =
    "Checks the current core, `catalog::Task`, `Engine` or `Store`, which users run.";

fn models() -> Vec<Box<dyn Subject>> {
    let groups = [
        checking(CORE, nodes::models()),
        checking(CORE, [engine::model()]),
        checking(CORE, [engine::registrations::model()]),
        checking(CORE, [commits::model()]),
        checking(CORE, [store::model()]),
        checking(CORE, records::models()),
        checking(CORE, [large_store::model()]),
    ];
    groups.into_iter().flatten().collect()
}

const NOT_EXPRESSIBLE: &[NotExpressible] = &[
    kept(
        "H2",
        "Allowed behavior, shown by `halves_vanished` in catalog/engine.",
    ),
    kept(
        "H3",
        "Corrected in revision 2, and caught as `first_key_split_off` in catalog/walks.",
    ),
    kept(
        "H4",
        "Allowed behavior, shown by `accesses_lost` in catalog/engine.",
    ),
    kept(
        "H5",
        "Corrected in revision 2, and caught as `empty_table_seeded` in catalog/walks.",
    ),
    kept(
        "H6",
        "Allowed behavior, shown by `routes_without_version` in catalog/foreign_writes.",
    ),
    kept(
        "H7",
        "Corrected in revision 2. Revision 1 shows it by `saved_then_stale` in catalog/rollbacks.",
    ),
    kept(
        "H8",
        "Corrected in revision 2, and caught as `restore_ignored` in catalog/walks.",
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
        "H20",
        "Corrected in revision 2, and caught as `restore_ignored` in catalog/walks.",
    ),
    kept(
        "H21",
        "Corrected in revision 2. Revision 1 shows it by `hole_in_the_log` in catalog/foreign_deltas.",
    ),
    kept(
        "C1",
        "A data race within one engine. loom finds it in a variant of the shell \
         (tests/loom/catalog).",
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
