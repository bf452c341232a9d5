//! Received messages that are not delivered, indexed by what they wait for (6.4).

mod agenda;
mod faulty;
mod held;

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::mem;

use super::Message;
use super::clock::{Clock, Node};
use super::strategy::{Dependencies, Duplicates};
use agenda::Agenda;
use held::Held;

/// In which order the scan of the receive log acts (6.4).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, serde::Serialize)]
pub enum Scan {
    /// After each action again from the oldest entry: text.
    Restart,
    /// Passes from the oldest to the newest until one does nothing: framed.
    Sweep,
}

/// What [`Pending::next`] found; the entry is out of the index.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Found<T> {
    /// Deliver it: then the clock's entry of its sender must be raised, and [`Pending::delivered`] be
    /// told, before `next` is called again.
    Apply {
        /// Number of the entry.
        id: u64,
        /// What was put in.
        item: T,
    },
    /// Delivered before: purge it.
    Duplicate {
        /// Number of the entry.
        id: u64,
        /// What was put in.
        item: T,
    },
}

/// Entries in order of arrival, each new or waiting for one message that it misses.
///
/// Gives what the scan of 6.4 gives, in the same order, without going through the entries that wait:
/// it looks only at an entry that is new, or whose missing message was delivered since. As a clock
/// only grows, it then goes on in the stamp where it stopped. Memory is proportional to the largest
/// number of entries that there were.
///
/// Equality and hash are those of the sequence of items, not of the index.
#[derive(Clone, Debug)]
pub struct Pending<T> {
    scan: Scan,
    rules: Rules,
    /// Entries that were not looked at yet, with their numbers. All others are older.
    new: VecDeque<(u64, T)>,
    held: Held<T>,
    /// From this entry on the scan goes on; 0 unless it sweeps.
    position: u64,
    /// Held entries to look at again, from the position on.
    ahead: Agenda,
    /// Held entries to look at again, before the position.
    behind: Agenda,
}

#[derive(Clone, Copy, Debug)]
struct Rules {
    duplicates: Duplicates,
    dependencies: Dependencies,
}

/// All entries of a stamp are reached.
const ALL: u16 = u16::MAX;

/// What the scan does with an entry.
enum Look {
    Apply,
    Duplicate,
    Waits(Missing),
}

/// What an entry waits for: message `seq` of `node`, or nothing that can come (D1).
type Missing = Option<(Node, u64)>;

impl<T: AsRef<Message>> Pending<T> {
    /// The next entry that the scan acts on, given the node's clock; none if all wait. O(log n) but for
    /// clock tests: one for each new entry, and one for each that was woken.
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
                    Look::Apply => {
                        let item = self.held.take(place);
                        return Some(Found::Apply { id, item });
                    }
                    Look::Duplicate => {
                        let item = self.held.take(place);
                        return Some(Found::Duplicate { id, item });
                    }
                    Look::Waits(missing) => self.wait(place, missing),
                }
            } else if let Some((id, item)) = self.new.pop_front() {
                self.pass(id);
                let mut reached = 0;
                let look = self.rules.look(item.as_ref(), &mut reached, clock);
                match look {
                    Look::Apply => return Some(Found::Apply { id, item }),
                    Look::Duplicate => return Some(Found::Duplicate { id, item }),
                    Look::Waits(missing) => {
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

    /// Tells that the clock's entry of `sender` was raised to `seq` by delivering the entry found last
    /// (or locally), and to what `clock` is now: looks at who waited for it. O(log n) and a clock test
    /// for each of them; O(n) if a message of the same number but with another stamp waits, as only
    /// faulty senders let it.
    #[inline]
    pub fn delivered(&mut self, sender: Node, seq: u64, clock: &Clock) {
        // If a twin with another stamp is delivered first, what stands in line is a duplicate. Its next message
        // is not in line yet.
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

    /// Takes back the entry that [`Self::next`] found last. The next run looks at it again. O(log n).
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
            Look::Waits(missing) => self.wait(place, missing),
            Look::Apply | Look::Duplicate => {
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
    /// What the scan does with a message (rule 4), of whose stamp the entries before `reached`, but for
    /// the sender's, are known to be reached.
    #[inline(always)]
    fn look(self, message: &Message, reached: &mut u16, clock: &Clock) -> Look {
        let sender = message.sender;
        let (seq, delivered) = (message.seq(), clock.get(sender));
        if seq <= delivered {
            return match self.duplicates {
                Duplicates::AtOrBelow => Look::Duplicate,
                Duplicates::EqualOnly => faulty::look(self, message, reached, clock),
            };
        }
        match self.missing(message, reached, clock) {
            Some(missing) => Look::Waits(Some(missing)),
            None => Look::Apply,
        }
    }

    /// The first message that is missing before this one, whose number is not below the clock's.
    #[inline(always)]
    fn missing(self, message: &Message, reached: &mut u16, clock: &Clock) -> Option<(Node, u64)> {
        let sender = message.sender;
        if *reached == ALL || self.dependencies == Dependencies::OwnOnly {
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
    /// Empty; allocates nothing.
    pub const fn new(scan: Scan, duplicates: Duplicates, dependencies: Dependencies) -> Self {
        Self {
            scan,
            rules: Rules {
                duplicates,
                dependencies,
            },
            new: VecDeque::new(),
            held: Held::new(),
            position: 0,
            ahead: Agenda::new(),
            behind: Agenda::new(),
        }
    }

    /// Appends entry `id`, which is above all before it. O(1) amortised.
    pub fn push(&mut self, id: u64, item: T) {
        self.new.push_back((id, item));
    }

    /// Number of entries.
    pub fn len(&self) -> usize {
        self.held.len() + self.new.len()
    }

    /// Whether there is no entry.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Begins a run at the oldest entry (sweep: a new pass).
    pub fn rewind(&mut self) {
        self.position = 0;
        while let Some(place) = self.behind.pop() {
            self.ahead.insert(place);
        }
    }

    /// The entries in order of arrival.
    pub fn iter(&self) -> impl Iterator<Item = (u64, &T)> {
        let new = self.new.iter().map(|(id, item)| (*id, item));
        self.held.iter().chain(new)
    }

    /// The scan is behind this entry.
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
