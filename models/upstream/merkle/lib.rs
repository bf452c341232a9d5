//! The bounds, properties and crash points shared by the models of systems on the Merkle store.
//!
//! The oracle for spec CTR-S1 recomputes the entries from the blocks, independently of the store's own merging.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;

use concord_checker::cluster::{
    ClientProgram, Cluster, ClusterBounds, Protocol, Publications, State, Timers,
};
use concord_merkle::value::decode;
use concord_merkle::{Block, Disk, Entry, Ids, SortedMap, Write};
use concord_model_harness::predicates::{
    all_equal, at_some_node, invariant, node_images, node_name,
};
use concord_model_harness::violation::joined;
use concord_search::model::{Assumption, Claim, Stated};
use concord_search::readable;
use serde_json::Value;

/// Returns the bounds that workloads start from: two replicas with these clients, and no faults.
pub fn pair<P: Protocol>(clients: &[(usize, &[P::Call])]) -> ClusterBounds<P> {
    ClusterBounds {
        replicas: 2,
        timers: Timers::AfterDelivery,
        publications: Publications::AtOnce,
        clients: ClientProgram::of(clients),
        ..ClusterBounds::default()
    }
}

/// A protocol whose nodes replicate through the Merkle store.
pub trait Replicated: Protocol {
    type Ids: Ids;

    /// Returns the Merkle store's part of a node's disk.
    fn store(disk: &Self::Disk) -> &Disk<Self::Ids>;

    /// Names a key of the store in counterexamples.
    fn key_text(key: &<Self::Ids as Ids>::Key) -> String {
        format!("{key:?}")
    }

    /// Returns whether all replicas run and agree.
    fn converged(cluster: &Cluster<Self>, state: &State<Self>) -> bool;
}

/// Returns the invariant that a replica's entries are those that its blocks yield.
pub fn merge_function<P: Replicated>() -> Stated<Cluster<P>> {
    invariant!(
        "merge_function",
        wrong_merge::<P>,
        "Every entry holds the greatest write to its key, by height and then by value, among the \
         blocks that its replica merged."
    )
    .witness("concurrent_heads")
}

/// Returns the invariant that replicas at rest with equal heads have equal entries.
pub fn agreement_at_rest<P: Replicated>() -> Stated<Cluster<P>> {
    Claim::<Cluster<P>>::always("agreement_at_rest", |cluster, state| {
        !at_rest(cluster, state) || agree(cluster, state)
    })
    .stated(
        "Running replicas have equal entries if their heads are equal, no block is known to be \
         missing, and no message is in flight.",
    )
    .explains(|cluster, state| format!("the heads are equal, but {}", side_by_side(cluster, state)))
    .witness("rest_after_work")
}

/// Returns the witness of a replica with two heads.
pub fn concurrent_heads<P: Replicated>() -> Stated<Cluster<P>> {
    Claim::<Cluster<P>>::sometimes("concurrent_heads", |cluster, state| {
        let mut stores = cluster.images(state).map(P::store);
        stores.any(|store| store.heads.len() > 1)
    })
    .stated("Some replica has two heads at once.")
}

/// Returns the witness that the cluster comes to rest after all calls.
pub fn rest_after_work<P: Replicated>() -> Stated<Cluster<P>> {
    Claim::<Cluster<P>>::sometimes("rest_after_work", |cluster, state| {
        cluster.clients_done(state) && at_rest(cluster, state)
    })
    .stated("All clients are done, no message is in flight, and all replicas have equal heads.")
}

/// Returns the witness that the cluster converges after it has spent its faults.
pub fn converged_after_every_fault<P: Replicated>() -> Stated<Cluster<P>> {
    Claim::<Cluster<P>>::sometimes("converged_after_every_fault", |cluster, state| {
        cluster.spent(state) == cluster.bounds.faults
            && cluster.clients_done(state)
            && cluster.all_connected(state)
            && P::converged(cluster, state)
    })
    .stated(
        "Every budgeted fault has occurred, all clients are done, and the replicas have converged.",
    )
}

/// Returns the assumption that a missing ancestor can be fetched. A repair stops at a block that is lost everywhere, and
/// so never reaches that block's siblings.
pub fn ancestors_survive<P: Replicated>() -> Assumption<Cluster<P>> {
    let holds = |cluster: &Cluster<P>, state: &State<P>| {
        let stores = || cluster.images(state).map(P::store);
        let blocks = stores().flat_map(|store| store.blocks.values());
        let mut parents = blocks.flat_map(|block| block.parents.iter());
        parents.all(|parent| stores().any(|store| store.blocks.contains(parent)))
    };
    Assumption::always(
        "some replica still has each ancestor of a stored block",
        holds,
    )
    .broken_by(&[
        "crashes",
        "closes",
        "data_losses",
        "deaths",
        "partitions",
        "failed_queries",
        "corrupt_answers",
    ])
}

/// Returns whether all replicas are running with equal heads, none is known to miss a block, and no message is in
/// flight.
pub fn at_rest<P: Replicated>(cluster: &Cluster<P>, state: &State<P>) -> bool {
    cluster.all_running(state)
        && cluster.quiet(state)
        && cluster.images(state).all(|disk| !P::store(disk).dirty)
        && all_equal(cluster.images(state).map(|disk| &P::store(disk).heads))
}

/// Returns whether all replicas have equal entries.
pub fn agree<P: Replicated>(cluster: &Cluster<P>, state: &State<P>) -> bool {
    all_equal(cluster.images(state).map(|disk| &P::store(disk).entries))
}

/// Describes a violation of convergence.
pub fn divergence<P: Replicated>(cluster: &Cluster<P>, state: &State<P>) -> String {
    format!(
        "the replicas never converge: {}",
        side_by_side(cluster, state)
    )
}

/// Returns the value that each replica reads, and the first entry on which the replicas differ.
fn side_by_side<P: Replicated>(cluster: &Cluster<P>, state: &State<P>) -> String {
    let nodes = || node_images(cluster, state);
    let reads = nodes().map(|(node, disk)| {
        let view = state
            .machine(node)
            .and_then(|machine| cluster.protocol.view(disk, Some(machine)));
        match view {
            Some(view) => format!("{} reads {view}", node_name(node)),
            None => format!("{} is stopped", node_name(node)),
        }
    });
    let reads = joined(reads, ", ");
    let mut keys = nodes().flat_map(|(_, disk)| P::store(disk).entries.keys());
    let Some(key) =
        keys.find(|key| !all_equal(nodes().map(|(_, disk)| P::store(disk).entries.get(*key))))
    else {
        return reads;
    };
    let entries = nodes().map(|(node, disk)| {
        let entry = entry_text(P::store(disk).entries.get(key));
        format!("{entry} at {}", node_name(node))
    });
    format!(
        "{reads}; the entry for {} is {}",
        P::key_text(key),
        joined(entries, ", ")
    )
}

fn entry_text<I: Ids>(entry: Option<&Entry<I>>) -> String {
    entry.map_or("missing".to_owned(), |entry| {
        format!("{:?} (height {})", entry.value, entry.priority)
    })
}

/// Returns the entries that are smaller or missing in `after`, each with its value before and after.
pub fn fallen_entries<'a, I: Ids<Value = u64>>(
    before: &'a Disk<I>,
    after: &'a Disk<I>,
) -> impl Iterator<Item = (&'a I::Key, u64, Option<u64>)> {
    before.entries.iter().filter_map(|(key, entry)| {
        let now = after.entries.get(key).map(|entry| entry.value);
        (now < Some(entry.value)).then_some((key, entry.value, now))
    })
}

/// Describes the change of a value that [`fallen_entries`] returned.
pub fn fall_text(before: u64, after: Option<u64>) -> String {
    match after {
        Some(after) => format!("fell from {before} to {after}"),
        None => format!("was {before} and is gone"),
    }
}

/// Returns a key whose last writer has changed, with its writer before and after.
pub fn changed_writer<'a, K: Ord, W: PartialEq>(
    before: &'a SortedMap<K, W>,
    after: &'a SortedMap<K, W>,
) -> Option<(&'a K, &'a W, &'a W)> {
    let mut writers = before
        .iter()
        .filter_map(|(key, first)| Some((key, first, after.get(key)?)));
    writers.find(|(_, first, second)| first != second)
}

/// Formats the result of reading a counter.
pub fn count_text(count: Result<u64, impl Debug>) -> String {
    match count {
        Ok(count) => count.to_string(),
        Err(failure) => format!("error {failure:?}"),
    }
}

/// Every name that [`crash_point`] returns.
pub const CRASH_POINTS: &[&str] = &[
    "crash_block",
    "crash_merge",
    "crash_mark",
    "crash_head",
    "crash_dirty",
    "crash_attach",
];

/// Returns the name of the crash point after a write.
pub fn crash_point<I: Ids>(write: &Write<I>) -> &'static str {
    match write {
        Write::Block(..) => "crash_block",
        Write::Entry(..) => "crash_merge",
        Write::Processed(_) => "crash_mark",
        Write::Heads { .. } => "crash_head",
        Write::Dirty(_) => "crash_dirty",
        Write::Batch(_) => "crash_attach",
    }
}

/// The words for the store's timer that repeats its announcement.
pub const REANNOUNCE_TEXT: &str = "announce the heads again";
/// The words for the store's timer that starts a repair.
pub const REPAIR_TEXT: &str = "look for missing blocks";

/// Returns the words for a write that follow `crashes after`.
pub fn write_text<I: Ids>(write: &Write<I>) -> &'static str {
    match write {
        Write::Block(..) => "storing the block",
        Write::Entry(..) => "writing the block's entry",
        Write::Processed(_) => "marking the block as merged",
        Write::Heads { .. } => "updating its heads",
        Write::Dirty(true) => "setting its dirty flag",
        Write::Dirty(false) => "clearing its dirty flag",
        Write::Batch(_) => "merging the block in one atomic write",
    }
}

fn wrong_merge<P: Replicated>(cluster: &Cluster<P>, state: &State<P>) -> Option<String> {
    at_some_node(cluster, state, |_, disk| wrong_entry(P::store(disk)))
}

/// Describes an entry that is missing, or is not the greatest write among the merged blocks of its key. A crash can
/// leave a block merged but not marked, so an entry may also come from a stored block that outranks the marked ones.
fn wrong_entry<I: Ids>(disk: &Disk<I>) -> Option<String> {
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
    marked
        .keys()
        .copied()
        .chain(disk.entries.keys())
        .find_map(|key| {
            let entry = disk.entries.get(key);
            let write = entry.map(|entry| (entry.priority, &entry.value));
            let reason = match marked.get(key) {
                Some(&(height, value)) if write < Some((height, value)) => {
                    format!("the greatest merged write is {value:?} (height {height})")
                }
                _ if stored
                    .get(key)
                    .zip(write)
                    .is_some_and(|(writes, write)| writes.contains(&write)) =>
                {
                    return None;
                }
                _ => "no stored block has that write".to_owned(),
            };
            Some(format!(
                "the entry {key:?} is {}, but {reason}",
                entry_text(entry)
            ))
        })
}

/// Returns the name and the value of an entry as logs have them.
pub fn logged_entry<I: Ids>(key: &I::Key, entry: &Entry<I>) -> (String, Value) {
    let text = format!("{:?}@{}", entry.value, entry.priority);
    (format!("{key:?}"), text.into())
}

/// Returns the name and the value of an entry as counterexamples display them.
pub fn displayed_entry<P: Replicated>(
    key: &<P::Ids as Ids>::Key,
    entry: &Entry<P::Ids>,
) -> (String, Value) {
    (P::key_text(key), entry_text(Some(entry)).into())
}

/// Returns a Merkle store in readable form. `name` labels its blocks and heads, and `entry` its entries.
pub fn readable<I: Ids>(
    disk: &Disk<I>,
    name: impl Fn(&I::Address, &Block<I>) -> String,
    entry: fn(&I::Key, &Entry<I>) -> (String, Value),
) -> Value {
    let named = |address: &I::Address| match disk.blocks.get(address) {
        Some(block) => name(address, block),
        None => format!("{address:?}, which is missing"),
    };
    let is_merged = |address: &I::Address| disk.processed.contains(address);
    let blocks = || disk.blocks.iter().map(|(address, _)| address);
    let entries = disk.entries.iter().map(|(key, stored)| entry(key, stored));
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

/// Returns the entries of a store whose values are encoded totals, each under the name that `name` gives its key.
pub fn totals<I: Ids<Value: AsRef<[u8]>>>(
    disk: &Disk<I>,
    name: impl Fn(&I::Key) -> String,
) -> Value {
    let entries = disk.entries.iter();
    readable::parts(entries.map(|(key, entry)| (name(key), decode(entry.value.as_ref()).into())))
}
