//! The counter's state transfer on a ring, so that changes must be relayed.
//!
//! The core expects connections. A greeting opens one, and a timeout or a greeting of another incarnation breaks it.

use std::collections::BTreeMap;

use concord_counter::transfer::{
    Config, Incarnation, Message, Origin, RangeDigest, Replica, Reply, Version,
};
use concord_counter::{DataKey, Direction, Generation};
use concord_logs::history::Model as DataType;
use concord_node::{Context, Node, Nodes, Scenario};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::{NAMES, assert_passes, assert_violates, incarnation, scenario};
use host::{Host, Table};

#[path = "../../../../models/counter/host.rs"]
pub(crate) mod host;

const KEYS: [&str; 2] = ["x", "y"];
/// The size of about two entries. Such small limits make passes take several pages, and queues overflow.
const PAGE_BYTES: usize = 150;

/// The sender's incarnation, and the number of its message.
type RequestId = (Incarnation, u64);

#[derive(Serialize, Deserialize)]
enum Packet {
    Greeting(Incarnation),
    Request(RequestId, Incarnation, Body),
    Reply(RequestId, Reply),
}

/// A [`Message`] that can be deserialized.
#[derive(Serialize, Deserialize)]
pub(crate) enum Body {
    Compare(Vec<(String, String, u64, [u8; 16])>),
    Merge(Vec<(String, u64, u64)>, Option<u8>),
}

impl From<Message> for Body {
    fn from(message: Message) -> Self {
        match message {
            Message::Compare(ranges) => {
                let fields =
                    |range: RangeDigest| (range.first, range.last, range.len, range.digest);
                Body::Compare(ranges.into_iter().map(fields).collect())
            }
            Message::Merge { entries, depth } => {
                let entries = entries.iter();
                let entries =
                    entries.map(|(key, version)| (key.into(), version.priority, version.total));
                Body::Merge(entries.collect(), depth)
            }
        }
    }
}

impl From<Body> for Message {
    fn from(body: Body) -> Self {
        match body {
            Body::Compare(ranges) => {
                let range = |(first, last, len, digest)| RangeDigest {
                    first,
                    last,
                    len,
                    digest,
                };
                Message::Compare(ranges.into_iter().map(range).collect())
            }
            Body::Merge(entries, depth) => {
                let entry = |(key, priority, total)| (key, Version { priority, total });
                let entries = entries.into_iter().map(entry).collect();
                Message::Merge { entries, depth }
            }
        }
    }
}

pub(crate) fn value(host: &Host, key: &str) -> u64 {
    let Ok(sum) = Replica::sum(&host.table, Direction::Incr, &DataKey::new(key));
    sum
}

/// Handles a message, which must lower no entry.
pub(crate) fn receive<N: Node>(
    host: &mut Host,
    origin: Origin<'_>,
    message: &Message,
    context: &mut Context<N>,
) -> Reply {
    let before = host.table.clone();
    let reply = host.receive(origin, message);
    for (key, old) in before.iter() {
        let is_kept = host
            .table
            .get(key)
            .is_some_and(|new| new.total >= old.total);
        context.assert(is_kept, "an increment is undone");
    }
    reply
}

#[derive(Clone, Debug, PartialEq)]
enum Timer {
    Greet,
    Timeout(usize),
}

struct Connection {
    receiver: Incarnation,
    request: Option<RequestId>,
}

struct Counter {
    /// Its table is the disk, to which each step writes atomically.
    host: Host,
    incarnation: Incarnation,
    requests: u64,
    /// The outgoing connections, by peer.
    connections: BTreeMap<usize, Connection>,
}

impl Counter {
    fn open(table: Table, context: &mut Context<Self>) -> Self {
        let incarnation = incarnation(context);
        let generation = Generation(u128::from(incarnation).to_be_bytes());
        let mut config = Config::new(NAMES[context.node()], generation);
        config.page_bytes = PAGE_BYTES;
        config.max_pending_bytes = PAGE_BYTES;
        config.range_len = 2;
        config.max_depth = 0;
        let mut host = Host::open(config, table);
        host.overwrites = *context.config();
        let mut counter = Counter {
            host,
            incarnation,
            requests: 0,
            connections: BTreeMap::new(),
        };
        counter.timer(Timer::Greet, context);
        counter
    }

    fn value(&self, key: &str) -> u64 {
        value(&self.host, key)
    }

    fn disconnect(&mut self, peer: usize, context: &mut Context<Self>) {
        if let Some(connection) = self.connections.remove(&peer) {
            self.host.replica.stop_sending(connection.receiver);
            context.cancel_timer(Timer::Timeout(peer));
        }
    }

    fn connect(&mut self, peer: usize, receiver: Incarnation, context: &mut Context<Self>) {
        if self.connections.get(&peer).map(|open| open.receiver) != Some(receiver) {
            self.disconnect(peer, context);
            assert!(self.host.replica.start_sending_slowly(receiver));
            let request = None;
            self.connections
                .insert(peer, Connection { receiver, request });
        }
    }

    fn send_requests(&mut self, context: &mut Context<Self>) {
        for (peer, connection) in &mut self.connections {
            if let Some(message) = self.host.next_message(connection.receiver) {
                self.requests += 1;
                let id = *connection.request.insert((self.incarnation, self.requests));
                context.send(
                    *peer,
                    Packet::Request(id, connection.receiver, message.into()),
                );
                context.set_timer(Timer::Timeout(*peer), None);
            }
        }
    }
}

impl Node for Counter {
    type Call = Value;
    type Reply = Value;
    type Message = Packet;
    type Timer = Timer;
    type View = BTreeMap<String, u64>;

    fn start(context: &mut Context<Self>) -> Self {
        Counter::open(Table::new(), context)
    }

    fn restart(self, context: &mut Context<Self>) -> Self {
        Counter::open(self.host.table, context)
    }

    fn call(&mut self, id: u32, call: Value, context: &mut Context<Self>) {
        let key = call["key"].as_str().unwrap();
        let Some(delta) = call["delta"].as_u64() else {
            return context.reply(id, json!({ "type": "read_ok", "value": self.value(key) }));
        };
        self.host.count(Direction::Incr, key, delta);
        self.send_requests(context);
        context.reply(id, json!({ "type": "add_ok" }));
    }

    fn receive(&mut self, from: usize, packet: Packet, context: &mut Context<Self>) {
        match packet {
            Packet::Greeting(receiver) => self.connect(from, receiver, context),
            Packet::Request(id, receiver, body) if receiver == self.incarnation => {
                let origin = Origin {
                    node: NAMES[from],
                    connection: 0,
                    incarnation: id.0,
                };
                let reply = receive(&mut self.host, origin, &body.into(), context);
                context.send(from, Packet::Reply(id, reply));
            }
            Packet::Request(..) => {}
            Packet::Reply(id, reply) => {
                if let Some(connection) = self.connections.get_mut(&from)
                    && connection.request.take_if(|open| *open == id).is_some()
                {
                    self.host.replica.replied(connection.receiver, &reply);
                    context.cancel_timer(Timer::Timeout(from));
                }
            }
        }
        self.send_requests(context);
    }

    fn timer(&mut self, timer: Timer, context: &mut Context<Self>) {
        if let Timer::Timeout(peer) = timer {
            return self.disconnect(peer, context);
        }
        for distance in [1, context.nodes() - 1] {
            let neighbor = (context.node() + distance) % context.nodes();
            context.send(neighbor, Packet::Greeting(self.incarnation));
        }
        context.set_timer(Timer::Greet, None);
    }

    fn view(&self) -> Self::View {
        KEYS.map(|key| (key.to_owned(), self.value(key))).into()
    }

    fn ops(&self) -> Vec<Value> {
        let adds = KEYS.map(|key| json!({ "type": "add", "key": key, "delta": 1 }));
        let reads = KEYS.map(|key| json!({ "type": "read", "key": key }));
        adds.into_iter().chain(reads).collect()
    }
}

/// The final view must count each acknowledged increment exactly once, or at most once if its node lost its data.
fn counters(scenario: Scenario, overwrites: bool) -> Nodes<Counter> {
    let scenario = scenario.eventual(DataType::Counter);
    Nodes::replayed(scenario.read_your_writes(true).monotonic_reads(true)).config(overwrites)
}

#[test]
fn acknowledged_increments_count_exactly_once() {
    assert_passes(counters(scenario(), false));
}

#[test]
fn counters_converge_after_data_losses() {
    assert_passes(counters(scenario().data_losses(5), false));
}

#[test]
fn late_entry_that_overwrites_a_newer_one_is_found() {
    let nodes = counters(scenario(), true);
    assert_violates(nodes, "assertions", "an increment is undone");
}
