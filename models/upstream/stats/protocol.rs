//! Adapts the statistics to the cluster model, and records the history variables that their properties need.

use std::sync::Arc;

use concord_base::machine::Machine as _;
use concord_checker::cluster::{
    Cause, Effect, Event, Exchange, Faults, Protocol, Seen, call_of, changing, letter,
};
use concord_merkle as merkle;
use concord_merkle::{Block, Fetched, Image as _, Patience, SortedMap, SortedSet};
use concord_merkle_models::{count_text, displayed_entry, fallen_entries, logged_entry};
use concord_model_harness::predicates::writes;
use concord_model_harness::violation::joined;
use concord_search::readable::{self, counted};
use concord_stats::disk::{Disk, Write};
use concord_stats::replay::strategy::Strategies;
use concord_stats::replay::{CallId, Input, Output, State};
use concord_stats::space::{Layout, Small, SmallKey};
use concord_stats::{Failure, Op, Returns, Stat};
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::display::{self, counter_text, tweet_text};
use super::oracle::{self, Done};
use super::{NESTED, TWEET};

/// The tweet statistics as a [`Protocol`] of the cluster model. Every node has a store.
#[derive(Clone, Copy, Debug)]
pub struct Stats {
    /// The key layout: the order of the node, tweet and statistic in an entry's key.
    pub layout: Layout,
    /// The strategies that every node uses.
    pub strategies: Strategies,
    /// Whether nodes write their entries under their own names or under one shared name.
    pub identities: Identities,
    /// Whether nodes receive announcements.
    pub subscribed: bool,
    /// Whether liveness properties assume fairness.
    pub fair: bool,
}

/// The names under which nodes write their entries.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Identities {
    /// Each node writes under its own name.
    Own,
    /// All nodes write under the name of node a.
    Shared,
}

/// A client's call to its node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Call {
    /// A user's operation with no injected fault.
    Sound(Op<u8>),
    /// A user's operation whose write to the replicated store fails and stores nothing.
    Unwritable(Op<u8>),
    /// A user's operation whose queries of the replicated store fail.
    Unreadable(Op<u8>),
}

/// The addresses of the blocks that a replica announces.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct Announcement(pub Vec<u64>);

/// A step that a node takes without external input.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Tick {
    /// Writes the counter of this locally committed call to the replicated store.
    Flush(CallId),
    /// Announces again the DAG heads that no peer has announced.
    Reannounce,
    /// Starts fetching missing blocks, because the store's dirty flag is set.
    Repair,
}

/// The history variables of the statistics' properties.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub struct History {
    /// The operations performed at each node, in commit order.
    pub done: SortedMap<u8, Vec<Done<u8>>>,
    /// The calls in progress, grouped by node, oldest first.
    open: Vec<Open>,
    /// The (node, statistic, tweet) counters whose last store write failed or never ran.
    pub failed: SortedSet<(u8, Stat, u8)>,
    /// The node that last wrote each key.
    pub(super) writers: SortedMap<SmallKey, u8>,
    /// Whether a store write after a failed one made the node's entry equal to its local counter.
    pub healed: bool,
    /// Whether a store write after a failed one left the node's entry different from its local counter.
    pub unhealed: bool,
    /// Whether two nodes wrote the same key.
    pub two_writers: bool,
    /// Whether an entry decreased although no operation on its counter was undone.
    pub entry_fell: bool,
    /// Whether a like by a new user succeeded without raising the sum by one.
    pub unraised: bool,
    /// Whether a call returned a count that differs from the sum of the entries.
    pub other_count: bool,
}

/// A call in progress.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Open {
    node: u8,
    token: u32,
    op: Op<u8>,
    /// The counter that the call changes, known once the call has begun.
    counter: Option<(Stat, u8)>,
    /// Whether the call's local change is committed.
    begun: bool,
    /// Whether the call is a like by a user who does not like the tweet yet, and the counter's last put succeeded.
    new: bool,
    /// The amount by which the node's own calls have raised the sum since this call began, modulo 2^64.
    raised: u64,
}

type Effects = Vec<Effect<Stats>>;

/// The maximum number of users in a workload.
const MAX_USERS: usize = 3;

/// The flag in a call id that makes the call's store write fail.
const UNWRITABLE: CallId = 1 << 31;

impl Call {
    /// Returns the operation that the call performs.
    pub fn op(&self) -> &Op<u8> {
        let (Self::Sound(op) | Self::Unwritable(op) | Self::Unreadable(op)) = self;
        op
    }
}

impl Stats {
    /// Steps the core, and immediately answers the outputs that involve no other node.
    fn drive(machine: &mut State<Small>, input: Input<Small>, fails: bool, effects: &mut Effects) {
        let mut outputs = Vec::new();
        machine.step(input, &mut outputs);
        for output in outputs {
            match output {
                Output::Commit(changes) => effects.push(Effect::Write(Write::Local(changes))),
                Output::Store(merkle::Output::Store(block)) => {
                    let address = (!fails).then(|| block.small_address());
                    if let Some(address) = address {
                        let write = merkle::Write::Block(address, block);
                        effects.push(Effect::Write(write.into()));
                    }
                    let stored = merkle::Input::Stored(address);
                    Self::drive(machine, Input::Store(stored), fails, effects);
                }
                Output::Store(merkle::Output::Write(write)) => {
                    effects.push(Effect::Write(write.into()));
                }
                Output::Store(merkle::Output::Sync) => effects.push(Effect::Sync),
                Output::Store(merkle::Output::Announce(heads)) => {
                    effects.push(Effect::Broadcast(Announcement(heads)));
                }
                Output::Returned { call, result } => effects.push(Effect::Reply {
                    token: call & !UNWRITABLE,
                    reply: result,
                }),
                // The cluster polls for these through `ticks`, `queries` and `publications`.
                Output::Committed { .. }
                | Output::Store(merkle::Output::Fetch { .. })
                | Output::Publish { .. } => {}
                Output::Store(merkle::Output::Put(_) | merkle::Output::Exchanged(_)) => {}
            }
        }
    }
}

impl Protocol for Stats {
    type Machine = State<Small>;
    type Disk = Disk<Small>;
    type Write = Write<Small>;
    type Message = Announcement;
    type Call = Call;
    type Reply = Result<Returns<u8>, Failure>;
    type Query = u64;
    type Answer = Arc<Block<Small>>;
    type Tick = Tick;
    type Ghost = History;

    fn blank(&self, _: usize) -> Disk<Small> {
        Disk::default()
    }

    fn start(&self, node: usize, _: u8, disk: &Disk<Small>, _: &mut Effects) -> State<Small> {
        let name = match self.identities {
            Identities::Own => node as u8,
            Identities::Shared => 0,
        };
        State::open(name, self.layout, disk.clone(), true, self.strategies)
    }

    fn disk<'a>(&self, machine: &'a State<Small>) -> &'a Disk<Small> {
        machine.disk()
    }

    fn apply(&self, disk: &mut Disk<Small>, write: &Write<Small>) {
        disk.apply(write);
    }

    fn step(&self, machine: &mut State<Small>, event: Event<Self>, effects: &mut Effects) {
        let input = match event {
            Event::Call { token, call } => Input::Call {
                call: match &call {
                    Call::Unwritable(_) => token | UNWRITABLE,
                    Call::Sound(_) | Call::Unreadable(_) => token,
                },
                op: call.op().clone(),
                read_fails: matches!(call, Call::Unreadable(_)),
            },
            Event::Deliver { message, .. } => Input::Store(merkle::Input::Announced(message.0)),
            Event::Answered { query, answer } => Input::Store(merkle::Input::Fetched {
                address: query,
                outcome: answer.map_or(Fetched::Unavailable, Fetched::Block),
            }),
            Event::Published { ticket, ok } => Input::Published { call: ticket, ok },
            Event::Tick(Tick::Flush(call)) => {
                let fails = call & UNWRITABLE != 0;
                return Self::drive(machine, Input::Flush { call }, fails, effects);
            }
            Event::Tick(Tick::Reannounce) => Input::Store(merkle::Input::Reannounce),
            Event::Tick(Tick::Repair) => Input::Store(merkle::Input::Repair),
            // This system has no graceful shutdown, so nodes stop only by crashing.
            Event::Close => return,
        };
        Self::drive(machine, input, false, effects);
    }

    /// Returns whether the node can receive an announcement. It runs one block exchange at a time, so other
    /// announcements wait in the network.
    fn ready(&self, machine: &State<Small>, _: &Announcement) -> bool {
        let exchanging = machine.store().is_some_and(merkle::Store::is_exchanging);
        self.subscribed && !exchanging
    }

    /// Returns `call` with a different user for each round, so that repeated likes are counted.
    fn repeated_call(&self, call: &Call, round: usize) -> Call {
        let mut call = call.clone();
        let (Call::Sound(op) | Call::Unwritable(op) | Call::Unreadable(op)) = &mut call;
        if let Op::Like { user, .. } | Op::Unlike { user, .. } = op {
            *user = user.wrapping_add((round * MAX_USERS) as u8);
        }
        call
    }

    fn ticks(&self, machine: &State<Small>) -> Vec<Tick> {
        let committed = machine.committed();
        let mut ticks: Vec<Tick> = committed.map(|(call, ..)| Tick::Flush(call)).collect();
        if let Some(store) = machine.store() {
            if store.has_heard() || !store.disk().heads.is_empty() {
                ticks.push(Tick::Reannounce);
            }
            if store.needs_repair() && !store.is_exchanging() {
                ticks.push(Tick::Repair);
            }
        }
        ticks
    }

    fn is_timer(&self, tick: &Tick) -> bool {
        !matches!(tick, Tick::Flush(_))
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
        history.note(seen);
    }

    fn write_name(&self, write: &Write<Small>) -> &'static str {
        match write {
            Write::Local(_) => "crash_commit",
            Write::Store(write) => concord_merkle_models::crash_point(write),
        }
    }

    fn call_name(&self, call: &Call) -> &'static str {
        match call {
            Call::Unwritable(_) => "call_unwritable",
            Call::Unreadable(_) => "call_unreadable",
            Call::Sound(op) => op_name(op),
        }
    }

    fn tick_name(&self, tick: &Tick) -> &'static str {
        match tick {
            Tick::Flush(_) => "flush",
            Tick::Reannounce => "reannounce",
            Tick::Repair => "repair",
        }
    }

    fn crash_points(&self) -> Vec<&'static str> {
        [&["crash_commit"], concord_merkle_models::CRASH_POINTS].concat()
    }

    fn tick_names(&self) -> Vec<&'static str> {
        vec!["flush", "reannounce", "repair"]
    }

    fn readable_disk(&self, disk: &Disk<Small>) -> Value {
        let store = concord_merkle_models::readable(
            &disk.store,
            |_, block| write_text(block),
            logged_entry,
        );
        readable::parts([("local", changing(&disk.local)), ("store", store)])
    }

    /// Returns a node's volatile state for display, without the node's name, which never changes.
    fn readable_memory(&self, machine: &State<Small>) -> Value {
        readable::without(changing(machine), &["node"])
    }

    fn readable_history(&self, history: &History) -> Value {
        readable::without(changing(history), &["done", "open", "writers"])
    }

    fn displayed_disk(&self, disk: &Disk<Small>) -> Value {
        let name = |address: &_, block: &Block<Small>| {
            let Block {
                key, value, height, ..
            } = block;
            format!("{} ({key:?}={value}, height {height})", block_text(address))
        };
        let store = concord_merkle_models::readable(&disk.store, name, displayed_entry::<Self>);
        let local = display::local(&disk.local);
        readable::parts([("local", local), ("store", store)])
    }

    fn displayed_memory(&self, machine: &State<Small>) -> Value {
        let puts = machine
            .committed()
            .map(|(call, key, value)| (self.ticket_text(call), format!("{key:?}={value}").into()));
        let store = machine.store();
        let publishing = machine.publication().map(|(_, block)| block_text(&block));
        let fetching = store.and_then(merkle::Store::fetching);
        readable::flagged(readable::parts([
            ("pending store writes", readable::parts(puts)),
            ("publishing", publishing.into()),
            ("fetching", fetching.as_ref().map(block_text).into()),
            ("heard", store.is_some_and(merkle::Store::has_heard).into()),
        ]))
    }

    fn displayed_history(&self, history: &History) -> Value {
        let failed = history
            .failed
            .keys()
            .map(|(node, stat, id)| format!("{} at {}", counter_text((*stat, *id)), letter(*node)));
        readable::parts([("failed store writes", failed.collect())])
    }

    fn view(&self, _: &Disk<Small>, machine: Option<&State<Small>>) -> Option<String> {
        let machine = machine?;
        let counts = [TWEET, NESTED].into_iter().filter_map(|id| {
            let local = machine.local().counter(Stat::Likes, &id).unwrap_or(0);
            let likes = match machine.count(Stat::Likes, &id, false) {
                Ok(0) if id != TWEET && local == 0 => return None,
                Ok(count) => counted(count as usize, "like"),
                failed => count_text(failed),
            };
            Some(format!(
                "{likes} of {} (local counter {local})",
                tweet_text(id)
            ))
        });
        Some(joined(counts, " and "))
    }

    fn displayed_message(&self, message: &Announcement) -> String {
        format!("heads {}", self.message_text(message))
    }

    fn message_text(&self, message: &Announcement) -> String {
        format!("{{{}}}", joined(message.0.iter().map(block_text), " "))
    }

    fn write_text(&self, write: &Write<Small>) -> String {
        match write {
            Write::Local(_) => "committing its local records",
            Write::Store(write) => concord_merkle_models::write_text(write),
        }
        .to_owned()
    }

    fn call_text(&self, call: &Call) -> String {
        let text = op_text(call.op());
        match call {
            Call::Sound(_) => text,
            Call::Unwritable(_) => format!("{text}, with a failing store write,"),
            Call::Unreadable(_) => format!("{text}, with failing store reads,"),
        }
    }

    fn tick_text(&self, tick: &Tick) -> String {
        match tick {
            Tick::Flush(call) => format!("write the entry for {}", self.ticket_text(*call)),
            Tick::Reannounce => concord_merkle_models::REANNOUNCE_TEXT.to_owned(),
            Tick::Repair => concord_merkle_models::REPAIR_TEXT.to_owned(),
        }
    }

    fn exchange(&self) -> &impl Exchange<Self> {
        self
    }
}

impl Exchange<Self> for Stats {
    fn queries(&self, machine: &State<Small>) -> Vec<u64> {
        let fetching = machine.store().and_then(merkle::Store::fetching);
        fetching.into_iter().collect()
    }

    fn may_give_up(&self, machine: &State<Small>, _: &u64) -> bool {
        let store = machine.store();
        store.is_some_and(|store| store.patience() == Patience::Limited)
    }

    fn answer(&self, machine: &State<Small>, query: &u64) -> Option<Arc<Block<Small>>> {
        machine.disk().store.blocks.get(query).cloned()
    }

    fn publications(&self, machine: &State<Small>) -> Vec<(u32, Announcement)> {
        let publication = machine.publication().into_iter();
        publication
            .map(|(call, block)| (call, Announcement(vec![block])))
            .collect()
    }

    fn query_text(&self, query: &u64) -> String {
        format!("block {}", block_text(query))
    }

    /// Counts calls and clients from 1.
    fn ticket_text(&self, ticket: u32) -> String {
        let (client, call) = call_of(ticket & !UNWRITABLE);
        format!("call {} of client {}", call + 1, client + 1)
    }
}

/// Returns the action kind of a user's operation.
fn op_name<I>(op: &Op<I>) -> &'static str {
    match op {
        Op::Like { .. } => "like",
        Op::Unlike { .. } => "unlike",
        Op::Retweet { .. } => "retweet",
        Op::Unretweet { .. } => "unretweet",
        Op::Reply { .. } => "reply",
        Op::DeleteReply { .. } => "delete_reply",
        Op::View { .. } => "view",
        Op::DeleteTweet { .. } => "delete_tweet",
    }
}

fn op_text(op: &Op<u8>) -> String {
    match *op {
        Op::Like { tweet, user } => format!("user u{user} likes tweet {}", tweet_text(tweet)),
        Op::Unlike { tweet, user } => format!("user u{user} unlikes tweet {}", tweet_text(tweet)),
        // No workload has another operation.
        _ => format!("{op:?}"),
    }
}

/// Formats the write of a block as `key=value@height`.
fn write_text(block: &Block<Small>) -> String {
    format!("{:?}={}@{}", block.key, block.value, block.height)
}

/// Returns a prefix of a block's address that is long enough to distinguish the blocks of one path.
fn block_text(block: &u64) -> String {
    format!("{:04x}", block >> 48)
}

impl History {
    /// Returns the operations performed at `node`, in commit order.
    pub fn done_at(&self, node: u8) -> &[Done<u8>] {
        self.done.get(&node).map_or(&[], Vec::as_slice)
    }

    fn note(&mut self, seen: &Seen<'_, Stats>) {
        let node = seen.node as u8;
        if matches!(seen.cause, Cause::DataLoss) {
            self.failed.retain(|(of, ..), ()| *of != node);
            return;
        }
        self.note_raised(node, seen);
        self.note_calls(node, seen);
        self.note_entries(seen);
        self.note_put(node, seen);
        self.note_replies(node, seen);
        if seen.after.is_none() {
            self.note_stop(node, seen);
        }
    }

    fn open_at(&mut self, node: u8) -> impl Iterator<Item = &mut Open> {
        self.open.iter_mut().filter(move |open| open.node == node)
    }

    /// Records the calls that arrived and the calls that began. A node's calls begin in order of arrival.
    fn note_calls(&mut self, node: u8, seen: &Seen<'_, Stats>) {
        if let Cause::Event(Event::Call { token, call }) = seen.cause {
            let place = self.open.partition_point(|open| open.node <= node);
            let open = Open {
                node,
                token: *token,
                op: call.op().clone(),
                counter: None,
                begun: false,
                new: false,
                raised: 0,
            };
            self.open.insert(place, open);
        }
        let has_replied = |token: u32| {
            let mut effects = seen.effects.iter();
            effects.any(|effect| matches!(effect, Effect::Reply { token: of, .. } if *of == token))
        };
        let is_committed = |token: u32| {
            let after = seen.after;
            after.is_some_and(|m| m.is_committed(token) || m.is_committed(token | UNWRITABLE))
        };
        // A commit may have reached the disk just before a crash.
        let mut committed = seen.after.is_none() && seen.disk.local != seen.disk_before.local;
        let failed = self.failed.clone();
        let mut done = self.done_at(node).to_vec();
        for open in self.open_at(node).filter(|open| !open.begun) {
            let begins = is_committed(open.token) || has_replied(open.token);
            if !begins && !std::mem::take(&mut committed) {
                break;
            }
            open.begun = true;
            open.counter = oracle::counter(&done, &open.op).map(|(stat, id)| (stat, *id));
            if let Op::Like { tweet, user } = &open.op {
                let lags = failed.contains(&(node, Stat::Likes, *tweet));
                open.new = !lags && !oracle::likers(&done, tweet).contains(&user);
            }
            done.push(Done {
                op: open.op.clone(),
                returned: None,
            });
        }
        if done.len() > self.done_at(node).len() {
            self.done.insert(node, done);
        }
    }

    /// Records whether an entry decreased on the acting node although no operation on its counter was undone.
    fn note_entries(&mut self, seen: &Seen<'_, Stats>) {
        let before = &seen.before.map_or(seen.disk_before, State::disk).store;
        let after = &seen.after.map_or(seen.disk, State::disk).store;
        self.entry_fell |= fallen_entries(before, after).any(|(key, ..)| !self.took_back(key));
    }

    /// Returns whether a user at the key's node undid an operation on the key's counter.
    pub(super) fn took_back(&self, key: &SmallKey) -> bool {
        let (stat, id) = counter_of(key);
        oracle::took_back(self.done_at(key.node), stat, &id)
    }

    /// Returns the amount by which the node's own calls have raised the sum since this call began.
    pub(super) fn raised(&self, token: u32) -> u64 {
        let open = self.open.iter().find(|open| open.token == token);
        open.map_or(0, |open| open.raised)
    }

    /// Records how much a put or publication raised the sums of the likes that have begun. A commit raises no sum.
    fn note_raised(&mut self, node: u8, seen: &Seen<'_, Stats>) {
        let is_own = matches!(
            seen.cause,
            Cause::Event(Event::Published { .. } | Event::Tick(Tick::Flush(_)))
        );
        let (true, Some(before), Some(after)) = (is_own, seen.before, seen.after) else {
            return;
        };
        for open in self.open_at(node).filter(|open| open.new) {
            if let Some((stat, id)) = open.counter {
                let sum = |machine: &State<Small>| machine.aggregate(stat, &id, false);
                let raised = sum(after)
                    .unwrap_or(0)
                    .wrapping_sub(sum(before).unwrap_or(0));
                open.raised = open.raised.wrapping_add(raised);
            }
        }
    }

    /// Records the writer of the block that this node wrote in this step, and whether the write repaired a failed one.
    fn note_put(&mut self, node: u8, seen: &Seen<'_, Stats>) {
        let Some(block) = own_write(seen) else {
            return;
        };
        let earlier = self.writers.insert(block.key, node);
        self.two_writers |= earlier.is_some_and(|writer| writer != node);
        let (stat, id) = counter_of(&block.key);
        let Some(after) = seen.after else {
            return;
        };
        if self.failed.remove(&(node, stat, id)).is_some() && after.is_idle() {
            let heals = is_current(after.disk(), &block.key);
            self.healed |= heals;
            self.unhealed |= !heals;
        }
    }

    fn note_replies(&mut self, node: u8, seen: &Seen<'_, Stats>) {
        for effect in seen.effects {
            let Effect::Reply { token, reply } = effect else {
                continue;
            };
            let Some(place) = self.open.iter().position(|open| open.token == *token) else {
                continue;
            };
            let open = self.open.remove(place);
            let Some((stat, id)) = open.counter else {
                continue;
            };
            match reply {
                Ok(returned) => {
                    // A like that returns in the step of a crash is not checked.
                    let Some(after) = seen.after else {
                        continue;
                    };
                    self.unraised |= open.new && open.raised != 1;
                    if let Returns::Count(count) = returned {
                        self.other_count |= *count != oracle::sum(&after.disk().store, stat, id);
                    }
                }
                Err(Failure::WriteFailed) => {
                    self.failed.insert((node, stat, id), ());
                }
                Err(_) => {}
            }
        }
    }

    /// Ends the calls of a stopped node, and records the counters whose puts never ran.
    fn note_stop(&mut self, node: u8, seen: &Seen<'_, Stats>) {
        let counters = seen.disk.local.counters.iter();
        for ((stat, id), count) in counters {
            let mut own = seen.disk.store.entries.iter();
            let own = own.find(|(key, _)| key.node == node && counter_of(key) == (*stat, *id));
            let of_call = self
                .open
                .iter()
                .any(|open| open.node == node && open.counter == Some((*stat, *id)));
            if of_call && own.map_or(0, |(_, entry)| entry.value) != *count {
                self.failed.insert((node, *stat, *id), ());
            }
        }
        self.open.retain(|open| open.node != node);
    }
}

/// Returns the statistic and the tweet id of an entry's key.
pub(super) fn counter_of(key: &SmallKey) -> (Stat, u8) {
    (key.stat, key.tweet | key.nested << 4)
}

/// Returns whether a node's own entry equals its local counter.
pub(super) fn is_current(disk: &Disk<Small>, key: &SmallKey) -> bool {
    let (stat, id) = counter_of(key);
    let entry = disk.store.entries.get(key);
    entry.map_or(0, |entry| entry.value) == disk.local.counter(stat, &id).unwrap_or(0)
}

/// Returns the block that a node wrote in this step, unless the node fetched it.
fn own_write<'a>(seen: &Seen<'a, Stats>) -> Option<&'a Arc<Block<Small>>> {
    if matches!(seen.cause, Cause::Event(Event::Answered { .. })) {
        return None;
    }
    writes(seen.effects).find_map(|write| match write {
        Write::Store(merkle::Write::Block(_, block)) => Some(block),
        _ => None,
    })
}
