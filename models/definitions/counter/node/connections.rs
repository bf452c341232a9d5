//! Adapts a counter node and its connections to the cluster model.
//!
//! Each node dials its peers, and sends one request at a time on each connection. As with TCP, a missing message
//! breaks its connection. The dialer finds out through a heartbeat, and dials again.

use concord_systems::counter::transfer::{
    Incarnation, Message, Origin, RangeDigest, Reply, Version,
};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::host::{Disk, Host, NAMES};
use super::{Transfer, display};
use crate::cluster::{Cause, Effect, Event, Protocol, Seen};
use crate::violation::violates;

type Effects = Vec<Effect<Connections>>;

/// The protocol of nodes with these settings.
#[derive(Debug)]
pub(super) struct Connections(pub(super) Transfer);

/// A call that adds this amount, a power of two.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub(super) struct Increment(pub(super) u64);

/// The number of earlier starts of the dialer, and of its broken connections to the peer since the last start.
type ConnectionId = (u8, u8);

/// A running node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Node {
    pub(super) host: Host,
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
        message.map_or("connect".to_owned(), |message| display::message(&message))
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

impl Connections {
    /// Handles a packet from a peer, and returns the answer.
    fn receive(&self, host: &mut Host, peer: &mut Peer, packet: Packet) -> Option<Body> {
        let name = NAMES[peer.node];
        let incoming = peer.incoming.filter(|(id, _)| *id == packet.connection);
        match packet.body {
            Body::Request(Request::Connect(sender)) => {
                peer.incoming = Some((packet.connection, sender));
                host.replica.set_depth(name, 0, None);
                return Some(Body::Accept(host.incarnation(&self.0)));
            }
            Body::Request(request) => {
                let origin = Origin {
                    node: name,
                    connection: 0,
                    incarnation: incoming?.1,
                };
                let message = request.decode()?;
                let Ok((update, reply)) = host.replica.receive(origin, message, &host.disk.table);
                host.apply(&update);
                return Some(Body::Reply(reply));
            }
            Body::Heartbeat(_) if incoming.is_none() => return Some(Body::Reset),
            Body::Heartbeat(request) => return request.map(Body::Echo),
            _ if packet.connection != peer.outgoing => return None,
            Body::Accept(receiver) => {
                host.replica.start_sending(receiver);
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
    fn send_requests(&self, node: &mut Node, effects: &mut Effects) {
        let Node { host, peers } = node;
        for peer in peers.iter_mut().filter(|peer| peer.unanswered.is_none()) {
            peer.unanswered = match peer.receiver {
                None => Some(Request::Connect(host.incarnation(&self.0))),
                Some(receiver) => {
                    let Ok(message) = host.replica.next_message(receiver, &host.disk.table);
                    message.map(Request::encode)
                }
            };
            let request = peer.unanswered.clone();
            effects.extend(request.map(|request| peer.send(peer.outgoing, Body::Request(request))));
        }
    }
}

/// Commits a step's changes to the disk in one transaction.
fn persist(before: &Disk, after: &Disk, effects: &mut Effects) {
    if before != after {
        effects.extend([Effect::Write(after.clone()), Effect::Sync]);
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
        let host = Host::reopen(&self.0, node as u8, life, disk.clone());
        persist(disk, &host.disk, effects);
        let peers = self.0.neighbors(node as u8).map(|peer| Peer {
            node: peer.into(),
            outgoing: (life, 0),
            receiver: None,
            unanswered: None,
            incoming: None,
        });
        let peers = peers.collect();
        let mut node = Node { host, peers };
        self.send_requests(&mut node, effects);
        node
    }

    fn disk<'a>(&self, node: &'a Node) -> &'a Disk {
        &node.host.disk
    }

    fn apply(&self, disk: &mut Disk, write: &Disk) {
        disk.clone_from(write);
    }

    fn step(&self, node: &mut Node, event: Event<Self>, effects: &mut Effects) {
        let before = node.host.disk.clone();
        let mut peers = node.peers.iter_mut();
        let output = match event {
            Event::Call { token, call } => {
                node.host.count(0, call.0);
                Some(Effect::Reply { token, reply: () })
            }
            Event::Deliver { from, message } => {
                let peer = peers.find(|peer| peer.node == from);
                let peer = peer.expect("only peers send packets");
                let connection = message.connection;
                let answer = self.receive(&mut node.host, peer, message);
                answer.map(|body| peer.send(connection, body))
            }
            Event::Tick(to) => peers
                .find(|peer| peer.node == to)
                .map(|peer| peer.send(peer.outgoing, Body::Heartbeat(peer.unanswered.clone()))),
            _ => None,
        };
        persist(&before, &node.host.disk, effects);
        effects.extend(output);
        self.send_requests(node, effects);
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
            "{} stores the sum {sum}, but must have the increments {}",
            NAMES[seen.node],
            super::properties::sum_text(required)
        );
    }

    fn claims_note_reads(&self) -> bool {
        true
    }

    fn restrictions(&self) -> Vec<String> {
        vec![
            "a connection delivers nothing after its successor opens".to_owned(),
            "commits are published at once".to_owned(),
            "queued changes are sent at once".to_owned(),
            self.0.depth_restriction(),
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

    fn has_queries(&self) -> bool {
        false
    }

    fn has_publications(&self) -> bool {
        false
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
            Body::Reply(differs) => format!("reply {differs:?}"),
            Body::Echo(request) => format!("echo after {}", request.text()),
            Body::Reset => "reset".to_owned(),
        };
        let (life, number) = packet.connection;
        format!("{body} on connection {life}.{number}")
    }

    fn readable_disk(&self, disk: &Disk) -> Value {
        let table = disk.table.iter().map(|(key, version)| (&**key, *version));
        json!({"sum": disk.sum(), "entries": display::entries(table)})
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

    fn view(&self, disk: &Disk, _: Option<&Node>) -> Option<String> {
        Some(disk.sum().to_string())
    }
}
