//! Compares counting through the cache, the log's records and the memtable with `Replica::commit` on a plain table.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use concord_systems::counter::keys;
use concord_systems::counter::transfer::{
    self, Cache, Capacity, Config, Defect, Entries, Memtable, Message, Origin, Published, Record,
    Replay, Replica, Sweep, Version,
};
use concord_systems::counter::{DataKey, Direction};
use concord_systems::map::SortedMap;
use serde::{Deserialize, Serialize, Serializer};
use serde_json::Value;

use super::host::{generation, summary};
use crate::checker::Checkable;
use crate::comparisons::comparison;
use crate::lockstep::{Comparison, Pair, SeededBug, compare};
use crate::registry::Precompiled;

/// Returns the model `counter/cache`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    crate::lockstep::model::<Cached>()
}

/// The counters. The second is nested below the first.
const KEYS: [&str; 2] = ["a", "a/b"];

const PEER: &str = "b";
const PEER_CONNECTION: u64 = 0;

/// The counts of the transaction that is rolled back, each with the index of its counter. Taking them back in this order
/// first leaves one direction of a counter staged, and then moves another staged counter into its place.
const TRANSACTION: &[(usize, Direction)] = &[
    (0, Direction::Decr),
    (0, Direction::Incr),
    (1, Direction::Decr),
];

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    /// Counts in the counter with this index: up in the first, and down in the second.
    Add(usize),
    Read(usize),
    Commit,
    /// Publishes one counter.
    Publish,
    /// Begins a checkpoint, which ends as soon as the cache has published the commits before it.
    Checkpoint,
    /// Merges a newer sub-counter of another node into the first counter.
    Merge,
    /// Merges the entries of the snapshot with this index, which a peer got from a copy of the store.
    MergeSnapshot(usize),
    /// Stages the counts of [`TRANSACTION`], and takes them back (CTR-42). No other step can come in between.
    RollBack,
}

/// The parts of a node that its requests pass through.
#[derive(Clone, Debug)]
struct Node {
    replica: Replica,
    cache: Cache,
    table: Memtable,
    log: Vec<Vec<u8>>,
    /// The entries as of the last checkpoint.
    database: Entries,
    /// The checkpoint in progress: the number of its records, and the end of its sweep.
    checkpoint: Option<(usize, Sweep)>,
}

#[derive(Clone, Debug)]
struct Reference {
    replica: Replica,
    table: SortedMap<Arc<str>, Version>,
    staged: BTreeMap<(Direction, DataKey), u64>,
}

#[derive(Clone, Debug)]
pub(super) struct Cached {
    /// The setup and the actions so far, which determine the rest.
    history: (String, Vec<Action>),
    node: Node,
    reference: Reference,
    /// The entries that a copy of the store had after each commit. A copy includes the log, so they need not have been
    /// published.
    snapshots: Vec<Entries>,
    has_evicted: bool,
}

impl PartialEq for Cached {
    fn eq(&self, other: &Self) -> bool {
        self.history == other.history
    }
}

impl Eq for Cached {}

impl Hash for Cached {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.history.hash(hasher);
    }
}

impl Serialize for Cached {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.history.serialize(serializer)
    }
}

fn counter(index: usize) -> (Direction, DataKey) {
    let direction = [Direction::Incr, Direction::Decr][index];
    (direction, DataKey::new(KEYS[index]))
}

fn store_key(index: usize, node: &str) -> Arc<str> {
    let (direction, key) = counter(index);
    keys::full(direction, &key, node, &generation(1)).into()
}

impl Node {
    fn commit(&mut self) {
        let mut record = Record::default();
        self.cache.commit(&mut record);
        self.log.push(record.bytes().to_vec());
    }

    fn publish(&mut self, max_bytes: usize) {
        let published = self.cache.publish(max_bytes);
        self.insert(published);
    }

    fn insert(&mut self, published: Published) {
        self.table.insert(self.replica.publish(published));
    }

    fn make_room(&mut self, index: usize) {
        if self.cache.get(KEYS[index]).is_none() && self.cache.is_full() {
            let published = self.cache.evict();
            self.insert(published);
        }
    }

    fn fetch(&mut self, index: usize) -> transfer::Cached<'_> {
        self.make_room(index);
        let Ok(cached) = self.cache.fetch(&counter(index).1, &self.table);
        cached
    }

    fn roll_back(&mut self, amount: u64) -> Comparison {
        let counters = self.cache.total_counters();
        let new_counters = self.cache.new_paths().count();
        let staged_bytes = self.cache.staged_bytes();
        for &(index, direction) in TRANSACTION {
            self.fetch(index).add(direction, amount);
        }
        for &(index, direction) in TRANSACTION {
            let cached = self.cache.get(KEYS[index]);
            cached
                .ok_or("a staged counter was evicted")?
                .unstage(direction, amount);
        }
        let cache = &self.cache;
        compare!("the number of counters", cache.total_counters(), counters);
        compare!(
            "the number of new counters",
            cache.new_paths().count(),
            new_counters
        );
        compare!("the staged bytes", cache.staged_bytes(), staged_bytes);
        Ok(())
    }

    fn end_checkpoint_if_due(&mut self) {
        if let Some((records, _)) = self
            .checkpoint
            .take_if(|(_, end)| self.cache.has_swept(*end))
        {
            self.database = self.table.iter_from("").collect();
            self.log.drain(..records);
        }
    }

    /// Merges a peer's entries. Returns whether the node must stop, because another process uses its generation.
    fn merge(&mut self, entries: Entries) -> bool {
        let mut keys = self.cache.parse(&entries);
        let wanted = entries.unknown(&self.cache.stored_versions(&entries, &mut keys));
        let Ok(_) = self.replica.prefetch(PEER_CONNECTION, &wanted, &self.table);
        if self.cache.must_publish_before(&entries, &keys) {
            self.publish(usize::MAX);
        }
        let message = Message::Merge {
            entries,
            depth: None,
        };
        let sender = Origin {
            node: PEER,
            connection: PEER_CONNECTION,
            incarnation: 0,
        };
        let cache = &mut self.cache;
        let Ok((merge, _)) =
            self.replica
                .receive_cached(sender, message, Some(keys), cache, &self.table);
        self.log.push(merge.record().bytes().to_vec());
        self.table.insert(merge.changed().clone());
        self.cache.raise(&merge);
        self.replica.is_forked(merge.changed())
    }

    fn sums(&mut self, index: usize) -> [u128; 2] {
        self.make_room(index);
        if self.cache.is_absent(&counter(index).1) {
            return [0; 2];
        }
        self.fetch(index).sums()
    }
}

impl Reference {
    fn store(&mut self, entries: &Entries) {
        for (key, version) in entries.iter() {
            self.table.insert(key.into(), version);
        }
    }

    fn commit(&mut self) {
        let increases = Vec::from_iter(std::mem::take(&mut self.staged));
        let Ok(update) = self.replica.commit(increases, &self.table);
        self.store(&update.changes.entries);
    }

    fn sums(&self, index: usize) -> [u128; 2] {
        let (_, key) = counter(index);
        [Direction::Incr, Direction::Decr].map(|direction| {
            let Ok(stored) = Replica::exact_sum(&self.table, direction, &key);
            let staged = self.staged.get(&(direction, key.clone()));
            stored + u128::from(staged.copied().unwrap_or(0))
        })
    }

    fn entries(&self) -> Entries {
        self.table
            .iter()
            .map(|(key, version)| (key, *version))
            .collect()
    }
}

impl Cached {
    /// Compares all that a client, a recovery or a peer could see next, on copies.
    fn observe(&self) -> Comparison {
        let mut node = self.node.clone();
        let mut reference = self.reference.clone();
        for index in 0..KEYS.len() {
            compare!("the sums", node.sums(index), reference.sums(index));
        }
        let replay = Replay::decode(node.log.iter().map(Vec::as_slice));
        // A recovery does not join: the log's versions replace those of the database.
        let recovered = replay.map(|Replay { entries, .. }| {
            let is_logged = |key: &str| entries.iter().any(|(logged, _)| logged == key);
            let kept = node.database.iter().filter(|(key, _)| !is_logged(key));
            kept.chain(entries.iter()).collect::<Entries>()
        });
        compare!(
            "the entries after a crash",
            recovered,
            Some(reference.entries())
        );
        node.commit();
        node.publish(usize::MAX);
        reference.commit();
        let entries = Entries::from_iter(node.table.iter_from(""));
        compare!("the entries after a commit", entries, reference.entries());
        reference.replica.set_summary(summary(entries.iter()));
        let [ours, expected] = [node.replica, reference.replica].map(|mut replica| {
            replica.start_sending(0);
            replica.next_message(0, &reference.table)
        });
        compare!("the summary", ours, expected);
        Ok(())
    }
}

/// Returns the entries of the store at the start.
fn stored(setup: &str) -> Entries {
    let version = Version {
        priority: 3,
        total: 7,
    };
    let keys = match setup {
        "empty" => vec![],
        "stored" => vec![store_key(0, "c"), store_key(1, "c")],
        _ => vec![store_key(0, "a"), store_key(1, "c")],
    };
    keys.into_iter().map(|key| (key, version)).collect()
}

impl Pair for Cached {
    type Strategies = Option<Defect>;
    type Action = Action;

    const NAME: &str = "counter/cache";
    const STATEMENT: &str = comparison!(
        "Counting through a cache that evicts gives the sums, entries and summary of \
        direct commits, even if its own entries return from a snapshot, and its log records restore every committed \
        entry. A transaction that is rolled back has no effect."
    );
    const WITNESS: (&str, &str) = ("evicted", "A counter with committed counts is evicted.");
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[
        SeededBug {
            name: "evicted_total_forgotten",
            statement: "A counter that was evicted counts from zero again.",
            seed: |defect| *defect = Some(Defect::EvictedTotalForgotten),
        },
        SeededBug {
            name: "merge_before_publication",
            statement: "A node merges its own unpublished counts, which return from a snapshot of its store, as \
                those of another process.",
            seed: |defect| *defect = Some(Defect::MergeBeforePublication),
        },
        SeededBug {
            name: "checkpoint_before_sweep",
            statement: "A checkpoint drops log records whose counts are still only in the cache.",
            seed: |defect| *defect = Some(Defect::SweepEndsEarly),
        },
    ];
    const SETUPS: &[&str] = &["empty", "stored", "resumed"];
    const KINDS: &[&str] = &[
        "add",
        "read",
        "commit",
        "publish",
        "checkpoint",
        "merge",
        "merge_snapshot",
        "roll_back",
    ];
    const STEPS: u8 = 4;
    const RESTRICTIONS: &[&str] = &[
        "the cache has room for one counter",
        "at most one transaction is rolled back",
    ];

    fn new(setup: &str, defect: Option<Defect>) -> Self {
        let mut config = Config::new("a", generation(1));
        config.is_resumed = setup == "resumed";
        // This defect drops the own totals of every counter that is loaded. Only in a new generation does that take an
        // eviction, since a resumed one starts with stored totals.
        if !(config.is_resumed && defect == Some(Defect::EvictedTotalForgotten)) {
            config.defect = defect;
        }
        let capacity = Capacity {
            counters: 1,
            bytes: usize::MAX,
            filter_bytes: 32,
        };
        let mut cache = Cache::new(&config, capacity);
        let entries = stored(setup);
        entries
            .iter()
            .for_each(|(key, version)| cache.preload(key, version));
        let mut table = Memtable::default();
        table.insert(entries.clone());
        let mut replica = Replica::new(config);
        let mut reference = Reference {
            replica: replica.clone(),
            table: SortedMap::new(),
            staged: BTreeMap::new(),
        };
        reference.store(&entries);
        replica.set_summary(summary(entries.iter()));
        Self {
            history: (setup.to_owned(), Vec::new()),
            node: Node {
                replica,
                cache,
                table,
                log: Vec::new(),
                database: entries,
                checkpoint: None,
            },
            reference,
            snapshots: Vec::new(),
            has_evicted: false,
        }
    }

    fn actions(&self) -> Vec<Action> {
        let cache = &self.node.cache;
        let mut actions = vec![
            Action::Add(0),
            Action::Add(1),
            Action::Read(0),
            Action::Read(1),
            Action::Merge,
        ];
        actions.extend((cache.staged_bytes() > 0).then_some(Action::Commit));
        actions.extend((cache.unpublished_bytes() > 0).then_some(Action::Publish));
        let may_checkpoint = !self.node.log.is_empty() && self.node.checkpoint.is_none();
        actions.extend(may_checkpoint.then_some(Action::Checkpoint));
        actions.extend((0..self.snapshots.len()).map(Action::MergeSnapshot));
        if !self.history.1.contains(&Action::RollBack) {
            actions.push(Action::RollBack);
        }
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Add(_) => "add",
            Action::Read(_) => "read",
            Action::Commit => "commit",
            Action::Publish => "publish",
            Action::Checkpoint => "checkpoint",
            Action::Merge => "merge",
            Action::MergeSnapshot(_) => "merge_snapshot",
            Action::RollBack => "roll_back",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        self.history.1.push(action);
        let Self {
            node, reference, ..
        } = self;
        // Each step has its own amount.
        let amount = 10 << self.history.1.len();
        match action {
            Action::Add(index) => {
                let (direction, key) = counter(index);
                node.fetch(index).add(direction, amount);
                *reference.staged.entry((direction, key)).or_default() += amount;
            }
            Action::Read(index) => {
                compare!("the sums", node.sums(index), reference.sums(index))
            }
            Action::Commit => {
                node.commit();
                reference.commit();
                self.snapshots.push(reference.entries());
            }
            Action::RollBack => node.roll_back(amount)?,
            Action::Publish => node.publish(1),
            Action::Checkpoint => node.checkpoint = Some((node.log.len(), node.cache.sweep_end())),
            Action::Merge => {
                let version = Version {
                    priority: amount,
                    total: amount,
                };
                let entries = Entries::from_iter([(store_key(0, PEER), version)]);
                reference.store(&entries);
                compare!("the fork check", node.merge(entries), false);
            }
            Action::MergeSnapshot(index) => {
                // The reference stores each commit at once, so no snapshot is newer than its table.
                let entries = self.snapshots[index].clone();
                compare!("the fork check", node.merge(entries), false);
            }
        }
        self.node.end_checkpoint_if_due();
        let has_committed = self
            .history
            .1
            .starts_with(&[Action::Add(0), Action::Commit]);
        self.has_evicted |= has_committed && self.node.cache.clone().get(KEYS[0]).is_none();
        self.observe()
    }

    fn describe_setup(setup: &str) -> String {
        match setup {
            "empty" => "start on an empty store",
            "stored" => "start on a store with counts of another node",
            _ => "resume a generation with stored counts",
        }
        .to_owned()
    }

    fn describe(action: &Action) -> String {
        match *action {
            Action::Add(0) => format!("increment {}", KEYS[0]),
            Action::Add(index) => format!("decrement {}", KEYS[index]),
            Action::Read(index) => format!("read {}", KEYS[index]),
            Action::Merge => format!("merge an increment of {}", KEYS[0]),
            Action::MergeSnapshot(index) => {
                format!("merge a snapshot of the store after commit {}", index + 1)
            }
            Action::Checkpoint => "begin a checkpoint".to_owned(),
            Action::RollBack => "roll back a transaction on both counters".to_owned(),
            Action::Commit | Action::Publish => Self::kind(action).to_owned(),
        }
    }

    fn displayed(&self) -> Value {
        let mut cache = self.node.cache.clone();
        let cached = KEYS.into_iter().filter(|key| cache.get(key).is_some());
        let sums = |index| format!("{:?}", self.reference.sums(index)).into();
        crate::readable::parts([
            ("cached", cached.collect()),
            ("sums of a", sums(0)),
            ("sums of a/b", sums(1)),
        ])
    }

    fn is_witness(&self) -> bool {
        self.has_evicted
    }
}
