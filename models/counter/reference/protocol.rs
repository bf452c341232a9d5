//! Adapts the counter to the cluster model, and records the history variables that its properties need.

use std::collections::BTreeMap;
use std::sync::Arc;

use concord_base::machine::Machine as _;
use concord_base::map::FlatSet;
use concord_checker::cluster::{
    Cause, Effect, Event, Exchange, Faults, Protocol, Seen, call_of, changing,
};
use concord_counter::Direction;
use concord_counter::replay::{
    CallId, Failure, Input, Output, QueryEnd, Small, SmallAddress, SmallKey, State, Strategies,
};
use concord_merkle as merkle;
use concord_merkle::{Block, Disk, Fetched, Patience, Write};
use concord_merkle_models::{displayed_entry, fall_text, fallen_entries, logged_entry};
use concord_model_harness::predicates::{node_name, writes};
use concord_model_harness::violation::{joined, violates};
use concord_search::readable;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::display::{block_text, blocks_text, bumps_text, key_text};
use super::properties::KEYS;

/// The counter as a [`Protocol`] of the cluster model.
#[derive(Clone, Copy, Debug)]
pub(super) struct Counter {
    /// The strategies that every replica uses.
    pub(super) strategies: Strategies,
    /// Whether liveness properties assume fairness.
    pub(super) fair: bool,
}

/// A client's call to its node.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Call {
    /// Increments the counter with this key.
    Increment(u8),
    /// Decrements the counter with this key.
    Decrement(u8),
    /// Writes a forged total (second field) to node a's generation-0 increment sub-counter of a key (first field).
    Forge(u8, u64),
}

/// The addresses of the blocks that a replica announces.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub(super) struct Announcement(pub Vec<SmallAddress>);

/// A peer's answer to a request for a block.
#[derive(Clone, Debug)]
pub(super) enum Served {
    Block(Arc<Block<Small>>),
    /// An answer that cannot be decoded.
    Garbage,
}

/// A step that a node takes without external input.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Timer {
    /// Announces again the DAG heads that no peer has announced.
    Reannounce,
    /// Starts fetching missing blocks, because the store's dirty flag is set.
    Repair,
}

/// The history variables of the counter's properties.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct History {
    /// Calls in progress whose local write did not raise the sum by one.
    unraised: FlatSet<CallId>,
    /// Whether a sub-counter decreased on some replica.
    pub(super) total_fell: bool,
    /// Whether an update was acknowledged although it did not raise the sum by one.
    pub(super) acknowledged_unraised: bool,
}

type Effects = Vec<Effect<Counter>>;

impl Counter {
    /// Steps the core, and immediately answers the outputs that involve no other node.
    fn drive(&self, machine: &mut State<Small>, input: Input<Small>, effects: &mut Effects) {
        let mut outputs = Vec::new();
        machine.step(input, &mut outputs);
        for output in outputs {
            match output {
                Output::Store(merkle::Output::Store(block)) => self.store(machine, block, effects),
                Output::Store(merkle::Output::Write(write)) => effects.push(Effect::Write(write)),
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
                // The cluster polls for these through `queries` and `publications`.
                Output::Store(merkle::Output::Fetch { .. }) | Output::Publish { .. } => {}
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

    /// Each incarnation has a new generation (spec CTR-5).
    fn start(&self, node: usize, life: u8, disk: &Disk<Small>, _: &mut Effects) -> State<Small> {
        State::open(node as u8, life, disk.clone(), self.strategies)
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
                Call::Increment(key) | Call::Decrement(key) => {
                    let direction = match call {
                        Call::Decrement(_) => Direction::Decr,
                        _ => Direction::Incr,
                    };
                    Input::Bump {
                        call: token,
                        direction,
                        key,
                    }
                }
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
        timers
    }

    fn is_timer(&self, _: &Timer) -> bool {
        true
    }

    fn claims_note_reads(&self) -> bool {
        true
    }

    fn has_anonymous_listeners(&self, _: &Faults) -> bool {
        true
    }

    fn rename(&self, machine: &mut State<Small>, node: usize) {
        machine.rename(node as u8);
    }

    fn observe(&self, history: &mut History, seen: &Seen<'_, Self>) {
        history.note(self, seen);
    }

    fn write_name(&self, write: &Write<Small>) -> &'static str {
        concord_merkle_models::crash_point(write)
    }

    fn call_name(&self, call: &Call) -> &'static str {
        match call {
            Call::Increment(_) => "increment",
            Call::Decrement(_) => "decrement",
            Call::Forge(..) => "forge",
        }
    }

    fn tick_name(&self, tick: &Timer) -> &'static str {
        match tick {
            Timer::Reannounce => "reannounce",
            Timer::Repair => "repair",
        }
    }

    fn crash_points(&self) -> Vec<&'static str> {
        concord_merkle_models::CRASH_POINTS.to_vec()
    }

    fn tick_names(&self) -> Vec<&'static str> {
        vec!["reannounce", "repair"]
    }

    fn readable_disk(&self, disk: &Disk<Small>) -> Value {
        let store = concord_merkle_models::readable(
            disk,
            |address, _| format!("{address:?}"),
            logged_entry,
        );
        with_sums(&store, disk)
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
        readable::without(changing(history), &["unraised"])
    }

    fn displayed_disk(&self, disk: &Disk<Small>) -> Value {
        let name = |address: &_, _: &_| block_text(address);
        let store = concord_merkle_models::readable(disk, name, displayed_entry::<Self>);
        with_sums(&store, disk)
    }

    fn displayed_write(&self, write: &Write<Small>) -> String {
        match write {
            Write::Block(address, _) => format!("store block {}", block_text(address)),
            Write::Entry(key, entry) => format!("set {} to {}", key_text(key), entry.value),
            Write::Processed(address) => format!("mark {} as merged", block_text(address)),
            Write::Heads { remove, add } if remove.is_empty() => {
                format!("add head {}", block_text(&add.0))
            }
            Write::Heads { remove, add } => {
                format!(
                    "replace heads {} by {}",
                    blocks_text(remove),
                    block_text(&add.0)
                )
            }
            Write::Dirty(dirty) => format!("set dirty to {dirty}"),
            Write::Batch(writes) => joined(writes.iter().map(|it| self.displayed_write(it)), " + "),
        }
    }

    fn displayed_memory(&self, machine: &State<Small>) -> Value {
        let store = machine.store();
        let publishing = machine.publications().map(|(_, block)| block_text(&block));
        readable::flagged(readable::parts([
            ("fetching", store.fetching().as_ref().map(block_text).into()),
            ("unreadable", store.stuck().map(block_text).collect()),
            ("heard", store.has_heard().into()),
            ("publishing", publishing.collect()),
            ("writers wait", machine.has_waiting_writers().into()),
            ("closed", machine.is_closed().into()),
        ]))
    }

    fn view(&self, _: &Disk<Small>, machine: Option<&State<Small>>) -> Option<String> {
        let machine = machine?;
        let reads = KEYS.iter().filter_map(|key| {
            let mut entries = machine.store().disk().entries.keys();
            let is_used = *key == KEYS[0] || entries.any(|entry| entry.key == *key);
            is_used.then(|| format!("k{key}={}", machine.value(key)))
        });
        Some(joined(reads, " "))
    }

    fn message_text(&self, message: &Announcement) -> String {
        let blocks = message.0.iter().map(|block| format!("{block:?}"));
        format!("{{{}}}", joined(blocks, " "))
    }

    fn displayed_message(&self, message: &Announcement) -> String {
        format!("heads {}", blocks_text(&message.0))
    }

    fn write_text(&self, write: &Write<Small>) -> String {
        concord_merkle_models::write_text(write).to_owned()
    }

    fn tick_text(&self, tick: &Timer) -> String {
        match tick {
            Timer::Reannounce => concord_merkle_models::REANNOUNCE_TEXT,
            Timer::Repair => concord_merkle_models::REPAIR_TEXT,
        }
        .to_owned()
    }

    fn call_text(&self, call: &Call) -> String {
        match call {
            Call::Increment(key) => format!("increment k{key}"),
            Call::Decrement(key) => format!("decrement k{key}"),
            Call::Forge(key, value) => {
                format!("forge {value} increments of k{key} in the name of a")
            }
        }
    }

    fn exchange(&self) -> &impl Exchange<Self> {
        self
    }
}

impl Exchange<Self> for Counter {
    fn queries(&self, machine: &State<Small>) -> Vec<SmallAddress> {
        machine.store().fetching().into_iter().collect()
    }

    fn may_give_up(&self, machine: &State<Small>, _: &SmallAddress) -> bool {
        machine.store().patience() == Patience::Limited
    }

    fn answer(&self, machine: &State<Small>, query: &SmallAddress) -> Option<Served> {
        let block = machine.store().disk().blocks.get(query);
        block.cloned().map(Served::Block)
    }

    fn corrupt(&self, _: Served) -> Option<Served> {
        Some(Served::Garbage)
    }

    fn publications(&self, machine: &State<Small>) -> Vec<(u32, Announcement)> {
        let publications = machine.publications();
        publications
            .map(|(call, block)| (call, Announcement(vec![block])))
            .collect()
    }

    fn query_text(&self, query: &SmallAddress) -> String {
        format!("block {}", block_text(query))
    }

    /// Returns `#CLIENT.CALL`, both counted from 1.
    fn ticket_text(&self, ticket: u32) -> String {
        let (client, call) = call_of(ticket);
        format!("#{}.{}", client + 1, call + 1)
    }
}

impl History {
    fn note(&mut self, protocol: &Counter, seen: &Seen<'_, Counter>) {
        if matches!(seen.cause, Cause::DataLoss) {
            return;
        }
        for token in seen.abandoned {
            self.unraised.remove(token);
        }
        let before = seen.before.map_or(seen.disk_before, |it| protocol.disk(it));
        let after = seen.after.map_or(seen.disk, |it| protocol.disk(it));
        for (key, was, now) in fallen_entries(before, after) {
            self.total_fell |= violates!(
                "sub_counter_monotone",
                true,
                "at {}, the total of {} should only grow, but {}",
                node_name(seen.node),
                key_text(key),
                fall_text(was, now)
            );
        }
        self.note_calls(seen);
    }

    /// Records which updates raised the sum and which were acknowledged. A publication may end in the step that begins
    /// it.
    fn note_calls(&mut self, seen: &Seen<'_, Counter>) {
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
            let [was, now] = [before, after].map(|machine| machine.sum(direction, &key));
            let call = bumps.iter().rev().find(|(_, key)| *key == block.key);
            if let Some((call, _)) = call
                && violates!(
                    "ack_raises",
                    now != was.wrapping_add(1),
                    "at {}, an acknowledged update took the sum of {} from {was} to {now}, expected {}",
                    node_name(seen.node),
                    bumps_text(direction, key),
                    was.wrapping_add(1)
                )
            {
                self.unraised.insert(*call, ());
            }
        }
        for effect in seen.effects {
            let Effect::Reply { token, reply } = effect else {
                continue;
            };
            let unraised = self.unraised.remove(token).is_some();
            self.acknowledged_unraised |= reply.is_ok() && unraised;
        }
    }
}

/// Adds the signed value of each counter to the readable form of a disk.
fn with_sums(store: &Value, disk: &Disk<Small>) -> Value {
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

/// Returns the block that a node wrote in this step, unless the node fetched it.
fn own_write<'a>(seen: &Seen<'a, Counter>) -> Option<&'a Arc<Block<Small>>> {
    if matches!(seen.cause, Cause::Event(Event::Answered { .. })) {
        return None;
    }
    writes(seen.effects).find_map(|write| match write {
        Write::Block(_, block) => Some(block),
        _ => None,
    })
}
