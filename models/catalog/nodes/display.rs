//! Formats the states of a store and its nodes for counterexamples.

use concord_catalog::durable::Snapshot;
use concord_catalog::machine::StateLayout as _;
use concord_catalog::store::{KeyRange, Memory, Pair};
use concord_catalog::{Settings, Store as _, Task, codec, keys};
use concord_checker::cluster::letter;
use concord_search::readable::{self, counted};
use serde_json::Value;

use super::driver_bug::PendingWrite;
use super::history::get;
use super::oracle::Raw;
use super::{BOOTSTRAP, CLIENTS, Cluster, Nodes, SYNC};
use crate::display::{self, route, table};
use crate::steps::{STORE, next_step};

/// The maximum number of deltas that a counterexample lists. Longer logs are shown as a count.
const MAX_DELTAS: usize = 8;

pub(super) fn cluster(model: &Nodes, state: &Cluster) -> Value {
    let settings = state.core.settings();
    let nodes = (0..model.defaults.len() as u8).map(|node| {
        let value = state.core.node(node).map(|running| {
            let tasks = running.tasks.iter().map(|(id, at)| {
                let name = match *id {
                    BOOTSTRAP => "bootstrap".to_owned(),
                    SYNC => "watcher".to_owned(),
                    _ => format!("client {}", id - CLIENTS),
                };
                (name, task(at).into())
            });
            let engine = ("engine".to_owned(), display::engine(&running.engine));
            readable::parts(tasks.chain([engine]))
        });
        (
            letter(node).to_string(),
            value.unwrap_or_else(|| "stopped".into()),
        )
    });
    let clients = state
        .clients
        .iter()
        .enumerate()
        .flat_map(|(client, progress)| {
            let seen = progress.seen.as_deref().map(snapshot);
            let pending = progress.pending.map(PendingWrite::text);
            [
                (format!("client {client} read"), seen.into()),
                (format!("client {client} commit"), pending.into()),
            ]
        });
    let stores = [
        (STORE, Some(state.core.store())),
        ("backup", state.core.checkpoint()),
    ];
    let stores =
        stores.map(|(name, it)| (name.to_owned(), it.map(|it| store(it, settings)).into()));
    readable::parts(nodes.chain(clients).chain(stores))
}

/// Returns the table of each running node's engine, and the newest records of the store.
pub(super) fn views(model: &Nodes, state: &Cluster) -> Vec<(String, String)> {
    let nodes = (0..model.defaults.len() as u8).filter_map(|node| {
        let engine = &state.core.node(node)?.engine;
        Some((letter(node).to_string(), display::view(engine)))
    });
    let store = state.core.store();
    let records = Raw::read(store);
    let view = format!(
        "version {} {}, timestamp {}",
        records.version,
        table(&records.routes),
        store.last_commit_ts().unwrap_or(0)
    );
    nodes.chain([(STORE.to_owned(), view)]).collect()
}

fn snapshot(snapshot: &Snapshot) -> String {
    format!("version {} {}", snapshot.version, table(&snapshot.routes))
}

fn task(task: &Task) -> String {
    match task {
        Task::Reading(reading) => format!("has read version {}", reading.version),
        Task::Saving(plan) => format!(
            "saves version {} {}",
            plan.next_version(),
            table(plan.routes())
        ),
        Task::Splitting(plan) => {
            let (left, right) = plan.children();
            format!(
                "splits #{} at {} for version {}",
                left.parent.expect("a child has a parent"),
                display::key(&right.start),
                plan.next_version()
            )
        }
        _ => format!("then {}", next_step(task)),
    }
}

/// Returns the newest value of each of the catalog's records.
fn store(store: &Memory, settings: &Settings) -> Value {
    let end = keys::successor(keys::DELTA_PREFIX);
    let log = KeyRange::new(keys::DELTA_PREFIX, end.as_deref());
    let delta = |pair: &Pair| match codec::decode_delta(&pair.value, settings) {
        Ok(decoded) => display::delta(&decoded),
        Err(_) => format!(
            "delta {} undecodable",
            keys::delta_version(&pair.key).unwrap_or(0)
        ),
    };
    let deltas = match store.scan_at(log, usize::MAX, u64::MAX).unwrap_or_default() {
        all if all.len() > MAX_DELTAS => counted(all.len(), "delta").into(),
        all => all.iter().map(delta).collect(),
    };
    let floor = get(store, keys::DELTA_FLOOR).and_then(|it| codec::decode_delta_floor(&it).ok());
    let records = Raw::read(store);
    readable::parts([
        ("version", records.version.into()),
        ("next_id", records.next_id.into()),
        ("routes", records.routes.iter().map(route).collect()),
        ("deltas", deltas),
        ("delta_floor", floor.into()),
        ("last_commit_ts", store.last_commit_ts().ok().into()),
    ])
}
