//! The network of a cluster model: the messages in flight and their delivery order.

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
    pub message: M,
}

/// The messages in flight.
///
/// An unordered network is a set: resending a message that is in flight adds nothing. A receiver that must tolerate
/// duplicates cannot observe this (the duplicate budget covers it), and a node that repeats an announcement forever
/// still has finitely many states.
pub struct Network<M> {
    /// The packets, sorted by link, then by message or, in an ordered network, by stream and age.
    packets: Vec<Packet<M>>,
    /// The number of nodes if this network records its reads for memoization, otherwise 0.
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
        // The text must not depend on whether reads are recorded, and saved digests include the field.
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
    /// Returns all messages in flight.
    #[must_use]
    pub fn packets(&self) -> &[Packet<M>] {
        (0..usize::from(self.watched)).for_each(|to| note(View::inbox(to)));
        &self.packets
    }

    /// Returns whether no message is in flight.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.senders(|_| false) == 0
    }

    /// Returns the bit mask of the nodes with a message in flight that delays their timers. Bit 8 is set if any message
    /// is in flight.
    pub(super) fn senders(&self, delays_timers: impl Fn(&M) -> bool) -> u16 {
        if self.watched > 0 {
            note(View::SENDERS);
        }
        let bits = |it: &Packet<M>| 1 << 8 | u16::from(delays_timers(&it.message)) << it.from;
        self.packets
            .iter()
            .fold(0, |all, packet| all | bits(packet))
    }

    /// Renumbers each node `n` to `numbers[n]`.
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

    /// Returns the packets in flight to a node.
    pub(super) fn to(&self, node: u8) -> &[Packet<M>] {
        self.note_inbox(node);
        let first = self.packets.partition_point(|packet| packet.to < node);
        let end = self.packets.partition_point(|packet| packet.to <= node);
        &self.packets[first..end]
    }
}

impl<M: Clone> Network<M> {
    /// Returns a network with only the packets to this node.
    pub(super) fn inbox(&self, node: u8) -> Self {
        Network {
            packets: self.to(node).to_vec(),
            watched: 0,
        }
    }

    /// Joins the nodes' inboxes into a network that records its reads for memoization.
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
    /// Returns the index at which to insert a packet, or `None` if inserting it would add nothing.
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

    /// Inserts a packet at the index returned by [`Network::place`].
    pub(super) fn insert(&mut self, place: usize, packet: Packet<M>) {
        self.packets.insert(place, packet);
    }

    /// Returns the index of a matching packet, if one is in flight and the order allows its delivery.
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

    /// Removes the packet at index `place`.
    pub(super) fn remove(&mut self, place: usize) {
        self.packets.remove(place);
    }

    /// Drops the packets to a node from the nodes in the bit mask `senders`.
    pub(super) fn silence(&mut self, to: u8, senders: u8) {
        (self.packets).retain(|packet| packet.to != to || senders >> packet.from & 1 == 0);
    }

    /// Returns the packets to a node that `order` allows to be delivered next.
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
