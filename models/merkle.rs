//! The replicated store in models. What its entries must be, recomputed from its blocks: slow, obvious, and
//! independent of the store's own merging. The oracle of CTR-S1 for every system on that store.
//! Also holds the bounds, properties and crash points that those systems share.

use std::collections::{BTreeMap, BTreeSet};

use concord_systems::merkle::{Block, Disk, Ids, Write};
use serde_json::Value;

use crate::checker::{Claim, Stated};
use crate::cluster::{
    ClientProgram, Cluster, ClusterBounds, Protocol, Publications, State, Timers,
};
use crate::predicates::all_equal;
use crate::readable;

/// Returns the bounds that workloads start from: two replicas with these clients, and no faults.
pub(crate) fn pair<P: Protocol>(clients: &[(usize, &[P::Call])]) -> ClusterBounds<P> {
    ClusterBounds {
        replicas: 2,
        timers: Timers::AfterDelivery,
        publications: Publications::AtOnce,
        clients: ClientProgram::of(clients),
        ..ClusterBounds::default()
    }
}

/// A protocol whose nodes replicate through the store.
pub(crate) trait Replicated: Protocol {
    type Ids: Ids;

    /// Returns the store's part of a disk.
    fn store(disk: &Self::Disk) -> &Disk<Self::Ids>;

    /// Returns whether all replicas run and agree.
    fn converged(cluster: &Cluster<Self>, state: &State<Self>) -> bool;
}

pub(crate) fn merge_function<P: Replicated>() -> Stated<Cluster<P>> {
    Claim::<Cluster<P>>::always("merge_function", |cluster, state| {
        let mut stores = cluster.images(state).map(P::store);
        stores.all(entries_follow_from_blocks)
    })
    .stated(
        "Every entry is the greatest write, by height and then by value, among the blocks that \
         its replica merged.",
    )
    .witness("concurrent_heads")
}

pub(crate) fn agreement_at_rest<P: Replicated>() -> Stated<Cluster<P>> {
    Claim::<Cluster<P>>::always("agreement_at_rest", |cluster, state| {
        !at_rest(cluster, state) || agree(cluster, state)
    })
    .stated("Running replicas with equal heads, no hole and nothing in flight have equal entries.")
    .witness("rest_after_work")
}

pub(crate) fn concurrent_heads<P: Replicated>() -> Stated<Cluster<P>> {
    Claim::<Cluster<P>>::sometimes("concurrent_heads", |cluster, state| {
        let mut stores = cluster.images(state).map(P::store);
        stores.any(|store| store.heads.len() > 1)
    })
    .stated("Some replica has two heads at once.")
}

pub(crate) fn rest_after_work<P: Replicated>() -> Stated<Cluster<P>> {
    Claim::<Cluster<P>>::sometimes("rest_after_work", |cluster, state| {
        cluster.clients_done(state) && at_rest(cluster, state)
    })
    .stated("All clients are done, nothing is in flight, and replicas have equal heads.")
}

pub(crate) fn converged_after_every_fault<P: Replicated>() -> Stated<Cluster<P>> {
    Claim::<Cluster<P>>::sometimes("converged_after_every_fault", |cluster, state| {
        cluster.spent(state) == cluster.bounds.faults
            && cluster.clients_done(state)
            && cluster.all_connected(state)
            && P::converged(cluster, state)
    })
    .stated("Every budgeted fault struck, all clients are done, and the replicas converged.")
}

/// Nothing is in flight and every running replica knows of no hole and has the same heads.
pub(crate) fn at_rest<P: Replicated>(cluster: &Cluster<P>, state: &State<P>) -> bool {
    cluster.all_running(state)
        && cluster.quiet(state)
        && cluster.images(state).all(|disk| !P::store(disk).dirty)
        && all_equal(cluster.images(state).map(|disk| &P::store(disk).heads))
}

/// All replicas have equal entries.
pub(crate) fn agree<P: Replicated>(cluster: &Cluster<P>, state: &State<P>) -> bool {
    all_equal(cluster.images(state).map(|disk| &P::store(disk).entries))
}

/// Every name that [`crash_point`] returns.
pub(crate) const CRASH_POINTS: &[&str] = &[
    "crash_block",
    "crash_merge",
    "crash_mark",
    "crash_head",
    "crash_dirty",
    "crash_attach",
];

/// Returns the name of the crash point after a write.
pub(crate) fn crash_point<I: Ids>(write: &Write<I>) -> &'static str {
    match write {
        Write::Block(..) => "crash_block",
        Write::Entry(..) => "crash_merge",
        Write::Processed(_) => "crash_mark",
        Write::Heads { .. } => "crash_head",
        Write::Dirty(_) => "crash_dirty",
        Write::Batch(_) => "crash_attach",
    }
}

/// Whether every entry is the greatest write, by height and then by value, among the blocks merged
/// for its key, and no key is without its entry. A block merged by a step that a crash cut short is
/// stored and not marked, so an entry may stem from a stored block that outranks the marked ones.
fn entries_follow_from_blocks<I: Ids>(disk: &Disk<I>) -> bool {
    let mut marked: BTreeMap<&I::Key, (u64, &I::Value)> = BTreeMap::new();
    let mut stored: BTreeMap<&I::Key, BTreeSet<(u64, &I::Value)>> = BTreeMap::new();
    for (address, block) in disk.blocks.iter() {
        let write = (block.height, &block.value);
        stored.entry(&block.key).or_default().insert(write);
        if disk
            .processed
            .iter()
            .any(|(processed, ())| processed == address)
        {
            let greatest = marked.entry(&block.key).or_insert(write);
            *greatest = write.max(*greatest);
        }
    }
    let entries: BTreeMap<&I::Key, (u64, &I::Value)> = disk
        .entries
        .iter()
        .map(|(key, entry)| (key, (entry.priority, &entry.value)))
        .collect();
    let each_key_has_an_entry = marked.keys().all(|key| entries.contains_key(key));
    each_key_has_an_entry
        && entries.iter().all(|(key, entry)| {
            let floor = marked.get(key);
            floor.is_none_or(|floor| entry >= floor)
                && stored.get(key).is_some_and(|writes| writes.contains(entry))
        })
}

/// A store for people: entries as `value@priority`, and blocks and heads by their names.
pub(crate) fn readable<I: Ids>(
    disk: &Disk<I>,
    name: impl Fn(&I::Address, &Block<I>) -> String,
) -> Value {
    let named = |address: &I::Address| match disk.blocks.get(address) {
        Some(block) => name(address, block),
        None => format!("{address:?}, which is missing"),
    };
    let is_merged = |address: &I::Address| disk.processed.contains(address);
    let blocks = || disk.blocks.iter().map(|(address, _)| address);
    let entries = disk.entries.iter().map(|(key, entry)| {
        let text = format!("{:?}@{}", entry.value, entry.priority);
        (format!("{key:?}"), Value::from(text))
    });
    let unmerged = blocks().filter(|address| !is_merged(address));
    readable::flagged(readable::parts([
        ("blocks", blocks().map(named).collect()),
        ("entries", readable::parts(entries)),
        (
            "heads",
            disk.heads.iter().map(|(head, _)| named(head)).collect(),
        ),
        ("unmerged", unmerged.map(named).collect()),
        ("dirty", disk.dirty.into()),
    ]))
}
