//! The network of a cluster model: the messages in flight and their delivery order.

use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::ops::Range;

use concord_search::reads::cluster::{View, note};
use serde::{Serialize, Serializer};

use super::bounds::Order;
use super::symmetry::insertion_sort;

/// One message in flight.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
pub struct Packet<M> {
    pub to: u8,
    pub from: u8,
    pub message: M,
}

/// The identity of a timer: its node and the hash of its tick.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Timer {
    pub(super) node: u8,
    pub(super) id: u64,
}

/// Returns the bit of a link in a set of links.
pub(super) const fn link_bit(from: u8, to: u8) -> u64 {
    1 << (8 * to + from)
}

/// Returns the set of the links to a node.
pub(super) const fn links_to(node: u8) -> u64 {
    0xff << (8 * node)
}

/// The messages in flight.
///
/// The simplified unordered network merges equal messages, so that a node that repeats an announcement forever still
/// has finitely many states. The real network keeps them apart.
pub struct Network<M> {
    /// The packets, sorted by link, then by message or, in an ordered network, by stream, and then by age.
    packets: Vec<Packet<M>>,
    /// The timer to which each packet belongs. Empty if none belongs to one.
    owners: Vec<Option<Timer>>,
    /// The links that partitions have cut; see [`link_bit`].
    cuts: u64,
    /// The number of nodes if this network records its reads for memoization, otherwise 0.
    watched: u8,
}

impl<M> Default for Network<M> {
    fn default() -> Self {
        Self {
            packets: Vec::new(),
            owners: Vec::new(),
            cuts: 0,
            watched: 0,
        }
    }
}

// These traits are not derived because a memoized predicate may read the network through any of them.
impl<M: Clone> Clone for Network<M> {
    fn clone(&self) -> Self {
        Self {
            packets: self.packets().to_vec(),
            owners: self.owners.clone(),
            cuts: self.cuts,
            watched: self.watched,
        }
    }
}

impl<M: Debug> Debug for Network<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        // The text must not depend on whether reads are recorded, and saved digests include the field.
        let mut network = f.debug_struct("Network");
        network.field("packets", &self.packets());
        if !self.owners.is_empty() || self.cuts != 0 {
            network.field("owners", &self.owners);
            network.field("cuts", &self.cuts);
        }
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
        self.packets() == other.packets() && self.owners == other.owners && self.cuts == other.cuts
    }
}

impl<M: Eq> Eq for Network<M> {}

impl<M: Hash> Hash for Network<M> {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.packets().hash(hasher);
        // The fingerprints in checkpoints of the simplified network do not include these fields.
        if !self.owners.is_empty() || self.cuts != 0 {
            (&self.owners, self.cuts).hash(hasher);
        }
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
        let rename = |node: u8| numbers[usize::from(node)];
        let cuts = self
            .cut_links()
            .map(|(from, to)| link_bit(rename(from), rename(to)));
        self.cuts = cuts.sum();
        for owner in self.owners.iter_mut().flatten() {
            owner.node = rename(owner.node);
        }
        let mut owned: Vec<_> = self.packets.iter().zip(&self.owners).collect();
        insertion_sort(&mut owned, |(packet, _)| (packet.to, packet.from));
        self.owners = owned.into_iter().map(|(_, owner)| *owner).collect();
        insertion_sort(&mut self.packets, |packet| (packet.to, packet.from));
    }

    /// Returns the timers of which some link holds at least `max` messages, in order.
    pub(super) fn throttled(&self, max: u8) -> Vec<Timer> {
        if self.watched > 0 {
            note(View::SENDERS);
        }
        let owned = self.packets.iter().zip(&self.owners);
        let owned = owned.filter_map(|(packet, owner)| Some(((*owner)?, packet.to, packet.from)));
        let mut owned: Vec<_> = owned.collect();
        owned.sort_unstable();
        let full = owned
            .chunk_by(PartialEq::eq)
            .filter(|it| it.len() >= max.into());
        let mut timers: Vec<_> = full.map(|it| it[0].0).collect();
        timers.dedup();
        timers
    }

    /// Returns whether a partition has cut a link.
    pub(super) fn is_cut(&self, from: u8, to: u8) -> bool {
        self.note_inbox(to);
        self.cuts & link_bit(from, to) != 0
    }

    /// Returns whether a partition into groups lasts, but leaves both links between two nodes intact.
    pub(super) fn spares(&self, one: u8, other: u8) -> bool {
        self.cuts != 0 && !self.is_cut(one, other) && !self.is_cut(other, one)
    }

    /// Returns the sender and the receiver of each cut link.
    pub(super) fn cut_links(&self) -> impl Iterator<Item = (u8, u8)> + use<M> {
        let cuts = self.cuts;
        let links = (0..64).map(|bit| (bit / 8, bit % 8));
        links.filter(move |(from, to)| cuts & link_bit(*from, *to) != 0)
    }

    /// Cuts the links in the set `cut`, and repairs those in `healed`.
    pub(super) const fn change_cuts(&mut self, cut: u64, healed: u64) {
        self.cuts = (self.cuts | cut) & !healed;
    }

    fn owner_at(&self, index: usize) -> Option<Timer> {
        self.owners.get(index).copied().flatten()
    }

    /// Restores the invariant of `owners`.
    fn normalize(&mut self) {
        if self.owners.iter().all(Option::is_none) {
            self.owners.clear();
        }
    }

    /// Returns the indices of the packets in flight to a node.
    fn range(&self, node: u8) -> Range<usize> {
        self.note_inbox(node);
        let first = self.packets.partition_point(|packet| packet.to < node);
        first..self.packets.partition_point(|packet| packet.to <= node)
    }

    fn note_inbox(&self, node: u8) {
        if self.watched > 0 {
            note(View::inbox(usize::from(node)));
        }
    }

    /// Returns the packets in flight to a node.
    pub(super) fn to(&self, node: u8) -> &[Packet<M>] {
        &self.packets[self.range(node)]
    }
}

impl<M: Clone> Network<M> {
    /// Returns a network with only the packets to this node.
    pub(super) fn inbox(&self, node: u8) -> Self {
        let range = self.range(node);
        let mut inbox = Network {
            packets: self.packets[range.clone()].to_vec(),
            owners: self.owners.get(range).unwrap_or_default().to_vec(),
            cuts: self.cuts & links_to(node),
            watched: 0,
        };
        inbox.normalize();
        inbox
    }

    /// Joins the nodes' inboxes into a network that records its reads for memoization.
    pub(super) fn watched<'a>(inboxes: impl ExactSizeIterator<Item = &'a Self>) -> Self
    where
        M: 'a,
    {
        let mut network = Network {
            watched: inboxes.len() as u8,
            ..Network::default()
        };
        for inbox in inboxes {
            network.packets.extend_from_slice(&inbox.packets);
            let owners = (0..inbox.packets.len()).map(|index| inbox.owner_at(index));
            network.owners.extend(owners);
            network.cuts |= inbox.cuts;
        }
        network.normalize();
        network
    }
}

impl<M: Ord> Network<M> {
    /// Adds a packet behind the equal ones or, in an ordered network, behind its stream.
    pub(super) fn insert(
        &mut self,
        order: Order,
        stream: impl Fn(&M) -> u64,
        packet: Packet<M>,
        owner: Option<Timer>,
    ) {
        let place = |p: &Packet<M>| (p.to, p.from, stream(&p.message));
        let index = match order {
            Order::Unordered => self.packets.partition_point(|p| *p <= packet),
            Order::Fifo => self.packets.partition_point(|p| place(p) <= place(&packet)),
        };
        if owner.is_some() || !self.owners.is_empty() {
            self.owners.resize(self.packets.len(), None);
            self.owners.insert(index, owner);
        }
        self.packets.insert(index, packet);
    }

    /// Returns the indices of the equal messages on a link, oldest first.
    pub(super) fn copies(&self, to: u8, from: u8, message: &M) -> impl Iterator<Item = usize> {
        self.range(to).filter(move |index| {
            let packet = &self.packets[*index];
            packet.from == from && packet.message == *message
        })
    }

    /// Returns the timer to which the oldest of the equal messages on a link belongs.
    pub(super) fn owner(&self, to: u8, from: u8, message: &M) -> Option<Timer> {
        self.owner_at(self.copies(to, from, message).next()?)
    }

    /// Returns the packets to a node whose removal leaves different networks, each with its index among its
    /// [copies](Network::copies).
    pub(super) fn removable(&self, to: u8) -> impl Iterator<Item = (&Packet<M>, u8)> {
        self.range(to).filter_map(move |index| {
            let packet = &self.packets[index];
            let copies = self.copies(to, packet.from, &packet.message);
            let copy = copies.take_while(|earlier| *earlier < index).count();
            let is_repeated = copy > 0
                && self.packets[index - 1] == *packet
                && self.owner_at(index - 1) == self.owner_at(index);
            Some((packet, u8::try_from(copy).ok().filter(|_| !is_repeated)?))
        })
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
        if !self.owners.is_empty() {
            self.owners.remove(place);
            self.normalize();
        }
    }

    /// Drops the packets to a node from the nodes in the bit mask `senders`.
    pub(super) fn silence(&mut self, to: u8, senders: u8) {
        for index in self.range(to).rev() {
            if senders >> self.packets[index].from & 1 == 1 {
                self.remove(index);
            }
        }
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
                index == 0
                    || match order {
                        Order::Unordered => all[index - 1] != *packet,
                        Order::Fifo => place(&all[index - 1]) != place(packet),
                    }
            })
            .map(|(_, packet)| packet)
    }
}
