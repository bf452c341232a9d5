//! The scan of the receive log for messages to deliver or purge (spec 6.4).

use std::collections::{BTreeMap, BTreeSet};

use super::step::faulty;
use crate::replay::strategy::Duplicates;
use crate::replay::{Deliverability, Entry, Message};
use crate::{Clock, Node};

/// The order in which the receive log is scanned (spec 6.4).
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Scan {
    /// Restart at the oldest entry after each delivery or purge. Used by the text profile.
    Restart,
    /// Repeat passes from oldest to newest until one changes nothing. Used by the framed profile.
    Sweep,
}

/// An entry that [`Pending::next`] has removed. `id` is its record number in the receive log.
#[derive(Debug)]
pub(super) enum Found {
    /// The entry is deliverable. Raise its sender's clock entry and call [`Pending::delivered`] before the scan
    /// continues.
    Apply { id: u64, entry: Entry },
    /// The entry's message was already delivered, so the entry must be removed from the log.
    Duplicate { id: u64 },
}

/// The undelivered entries of a receive log, and the position of the scan over them.
///
/// The scan is that of the specification, except that it skips a waiting entry until a message that can end the wait
/// is delivered. Otherwise, the time of a replay would be quadratic in the length of a backlog.
#[derive(Clone, Debug)]
pub(super) struct Pending {
    scan: Scan,
    duplicates: Duplicates,
    /// The entries by record number, which is their order of arrival.
    entries: BTreeMap<u64, Entry>,
    /// The record number at which the scan continues.
    position: u64,
    /// The record numbers that the scan must examine. It skips all others.
    awake: BTreeSet<u64>,
    /// The record numbers to wake once a message is delivered, by its sender and sequence number.
    asleep: BTreeMap<(Node, u64), Vec<u64>>,
}

impl Pending {
    pub(super) const fn new(scan: Scan, duplicates: Duplicates) -> Self {
        Self {
            scan,
            duplicates,
            entries: BTreeMap::new(),
            position: 0,
            awake: BTreeSet::new(),
            asleep: BTreeMap::new(),
        }
    }

    /// Adds the entry with record number `id`.
    pub(super) fn insert(&mut self, id: u64, entry: Entry) {
        self.entries.insert(id, entry);
        self.awake.insert(id);
    }

    /// Returns the entries with their record numbers, in order of arrival.
    pub(super) fn iter(&self) -> impl Iterator<Item = (u64, &Entry)> {
        self.entries.iter().map(|(id, entry)| (*id, entry))
    }

    /// Restarts the scan at the oldest entry.
    pub(super) const fn rewind(&mut self) {
        self.position = 0;
    }

    /// Removes and returns the next entry to deliver or purge under `clock`, or `None` if all entries wait.
    pub(super) fn next(&mut self, clock: &Clock) -> Option<Found> {
        while let Some(id) = self.pop_awake() {
            // An entry sleeps on two messages, so the second one may wake it after it has left the log.
            let Some(entry) = self.entries.get(&id) else {
                continue;
            };
            match self.deliverability(&entry.message, clock) {
                Deliverability::Apply => {
                    let entry = self.remove(id);
                    return Some(Found::Apply { id, entry });
                }
                Deliverability::Duplicate => {
                    self.remove(id);
                    return Some(Found::Duplicate { id });
                }
                Deliverability::Wait { node, seq } => {
                    // Another message with the entry's own number also ends the wait, by making it a duplicate.
                    let own_number = (entry.message.sender, entry.message.seq());
                    for awaited in [(node, seq), own_number] {
                        self.asleep.entry(awaited).or_default().push(id);
                    }
                }
            }
        }
        None
    }

    /// Wakes the entries that wait for message `seq` of `sender`. Call it after each delivery, also of a local message.
    pub(super) fn delivered(&mut self, sender: Node, seq: u64) {
        if let Some(woken) = self.asleep.remove(&(sender, seq)) {
            self.awake.extend(woken);
        }
    }

    /// Returns whether the entry at which the scan continues must wait. Upstream's scan never gets past it (D16).
    pub(super) fn is_at_waiting_entry(&self, clock: &Clock) -> bool {
        let in_this_pass = self.entries.range(self.position..).next();
        let Some((_, entry)) = in_this_pass.or(self.entries.first_key_value()) else {
            return false;
        };
        let deliverability = self.deliverability(&entry.message, clock);
        matches!(deliverability, Deliverability::Wait { .. })
    }

    /// Takes the next record number to examine: the first one in the rest of this pass, or else in the next pass.
    fn pop_awake(&mut self) -> Option<u64> {
        let in_this_pass = self.awake.range(self.position..).next();
        let id = *in_this_pass.or(self.awake.first())?;
        self.awake.take(&id)
    }

    /// Removes the entry that the scan has found. A sweep continues after it.
    fn remove(&mut self, id: u64) -> Entry {
        if self.scan == Scan::Sweep {
            self.position = id + 1;
        }
        self.entries.remove(&id).expect("the scan has found it")
    }

    /// Classifies a message, with the strategy's rule for duplicates.
    fn deliverability(&self, message: &Message, clock: &Clock) -> Deliverability {
        match clock.deliverability(message.sender, &message.stamp) {
            Deliverability::Duplicate if self.duplicates == Duplicates::EqualOnly => {
                faulty::classify_duplicate(message, clock)
            }
            deliverability => deliverability,
        }
    }
}
