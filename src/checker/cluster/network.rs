//! Messages in flight.

use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};

use serde::{Serialize, Serializer};

use super::bounds::Order;
use super::reads::{View, note};

/// One message in flight.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct Packet<M> {
    pub to: u8,
    pub from: u8,
    /// What it says.
    pub message: M,
}

/// The messages in flight.
///
/// Without an order this is a set: a message sent again while it is in flight adds nothing. A
/// receiver that must bear repetition cannot tell the difference (the budget of duplicates covers
/// it), and a node that repeats an announcement for ever still has finitely many states.
pub struct Network<M> {
    /// Sorted by link; within a link by message or, where order is kept, by stream and age.
    packets: Vec<Packet<M>>,
    /// The number of nodes if reads are noted, else 0.
    watched: u8,
}

impl<M> Default for Network<M> {
    fn default() -> Self {
        Self {
            packets: Vec::new(),
            watched: 0,
        }
    }
}

// These traits are not derived because a memoized predicate may read the network through any of them.
impl<M: Clone> Clone for Network<M> {
    fn clone(&self) -> Self {
        Self {
            packets: self.packets().to_vec(),
            watched: self.watched,
        }
    }
}

impl<M: Debug> Debug for Network<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The text must not depend on whether reads are noted, and saved digests include the field.
        let mut network = f.debug_struct("Network");
        network.field("packets", &self.packets());
        network.field("watched", &0).finish()
    }
}

impl<M: Serialize> Serialize for Network<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.packets().serialize(serializer)
    }
}

impl<M: PartialEq> PartialEq for Network<M> {
    fn eq(&self, other: &Self) -> bool {
        self.packets() == other.packets()
    }
}

impl<M: Eq> Eq for Network<M> {}

impl<M: Hash> Hash for Network<M> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.packets().hash(hasher);
    }
}

impl<M> Network<M> {
    /// All messages in flight.
    #[must_use]
    pub fn packets(&self) -> &[Packet<M>] {
        (0..usize::from(self.watched)).for_each(|to| note(View::inbox(to)));
        &self.packets
    }

    /// Whether nothing is in flight.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.senders() == 0
    }

    /// The nodes that sent what is in flight, one bit each.
    pub(super) fn senders(&self) -> u8 {
        if self.watched > 0 {
            note(View::SENDERS);
        }
        let packets = self.packets.iter();
        packets.fold(0, |senders, packet| senders | 1 << packet.from)
    }

    /// Gives each node the number at its place.
    pub(super) fn rename(&mut self, numbers: [u8; 8]) {
        for packet in &mut self.packets {
            [packet.to, packet.from] =
                [packet.to, packet.from].map(|node| numbers[usize::from(node)]);
        }
        self.packets.sort_by_key(|packet| (packet.to, packet.from));
    }

    fn note_inbox(&self, node: u8) {
        if self.watched > 0 {
            note(View::inbox(usize::from(node)));
        }
    }

    /// What is in flight to a node.
    pub(super) fn to(&self, node: u8) -> &[Packet<M>] {
        self.note_inbox(node);
        let first = self.packets.partition_point(|packet| packet.to < node);
        let end = self.packets.partition_point(|packet| packet.to <= node);
        &self.packets[first..end]
    }
}

impl<M: Clone> Network<M> {
    /// What is in flight to a node, alone.
    pub(super) fn inbox(&self, node: u8) -> Self {
        Network {
            packets: self.to(node).to_vec(),
            watched: 0,
        }
    }

    /// What is in flight to all nodes, from what is to each; its reads are noted.
    pub(super) fn watched<'a>(inboxes: impl ExactSizeIterator<Item = &'a Self>) -> Self
    where
        M: 'a,
    {
        let watched = inboxes.len() as u8;
        let packets = inboxes.flat_map(|inbox| inbox.packets.iter().cloned());
        Network {
            packets: packets.collect(),
            watched,
        }
    }
}

impl<M: Ord> Network<M> {
    /// Where a new packet belongs, none if it adds nothing.
    pub(super) fn place(
        &self,
        order: Order,
        stream: impl Fn(&M) -> u64,
        packet: &Packet<M>,
    ) -> Option<usize> {
        self.note_inbox(packet.to);
        let place = |p: &Packet<M>| (p.to, p.from, stream(&p.message));
        match order {
            Order::Unordered => self.packets.binary_search(packet).err(),
            Order::Fifo => Some(self.packets.partition_point(|p| place(p) <= place(packet))),
        }
    }

    /// Puts a packet where [`Network::place`] said.
    pub(super) fn insert(&mut self, place: usize, packet: Packet<M>) {
        self.packets.insert(place, packet);
    }

    /// Where the next packet like this one stands, if it is in flight and its turn has come.
    pub(super) fn find(
        &self,
        order: Order,
        stream: impl Fn(&M) -> u64,
        to: u8,
        from: u8,
        message: &M,
    ) -> Option<usize> {
        self.note_inbox(to);
        let link = |p: &Packet<M>| (p.to, p.from);
        let first = match order {
            Order::Unordered => self.packets.partition_point(|p| link(p) < (to, from)),
            Order::Fifo => {
                let wanted = (to, from, stream(message));
                self.packets
                    .partition_point(|p| (p.to, p.from, stream(&p.message)) < wanted)
            }
        };
        let mut candidates = self.packets[first..]
            .iter()
            .take_while(|p| link(p) == (to, from));
        let offset = match order {
            Order::Unordered => candidates.position(|p| p.message == *message)?,
            Order::Fifo => {
                candidates.next().filter(|p| p.message == *message)?;
                0
            }
        };
        Some(first + offset)
    }

    /// Takes out the packet at `place`.
    pub(super) fn remove(&mut self, place: usize) {
        self.packets.remove(place);
    }

    /// Drops the packets to a node from `senders`, one bit each.
    pub(super) fn silence(&mut self, to: u8, senders: u8) {
        (self.packets).retain(|packet| packet.to != to || senders >> packet.from & 1 == 0);
    }

    /// The packets to a node whose turn has come.
    pub(super) fn next(
        &self,
        node: u8,
        order: Order,
        stream: impl Fn(&M) -> u64,
    ) -> impl Iterator<Item = &Packet<M>> {
        let place = move |p: &Packet<M>| (p.from, stream(&p.message));
        let all = self.to(node);
        let packets = all.iter().enumerate();
        packets
            .filter(move |&(index, packet)| {
                order == Order::Unordered || index == 0 || place(&all[index - 1]) != place(packet)
            })
            .map(|(_, packet)| packet)
    }
}
