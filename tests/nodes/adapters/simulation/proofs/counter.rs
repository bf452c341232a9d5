//! The counter's state transfer, over connections that have finitely many states.
//!
//! The core expects connections, and request numbers would grow forever. So a timer repeats the open request, and a
//! reply quotes its request. The core therefore also gets repeated and late messages, which TCP would discard. Each
//! start sends a reset to the neighbors. The network can delay and duplicate it, so a proof covers any finite number
//! of reconnections, at any times.

use std::collections::BTreeMap;
use std::fmt;

use common::sized;
use concord_counter::transfer::{Config, Message, Origin, Reply};
use concord_counter::{Direction, Generation};
use concord_node::{Context, Node, Nodes};
use serde::{Deserialize, Serialize};

use super::Topology::{self, Line};
use super::{Case, assert_proved, assert_refuted};
use crate::NAMES;
use crate::counter::host::{Host, Table};
use crate::counter::{Body, receive, value};

/// What the glue leaves out.
const RESTRICTIONS: &[&str] = &[
    "no handshake: a connection reopens at once, a peer's index is its incarnation, and a connection can outlast a \
     crash of its receiver",
    "no log or database: the cache is loaded anew for each step, which is published at once and durable",
    "no decrement, second key, pass of several pages, or overflow of a queue",
    "no repair or resumed generation, and no depths behind `Replica::is_complete`",
];

const KEY: &str = "x";

#[derive(Clone, Copy)]
struct Setup {
    topology: Topology,
    /// Whether connections break without a crash of their sender.
    has_resets: bool,
    overwrites: bool,
}

#[derive(Serialize, Deserialize)]
enum Packet {
    Request(Body),
    /// A reply, with the request that it answers.
    Reply(Body, Reply),
    /// Breaks the connection from the recipient to the sender.
    Reset,
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Counter {
    /// Its table is the disk, to which each step writes atomically.
    host: Host,
    /// The request that awaits a reply, for each neighbor.
    requests: BTreeMap<usize, Option<Message>>,
}

// The checker renders every local state, so this omits the replica.
impl fmt::Debug for Counter {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} entries", self.host.table.len())
    }
}

impl Counter {
    fn open(table: Table, context: &mut Context<Self>) -> Self {
        let setup: Setup = *context.config();
        let name = NAMES[context.node()];
        // Each earlier generation that has counted has one entry, so this generation has none.
        let infix = format!("/{name}/");
        let generation = table.keys().filter(|key| key.contains(&infix)).count();
        let mut config = Config::new(name, Generation((generation as u128).to_be_bytes()));
        config.max_depth = 0;
        let mut host = Host::open(config, table);
        host.overwrites = setup.overwrites;
        let mut requests = BTreeMap::new();
        for peer in setup.topology.neighbors(context.node(), context.nodes()) {
            host.replica.set_depth(NAMES[peer], 0, Some(0));
            assert!(host.replica.start_sending(peer as u64));
            requests.insert(peer, None);
            if setup.has_resets {
                context.send(peer, Packet::Reset);
            }
        }
        context.set_timer((), None);
        let mut counter = Counter { host, requests };
        counter.send_requests(context);
        counter
    }

    fn send_requests(&mut self, context: &mut Context<Self>) {
        for (peer, request) in &mut self.requests {
            if let Some(message) = self.host.next_message(*peer as u64) {
                context.send(*peer, Packet::Request(message.clone().into()));
                *request = Some(message);
            }
        }
    }
}

impl Node for Counter {
    type Call = u8;
    type Reply = ();
    type Message = Packet;
    type Timer = ();
    type View = u64;

    fn start(context: &mut Context<Self>) -> Self {
        Counter::open(Table::new(), context)
    }

    fn restart(self, context: &mut Context<Self>) -> Self {
        Counter::open(self.host.table, context)
    }

    fn call(&mut self, id: u32, number: u8, context: &mut Context<Self>) {
        self.host.count(Direction::Incr, KEY, amount(number));
        self.send_requests(context);
        context.reply(id, ());
    }

    fn receive(&mut self, from: usize, packet: Packet, context: &mut Context<Self>) {
        let peer = from as u64;
        match packet {
            Packet::Request(body) => {
                let message = Message::from(body);
                let origin = Origin {
                    node: NAMES[from],
                    connection: 0,
                    incarnation: peer,
                };
                let reply = receive(&mut self.host, origin, &message, context);
                context.send(from, Packet::Reply(message.into(), reply));
            }
            Packet::Reply(body, reply) => {
                if self.requests[&from] == Some(body.into()) {
                    self.requests.insert(from, None);
                    self.host.replica.replied(peer, &reply);
                }
            }
            Packet::Reset => {
                self.requests.insert(from, None);
                self.host.replica.stop_sending(peer);
                assert!(self.host.replica.start_sending(peer));
            }
        }
        self.send_requests(context);
    }

    fn timer(&mut self, (): (), context: &mut Context<Self>) {
        for (peer, request) in &self.requests {
            if let Some(message) = request {
                context.send(*peer, Packet::Request(message.clone().into()));
            }
        }
        context.set_timer((), None);
    }

    fn view(&self) -> u64 {
        value(&self.host, KEY)
    }
}

/// Returns the amount of a write. It is a power of 4, so that a write that counts twice cannot replace a lost one.
fn amount(number: u8) -> u64 {
    4_u64.pow(number.into())
}

fn counters(case: Case, has_resets: bool, overwrites: bool) -> Nodes<Counter> {
    let sum: u64 = (0..case.write_count()).map(amount).sum();
    let setup = Setup {
        topology: case.topology,
        has_resets,
        overwrites,
    };
    Nodes::cloned(case.scenario().expect(sum)).config(setup)
}

#[test]
#[ignore = "long"]
fn counters_reach_the_sum_despite_reconnections() {
    let short = vec![Case::new(Line, &[1, 0, 0], 1)];
    let long = vec![Case::new(Line, &[1, 0, 0, 0, 0], 1)];
    for case in sized(short, long) {
        assert_proved(case, counters(case, true, false), RESTRICTIONS);
    }
}

#[test]
fn counters_reach_the_sum_over_stable_connections() {
    let short = vec![Case::new(Line, &[1, 1], 0)];
    let long = vec![Case::new(Line, &[1, 0, 0, 0, 0], 0)];
    for case in sized(short, long) {
        let restrictions = [RESTRICTIONS, &["no reconnections"]].concat();
        assert_proved(case, counters(case, false, false), &restrictions);
    }
}

#[test]
fn late_entry_that_overwrites_a_newer_one_is_not_proved() {
    let case = Case::new(Line, &[2, 0], 0);
    let nodes = || counters(case, false, true);
    assert_refuted(nodes, "may fail on `receive", "assertions");
}
