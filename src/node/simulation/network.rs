//! The messages in flight between live nodes, and the links that partitions have cut.

use std::collections::VecDeque;

use concord_checker::simulator::MessageId;

use crate::json::Json;

pub(super) struct Network {
    nodes: u8,
    /// The messages in flight, by sender and then by receiver, oldest first.
    links: Vec<VecDeque<Packet>>,
    /// One bit for each index into `links`, which is set if a partition has cut that link.
    cuts: u64,
}

pub(super) struct Packet {
    pub(super) id: MessageId,
    pub(super) body: Json,
    /// The virtual time by which the message must arrive, if the scenario has a maximum delay.
    pub(super) deadline: Option<u64>,
}

impl Network {
    pub(super) fn new(nodes: u8) -> Self {
        Network {
            nodes,
            links: (0..nodes * nodes).map(|_| VecDeque::new()).collect(),
            cuts: 0,
        }
    }

    fn index(&self, from: u8, to: u8) -> usize {
        usize::from(from * self.nodes + to)
    }

    /// Returns the messages in flight on a link, oldest first.
    pub(super) fn link(&self, from: u8, to: u8) -> &VecDeque<Packet> {
        &self.links[self.index(from, to)]
    }

    /// Returns the number of messages in flight.
    pub(super) fn backlog(&self) -> usize {
        self.links.iter().map(VecDeque::len).sum()
    }

    pub(super) fn is_quiet(&self) -> bool {
        self.links.iter().all(VecDeque::is_empty)
    }

    /// Puts the messages of one step in flight. Each of `sends` is a receiver and a body.
    pub(super) fn send(
        &mut self,
        from: u8,
        step: u32,
        sends: &[&(u8, Json)],
        deadline: Option<u64>,
    ) {
        let mut indices = [0; 8];
        for (to, body) in sends {
            let index = &mut indices[usize::from(*to)];
            let id = MessageId {
                step,
                index: *index,
            };
            *index += 1;
            let link = self.index(from, *to);
            let body = body.clone();
            self.links[link].push_back(Packet { id, body, deadline });
        }
    }

    /// Removes the message at a position of a link.
    pub(super) fn remove(&mut self, from: u8, to: u8, position: usize) {
        let link = self.index(from, to);
        self.links[link].remove(position);
    }

    /// Returns the deadline of the oldest message on each link. All have one maximum delay, so no other is earlier.
    pub(super) fn next_deadlines(&self) -> impl Iterator<Item = u64> {
        self.links.iter().filter_map(|link| link.front()?.deadline)
    }

    /// Returns the deadlines of all messages from a node.
    pub(super) fn deadlines_mut(&mut self, from: u8) -> impl Iterator<Item = &mut u64> {
        let first = self.index(from, 0);
        let packets = self.links[first..][..self.nodes.into()]
            .iter_mut()
            .flatten();
        packets.filter_map(|packet| packet.deadline.as_mut())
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
