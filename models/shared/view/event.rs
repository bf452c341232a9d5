//! The calls and faults that a view counts.

use serde::{Deserialize, Serialize};

/// A call or a fault. Each means the same in a subject's search and in its walks.
///
/// A call counts when it is made, even if the node refuses it or fails before it answers. A step that makes several
/// calls of one kind, such as the upload of four chunks, counts once.
///
/// A fault of a disk also ends the process that runs on it, which does not count as a crash.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Event {
    /// A client increments a counter.
    Increment,
    /// A client decrements a counter.
    Decrement,
    /// A client submits a message to a causal node.
    Broadcast,
    /// A client gives chunks to a pullsync node.
    Upload,
    /// A client deletes or evicts chunks of a pullsync node.
    Delete,
    /// A client saves a table of routes.
    Save,
    /// A client splits a route of the catalog.
    Split,
    /// A client registers a route with one running engine, and not with the catalog.
    Register,
    /// The network gives a message to the broadcaster.
    Receive,
    /// The broadcaster is cancelled.
    Cancel,

    /// A node shuts down gracefully.
    Shutdown,
    /// A node's process ends at once, by a kill or a failed write.
    Crash,
    /// A node loses writes that it has not synced.
    PowerFailure,
    /// A node loses its disk.
    DiskLoss,
    /// A node's disk, or the catalog's store, is restored from a backup.
    Restore,
    /// A node's disk is copied to another node, or to a second process with its name.
    Copy,
    /// A stored record is damaged, or a foreign writer changes it. In pullsync, a client can also upload invalid data.
    Damage,
    /// A store is set to fail a coming call, or to let another writer precede it.
    StoreError,
    /// A connection breaks or stalls, a link is cut, or a message is lost, duplicated or forged.
    NetworkFault,
    /// A node stops for good, and its disk is gone. The last node never dies.
    Death,
}

impl Event {
    /// Returns whether this is a fault, and not a call. A graceful shutdown is a fault.
    #[must_use]
    pub fn is_fault(self) -> bool {
        self >= Event::Shutdown
    }
}

/// The number of times that each event has occurred. The order is left out, because it would multiply the states.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Counts([u32; Event::Death as usize + 1]);

impl Counts {
    pub(super) fn of(&self, event: Event) -> u32 {
        self.0[event as usize]
    }

    pub(super) fn faults(&self) -> u32 {
        self.0[Event::Shutdown as usize..].iter().sum()
    }

    pub(super) fn add(&mut self, event: Event) {
        self.0[event as usize] += 1;
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct EventSet(Vec<Event>);

impl EventSet {
    pub(super) fn insert(&mut self, event: Event) {
        if let Err(position) = self.0.binary_search(&event) {
            self.0.insert(position, event);
        }
    }

    pub(super) fn as_slice(&self) -> &[Event] {
        &self.0
    }
}

/// The calls and faults of one action.
#[derive(Default)]
pub struct Events {
    occurred: Vec<(Event, Option<usize>)>,
    armed: Option<Event>,
}

impl Events {
    /// Records an event at a node.
    pub fn at(&mut self, node: usize, event: Event) {
        self.occurred.push((event, Some(node)));
    }

    /// Records an event that is at no node of the view.
    pub fn elsewhere(&mut self, event: Event) {
        self.occurred.push((event, None));
    }

    /// Records that the action prepares a fault, which counts in a later step. It is ruled out with that fault.
    pub fn arm(&mut self, event: Event) {
        self.armed = Some(event);
    }

    pub(super) fn occurred(&self) -> impl Iterator<Item = (Event, Option<usize>)> {
        self.occurred.iter().copied()
    }

    pub(super) fn occurred_or_armed(&self) -> impl Iterator<Item = Event> {
        self.occurred().map(|(event, _)| event).chain(self.armed)
    }

    pub(super) fn has_fault_at(&self, node: usize) -> bool {
        let mut occurred = self.occurred();
        occurred.any(|(event, at)| event.is_fault() && at == Some(node))
    }
}
