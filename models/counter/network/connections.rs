//! Adapts a counter node and its connections to the cluster model.
//!
//! Each node dials its peers, and sends one request at a time on each connection. As with TCP, a missing message
//! breaks its connection. The dialer finds out through a heartbeat, and dials again.

use concord_checker::cluster::{Cause, Effect, Event, Protocol, Seen};
use concord_counter::transfer::{
    Config, Incarnation, Message, Origin, RangeDigest, Reply, Version,
};
use concord_counter::{Direction, Generation};
use concord_model_harness::violation::{joined, violates};
use concord_search::restriction::Restriction;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::host::{Host, Table};
use crate::world::{NAMES, entries_text, message_text, reply_text};

type Effects = Vec<Effect<Connections>>;

/// The protocol of a chain of nodes.
#[derive(Debug)]
pub(super) struct Connections {
    pub(super) nodes: usize,
    pub(super) is_fair: bool,
    /// The seeded bug of [`Host::overwrites`].
    pub(super) overwrites: bool,
    /// The seeded bug that all processes of a node have one incarnation.
    pub(super) knows_peers_by_name: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct Disk(Table);

impl Disk {
    /// Returns the sum of all sub-counters. Each increment adds its own power of two, so the sum is a set of increments.
    pub(super) fn sum(&self) -> u64 {
        self.0.values().map(|version| version.total).sum()
    }
}

/// Lists the increments of which a sum consists.
pub(super) fn amounts_text(sum: u64) -> String {
    let amounts = (0..u64::BITS).map(|bit| 1 << bit);
    joined(amounts.filter(|amount| sum & amount != 0), " and by ")
}

/// A call that adds this amount, a power of two.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Increment(pub(super) u64);

/// The number of earlier starts of the dialer, and of its broken connections to the peer since the last start.
type ConnectionId = (u8, u8);

/// A running node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Node {
    pub(super) host: Host,
    disk: Disk,
    incarnation: Incarnation,
    peers: Vec<Peer>,
}

/// A node's two connections with one peer.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Peer {
    node: usize,
    outgoing: ConnectionId,
    /// The peer's incarnation, once it has accepted the outgoing connection.
    receiver: Option<Incarnation>,
    unanswered: Option<Request>,
    /// The incoming connection, and the incarnation that dialed it.
    incoming: Option<(ConnectionId, Incarnation)>,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Packet {
    connection: ConnectionId,
    body: Body,
}

#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Body {
    Request(Request),
    /// A heartbeat, with the request that was unanswered when it was sent.
    Heartbeat(Option<Request>),
    Accept(Incarnation),
    Reply(Reply),
    /// The answer to a heartbeat. It follows the reply to this request, unless the request or the reply was lost.
    Echo(Request),
    /// The answer to a heartbeat on an unknown connection.
    Reset,
}

/// The handshake, or a [`Message`] in a form that can be ordered and parsed.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Request {
    Connect(Incarnation),
    Compare(Vec<(String, String, u64, [u8; 16])>),
    Merge(Vec<(String, u64, u64)>, Option<u8>),
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct History {
    /// The sum of the increments that any node has handled.
    pub(super) requested: u64,
    /// Whether a step removed an increment from a disk, or acknowledged one without storing it.
    pub(super) has_lost: bool,
}

impl Request {
    fn encode(message: Message) -> Self {
        match message {
            Message::Compare(ranges) => {
                let fields =
                    |range: RangeDigest| (range.first, range.last, range.len, range.digest);
                Self::Compare(ranges.into_iter().map(fields).collect())
            }
            Message::Merge { entries, depth } => {
                let entries = entries.iter();
                let fields =
                    entries.map(|(key, version)| (key.to_owned(), version.priority, version.total));
                Self::Merge(fields.collect(), depth)
            }
        }
    }

    /// Returns the message, or `None` for the handshake.
    fn decode(self) -> Option<Message> {
        match self {
            Self::Connect(_) => None,
            Self::Compare(ranges) => {
                let range = |(first, last, len, digest)| RangeDigest {
                    first,
                    last,
                    len,
                    digest,
                };
                Some(Message::Compare(ranges.into_iter().map(range).collect()))
            }
            Self::Merge(entries, depth) => {
                let entry = |(key, priority, total)| (key, Version { priority, total });
                let entries = entries.into_iter().map(entry).collect();
                Some(Message::Merge { entries, depth })
            }
        }
    }

    fn text(&self) -> String {
        let message = self.clone().decode();
        message.map_or("connect".to_owned(), |message| message_text(&message))
    }
}

impl Peer {
    fn send(&self, connection: ConnectionId, body: Body) -> Effect<Connections> {
        Effect::Send {
            to: self.node,
            message: Packet { connection, body },
        }
    }
}

impl Node {
    /// Handles a packet from a peer, and returns the answer.
    fn receive(&mut self, from: usize, packet: Packet) -> Option<Body> {
        let host = &mut self.host;
        let peer = self.peers.iter_mut().find(|peer| peer.node == from);
        let peer = peer.expect("only peers send packets");
        let name = NAMES[peer.node];
        let incoming = peer.incoming.filter(|(id, _)| *id == packet.connection);
        match packet.body {
            Body::Request(Request::Connect(sender)) => {
                peer.incoming = Some((packet.connection, sender));
                host.replica.set_depth(name, 0, None);
                return Some(Body::Accept(self.incarnation));
            }
            Body::Request(request) => {
                let origin = Origin {
                    node: name,
                    connection: 0,
                    incarnation: incoming?.1,
                };
                return Some(Body::Reply(host.receive(origin, &request.decode()?)));
            }
            Body::Heartbeat(_) if incoming.is_none() => return Some(Body::Reset),
            Body::Heartbeat(request) => return request.map(Body::Echo),
            _ if packet.connection != peer.outgoing => return None,
            Body::Accept(receiver) => {
                host.replica.start_sending_slowly(receiver);
                peer.receiver = Some(receiver);
            }
            Body::Reply(reply) => host.replica.replied(peer.receiver?, &reply),
            Body::Echo(request) if peer.unanswered.as_ref() != Some(&request) => return None,
            Body::Echo(_) | Body::Reset => {
                if let Some(receiver) = peer.receiver.take() {
                    host.replica.stop_sending(receiver);
                }
                let (_, broken_connections) = &mut peer.outgoing;
                *broken_connections = broken_connections.wrapping_add(1);
            }
        }
        peer.unanswered = None;
        None
    }

    /// Sends the next request on each outgoing connection that awaits no answer.
    fn send_requests(&mut self, effects: &mut Effects) {
        for peer in self
            .peers
            .iter_mut()
            .filter(|peer| peer.unanswered.is_none())
        {
            peer.unanswered = match peer.receiver {
                None => Some(Request::Connect(self.incarnation)),
                Some(receiver) => self.host.next_message(receiver).map(Request::encode),
            };
            let request = peer.unanswered.clone();
            effects.extend(request.map(|request| peer.send(peer.outgoing, Body::Request(request))));
        }
    }
}

impl Protocol for Connections {
    type Machine = Node;
    type Disk = Disk;
    type Write = Disk;
    type Message = Packet;
    type Call = Increment;
    type Reply = ();
    type Query = ();
    type Answer = ();
    /// The peer to which a heartbeat is sent.
    type Tick = usize;
    type Ghost = History;

    fn blank(&self, _: usize) -> Disk {
        Disk::default()
    }

    fn start(&self, node: usize, life: u8, disk: &Disk, effects: &mut Effects) -> Node {
        let generation = Generation((u128::from(life) + 1).to_be_bytes());
        let mut config = Config::new(NAMES[node], generation);
        config.max_depth = self.nodes as u8 - 1;
        let mut host = Host::open(config, disk.0.clone());
        host.overwrites = self.overwrites;
        let mut peers = Vec::new();
        for peer in (0..self.nodes).filter(|peer| peer.abs_diff(node) == 1) {
            host.replica.require(NAMES[peer]);
            peers.push(Peer {
                node: peer,
                outgoing: (life, 0),
                receiver: None,
                unanswered: None,
                incoming: None,
            });
        }
        let life = if self.knows_peers_by_name { 0 } else { life };
        let mut node = Node {
            host,
            disk: disk.clone(),
            incarnation: (node as u64) << 8 | u64::from(life),
            peers,
        };
        node.send_requests(effects);
        node
    }

    fn disk<'a>(&self, node: &'a Node) -> &'a Disk {
        &node.disk
    }

    fn apply(&self, disk: &mut Disk, write: &Disk) {
        disk.clone_from(write);
    }

    fn step(&self, node: &mut Node, event: Event<Self>, effects: &mut Effects) {
        let output = match event {
            Event::Call { token, call } => {
                node.host.count(Direction::Incr, "k", call.0);
                Some(Effect::Reply { token, reply: () })
            }
            Event::Deliver { from, message } => {
                let connection = message.connection;
                let answer = node.receive(from, message);
                answer.map(|body| Effect::Send {
                    to: from,
                    message: Packet { connection, body },
                })
            }
            Event::Tick(to) => node
                .peers
                .iter()
                .find(|peer| peer.node == to)
                .map(|peer| peer.send(peer.outgoing, Body::Heartbeat(peer.unanswered.clone()))),
            _ => None,
        };
        // The changes of a step are one transaction.
        if node.disk.0 != node.host.table {
            node.disk.0.clone_from(&node.host.table);
            effects.extend([Effect::Write(node.disk.clone()), Effect::Sync]);
        }
        effects.extend(output);
        node.send_requests(effects);
    }

    /// Separates the two connections that share a link.
    fn stream(&self, packet: &Packet) -> u64 {
        matches!(packet.body, Body::Request(_) | Body::Heartbeat(_)).into()
    }

    fn repeated_call(&self, call: &Increment, round: usize) -> Increment {
        Increment(call.0.rotate_left(2 * round as u32))
    }

    fn ticks(&self, node: &Node) -> Vec<usize> {
        node.peers.iter().map(|peer| peer.node).collect()
    }

    fn observe(&self, history: &mut History, seen: &Seen<'_, Self>) {
        let mut required = seen.disk_before.sum();
        match seen.cause {
            Cause::DataLoss => return,
            Cause::Event(Event::Call { call, .. }) => {
                history.requested |= call.0;
                let mut effects = seen.effects.iter();
                if effects.any(|effect| matches!(effect, Effect::Reply { .. })) {
                    required |= call.0;
                }
            }
            _ => {}
        }
        let sum = seen.disk.sum();
        history.has_lost |= violates!(
            "counted_exactly_once",
            sum & required != required,
            "{} stores the total {sum}, expected {}: it has lost the increment by {}",
            NAMES[seen.node],
            sum | required,
            amounts_text(required & !sum)
        );
    }

    fn claims_note_reads(&self) -> bool {
        true
    }

    fn restrictions(&self) -> Vec<Restriction> {
        vec![
            "an old connection delivers nothing once a new one has replaced it".into(),
            "a committed count is ready for the peers at once, and a node reloads its cache in each step".into(),
            "a node sends its changes at once instead of waiting to batch them".into(),
            "a node counts as complete once it has heard from peers over as many hops as the chain has".into(),
        ]
    }

    fn write_name(&self, _: &Disk) -> &'static str {
        "crash_write"
    }

    fn call_name(&self, _: &Increment) -> &'static str {
        "increment"
    }

    fn tick_name(&self, _: &usize) -> &'static str {
        "heartbeat"
    }

    fn crash_points(&self) -> Vec<&'static str> {
        vec!["crash_write"]
    }

    fn tick_names(&self) -> Vec<&'static str> {
        vec!["heartbeat"]
    }

    fn call_text(&self, call: &Increment) -> String {
        format!("increment by {}", call.0)
    }

    fn message_text(&self, packet: &Packet) -> String {
        let body = match &packet.body {
            Body::Request(request) => request.text(),
            Body::Heartbeat(None) => "heartbeat".to_owned(),
            Body::Heartbeat(Some(request)) => format!("heartbeat after {}", request.text()),
            Body::Accept(_) => "accept".to_owned(),
            Body::Reply(reply) => reply_text(reply),
            Body::Echo(request) => format!("echo after {}", request.text()),
            Body::Reset => "reset".to_owned(),
        };
        match packet.connection {
            (0, 0) => body,
            (life, number) => format!("{body} on connection {life}.{number}"),
        }
    }

    fn readable_disk(&self, disk: &Disk) -> Value {
        json!({"sum": disk.sum(), "entries": entries_text(&disk.0)})
    }

    fn readable_memory(&self, node: &Node) -> Value {
        let mut memory = json!({"complete": node.host.replica.is_complete()});
        for peer in &node.peers {
            let request = peer.unanswered.as_ref();
            let text = request.map_or("nothing".to_owned(), Request::text);
            memory[format!("unanswered by {}", NAMES[peer.node])] = text.into();
        }
        memory
    }

    fn view(&self, disk: &Disk, node: Option<&Node>) -> Option<String> {
        node.map(|_| disk.sum().to_string())
    }
}
