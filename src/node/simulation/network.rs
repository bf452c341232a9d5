//! The messages in flight and the connections between live nodes, and the links that partitions have cut.

use std::collections::VecDeque;

use concord_search::simulator::MessageId;

use foldhash::HashMap;

use crate::connections::{Command, Connection, ConnectionEvent, Streams};
use crate::json::Json;
use crate::step::Event;

pub(super) struct Network {
    nodes: u8,
    /// The messages in flight, by sender and then by receiver, oldest first.
    links: Vec<VecDeque<Packet>>,
    /// One bit for each index into `links`, which is set if a partition has cut that link.
    cuts: u64,
    pub(super) streams: Streams<Stamp>,
    /// The identity of the end that each node has last had under each number.
    origins: HashMap<(u8, Connection), MessageId>,
}

/// The identity and the deadline of a message or a segment.
#[derive(Clone, Copy)]
pub(super) struct Stamp {
    pub(super) id: MessageId,
    /// The virtual time by which it must arrive, if the scenario has a maximum delay.
    pub(super) deadline: Option<u64>,
}

pub(super) struct Packet {
    pub(super) stamp: Stamp,
    pub(super) body: Json,
}

/// The outputs of a node's step.
pub(super) struct Outputs<'a> {
    /// The event that the step has handled.
    pub(super) event: &'a Event,
    /// The receiver and the body of each message.
    pub(super) sends: &'a [&'a (u8, Json)],
    pub(super) commands: &'a [Command],
}

impl Network {
    pub(super) fn new(nodes: u8) -> Self {
        Network {
            nodes,
            links: (0..nodes * nodes).map(|_| VecDeque::new()).collect(),
            cuts: 0,
            streams: Streams::default(),
            origins: HashMap::default(),
        }
    }

    fn index(&self, from: u8, to: u8) -> usize {
        usize::from(from * self.nodes + to)
    }

    /// Returns the messages in flight on a link, oldest first.
    pub(super) fn link(&self, from: u8, to: u8) -> &VecDeque<Packet> {
        &self.links[self.index(from, to)]
    }

    /// Returns the number of messages and segments in flight.
    pub(super) fn backlog(&self) -> usize {
        self.links.iter().map(VecDeque::len).sum::<usize>() + self.streams.segments().count()
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.backlog() == 0
    }

    /// Puts the outputs of one step in flight. Fails on a command that the node must not give.
    pub(super) fn send(
        &mut self,
        from: u8,
        step: u32,
        outputs: &Outputs<'_>,
        deadline: Option<u64>,
    ) -> Result<(), String> {
        let mut indices = [0; 8];
        let mut stamp = |to: u8| {
            let index = indices[usize::from(to)];
            indices[usize::from(to)] += 1;
            let id = MessageId { step, index };
            Stamp { id, deadline }
        };
        for (to, body) in outputs.sends {
            let link = self.index(from, *to);
            self.links[link].push_back(Packet {
                stamp: stamp(*to),
                body: body.clone(),
            });
        }
        let mut created = Vec::new();
        if let Event::Connection {
            connection,
            event: ConnectionEvent::Accept { .. },
            ..
        } = outputs.event
        {
            created.push(*connection);
        }
        let connects = outputs
            .commands
            .iter()
            .filter(|it| matches!(it, Command::Connect { .. }));
        created.extend(connects.map(Command::connection));
        for (index, connection) in (0..=u8::MAX).zip(created) {
            self.origins
                .insert((from, connection), MessageId { step, index });
        }
        self.streams
            .execute(from, outputs.event, outputs.commands, &mut stamp)
    }

    /// Returns the identity of a node's end: the step that has created it, and its index among the ends of that step.
    pub(super) fn origin(&self, node: u8, connection: Connection) -> MessageId {
        self.origins[&(node, connection)]
    }

    /// Removes the message at a position of a link.
    pub(super) fn remove(&mut self, from: u8, to: u8, position: usize) {
        let link = self.index(from, to);
        self.links[link].remove(position);
    }

    /// Returns the sender, the receiver and the stamp of the oldest message of each link, and of each segment. All
    /// have one maximum delay, so these include the earliest deadline.
    pub(super) fn oldest(&self) -> impl Iterator<Item = (u8, u8, &Stamp)> {
        let links = (0..=u8::MAX).zip(&self.links);
        let fronts = links.filter_map(|(index, link)| {
            Some((index / self.nodes, index % self.nodes, &link.front()?.stamp))
        });
        fronts.chain(self.streams.segments())
    }

    /// Returns the deadlines of all messages from a node.
    pub(super) fn deadlines_mut(&mut self, from: u8) -> impl Iterator<Item = &mut u64> {
        let first = self.index(from, 0);
        let packets = self.links[first..][..self.nodes.into()]
            .iter_mut()
            .flatten();
        let stamps = packets.map(|packet| &mut packet.stamp);
        let stamps = stamps.chain(self.streams.stamps_mut(from));
        stamps.filter_map(|stamp| stamp.deadline.as_mut())
    }

    pub(super) fn is_cut(&self, from: u8, to: u8) -> bool {
        self.cuts >> self.index(from, to) & 1 == 1
    }

    pub(super) fn has_cuts(&self) -> bool {
        self.cuts != 0
    }

    /// Cuts the links from the nodes in the bit mask `group` to the others, and back unless `is_one_way` is set.
    pub(super) fn partition(&mut self, group: u8, is_one_way: bool) {
        let is_member = |node: u8| group >> node & 1 == 1;
        for from in 0..self.nodes {
            for to in 0..self.nodes {
                if is_member(from) != is_member(to) && (is_member(from) || !is_one_way) {
                    self.cuts |= 1 << self.index(from, to);
                }
            }
        }
    }

    pub(super) fn heal(&mut self) {
        self.cuts = 0;
    }
}
