//! Replays traces of running nodes (spec section 11, profile `node`), in which counts are committed in groups and
//! remote blocks appear as the entries that they write.
//!
//! The trace records a store's contents at each start. The replay checks that they include everything that was durable,
//! and no more of the node's own counts than it made.

use std::collections::BTreeMap;
use std::convert::Infallible;
use std::io::{self, BufRead, Seek};
use std::sync::Arc;

use concord_base::map::from_insertions;
use concord_merkle::driver::{drive, exchange};
use concord_merkle::trace::{read_node, read_nodes};
use concord_merkle::value::{Bytes, decode};
use concord_merkle::{self as merkle, Block, Disk, Entry};
use concord_trace::{Answer, Args, Flaw, Interpreter, Replayed, Vocabulary};
use serde_json::{Value, json};

use super::{Ids, generation};
use crate::{
    Acknowledged, DataKey, Direction, Generation, Input, MAX_AMOUNT, Output, Space as _, State,
    Strategies, Text,
};

pub(super) fn replay(source: impl BufRead + Seek) -> io::Result<Replayed> {
    concord_trace::replay(source, |words: &TraceConfig| {
        let nodes = words.nodes.iter();
        Ok(Replay {
            nodes: nodes.map(|name| Node::new(name)).collect(),
        })
    })
}

struct TraceConfig {
    nodes: Vec<String>,
}

struct Step {
    node: usize,
    op: Op,
}

enum Op {
    Start {
        generation: Generation,
        /// Whether a count is durable once its request returns.
        durable: bool,
        entries: Vec<TracedEntry>,
    },
    Count {
        direction: Direction,
        key: DataKey,
        amount: u64,
        /// Whether the count becomes durable only at a later commit, even if the node was started as `durable`.
        is_deferred: bool,
        crashes: bool,
    },
    Commit {
        crashes: bool,
    },
    Read(DataKey),
    Merge(Vec<TracedEntry>),
    Close,
    Crash,
    LoseData,
}

/// A store entry as a trace records it: either found at start-up, or merged from a peer.
struct TracedEntry {
    key: Arc<str>,
    value: Bytes,
    priority: u64,
}

impl Vocabulary for TraceConfig {
    const SYSTEM: &'static str = "counter";
    type Step = Step;

    fn configure(config: &Args<'_>) -> Result<Self, Flaw> {
        let nodes = read_nodes(config)?;
        Ok(Self { nodes })
    }

    fn parse(&mut self, op: &str, args: &Args<'_>) -> Result<Step, Flaw> {
        let count = |direction| {
            Ok(Op::Count {
                direction,
                key: DataKey::new(args.string("key")?),
                amount: args.optional_u64("by", 0..=MAX_AMOUNT)?.unwrap_or(1),
                is_deferred: args.optional("deferred", Args::bool)?.unwrap_or(false),
                crashes: crashes(args)?,
            })
        };
        let op = match op {
            "start" => Op::Start {
                generation: generation(args)?,
                durable: args.bool("durable")?,
                entries: entries(args)?,
            },
            "increment" => count(Direction::Incr)?,
            "decrement" => count(Direction::Decr)?,
            "commit" => Op::Commit {
                crashes: crashes(args)?,
            },
            "read" => Op::Read(DataKey::new(args.string("key")?)),
            "merge" => Op::Merge(entries(args)?),
            "close" => Op::Close,
            "crash" => Op::Crash,
            "lose_data" => Op::LoseData,
            _ => return Err(Args::unknown_op(op)),
        };
        let node = read_node(&self.nodes, args, "node")?;
        Ok(Step { node, op })
    }
}

/// Parses the argument `fault`, and returns whether the process crashed during the request.
fn crashes(args: &Args<'_>) -> Result<bool, Flaw> {
    let fault = args.optional_choice("fault", &[("crash", ())])?;
    Ok(fault.is_some())
}

fn entries(args: &Args<'_>) -> Result<Vec<TracedEntry>, Flaw> {
    let entries = args.objects("entries")?.into_iter().map(|entry| {
        Ok(TracedEntry {
            key: entry.string("key")?.into(),
            value: Bytes::from_vec(entry.hex("value")?),
            priority: entry.integer("priority", 1..=u64::MAX)?,
        })
    });
    entries.collect()
}

struct Replay {
    nodes: Vec<Node>,
}

struct Node {
    name: Arc<str>,
    running: Option<Incarnation>,
    left: ExpectedDisk,
}

/// The replayed state of one run of a node, from its start to its stop.
struct Incarnation {
    core: State<Ids>,
    durable: bool,
    /// A counter that gives each new block a unique address. Block contents do not matter here.
    next: u32,
}

/// The constraints that a stopped node's disk must satisfy at its next start.
#[derive(Default)]
struct ExpectedDisk {
    /// The durable entries by key, with their priorities.
    entries: BTreeMap<Arc<str>, (u64, Bytes)>,
    /// The minimum and maximum total of each sub-counter that the last incarnation wrote.
    own: BTreeMap<Arc<str>, (u64, u64)>,
    generation: Option<Generation>,
}

impl Interpreter for Replay {
    type Vocabulary = TraceConfig;

    /// A start lists the whole store, so the trace of a node that got no request conforms too.
    fn shows_state(step: &Step) -> bool {
        matches!(step.op, Op::Start { .. })
    }

    fn perform(&mut self, Step { node, op }: Step) -> Result<Answer, Flaw> {
        let node = &mut self.nodes[node];
        let returned = Answer::Returns(Value::Null);
        let Some(life) = &mut node.running else {
            return Ok(match op {
                Op::Start {
                    generation,
                    durable,
                    entries,
                } => match node.left.judge(&node.name, &entries) {
                    Ok(()) => {
                        node.running =
                            Some(Incarnation::new(&node.name, generation, durable, entries));
                        returned
                    }
                    Err(code) => Answer::Fails(code),
                },
                Op::LoseData => {
                    node.left = ExpectedDisk::default();
                    returned
                }
                _ => Answer::Fails("not_running"),
            });
        };
        let crashed = match op {
            Op::Start { .. } => return Ok(Answer::Fails("already_running")),
            Op::LoseData => return Ok(Answer::Fails("running")),
            Op::Count {
                direction,
                key,
                amount,
                is_deferred,
                crashes,
            } => {
                life.count(direction, key, amount);
                if life.durable && !is_deferred && !crashes {
                    life.commit();
                }
                crashes
            }
            Op::Commit { crashes: true } => true,
            Op::Commit { crashes: false } => {
                life.commit();
                false
            }
            Op::Read(key) => {
                return Ok(Answer::Returns(json!(life.core.exact_value(&key))));
            }
            Op::Merge(written) => {
                life.merge(written);
                false
            }
            Op::Close => {
                life.commit();
                node.stop();
                false
            }
            Op::Crash => {
                node.stop();
                false
            }
        };
        if crashed {
            node.stop();
            return Ok(Answer::Fails("crashed"));
        }
        Ok(returned)
    }
}

impl Node {
    fn new(name: &str) -> Self {
        Self {
            name: name.into(),
            running: None,
            left: ExpectedDisk::default(),
        }
    }

    fn stop(&mut self) {
        let Some(Incarnation { core, .. }) = self.running.take() else {
            return;
        };
        let entries = core.store.disk().entries.iter();
        let entries = entries.map(|(key, entry)| {
            let written = (entry.priority, entry.value.clone());
            (Arc::clone(key), written)
        });
        let counted = core.totals.keys().chain(core.counted.keys());
        let own = counted.map(|(direction, key)| {
            let bounds = (core.flushed(*direction, key), core.counted(*direction, key));
            (core.own_key(*direction, key), bounds)
        });
        self.left = ExpectedDisk {
            own: from_insertions(own),
            entries: from_insertions(entries),
            generation: Some(core.generation()),
        };
    }
}

impl ExpectedDisk {
    /// Checks that the entries `found` at a restart neither lose durable counts nor invent any. The error is the trace
    /// error code.
    fn judge(&self, node: &Arc<str>, found: &[TracedEntry]) -> Result<(), &'static str> {
        let found: BTreeMap<&Arc<str>, &TracedEntry> =
            from_insertions(found.iter().map(|entry| (&entry.key, entry)));
        for (key, (least, _)) in &self.own {
            let total = found.get(key).map_or(0, |entry| decode(&entry.value));
            if total < *least {
                return Err("counts_lost");
            }
        }
        let others = self.entries.iter();
        for (key, (priority, value)) in others.filter(|(key, _)| !self.own.contains_key(*key)) {
            let is_there = found
                .get(key)
                .is_some_and(|entry| (entry.priority, &entry.value) >= (*priority, value));
            if !is_there {
                return Err("counts_lost");
            }
        }
        for (key, entry) in found {
            let known = self.entries.get(key).map_or(0, |(_, value)| decode(value));
            let most = self.own.get(key).map_or(known, |(_, most)| *most);
            if self.wrote(node, key) && decode(&entry.value) > most {
                return Err("counts_invented");
            }
        }
        Ok(())
    }

    /// Returns whether the store key `full` belongs to the generation of the node's last run.
    fn wrote(&self, node: &Arc<str>, full: &str) -> bool {
        let (Some(generation), Some((direction, key))) =
            (self.generation, Text::<u32>::counter_of(full))
        else {
            return false;
        };
        let own = Ids::full(direction, &key, node, &generation);
        own.as_ref() == full
    }
}

impl Incarnation {
    fn new(
        node: &Arc<str>,
        generation: Generation,
        durable: bool,
        found: Vec<TracedEntry>,
    ) -> Self {
        let mut disk = Disk::default();
        let top = found.iter().map(|entry| entry.priority).max();
        // The node's new blocks must be higher than all stored entries.
        if let Some(top) = top {
            disk.heads.insert(0, top);
        }
        for TracedEntry {
            key,
            value,
            priority,
        } in found
        {
            disk.entries.insert(key, Entry { priority, value });
        }
        let strategies = Strategies::grouped(Acknowledged::Counted).resuming();
        Self {
            core: State::open(Arc::clone(node), generation, disk, strategies),
            durable,
            next: 1,
        }
    }

    fn count(&mut self, direction: Direction, key: DataKey, amount: u64) {
        let total = self.core.counted(direction, &key).saturating_add(amount);
        self.call(Input::Count {
            direction,
            key,
            total,
        });
    }

    fn commit(&mut self) {
        self.call(Input::Flush { call: 0 });
        self.core.release();
    }

    fn call(&mut self, input: Input<Ids>) {
        let next = &mut self.next;
        let address = |_: &Arc<Block<Ids>>| {
            *next += 1;
            Some(*next)
        };
        let carry = |output: Output<Ids>| Ok::<_, Infallible>(output.answer(true));
        let Ok(()) = drive(&mut self.core, input, address, carry);
    }

    /// Merges the entries as a chain of blocks, so that one announcement covers them all.
    fn merge(&mut self, written: Vec<TracedEntry>) {
        let mut blocks: BTreeMap<u32, Arc<Block<Ids>>> = BTreeMap::new();
        for written in written {
            let below = blocks.keys().next_back().copied();
            self.next += 1;
            let block = Block {
                height: written.priority,
                parents: below.into_iter().collect(),
                key: written.key,
                value: written.value,
            };
            blocks.insert(self.next, Arc::new(block));
        }
        let last = blocks.keys().next_back().copied();
        let announced = merkle::Input::Announced(last.into_iter().collect());
        let fetch = |address: &u32| blocks.get(address).cloned();
        let Ok(_) = exchange(
            &mut self.core,
            announced,
            fetch,
            |_| Ok::<_, Infallible>(()),
        );
        self.core.release();
    }
}
