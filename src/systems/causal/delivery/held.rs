//! Entries that wait, by the message that each of them misses.

use std::mem;

use super::super::clock::Node;

/// The end of a chain.
const END: u32 = u32::MAX;

/// Entries in order of arrival. A place is theirs until [`Self::make_room`].
#[derive(Debug)]
pub(super) struct Held<T> {
    slots: Vec<Slot<T>>,
    /// Number of slots with an entry.
    len: usize,
    /// The first slots of the chains, which are as many as a power of two. All that wait for the same message
    /// are in one chain.
    chains: Vec<u32>,
    /// By sender: how many entries are its next message but wait for another one.
    in_line: Vec<u32>,
}

#[derive(Clone, Debug)]
pub(super) struct Slot<T> {
    pub(super) id: u64,
    /// None once the entry is out again.
    pub(super) item: Option<T>,
    /// The message that it waits for; number 0, which none has, if for nothing.
    seq: u64,
    node: Node,
    pub(super) sender: Node,
    /// The other entries of its stamp before this place are reached.
    pub(super) reached: u16,
    is_in_line: bool,
    /// The next one of the chain.
    next: u32,
}

impl<T> Held<T> {
    /// Nothing; allocates nothing.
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

    /// In order of arrival.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let slots = self.slots.iter();
        slots.filter_map(|slot| Some((slot.id, slot.item.as_ref()?)))
    }

    #[inline]
    pub(super) fn slot(&mut self, place: usize) -> &mut Slot<T> {
        &mut self.slots[place]
    }

    /// Whether places must change before the next [`Self::push`].
    #[inline]
    pub(super) const fn is_full(&self) -> bool {
        self.slots.len() == self.slots.capacity()
    }

    /// Makes room for one more at least. O(n), but amortised O(1) for each [`Self::push`].
    pub(super) fn make_room(&mut self) {
        // Else it would soon be called again.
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

    /// Appends an entry that waits for nothing yet. There must be room.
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
        // Mostly all that waits is soon delivered, and then no room has to be made.
        if self.len == 0 {
            self.slots.clear();
        }
        item.expect("what is due is held")
    }

    /// Where entry `id` is or was.
    pub(super) fn place(&self, id: u64) -> Option<usize> {
        self.slots.binary_search_by_key(&id, |slot| slot.id).ok()
    }

    /// Puts an entry back where it was taken.
    pub(super) fn put_back(&mut self, place: usize, item: T) {
        self.len += 1;
        self.slots[place].item = Some(item);
    }

    /// Lets an entry that waits for nothing wait for message `seq` of `node`. O(1).
    #[inline]
    pub(super) fn wait(&mut self, place: usize, node: Node, seq: u64) {
        let slot = &mut self.slots[place];
        slot.node = node;
        slot.seq = seq;
        slot.is_in_line = node != slot.sender;
        self.in_line[slot.sender.index()] += u32::from(slot.is_in_line);
        slot.chain(place, &mut self.chains);
    }

    /// Takes apart the chain of message `seq` of `node`: its first entry, of which [`Self::wake`] gives the others.
    #[inline]
    pub(super) fn unchain(&mut self, node: Node, seq: u64) -> Option<usize> {
        if self.chains.is_empty() {
            return None;
        }
        let chain = chain(self.chains.len(), node, seq);
        some(mem::replace(&mut self.chains[chain], END))
    }

    /// Lets an entry of a chain that was taken apart wait no longer, if it is meant, and else puts it back. Gives
    /// the one behind it, and whether it is meant.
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

    /// Whether a message of `sender` is its next one but waits for another one.
    #[inline]
    pub(super) fn is_in_line(&self, sender: Node) -> bool {
        let in_line = self.in_line.get(sender.index());
        in_line.is_some_and(|count| *count > 0)
    }

    /// Lets what stands in line of a sender wait no longer. O(n).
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
    /// Puts it, which is at this place, at the front of its chain.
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

/// Nothing is copied unless there is an entry.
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

/// The chain of a message. Consecutive messages of a member have neighbouring chains, and those of the members
/// begin far from each other: as long as few are missing, hardly any two share one. However crowded a chain
/// is, the deliveries of a member come to it only once in as many as there are chains.
#[inline]
fn chain(chains: usize, node: Node, seq: u64) -> usize {
    // Small multiples of it are far from each other in its lowest bits, however many of them count.
    const APART: u64 = 0x7AB4_B4D9;
    let chain = seq.wrapping_add(u64::from(node.0) * APART);
    chain as usize & (chains - 1)
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Appends an entry of member 0, and returns its place and whether places changed.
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
    fn nothing_is_kept_or_copied_once_no_entry_waits() {
        let mut held = Held::new();
        let (place, _) = push(&mut held, 0);
        held.take(place);
        assert!(held.slots.is_empty() && held.clone().chains.is_empty());
    }

    #[test]
    fn entry_is_in_line_only_while_it_waits_for_another_sender() {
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
    fn next_messages_of_all_members_have_different_chains() {
        let messages = (0..8).flat_map(|node| (1..=8).map(move |seq| (Node(node), seq)));
        let chains = BTreeSet::from_iter(messages.map(|(node, seq)| chain(256, node, seq)));
        assert_eq!(chains.len(), 64);
    }
}
