//! A hash table of undeliverable log entries, keyed by the message that each one waits for.

use std::mem;

use crate::Node;

/// The slot index that marks the end of a hash chain.
const END: u32 = u32::MAX;

/// The log entries that wait for an undelivered message, in arrival order. Their slot indices are stable until
/// [`Self::make_room`].
#[derive(Debug)]
pub(super) struct Held<T> {
    slots: Vec<Slot<T>>,
    /// The number of occupied slots.
    len: usize,
    /// The first slot of each hash chain; the length is a power of two. Entries that wait for one message share a
    /// chain.
    chains: Vec<u32>,
    /// For each sender, the number of entries that are next in its sequence but wait for another member's message.
    in_line: Vec<u32>,
}

#[derive(Clone, Debug)]
pub(super) struct Slot<T> {
    pub(super) id: u64,
    /// The waiting entry, or `None` once it is removed.
    pub(super) item: Option<T>,
    /// The sequence number of the awaited message, or 0 if there is none.
    seq: u64,
    node: Node,
    pub(super) sender: Node,
    /// The member index at which the dependency check resumes. Dependencies on lower members, except perhaps the
    /// sender, are delivered.
    pub(super) reached: u16,
    is_in_line: bool,
    /// The index of the next slot in the hash chain.
    next: u32,
}

impl<T> Held<T> {
    /// Creates an empty table without allocating.
    pub(super) const fn new() -> Self {
        Self {
            slots: Vec::new(),
            len: 0,
            chains: Vec::new(),
            in_line: Vec::new(),
        }
    }

    pub(super) const fn len(&self) -> usize {
        self.len
    }

    /// Returns the entries in arrival order.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let slots = self.slots.iter();
        slots.filter_map(|slot| Some((slot.id, slot.item.as_ref()?)))
    }

    #[inline]
    pub(super) fn slot(&mut self, place: usize) -> &mut Slot<T> {
        &mut self.slots[place]
    }

    /// Returns whether [`Self::make_room`] must be called before the next [`Self::push`].
    #[inline]
    pub(super) const fn is_full(&self) -> bool {
        self.slots.len() == self.slots.capacity()
    }

    /// Compacts the slots and makes room for at least one more. O(n), but amortized O(1) per [`Self::push`].
    pub(super) fn make_room(&mut self) {
        // Grow unless compaction frees most slots, or this would soon run again.
        let is_sparse = self.len <= self.slots.len() / 4;
        self.slots.retain(|slot| slot.item.is_some());
        if !is_sparse || self.is_full() {
            self.slots.reserve(self.slots.capacity().max(1));
        }
        let chains = (2 * self.slots.capacity()).next_power_of_two();
        self.chains.clear();
        self.chains.resize(chains, END);
        for (place, slot) in self.slots.iter_mut().enumerate() {
            if slot.seq > 0 {
                slot.chain(place, &mut self.chains);
            }
        }
    }

    /// Appends an entry that does not wait yet, and returns its slot index. The table must not be full.
    #[inline]
    pub(super) fn push(&mut self, id: u64, item: T, sender: Node, reached: u16) -> usize {
        if self.in_line.len() <= sender.index() {
            self.in_line.resize(sender.index() + 1, 0);
        }
        self.len += 1;
        self.slots.push(Slot {
            id,
            item: Some(item),
            seq: 0,
            node: sender,
            sender,
            reached,
            is_in_line: false,
            next: END,
        });
        self.slots.len() - 1
    }

    #[inline]
    pub(super) fn take(&mut self, place: usize) -> T {
        self.len -= 1;
        let item = self.slots[place].item.take();
        // Usually all waiting entries are soon delivered, and clearing avoids a compaction.
        if self.len == 0 {
            self.slots.clear();
        }
        item.expect("what is due is held")
    }

    /// Returns the slot index of entry `id`, even if the entry was removed.
    pub(super) fn place(&self, id: u64) -> Option<usize> {
        self.slots.binary_search_by_key(&id, |slot| slot.id).ok()
    }

    /// Reinserts a removed entry into its slot.
    pub(super) fn put_back(&mut self, place: usize, item: T) {
        self.len += 1;
        self.slots[place].item = Some(item);
    }

    /// Makes an entry wait for message `seq` of `node`. It must not be waiting already. O(1).
    #[inline]
    pub(super) fn wait(&mut self, place: usize, node: Node, seq: u64) {
        let slot = &mut self.slots[place];
        slot.node = node;
        slot.seq = seq;
        slot.is_in_line = node != slot.sender;
        self.in_line[slot.sender.index()] += u32::from(slot.is_in_line);
        slot.chain(place, &mut self.chains);
    }

    /// Detaches the hash chain of the entries that may wait for message `seq` of `node`, and returns its first slot.
    /// [`Self::wake`] returns the following slots.
    #[inline]
    pub(super) fn unchain(&mut self, node: Node, seq: u64) -> Option<usize> {
        if self.chains.is_empty() {
            return None;
        }
        let chain = chain(self.chains.len(), node, seq);
        some(mem::replace(&mut self.chains[chain], END))
    }

    /// Ends the wait of an entry in a detached hash chain if `is_meant` accepts it, and otherwise links it in again.
    /// Returns the chain's next slot, and whether the wait ended.
    #[inline]
    pub(super) fn wake(
        &mut self,
        place: usize,
        is_meant: impl FnOnce(&Slot<T>) -> bool,
    ) -> (Option<usize>, bool) {
        let slot = &mut self.slots[place];
        let behind = some(slot.next);
        let is_meant = is_meant(slot);
        if is_meant {
            slot.seq = 0;
            self.in_line[slot.sender.index()] -= u32::from(mem::take(&mut slot.is_in_line));
        } else {
            slot.chain(place, &mut self.chains);
        }
        (behind, is_meant)
    }

    /// Returns whether the table holds the next message of `sender`, waiting for another member's message.
    #[inline]
    pub(super) fn is_in_line(&self, sender: Node) -> bool {
        let in_line = self.in_line.get(sender.index());
        in_line.is_some_and(|count| *count > 0)
    }

    /// Ends the wait of the entries that hold the next message of `sender`, and returns their slot indices. O(n).
    #[cold]
    pub(super) fn wake_in_line(&mut self, sender: Node) -> Vec<usize> {
        let is_meant = |slot: &Slot<T>| slot.is_in_line && slot.sender == sender;
        let places = 0..self.slots.len();
        let woken: Vec<usize> = places
            .filter(|place| is_meant(&self.slots[*place]))
            .collect();
        for place in &woken {
            let Slot { node, seq, .. } = self.slots[*place];
            let mut chained = self.unchain(node, seq);
            while let Some(other) = chained {
                chained = self.wake(other, |_| other == *place).0;
            }
        }
        woken
    }
}

impl<T> Slot<T> {
    /// Inserts this slot, whose index is `place`, at the front of its chain.
    #[inline]
    fn chain(&mut self, place: usize, chains: &mut [u32]) {
        let chain = chain(chains.len(), self.node, self.seq);
        self.next = mem::replace(&mut chains[chain], place as u32);
    }

    #[inline]
    pub(super) fn waits_for(&self, node: Node, seq: u64) -> bool {
        self.seq == seq && self.node == node
    }
}

/// Cloning an empty table does not allocate.
impl<T: Clone> Clone for Held<T> {
    fn clone(&self) -> Self {
        if self.len == 0 {
            return Self::new();
        }
        Self {
            slots: self.slots.clone(),
            len: self.len,
            chains: self.chains.clone(),
            in_line: self.in_line.clone(),
        }
    }
}

fn some(place: u32) -> Option<usize> {
    (place != END).then_some(place as usize)
}

/// Hashes a message to a chain. A member's consecutive messages get adjacent chains, and members start far apart, so
/// collisions are rare while few messages are missing. A member's deliveries visit each chain only once per `chains`
/// deliveries, however long the chain is.
#[inline]
fn chain(chains: usize, node: Node, seq: u64) -> usize {
    // Small multiples of this constant are far apart modulo any power of two.
    const APART: u64 = 0x7AB4_B4D9;
    let chain = seq.wrapping_add(u64::from(node.0) * APART);
    chain as usize & (chains - 1)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Appends an entry of member 0. Returns its slot index, and whether the table was compacted first.
    fn push(held: &mut Held<()>, id: u64) -> (usize, bool) {
        let was_full = held.is_full();
        if was_full {
            held.make_room();
        }
        (held.push(id, (), Node(0), 0), was_full)
    }

    #[test]
    fn memory_and_compactions_are_bounded_while_entries_pass_through() {
        for waiting in 1..70 {
            let (mut held, mut moved) = (Held::new(), 0);
            for id in 0..2_000 {
                let before = held.slots.len();
                let (place, was_full) = push(&mut held, id);
                moved += usize::from(was_full) * before;
                if id >= waiting {
                    held.take(place);
                }
            }
            let capacity = held.slots.capacity();
            assert!(capacity <= 8 * held.len(), "{waiting}: {capacity} slots");
            assert!(moved <= 2_000 * 3 / 2, "{waiting}: {moved} slots visited");
            assert!(held.chains.len() >= 2 * capacity);
        }
    }

    #[test]
    fn empty_buffer_releases_its_slots_and_chains() {
        let mut held = Held::new();
        let (place, _) = push(&mut held, 0);
        held.take(place);
        assert!(held.slots.is_empty() && held.clone().chains.is_empty());
    }

    #[test]
    fn entry_is_queued_only_while_it_waits_for_another_sender() {
        let mut held = Held::new();
        let (place, _) = push(&mut held, 0);
        assert!(!held.is_in_line(Node(0)) && held.wake_in_line(Node(0)).is_empty());
        held.wait(place, Node(1), 5);
        assert!(held.is_in_line(Node(0)));
        let slot = held.slot(place);
        let waits = [(1, 5), (1, 6), (2, 5)].map(|(node, seq)| slot.waits_for(Node(node), seq));
        assert_eq!(waits, [true, false, false]);
        assert_eq!(held.wake_in_line(Node(0)), [place]);
        assert!(!held.is_in_line(Node(0)));
    }

    #[test]
    fn next_messages_of_all_members_hash_to_different_chains() {
        let messages = (0..8).flat_map(|node| (1..=8).map(move |seq| (Node(node), seq)));
        let chains = BTreeSet::from_iter(messages.map(|(node, seq)| chain(256, node, seq)));
        assert_eq!(chains.len(), 64);
    }
}
