//! The reference core of upstream's Merkle-DAG store, and the code that the trace interpreters built on it share.

pub(crate) mod driver;
pub(crate) mod message;
mod put;
pub(crate) mod state;
mod step;
pub mod strategy;

use std::sync::Arc;

use concord_trace::{Args, Flaw};
use data_encoding::HEXLOWER;
use serde_json::{Value, json};

use crate::block::{Disk, Ids, Write};
use crate::driver::{Backend, Durable, Host, exchange};
use crate::value::Bytes;
use crate::{Exchanged, Input};

/// A simulated node in a trace replay.
#[derive(Debug)]
pub struct Replica<M, B> {
    pub name: Arc<str>,
    /// The node's state machine, or `None` while the node is stopped.
    pub running: Option<M>,
    /// The node's disk, which survives a crash.
    pub disk: B,
}

impl<M, B> Replica<M, B> {
    /// Creates a stopped node for each name, with a disk from `disk`.
    ///
    /// # Errors
    /// If a disk cannot be created.
    pub fn all<E: std::error::Error>(
        names: &[String],
        mut disk: impl FnMut(&str) -> Result<B, E>,
    ) -> Result<Vec<Self>, Flaw> {
        let replicas = names.iter().map(|name| {
            Ok(Self {
                name: name.as_str().into(),
                running: None,
                disk: disk(name).map_err(broken)?,
            })
        });
        replicas.collect()
    }

    /// Returns the state machine of a running node.
    ///
    /// # Panics
    /// If the node is stopped. Interpreters must handle that case first.
    pub fn machine(&self) -> &M {
        let running = self.running.as_ref();
        running.expect("stopped nodes are answered first")
    }
}

/// Returns the error for a disk failure during a replay, which leaves the trace without a verdict.
pub fn broken(error: impl std::error::Error) -> Flaw {
    Flaw::of_line(format!("the disk of the replay failed: {error}"))
}

/// Reads the node ids from a trace header, and sorts them for [`find_node`]. They must be distinct, and valid as path segments of keys.
///
/// # Errors
/// If an id is repeated or invalid. The error names the field.
pub fn read_nodes(config: &Args<'_>) -> Result<Vec<String>, Flaw> {
    let mut nodes = config.strings("nodes")?;
    nodes.sort_unstable();
    for (at, node) in nodes.iter().enumerate() {
        if node.is_empty() || node.contains('/') || matches!(*node, "." | "..") {
            let wanted = "a non-empty id without slash, not a dot segment";
            return Err(config.flaw("nodes", format!("\"{node}\", expected {wanted}")));
        }
        if nodes.get(at + 1) == Some(node) {
            return Err(config.flaw("nodes", format!("\"{node}\" is listed twice")));
        }
    }
    Ok(nodes.into_iter().map(String::from).collect())
}

/// Returns the index of the node that the argument `name` names.
///
/// # Errors
/// If it is missing or names no node.
pub fn read_node(nodes: &[String], args: &Args<'_>, name: &str) -> Result<usize, Flaw> {
    find_node(nodes, args.string(name)?, args, name)
}

/// Returns the index of a node, whose id comes from the argument `name`.
///
/// # Errors
/// If there is no such node.
pub fn find_node(nodes: &[String], node: &str, args: &Args<'_>, name: &str) -> Result<usize, Flaw> {
    let at = nodes.binary_search_by(|known| known.as_str().cmp(node));
    at.map_err(|_| args.flaw(name, format!("\"{node}\" is not a node of this trace")))
}

/// Returns the entries in their trace form: key, value and priority, sorted by key.
pub fn entries<I: Ids<Key = Arc<str>, Value = Bytes>>(disk: &Disk<I>) -> Value {
    let entries = disk.entries.iter();
    entries
        .map(|(key, entry)| json!([key.as_ref(), HEXLOWER.encode(&entry.value), entry.priority]))
        .collect()
}

/// An announcement or a repair as a trace describes it.
#[derive(Debug)]
pub struct Told<'a, I: Ids> {
    /// The store input that starts the announcement or repair.
    pub input: Input<I>,
    /// The indices of the nodes from which blocks can be fetched. Stopped nodes and the fetching node are ignored.
    pub from: &'a [usize],
    /// Blocks that cannot be fetched.
    pub withhold: &'a [I::Address],
    /// Whether to drop the write that sets the dirty flag, as if the node crashed before it.
    pub unmarked: bool,
}

/// Processes an announcement or repair on a running node to completion, and persists its writes.
///
/// # Errors
/// If the disk fails.
pub fn run_exchange<M: Host, B, D, W>(
    replicas: &mut [Replica<M, B>],
    node: usize,
    told: Told<'_, M::Ids>,
) -> Result<Exchanged<M::Ids>, Flaw>
where
    B: Backend<D, W>,
    W: From<Write<M::Ids>>,
{
    let running = replicas[node].running.take();
    let mut machine = running.expect("stopped nodes are answered first");
    let mut writes = Vec::new();
    let done = exchange(
        &mut machine,
        told.input,
        |address| {
            if told.withhold.contains(address) {
                return None;
            }
            let mut peers = told.from.iter().filter(|peer| **peer != node);
            peers.find_map(|peer| {
                let store = replicas[*peer].running.as_ref()?.store()?;
                store.disk().blocks.get(address).cloned()
            })
        },
        |durable| {
            match durable {
                Durable::Write(Write::Dirty(true)) if told.unmarked => {}
                Durable::Write(write) => writes.push(write.clone()),
                Durable::Sync => {}
            }
            Ok::<(), Flaw>(())
        },
    )?;
    let replica = &mut replicas[node];
    for write in writes {
        replica.disk.write(&W::from(write)).map_err(broken)?;
    }
    replica.disk.sync().map_err(broken)?;
    replica.running = Some(machine);
    Ok(done.expect("whoever answers every fetch at once ends every exchange"))
}
