//! The models of nodes on one store: their nodes, workloads and properties.

use concord_catalog::{Admission, Level, Settings};
use concord_checker::Check;
use concord_checker::registry::{Budget, Precompiled};
use concord_model_harness::view::Observable;
use concord_model_harness::world::within;
use concord_search::model::Checkable;

use super::properties::properties;
use super::workload::{Client, Edit, Write};
use super::{Nodes, variants};
use crate::reading::Catalog;

/// Returns the models of nodes that share one store, each with its summary.
pub fn models() -> Vec<(&'static str, Precompiled<impl Checkable>)> {
    let model = |name, summary, build: fn(Budget) -> Nodes, variants| {
        let check = move |budget| {
            Check::precompiled(build(budget))
                .memoize()
                .documented(properties)
        };
        (summary, Precompiled::new(name, check, variants))
    };
    vec![
        model(
            "catalog/clean_up",
            "Checks the current core: a save deletes only a limited number of old deltas.",
            clean_up,
            Vec::new(),
        ),
        model(
            "catalog/tables",
            "Checks the current core: saves with overlapping routes or retired ids are refused.",
            tables,
            variants::tables(),
        ),
        model(
            "catalog/foreign_deltas",
            "Checks the current core: an engine recovers from a missing delta and from a route of its own.",
            foreign_deltas,
            Vec::new(),
        ),
        model(
            "catalog/delta_rollbacks",
            "Checks the current core: engines that sync by deltas follow a restored store.",
            delta_rollbacks,
            Vec::new(),
        ),
        model(
            "catalog/rollbacks",
            "Checks the current core: engines that sync by snapshots follow a restored store.",
            rollbacks,
            Vec::new(),
        ),
        model(
            "catalog/deltas",
            "Checks the current core: the delta log stays complete under concurrent saves, splits and a crash.",
            deltas,
            variants::deltas(),
        ),
        model(
            "catalog/saves",
            "Checks the current core: concurrent saves and splits lose no change, even with a crash.",
            saves,
            variants::saves(),
        ),
        model(
            "catalog/histories",
            "Checks the current core: concurrent saves and snapshots are linearizable.",
            histories,
            variants::histories(),
        ),
        model(
            "catalog/bootstraps",
            "Checks the current core: nodes that start on an empty store agree on its first table.",
            bootstraps,
            Vec::new(),
        ),
        model(
            "catalog/permissive",
            "Checks the current core: the guarantees that remain if saves may overlap routes, as upstream's do.",
            permissive,
            Vec::new(),
        ),
    ]
}

/// The calls of a user's search, of which the bound `edits` selects the first ones. Each has a client of its own.
const EDITS: [Edit; 6] = [
    Edit::Move("a", 2),
    Edit::Split("b"),
    Edit::Move("a", 3),
    Edit::Split("c"),
    Edit::Merge,
    Edit::Move("b", 4),
];
const MAX_NODES: u64 = 5;

/// Returns the searched model to which users add properties.
pub fn observed() -> Precompiled<impl Observable<Reading = Catalog>> {
    let check = |_| {
        let mut model = nodes(2, Level::Two, &[]);
        model.crashes = 1;
        set_workload(&mut model, 2, 2);
        let set_nodes = |model: &mut Nodes, to| {
            let count = within(to, 1..=MAX_NODES)?;
            set_workload(model, count as usize, model.clients.len());
            Ok(())
        };
        let set_edits = |model: &mut Nodes, to| {
            let count = within(to, 0..=EDITS.len() as u64)?;
            set_workload(model, model.defaults.len(), count as usize);
            Ok(())
        };
        Check::precompiled(model)
            .parameter_fn("nodes", |model| model.defaults.len() as u64, set_nodes)
            .parameter_fn("edits", |model| model.clients.len() as u64, set_edits)
            .restriction("all nodes have loaded the catalog at the start, refuse overlapping routes and reused ids, and keep a log of the changes")
            .restriction("only the walks have the faults Damage and StoreError")
    };
    Precompiled::new("catalog/search", check, Vec::new())
}

/// Gives the nodes the first of the [`EDITS`] in turn.
fn set_workload(model: &mut Nodes, nodes: usize, edits: usize) {
    model.defaults = vec![true; nodes];
    model.watchers = vec![true; nodes];
    let assigned = (0..nodes as u8).cycle().zip(&EDITS[..edits]);
    model.clients = assigned
        .map(|(node, edit)| client(node, &[*edit]))
        .collect();
}

/// Returns a model of `count` bootstrapped nodes, with watchers and without clients.
fn nodes(count: usize, level: Level, claimed: &'static [&'static str]) -> Nodes {
    Nodes {
        settings: Settings::strict(level),
        bug: None,
        defaults: vec![true; count],
        watchers: vec![true; count],
        batch: 1,
        clients: Vec::new(),
        writes: Vec::new(),
        crashes: 0,
        rollbacks: 0,
        registrations: 0,
        rebootstraps: false,
        seeded: true,
        linear: false,
        fair: true,
        claimed,
    }
}

fn client(node: u8, edits: &[Edit]) -> Client {
    let edits = edits.to_vec();
    Client { node, edits }
}

const SAVES: &[&str] = &[
    "watcher_converges",
    "lost_against_another",
    "write_within_a_save",
    "reading_while_another_commits",
    "stale_lookup",
    "stale_sync",
    "crash_within_a_save",
    "engine_ahead_of_its_split",
    "fenced_route_split",
    "version_three",
];

fn saves(budget: Budget) -> Nodes {
    let mut model = nodes(2, Level::One, SAVES);
    model.clients = vec![
        client(0, &[Edit::Fence("a")]),
        client(1, &[Edit::Split("b")]),
    ];
    model.writes = vec![Write::User];
    model.crashes = 1;
    if budget == Budget::Full {
        model.clients.push(client(0, &[Edit::Move("a", 2)]));
    }
    model
}

const HISTORIES: &[&str] = &[
    "saves_linearizable",
    "lost_against_another",
    "reading_while_another_commits",
    "write_within_a_save",
    "id_changes_hands",
];

fn histories(budget: Budget) -> Nodes {
    let mut model = nodes(2, Level::One, HISTORIES);
    model.watchers = vec![false; 2];
    model.linear = true;
    model.writes = vec![Write::User];
    model.clients = vec![
        client(0, &[Edit::Move("a", 2)]),
        client(1, &[Edit::Move("a", 3)]),
        client(0, &[Edit::Read]),
    ];
    if budget == Budget::Full {
        model.clients[2] = client(0, &[Edit::Read, Edit::Read]);
        model.clients[1] = client(1, &[Edit::Move("a", 3), Edit::Move("a", 4)]);
    }
    model
}

/// These include the properties of strict admission, so that the variant with permissive admission has them too.
const TABLES: &[&str] = &[
    "ids_never_reused",
    "table_disjoint_ordered",
    "single_owner",
    "watcher_converges",
    "retired_id_refused",
    "overlap_refused",
    "routes_left",
    "two_routes",
    "stale_lookup",
];

/// Returns the model `catalog/tables`, whose clients save tables that strict admission refuses.
fn tables(budget: Budget) -> Nodes {
    let mut model = nodes(2, Level::One, TABLES);
    model.clients = vec![
        client(0, &[Edit::Split("b"), Edit::Merge]),
        client(1, &[Edit::Revive, Edit::Overlap]),
    ];
    if budget == Budget::Full {
        model.clients[1].edits.push(Edit::Revive);
    }
    model
}

const PERMISSIVE: &[&str] = &[
    "lost_against_another",
    "write_within_a_save",
    "routes_left",
    "durable_split_fails",
    "sync_fails_again",
];

/// Returns the model `catalog/permissive`, whose nodes use upstream's permissive admission.
fn permissive(budget: Budget) -> Nodes {
    let mut model = tables(budget);
    model.settings.admission = Admission::Permissive;
    model.clients = vec![
        client(0, &[Edit::Split("b"), Edit::Merge]),
        client(1, &[Edit::Overlap]),
    ];
    model.writes = vec![Write::User];
    model.claimed = PERMISSIVE;
    model
}

const BOOTSTRAPS: &[&str] = &[
    "slower_bootstrap_adopts",
    "crash_within_a_save",
    "lost_against_another",
    "seed_has_routes",
    "empty_node_waits",
];

/// Returns the model `catalog/bootstraps`: nodes start on an empty store, one of them without a default route.
fn bootstraps(budget: Budget) -> Nodes {
    let mut model = nodes(3, Level::One, BOOTSTRAPS);
    model.defaults = vec![true, true, false];
    model.watchers = vec![false; 3];
    model.clients = vec![
        client(0, &[Edit::Move("a", 2)]),
        client(1, &[Edit::Move("a", 3)]),
    ];
    model.seeded = false;
    model.crashes = 1;
    if budget == Budget::Full {
        model.watchers = vec![true, false, false];
    }
    model
}

const DELTAS: &[&str] = &[
    "watcher_converges",
    "lost_against_another",
    "write_within_a_save",
    "stale_lookup",
    "crash_within_a_save",
    "fenced_route_split",
    "two_routes",
    "older_version_remembered",
    "version_three",
];

/// Returns the model `catalog/deltas`: the workload of [`saves`], with the delta log.
fn deltas(budget: Budget) -> Nodes {
    let mut model = saves(budget);
    model.settings = Settings::strict(Level::Two);
    model.batch = 2;
    model.claimed = DELTAS;
    model
}

const ROLLBACKS: &[&str] = &[
    "engine_follows_store",
    "same_version_other_table",
    "engine_went_back",
    "catalog_lost",
];

/// Returns the model `catalog/rollbacks`, whose store is rolled back as if restored from a backup.
fn rollbacks(budget: Budget) -> Nodes {
    let count = if budget == Budget::Full { 2 } else { 1 };
    let mut model = nodes(count, Level::One, ROLLBACKS);
    model.seeded = false;
    model.rebootstraps = true;
    model.rollbacks = 1;
    model.clients = vec![client(0, &[Edit::Move("a", 2), Edit::Move("a", 3)])];
    model
}

/// Returns the model `catalog/delta_rollbacks`: the workload of [`rollbacks`], with the delta log.
fn delta_rollbacks(budget: Budget) -> Nodes {
    let mut model = rollbacks(budget);
    model.settings = Settings::strict(Level::Two);
    model
}

const FOREIGN_DELTAS: &[&str] = &[
    "stale_lookup",
    "engine_follows_store",
    "same_version_other_table",
    "hole_in_the_log",
];

/// Returns the model `catalog/foreign_deltas`: a writer outside the catalog skips the delta log, and a route is
/// registered with only one engine.
fn foreign_deltas(budget: Budget) -> Nodes {
    let mut model = nodes(1, Level::Two, FOREIGN_DELTAS);
    model.clients = vec![
        client(0, &[Edit::Fence("a")]),
        client(0, &[Edit::Split("b")]),
    ];
    model.writes = vec![Write::Version(1)];
    model.registrations = 1;
    if budget == Budget::Full {
        model.crashes = 1;
    }
    model
}

const CLEAN_UP: &[&str] = &["log_behind_its_window", "reset_to_a_snapshot"];

/// Returns the model `catalog/clean_up`, in which the version jumps past the delta log's retention window.
fn clean_up(_: Budget) -> Nodes {
    let mut model = nodes(1, Level::Two, CLEAN_UP);
    model.clients = vec![client(0, &[Edit::Move("a", 2)])];
    model.writes = vec![Write::Version(2200)];
    model
}
