//! Received but undelivered messages, indexed by their missing dependency (spec 6.4).

mod faulty;
mod held;
mod index_queue;

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::mem;

use held::Held;
use index_queue::IndexQueue;

use crate::replay::Message;
use crate::replay::strategy::Duplicates;
use crate::{Clock, Node};

/// The order in which the receive log is scanned (spec 6.4).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub enum Scan {
    /// Restart at the oldest entry after each delivery or purge. Used by the text profile.
    Restart,
    /// Repeat passes from oldest to newest until one changes nothing. Used by the framed profile.
    Sweep,
}

/// A log entry that [`Pending::next`] removed from the index, and whether to deliver or discard it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Found<T> {
    /// The entry is deliverable. Raise its sender's clock entry and call [`Pending::delivered`] before calling `next`
    /// again.
    Apply {
        /// The entry's record number in the receive log.
        id: u64,
        /// The item passed to [`Pending::push`].
        item: T,
    },
    /// The entry's message was already delivered, so the entry must be removed from the log.
    Duplicate {
        /// The entry's record number in the receive log.
        id: u64,
        /// The item passed to [`Pending::push`].
        item: T,
    },
}

/// An index of the undelivered entries of a receive log, in arrival order. Each entry is unexamined or waits for one
/// missing message.
///
/// Yields the same sequence as the scan in spec 6.4, but examines only entries that are new or whose missing message
/// has been delivered. Clocks only grow, so the check of a stamp resumes where it stopped. Memory is proportional to
/// the peak number of entries.
///
/// Equality and hashing depend only on the sequence of items.
#[derive(Clone, Debug)]
pub struct Pending<T> {
    scan: Scan,
    rules: Rules,
    /// The entries not yet examined, with their record numbers. They are newer than all entries in `held`.
    new: VecDeque<(u64, T)>,
    held: Held<T>,
    /// The record number at which the current pass over the log continues. Always 0 for [`Scan::Restart`].
    position: u64,
    /// The slots of formerly waiting entries to reexamine in the current pass: those at or after `position`.
    ahead: IndexQueue,
    /// The slots of formerly waiting entries to reexamine in the next pass: those before `position`.
    behind: IndexQueue,
}

#[derive(Clone, Copy, Debug)]
struct Rules {
    duplicates: Duplicates,
}

/// The value of a slot's `reached` index once all its dependencies on other members are delivered.
const ALL: u16 = u16::MAX;

/// Whether a log entry is to be delivered, discarded as a duplicate, or kept waiting.
enum Decision {
    Apply,
    Duplicate,
    Waits(Missing),
}

/// The message `(node, seq)` that an entry waits for, or `None` if it waits forever (D1).
type Missing = Option<(Node, u64)>;

impl<T: AsRef<Message>> Pending<T> {
    /// Removes and returns the next entry to deliver or purge under `clock`, or `None` if all entries wait. O(log n),
    /// plus one clock comparison per new or woken entry.
    #[inline]
    pub fn next(&mut self, clock: &Clock) -> Option<Found<T>> {
        loop {
            if let Some(place) = self.ahead.pop() {
                let slot = self.held.slot(place);
                let id = slot.id;
                let item = slot.item.as_ref().expect("what is due is held");
                let look = self.rules.look(item.as_ref(), &mut slot.reached, clock);
                self.pass(id);
                match look {
                    Decision::Apply => {
                        let item = self.held.take(place);
                        return Some(Found::Apply { id, item });
                    }
                    Decision::Duplicate => {
                        let item = self.held.take(place);
                        return Some(Found::Duplicate { id, item });
                    }
                    Decision::Waits(missing) => self.wait(place, missing),
                }
            } else if let Some((id, item)) = self.new.pop_front() {
                self.pass(id);
                let mut reached = 0;
                let look = self.rules.look(item.as_ref(), &mut reached, clock);
                match look {
                    Decision::Apply => return Some(Found::Apply { id, item }),
                    Decision::Duplicate => return Some(Found::Duplicate { id, item }),
                    Decision::Waits(missing) => {
                        let place = self.hold(id, item, reached);
                        self.wait(place, missing);
                    }
                }
            } else if self.behind.is_empty() {
                return None;
            } else {
                mem::swap(&mut self.ahead, &mut self.behind);
            }
        }
    }

    /// Wakes the entries that wait for message `seq` of `sender`. Call it with the updated `clock` after delivering the
    /// last found entry or a local message. O(log n) and one clock comparison per woken entry; O(n) if a faulty sender
    /// reused the sequence number with another stamp.
    #[inline]
    pub fn delivered(&mut self, sender: Node, seq: u64, clock: &Clock) {
        // A waiting message with this number but another stamp is now a duplicate. The sender's next message is not in
        // line yet.
        if self.held.is_in_line(sender) && self.rules.duplicates == Duplicates::AtOrBelow {
            self.wake_in_line(sender, clock);
        }
        let mut chained = self.held.unchain(sender, seq);
        while let Some(place) = chained {
            let (behind, is_woken) = self.held.wake(place, |slot| slot.waits_for(sender, seq));
            chained = behind;
            if is_woken {
                self.look_again(place, clock);
            }
        }
    }

    #[cold]
    fn wake_in_line(&mut self, sender: Node, clock: &Clock) {
        for place in self.held.wake_in_line(sender) {
            self.look_again(place, clock);
        }
    }

    /// Reinserts the entry that [`Self::next`] returned last. The next scan examines it again. O(log n).
    pub fn put_back(&mut self, id: u64, item: T) {
        let place = match self.held.place(id) {
            Some(place) => {
                self.held.put_back(place, item);
                place
            }
            None => self.hold(id, item, 0),
        };
        self.behind.insert(place);
    }

    #[inline(always)]
    fn look_again(&mut self, place: usize, clock: &Clock) {
        let slot = self.held.slot(place);
        let item = slot.item.as_ref().expect("what waits is held");
        match self.rules.look(item.as_ref(), &mut slot.reached, clock) {
            Decision::Waits(missing) => self.wait(place, missing),
            Decision::Apply | Decision::Duplicate => {
                let is_ahead = slot.id >= self.position;
                let agenda = if is_ahead {
                    &mut self.ahead
                } else {
                    &mut self.behind
                };
                agenda.insert(place);
            }
        }
    }

    #[inline(always)]
    fn wait(&mut self, place: usize, missing: Missing) {
        if let Some((node, seq)) = missing {
            self.held.wait(place, node, seq);
        }
    }

    #[inline(always)]
    fn hold(&mut self, id: u64, item: T, reached: u16) -> usize {
        if self.held.is_full() {
            self.make_room();
        }
        let sender = item.as_ref().sender;
        self.held.push(id, item, sender, reached)
    }

    #[cold]
    fn make_room(&mut self) {
        let mut agendas = [&mut self.ahead, &mut self.behind];
        let due: [Vec<u64>; 2] = agendas.each_mut().map(|agenda| {
            let places = agenda.drain();
            places.map(|place| self.held.slot(place).id).collect()
        });
        self.held.make_room();
        for (agenda, due) in agendas.into_iter().zip(due) {
            for id in due {
                let place = self.held.place(id);
                agenda.insert(place.expect("what is due is held"));
            }
        }
    }
}

impl Rules {
    /// Classifies a message as deliverable, duplicate or waiting (spec 2, rule 4). Its dependencies on members below
    /// index `reached`, except the sender, are known to be delivered.
    #[inline(always)]
    fn look(self, message: &Message, reached: &mut u16, clock: &Clock) -> Decision {
        let sender = message.sender;
        let (seq, delivered) = (message.seq(), clock.get(sender));
        if seq <= delivered {
            return match self.duplicates {
                Duplicates::AtOrBelow => Decision::Duplicate,
                Duplicates::EqualOnly => faulty::look(self, message, reached, clock),
            };
        }
        match self.missing(message, reached, clock) {
            Some(missing) => Decision::Waits(Some(missing)),
            None => Decision::Apply,
        }
    }

    /// Returns the first undelivered dependency of a message whose sequence number is at least the clock's entry.
    #[inline(always)]
    fn missing(self, message: &Message, reached: &mut u16, clock: &Clock) -> Option<(Node, u64)> {
        let sender = message.sender;
        if *reached == ALL {
            let seq = message.seq();
            return (seq - clock.get(sender) > 1).then(|| (sender, seq - 1));
        }
        let missing = clock.missing(sender, &message.stamp, (*reached).into());
        *reached = match missing {
            None => ALL,
            Some((node, _)) if node != sender => node.0,
            Some(_) => *reached,
        };
        missing
    }
}

impl<T> Pending<T> {
    /// Creates an empty index without allocating.
    pub const fn new(scan: Scan, duplicates: Duplicates) -> Self {
        Self {
            scan,
            rules: Rules { duplicates },
            new: VecDeque::new(),
            held: Held::new(),
            position: 0,
            ahead: IndexQueue::new(),
            behind: IndexQueue::new(),
        }
    }

    /// Appends an entry. `id` must exceed all earlier ones. Amortized O(1).
    pub fn push(&mut self, id: u64, item: T) {
        self.new.push_back((id, item));
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        self.held.len() + self.new.len()
    }

    /// Returns whether there are no entries.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Restarts the scan at the oldest entry. With [`Scan::Sweep`], this begins a new pass.
    pub fn rewind(&mut self) {
        self.position = 0;
        while let Some(place) = self.behind.pop() {
            self.ahead.insert(place);
        }
    }

    /// Returns the entries in arrival order.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let new = self.new.iter().map(|(id, item)| (*id, item));
        self.held.iter().chain(new)
    }

    /// Moves the position of a [`Scan::Sweep`] past entry `id`.
    fn pass(&mut self, id: u64) {
        if self.scan == Scan::Sweep {
            self.position = id + 1;
        }
    }
}

impl<T: PartialEq> PartialEq for Pending<T> {
    fn eq(&self, other: &Self) -> bool {
        let items = self.iter().map(|(_, item)| item);
        self.len() == other.len() && items.eq(other.iter().map(|(_, item)| item))
    }
}

impl<T: Eq> Eq for Pending<T> {}

impl<T: Hash> Hash for Pending<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        self.iter().for_each(|(_, item)| item.hash(state));
    }
}
