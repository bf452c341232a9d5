//! Adapts the counter to the cluster model, and records the history variables that its properties need.

use std::collections::BTreeMap;
use std::sync::Arc;

use concord_systems::counter::{
    CallId, Commit, Direction, Failure, Input, Output, QueryEnd, Small, SmallAddress, SmallKey,
    State, Strategies, TotalSource,
};
use concord_systems::machine::Machine as _;
use concord_systems::map::FlatSet;
use concord_systems::merkle::{self, Block, Disk, Fetched, Patience, SortedMap, SortedSet, Write};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use crate::cluster::{Cause, Effect, Event, Faults, Protocol, Seen, call_of, changing};
use crate::merkle::{count_text, fallen_entries};
use crate::predicates::writes;
use crate::readable;
use crate::violation::joined;

use super::grouped::{self, Promises, flush_token};
use super::properties::KEYS;

/// The counter as a [`Protocol`] of the cluster model.
#[derive(Clone, Copy, Debug)]
pub struct Counter {
    /// The strategies that every replica uses.
    pub strategies: Strategies,
    /// The commit mode that is promised to clients, which determines the properties to check.
    pub contract: Commit,
    /// The rule that assigns a generation to each incarnation.
    pub generations: Generations,
    /// Whether the core's sync requests reach the disk.
    pub syncs: bool,
    /// Whether liveness properties assume fairness.
    pub fair: bool,
}

/// The rule that assigns a generation (the id that separates a node's sub-counters) to each incarnation.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Generations {
    /// Each incarnation has a new generation (spec CTR-5).
    Fresh,
    /// All incarnations of a node have the same generation.
    Reused,
    /// The store keeps the generation, and only an empty store gets a new one (spec CTR-21).
    OfStore,
}

/// A client's call to its node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// Increments the counter with this key.
    Increment(u8),
    /// Decrements the counter with this key.
    Decrement(u8),
    /// Increments the counter with this key, with an injected failure when the node reads back its own total.
    IncrementUnreadable(u8),
    /// Makes all accepted increments and decrements durable.
    Flush,
    /// Writes a forged total (second field) to node a's generation-0 increment sub-counter of a key (first field).
    Forge(u8, u64),
}

/// The addresses of the blocks that a replica announces.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Announcement(pub Vec<SmallAddress>);

/// A peer's answer to a request for a block.
#[derive(Clone, Debug)]
pub enum Served {
    Block(Arc<Block<Small>>),
    /// An answer that cannot be decoded.
    Garbage,
}

/// A step that a node takes without external input.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Timer {
    /// Announces again the DAG heads that no peer has announced.
    Reannounce,
    /// Starts fetching missing blocks, because the store's dirty flag is set.
    Repair,
    /// Flushes the pending increments and decrements.
    Flush,
    /// Stores a block on the disk. With grouped commits, other steps may come first.
    Store,
}

/// The history variables of the counter's properties.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub struct History {
    /// The number of acknowledged updates of each node's current incarnation, by node, direction and key.
    pub acknowledged: SortedMap<(u8, Direction, u8), u64>,
    /// Calls in progress whose local write did not raise the sum by one.
    unraised: FlatSet<CallId>,
    /// The node and incarnation that last wrote each key.
    pub(super) writers: SortedMap<SmallKey, (u8, u8)>,
    /// The data that nodes must recover: each peer's contents at the time that a node lost its disk.
    pub owed: Vec<Owed>,
    /// Whether a generation wrote a block whose height does not exceed that of its previous block.
    pub height_fell: bool,
    /// Whether a sub-counter decreased on some replica.
    pub total_fell: bool,
    /// Whether a counter's sum decreased on some replica. Tracked only if restarts reuse or combine sub-counters.
    pub sum_fell: bool,
    /// Whether two incarnations wrote the same key.
    pub two_writers: bool,
    /// Whether an update was acknowledged although it did not raise the sum by one.
    pub acknowledged_unraised: bool,
    /// The history variables of grouped commits.
    pub promises: Promises,
}

/// A peer's contents at the time that a node lost its data, which that node must recover (spec CTR-S14).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Owed {
    /// The node that lost its data.
    pub loser: u8,
    /// Blocks that the peer had merged.
    pub processed: SortedSet<SmallAddress>,
    /// The total of each sub-counter on the peer.
    pub totals: Vec<(SmallKey, u64)>,
}

type Effects = Vec<Effect<Counter>>;

impl Counter {
    /// Returns whether a restarted node reuses or combines its sub-counters, so that restarts add no entries.
    pub(super) fn is_compact(&self) -> bool {
        let is_folded = matches!(self.strategies.total, TotalSource::Folded(_));
        is_folded || self.generations == Generations::OfStore
    }

    /// Steps the core, and immediately answers the outputs that involve no other node.
    fn drive(&self, machine: &mut State<Small>, input: Input<Small>, effects: &mut Effects) {
        let mut outputs = Vec::new();
        machine.step(input, &mut outputs);
        for output in outputs {
            match output {
                Output::Store(merkle::Output::Store(block))
                    if self.contract == Commit::EachBump =>
                {
                    self.store(machine, block, effects);
                }
                Output::Store(merkle::Output::Write(write)) => effects.push(Effect::Write(write)),
                Output::Store(merkle::Output::Sync) if !self.syncs => {}
                Output::Store(merkle::Output::Sync) => effects.push(Effect::Sync),
                Output::Store(merkle::Output::Announce(heads)) => {
                    effects.push(Effect::Broadcast(Announcement(heads)));
                }
                Output::Query { call } => {
                    let end = QueryEnd::Complete;
                    self.drive(machine, Input::Queried { call, end }, effects);
                }
                Output::Returned { call, result } => effects.push(Effect::Reply {
                    token: call,
                    reply: result,
                }),
                // The cluster polls for these through `ticks`, `queries` and `publications`.
                Output::Store(merkle::Output::Store(_) | merkle::Output::Fetch { .. })
                | Output::Publish { .. } => {}
                Output::Store(merkle::Output::Put(_) | merkle::Output::Exchanged(_)) => {}
            }
        }
    }

    /// Writes a block to the disk and reports its address to the core.
    fn store(&self, machine: &mut State<Small>, block: Arc<Block<Small>>, effects: &mut Effects) {
        let address = SmallAddress::of(&block);
        effects.push(Effect::Write(Write::Block(address, block)));
        let stored = merkle::Input::Stored(Some(address));
        self.drive(machine, Input::Store(stored), effects);
    }
}

impl Protocol for Counter {
    type Machine = State<Small>;
    type Disk = Disk<Small>;
    type Write = Write<Small>;
    type Message = Announcement;
    type Call = Call;
    type Reply = Result<Option<u64>, Failure>;
    type Query = SmallAddress;
    type Answer = Served;
    type Tick = Timer;
    type Ghost = History;

    fn blank(&self, _: usize) -> Disk<Small> {
        Disk::default()
    }

    fn start(
        &self,
        node: usize,
        life: u8,
        disk: &Disk<Small>,
        effects: &mut Effects,
    ) -> State<Small> {
        let node = node as u8;
        let mut disk = disk.clone();
        let generation = match self.generations {
            Generations::Fresh => life,
            Generations::Reused => 0,
            Generations::OfStore => kept_generation(&disk, node).unwrap_or_else(|| {
                let (address, record) = generation_record(node, life);
                let write = Write::Block(address, record);
                disk.apply(&write);
                effects.extend([Effect::Write(write), Effect::Sync]);
                life
            }),
        };
        State::open(node, generation, disk, self.strategies)
    }

    fn disk<'a>(&self, machine: &'a State<Small>) -> &'a Disk<Small> {
        machine.store().disk()
    }

    fn apply(&self, disk: &mut Disk<Small>, write: &Write<Small>) {
        disk.apply(write);
    }

    fn step(&self, machine: &mut State<Small>, event: Event<Self>, effects: &mut Effects) {
        let input = match event {
            Event::Call { token, call } => match call {
                Call::Increment(key) | Call::Decrement(key) | Call::IncrementUnreadable(key) => {
                    let direction = match call {
                        Call::Decrement(_) => Direction::Decr,
                        _ => Direction::Incr,
                    };
                    Input::Bump {
                        call: token,
                        direction,
                        key,
                        unreadable: matches!(call, Call::IncrementUnreadable(_)),
                    }
                }
                Call::Flush => Input::Flush { call: token },
                Call::Forge(key, value) => Input::RawPut {
                    call: token,
                    key: SmallKey {
                        direction: Direction::Incr,
                        key,
                        node: 0,
                        generation: 0,
                    },
                    value,
                },
            },
            Event::Deliver { message, .. } => Input::Store(merkle::Input::Announced(message.0)),
            Event::Answered { query, answer } => Input::Store(merkle::Input::Fetched {
                address: query,
                outcome: match answer {
                    Some(Served::Block(block)) => Fetched::Block(block),
                    Some(Served::Garbage) => Fetched::Unreadable,
                    None => Fetched::Unavailable,
                },
            }),
            Event::Published { ticket, ok } => Input::Published { call: ticket, ok },
            Event::Tick(Timer::Reannounce) => Input::Store(merkle::Input::Reannounce),
            Event::Tick(Timer::Repair) => Input::Store(merkle::Input::Repair),
            Event::Tick(Timer::Flush) => Input::Flush {
                call: flush_token(*machine.node()),
            },
            Event::Tick(Timer::Store) => {
                let block = machine.store().storing().cloned();
                let block = block.expect("a block is stored while one is awaited");
                return self.store(machine, block, effects);
            }
            Event::Close => Input::Close,
        };
        self.drive(machine, input, effects);
    }

    /// Returns whether the node can receive an announcement. It runs one block exchange at a time (spec 5.4), so other
    /// announcements wait in the network.
    fn ready(&self, machine: &State<Small>, _: &Announcement) -> bool {
        !machine.store().is_exchanging()
    }

    fn ticks(&self, machine: &State<Small>) -> Vec<Timer> {
        let store = machine.store();
        let mut timers = Vec::with_capacity(2);
        if store.has_heard() || !store.disk().heads.is_empty() {
            timers.push(Timer::Reannounce);
        }
        if store.needs_repair() && !store.is_exchanging() {
            timers.push(Timer::Repair);
        }
        if self.contract != Commit::EachBump {
            timers.extend(grouped::ticks(machine));
        }
        timers
    }

    fn is_timer(&self, tick: &Timer) -> bool {
        matches!(tick, Timer::Reannounce | Timer::Repair)
    }

    fn queries(&self, machine: &State<Small>) -> Vec<SmallAddress> {
        machine.store().fetching().into_iter().collect()
    }

    fn may_give_up(&self, machine: &State<Small>, _: &SmallAddress) -> bool {
        machine.store().patience() == Patience::Limited
    }

    fn publications(&self, machine: &State<Small>) -> Vec<(u32, Announcement)> {
        let publications = machine.publications();
        publications
            .map(|(call, block)| (call, Announcement(vec![block])))
            .collect()
    }

    fn answer(&self, machine: &State<Small>, query: &SmallAddress) -> Option<Served> {
        let block = machine.store().disk().blocks.get(query);
        block.cloned().map(Served::Block)
    }

    fn corrupt(&self, _: Served) -> Option<Served> {
        Some(Served::Garbage)
    }

    fn claims_note_reads(&self) -> bool {
        true
    }

    /// Nodes are not interchangeable if a generation record or the history of a data loss names one.
    fn has_anonymous_listeners(&self, faults: &Faults) -> bool {
        self.generations != Generations::OfStore && faults.data_losses == 0
    }

    fn rename(&self, machine: &mut State<Small>, node: usize) {
        machine.rename(node as u8);
    }

    fn observe(&self, history: &mut History, seen: &Seen<'_, Self>) {
        history.note(self, seen);
    }

    fn write_name(&self, write: &Write<Small>) -> &'static str {
        crate::merkle::crash_point(write)
    }

    fn call_name(&self, call: &Call) -> &'static str {
        match call {
            Call::Increment(_) => "increment",
            Call::Decrement(_) => "decrement",
            Call::IncrementUnreadable(_) => "increment_unreadable",
            Call::Flush => "flush_call",
            Call::Forge(..) => "forge",
        }
    }

    fn tick_name(&self, tick: &Timer) -> &'static str {
        match tick {
            Timer::Reannounce => "reannounce",
            Timer::Repair => "repair",
            Timer::Flush => "flush",
            Timer::Store => "store",
        }
    }

    fn crash_points(&self) -> Vec<&'static str> {
        crate::merkle::CRASH_POINTS.to_vec()
    }

    fn tick_names(&self) -> Vec<&'static str> {
        match self.contract {
            Commit::EachBump => vec!["reannounce", "repair"],
            Commit::Grouped(_) => vec!["reannounce", "repair", "flush", "store"],
        }
    }

    fn readable_disk(&self, disk: &Disk<Small>) -> Value {
        let store = crate::merkle::readable(disk, |address, _| format!("{address:?}"));
        // The signed value of each counter.
        let mut sums: BTreeMap<String, i64> = BTreeMap::new();
        for (key, entry) in disk.entries.iter() {
            let total = entry.value as i64;
            let by = match key.direction {
                Direction::Incr => total,
                Direction::Decr => -total,
            };
            *sums.entry(format!("k{}", key.key)).or_default() += by;
        }
        let sums = readable::parts(sums.into_iter().map(|(key, sum)| (key, sum.into())));
        let parts = store.as_object().into_iter().flatten();
        let parts = parts.map(|(name, part)| (name.as_str(), part.clone()));
        readable::parts(parts.chain([("sums", sums)]))
    }

    fn logged_counters(&self) -> &'static [&'static str] {
        &["sums"]
    }

    fn readable_memory(&self, machine: &State<Small>) -> Value {
        // The block being fetched is enough to show the progress of an exchange.
        let derived = [
            "node",
            "generation",
            "events",
            "stage",
            "walk",
            "marked",
            "merged",
            "missing",
            "hole",
        ];
        readable::without(changing(machine), &derived)
    }

    fn readable_history(&self, history: &History) -> Value {
        readable::without(changing(history), &["writers", "owed", "unraised"])
    }

    fn displayed_write(&self, write: &Write<Small>) -> String {
        match write {
            Write::Block(address, _) => format!("store block {address:?}"),
            Write::Entry(key, entry) => format!("set {key:?} to {}", entry.value),
            Write::Processed(address) => format!("mark {address:?} as merged"),
            Write::Heads { remove, add } if remove.is_empty() => format!("add head {:?}", add.0),
            Write::Heads { remove, add } => format!("replace heads {remove:?} by {:?}", add.0),
            Write::Dirty(dirty) => format!("set dirty to {dirty}"),
            Write::Batch(writes) => joined(writes.iter().map(|it| self.displayed_write(it)), " + "),
        }
    }

    fn displayed_memory(&self, machine: &State<Small>) -> Value {
        let node = *machine.node();
        let caller = |call: &CallId| match *call == flush_token(node) {
            true => "timer".to_owned(),
            false => self.ticket_text(*call),
        };
        let [flushing, next] = machine
            .flush_callers()
            .map(|calls| calls.iter().map(caller).collect::<Value>());
        let counted = grouped::owns(node.into()).filter_map(|(_, direction, key)| {
            let counted = machine.counted(direction, &key);
            (counted > 0).then(|| (bumps_text(direction, key), Value::from(counted)))
        });
        let storing = machine
            .store()
            .storing()
            .map(|block| format!("{:?}", SmallAddress::of(block)));
        let publishing = machine
            .publications()
            .map(|(_, block)| format!("{block:?}"));
        readable::flagged(readable::parts([
            (
                "store",
                readable::without(self.readable_memory(machine)["store"].clone(), &["put"]),
            ),
            ("counted", readable::parts(counted)),
            ("storing", storing.into()),
            ("publishing", publishing.collect()),
            ("flush serves", flushing),
            ("next flush serves", next),
            ("writers wait", machine.has_waiting_writers().into()),
            ("closed", machine.is_closed().into()),
        ]))
    }

    fn displayed_history(&self, history: &History) -> Value {
        readable::parts([
            ("acknowledged", grouped::totals(&history.acknowledged)),
            ("bumps", history.promises.displayed()),
        ])
    }

    fn view(&self, _: &Disk<Small>, machine: Option<&State<Small>>) -> Option<String> {
        let Some(machine) = machine else {
            return Some("stopped".to_owned());
        };
        let reads = KEYS.iter().filter_map(|key| {
            let (flushed, live) = (machine.value(key), machine.live_value(key));
            let mut entries = machine.store().disk().entries.keys();
            let is_used =
                *key == KEYS[0] || live != flushed || entries.any(|entry| entry.key == *key);
            let read = format!("k{key}={}", count_text(flushed));
            is_used.then(|| match machine.has_unflushed() {
                true => format!("{read} ({} with unflushed bumps)", count_text(live)),
                false => read,
            })
        });
        Some(joined(reads, " "))
    }

    fn message_text(&self, message: &Announcement) -> String {
        let blocks = message.0.iter().map(|block| format!("{block:?}"));
        format!("{{{}}}", joined(blocks, " "))
    }

    /// Returns `#CLIENT.CALL`, both counted from 1.
    fn ticket_text(&self, ticket: u32) -> String {
        let (client, call) = call_of(ticket);
        format!("#{}.{}", client + 1, call + 1)
    }

    fn call_text(&self, call: &Call) -> String {
        match call {
            Call::Increment(key) => format!("increment k{key}"),
            Call::Decrement(key) => format!("decrement k{key}"),
            Call::IncrementUnreadable(key) => format!("increment k{key}, total unreadable,"),
            Call::Flush => String::from("call flush"),
            Call::Forge(key, value) => format!("forge a0+k{key}={value}"),
        }
    }
}

/// The key of the record that holds a store's generation. No bump writes this key.
const RECORD: u8 = 15;

/// Returns the record of a store's generation. It is an unreferenced block, so the store ignores it.
fn generation_record(node: u8, generation: u8) -> (SmallAddress, Arc<Block<Small>>) {
    let record = Block {
        height: 0,
        parents: Vec::new(),
        key: SmallKey {
            direction: Direction::Incr,
            key: RECORD,
            node,
            generation,
        },
        value: 0,
    };
    (SmallAddress::of(&record), Arc::new(record))
}

fn kept_generation(disk: &Disk<Small>, node: u8) -> Option<u8> {
    let mut blocks = disk.blocks.values();
    let record = blocks.find(|block| block.key.key == RECORD && block.key.node == node)?;
    Some(record.key.generation)
}

impl History {
    fn note(&mut self, protocol: &Counter, seen: &Seen<'_, Counter>) {
        let node = seen.node as u8;
        match seen.cause {
            Cause::Start if protocol.generations == Generations::OfStore => {}
            Cause::Start => self.forget_life(node),
            Cause::DataLoss => {
                self.forget_life(node);
                self.note_loss(seen);
                return;
            }
            Cause::Event(_) | Cause::Crash => {}
        }
        for token in seen.abandoned {
            self.unraised.remove(token);
        }
        self.note_entries(protocol, seen);
        if !matches!(seen.cause, Cause::Start) {
            self.note_writes(protocol, node, seen);
        }
        match protocol.contract {
            Commit::EachBump => self.note_calls(node, seen),
            Commit::Grouped(_) => self.promises.note(protocol, seen),
        }
    }

    fn forget_life(&mut self, node: u8) {
        self.acknowledged.retain(|(of, ..), _| *of != node);
    }

    fn note_loss(&mut self, seen: &Seen<'_, Counter>) {
        for (peer, host) in seen.hosts.iter().enumerate() {
            let Some(machine) = host.machine.as_ref().filter(|_| peer != seen.node) else {
                continue;
            };
            let disk = machine.store().disk();
            let entries = disk.entries.iter();
            // A crash can leave a block merged but not yet marked as processed.
            let mut processed = disk.processed.clone();
            for (address, block) in disk.blocks.iter() {
                let entry = disk.entries.get(&block.key);
                if entry.is_some_and(|entry| {
                    (entry.priority, entry.value) == (block.height, block.value)
                }) {
                    processed.insert(*address, ());
                }
            }
            self.owed.push(Owed {
                loser: seen.node as u8,
                processed,
                totals: entries.map(|(key, entry)| (*key, entry.value)).collect(),
            });
        }
    }

    /// Records whether a sub-counter or a sum decreased on the acting node.
    fn note_entries(&mut self, protocol: &Counter, seen: &Seen<'_, Counter>) {
        let before = seen.before.map_or(seen.disk_before, |it| protocol.disk(it));
        let after = seen.after.map_or(seen.disk, |it| protocol.disk(it));
        self.total_fell |= fallen_entries(before, after).next().is_some();
        self.sum_fell |= protocol.is_compact() && fallen_sum(before, after).is_some();
    }

    /// Records the writer and the height of the block that this node wrote in this step.
    fn note_writes(&mut self, protocol: &Counter, node: u8, seen: &Seen<'_, Counter>) {
        let Some(block) = own_write(seen) else {
            return;
        };
        let life = (node, seen.life);
        let earlier = self.writers.insert(block.key, life);
        self.two_writers |= earlier.is_some_and(|writer| writer != life);
        self.height_fell |= seen
            .before
            .and_then(|machine| higher_write(protocol, machine, block))
            .is_some();
    }

    /// Records which updates raised the sum and which were acknowledged. A publication may end in the step that begins
    /// it.
    fn note_calls(&mut self, node: u8, seen: &Seen<'_, Counter>) {
        let (Some(before), Some(after)) = (seen.before, seen.after) else {
            return;
        };
        let mut bumps: Vec<(CallId, SmallKey)> = Vec::new();
        for machine in [before, after] {
            let blocks = &machine.store().disk().blocks;
            bumps.extend(machine.publications().filter_map(|(call, address)| {
                let block = blocks.get(&address)?;
                Some((call, block.key))
            }));
        }
        if let Some(block) = own_write(seen) {
            let is_known = |call: CallId| bumps.iter().any(|(known, _)| *known == call);
            let ended = seen.effects.iter().find_map(|effect| match effect {
                Effect::Reply { token, .. } if !is_known(*token) => Some(*token),
                _ => None,
            });
            bumps.extend(ended.map(|call| (call, block.key)));
            let SmallKey { direction, key, .. } = block.key;
            let sums = [after, before].map(|machine| machine.sum(direction, &key));
            let call = bumps.iter().rev().find(|(_, key)| *key == block.key);
            if let Some((call, _)) = call
                && sums[0].wrapping_sub(sums[1]) != 1
            {
                self.unraised.insert(*call, ());
            }
        }
        for effect in seen.effects {
            let Effect::Reply { token, reply } = effect else {
                continue;
            };
            let unraised = self.unraised.remove(token).is_some();
            let Some((_, key)) = bumps.iter().find(|(call, _)| call == token) else {
                continue;
            };
            // With the remedy of defect C-1, a bump that was applied but not announced also counts.
            if matches!(reply, Ok(_) | Err(Failure::PublishFailed)) && key.node == node {
                let of = (node, key.direction, key.key);
                let bumps = self.acknowledged.get(&of).map_or(1, |bumps| bumps + 1);
                self.acknowledged.insert(of, bumps);
            }
            self.acknowledged_unraised |= reply.is_ok() && unraised;
        }
    }
}

/// Returns the height of the generation's highest earlier write, if the new own `block` is not above it.
pub(super) fn higher_write(
    protocol: &Counter,
    machine: &State<Small>,
    block: &Block<Small>,
) -> Option<u64> {
    let own = |key: SmallKey| key.node == *machine.node() && key.generation == machine.generation();
    let disk = machine.store().disk();
    // A block that a crash left unprocessed was never visible.
    let counts = |address| !protocol.is_compact() || disk.processed.contains(address);
    let blocks = disk
        .blocks
        .iter()
        .filter(|(address, earlier)| own(earlier.key) && counts(*address));
    let last = blocks.map(|(_, earlier)| earlier.height).max()?;
    (own(block.key) && block.height <= last).then_some(last)
}

/// Returns the direction and key of a sum that is smaller or missing in `after`, and its value before and after.
pub(super) fn fallen_sum(
    before: &Disk<Small>,
    after: &Disk<Small>,
) -> Option<((Direction, u8), u64, Option<u64>)> {
    let [before, after] = [before, after].map(|disk| {
        let mut sums: BTreeMap<_, u64> = BTreeMap::new();
        for (key, entry) in disk.entries.iter() {
            *sums.entry((key.direction, key.key)).or_default() += entry.value;
        }
        sums
    });
    let mut sums = before
        .into_iter()
        .map(|(of, sum)| (of, sum, after.get(&of).copied()));
    sums.find(|(_, sum, now)| *now < Some(*sum))
}

/// Names a counter's increments or decrements, such as `increments of k0`.
pub(super) fn bumps_text(direction: Direction, key: u8) -> String {
    match direction {
        Direction::Incr => format!("increments of k{key}"),
        Direction::Decr => format!("decrements of k{key}"),
    }
}

/// Returns the block that a node wrote in this step, unless the node fetched it.
pub(super) fn own_write<'a>(seen: &Seen<'a, Counter>) -> Option<&'a Arc<Block<Small>>> {
    if matches!(seen.cause, Cause::Event(Event::Answered { .. })) {
        return None;
    }
    writes(seen.effects).find_map(|write| match write {
        Write::Block(_, block) => Some(block),
        _ => None,
    })
}
