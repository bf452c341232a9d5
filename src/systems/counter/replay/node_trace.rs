//! Replays traces of running nodes (spec section 11, profile `node`) on a map of entries, which is independent of the
//! code that wrote them.
//!
//! The trace records a store's contents at each start. The replay checks that they include everything that was durable,
//! and no more of the node's own counts than it made.

use std::collections::BTreeMap;
use std::io::{self, BufRead, Seek};

use concord_base::map::from_insertions;
use concord_merkle::replay::{read_node, read_nodes};
use concord_merkle::value::{Bytes, decode};
use concord_trace::{Answer, Args, Flaw, Interpreter, Replayed, Vocabulary};
use serde_json::{Value, json};

use super::generation;
use crate::keys::{self, Place, counter_of, place, saturate};
use crate::{DataKey, Direction, Generation, MAX_AMOUNT};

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
    key: String,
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
    name: String,
    running: Option<Incarnation>,
    left: ExpectedDisk,
}

/// The replayed state of one run of a node, from its start to its stop.
struct Incarnation {
    node: String,
    generation: Generation,
    /// Whether a count is durable once its request returns.
    durable: bool,
    /// The entries that were found at the start or merged since.
    entries: Entries,
    /// The totals of the sub-counters that this run has committed. They supersede those in `entries`.
    committed: BTreeMap<String, u64>,
    /// The totals that have grown since the last commit.
    uncommitted: BTreeMap<String, u64>,
}

/// The priority and the value of each store key. Of two such pairs, a merge keeps the greater one (CTR-16).
type Entries = BTreeMap<String, (u64, Bytes)>;

/// The constraints that a stopped node's disk must satisfy at its next start.
#[derive(Default)]
struct ExpectedDisk {
    /// The entries that the last incarnation found or merged.
    entries: Entries,
    /// The minimum and maximum total of each sub-counter that the last incarnation wrote.
    own: BTreeMap<String, (u64, u64)>,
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
        let Some(incarnation) = &mut node.running else {
            return Ok(match op {
                Op::Start {
                    generation,
                    durable,
                    entries,
                } => match node.left.check(&node.name, &entries) {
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
                incarnation.count(direction, &key, amount);
                if incarnation.durable && !is_deferred && !crashes {
                    incarnation.commit();
                }
                crashes
            }
            Op::Commit { crashes: true } => true,
            Op::Commit { crashes: false } => {
                incarnation.commit();
                false
            }
            Op::Read(key) => {
                return Ok(Answer::Returns(json!(incarnation.value(&key))));
            }
            Op::Merge(written) => {
                incarnation.merge(written);
                false
            }
            Op::Close => {
                incarnation.commit();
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
        let Some(incarnation) = self.running.take() else {
            return;
        };
        let counted = incarnation
            .committed
            .keys()
            .chain(incarnation.uncommitted.keys());
        let own = counted.map(|full| {
            let bounds = (incarnation.durable_total(full), incarnation.total(full));
            (full.clone(), bounds)
        });
        self.left = ExpectedDisk {
            own: from_insertions(own),
            entries: incarnation.entries,
            generation: Some(incarnation.generation),
        };
    }
}

impl ExpectedDisk {
    /// Checks that the entries `found` at a restart neither lose durable counts nor invent any. The error is the trace
    /// error code.
    fn check(&self, node: &str, found: &[TracedEntry]) -> Result<(), &'static str> {
        let found: BTreeMap<&String, &TracedEntry> =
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
    fn wrote(&self, node: &str, full: &str) -> bool {
        let (Some(generation), Some((direction, key))) = (self.generation, counter_of(full)) else {
            return false;
        };
        let own = keys::full(direction, &key, node, &generation);
        own == full
    }
}

impl Incarnation {
    fn new(node: &str, generation: Generation, durable: bool, found: Vec<TracedEntry>) -> Self {
        let entries = found
            .into_iter()
            .map(|entry| (entry.key, (entry.priority, entry.value)));
        Self {
            node: node.to_owned(),
            generation,
            durable,
            entries: from_insertions(entries),
            committed: BTreeMap::new(),
            uncommitted: BTreeMap::new(),
        }
    }

    /// Returns the total of an own sub-counter that survives a crash. A resumed generation starts from its entry.
    fn durable_total(&self, full: &str) -> u64 {
        let stored = || self.entries.get(full).map_or(0, |(_, value)| decode(value));
        self.committed.get(full).copied().unwrap_or_else(stored)
    }

    /// Returns the total of an own sub-counter, including its uncommitted counts.
    fn total(&self, full: &str) -> u64 {
        let uncommitted = self.uncommitted.get(full).copied();
        uncommitted.unwrap_or_else(|| self.durable_total(full))
    }

    fn count(&mut self, direction: Direction, key: &DataKey, amount: u64) {
        let own = keys::full(direction, key, &self.node, &self.generation);
        let before = self.total(&own);
        let total = before.saturating_add(amount);
        if total > before {
            self.uncommitted.insert(own, total);
        }
    }

    fn commit(&mut self) {
        self.committed.extend(std::mem::take(&mut self.uncommitted));
    }

    fn merge(&mut self, written: Vec<TracedEntry>) {
        for entry in written {
            let version = (entry.priority, entry.value);
            if self
                .entries
                .get(&entry.key)
                .is_none_or(|known| *known < version)
            {
                self.entries.insert(entry.key, version);
            }
        }
    }

    /// Returns the clamped difference of a counter's exact sums (CTR-30).
    fn value(&self, key: &DataKey) -> u64 {
        let increments = self.sum(Direction::Incr, key);
        saturate(increments.saturating_sub(self.sum(Direction::Decr, key)))
    }

    fn sum(&self, direction: Direction, key: &DataKey) -> u128 {
        let prefix = keys::prefix(direction, key);
        let own = keys::full(direction, key, &self.node, &self.generation);
        let from_prefix = self.entries.range(prefix.clone()..);
        let others = from_prefix
            .take_while(|(full, _)| full.starts_with(&prefix))
            .filter(|(full, _)| **full != own && place(&prefix, full) == Place::Own)
            .map(|(_, (_, value))| decode(value));
        others.chain([self.total(&own)]).map(u128::from).sum()
    }
}
