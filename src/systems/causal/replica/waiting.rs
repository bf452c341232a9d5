//! The messages that wait for their causes.
//!
//! Each incarnation has a queue, of which only the first message can be next. Messages are delivered in the order of
//! repeated passes over these queues, which traces record.
//!
//! While few messages wait, they share one list, and the passes really scan it. Beyond that, a blocked queue sleeps until
//! the cause that it awaits is delivered, so a delivery costs nothing for the queues that it does not concern.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet, BinaryHeap};
use std::hash::{Hash, Hasher};
use std::{fmt, mem};

use concord_base::map::SortedMap;
use concord_base::provable;
use serde::{Serialize, Serializer};

use super::history::{History, MessageId, Origin, Past};
use super::queues::Queues;
use crate::Node;

/// The number of waiting messages up to which a list is faster than the queues.
pub(crate) const LIST_CAPACITY: usize = 32;

/// A message that can wait for its causes.
pub(super) trait Queued {
    fn id(&self) -> MessageId;

    /// Returns an undelivered message that must precede this one, if it can name any.
    fn awaited(&mut self, history: &History) -> Option<MessageId>;

    /// Returns the message's direct causes if it can be delivered after `history`, and otherwise `None`.
    fn satisfied_past(&self, history: &History) -> Option<Cow<'_, Past>>;
}

/// The undelivered messages. Its identity is only these messages, because their arrangement changes no result.
#[derive(Clone)]
pub(super) struct Waiting<M> {
    /// The messages by member, incarnation and sequence number, unless `queues` has them.
    few: Vec<M>,
    /// The maximum length of `few`. Models, tests and proofs lower it.
    capacity: usize,
    queues: Queues<M>,
    /// The queues to visit, each with the number of its pass.
    due: BinaryHeap<Reverse<(usize, Origin)>>,
    sleeping: Sleeping,
    /// The number of calls of `remove` since `wake_all`. Each can leave stale entries in `due` and `sleeping`.
    removals: usize,
}

/// The blocked queues.
#[derive(Clone, Default)]
struct Sleeping {
    by_cause: BTreeSet<(MessageId, Origin)>,
    /// Those that cannot name a cause, such as the messages of earlier releases. Every delivery wakes them.
    others: BTreeSet<Origin>,
}

provable!(
    mod causal_waiting {
        /// The outcome of a visit to the first message of a queue.
        enum Visit {
            Delivered,
            /// A snapshot has included the message while it waited.
            Obsolete,
            /// The message awaits this cause, or one that it cannot name.
            Blocked(Option<MessageId>),
        }

        /// Adds a message to the history if it is ready.
        #[inline(always)]
        fn visit<M: Queued>(
            message: &mut M,
            history: &mut History,
            apply: &mut impl FnMut(&M, &Past, &History),
        ) -> Visit {
            if history.contains(message.id()) {
                return Visit::Obsolete;
            }
            if let Some(cause) = message.awaited(history) {
                return Visit::Blocked(Some(cause));
            }
            let Some(past) = message.satisfied_past(history) else {
                return Visit::Blocked(None);
            };
            apply(message, &past, history);
            history.append(message.id(), &past);
            Visit::Delivered
        }

        impl<M: Queued> Waiting<M> {
            /// Queues a message, unless it is delivered or queued already. Returns whether it is new.
            #[inline]
            pub(super) fn insert(&mut self, message: M, history: &History) -> bool {
                let id = message.id();
                if history.contains(id) {
                    return false;
                }
                if self.queues.len() == 0 {
                    let Err(place) = self.place(id) else {
                        return false;
                    };
                    if self.few.len() < self.capacity {
                        self.few.insert(place, message);
                        return true;
                    }
                    for message in mem::take(&mut self.few) {
                        self.queues.insert(message.id(), message);
                    }
                    self.wake_all();
                }
                self.enqueue(message, history)
            }

            /// Searches `few`, with the result of a binary search.
            #[inline]
            fn place(&self, id: MessageId) -> Result<usize, usize> {
                let key = |id: MessageId| (id.origin(), id.seq);
                match self.few.iter().rposition(|it| key(it.id()) <= key(id)) {
                    Some(place) if self.few[place].id() == id => Ok(place),
                    Some(place) => Err(place + 1),
                    None => Err(0),
                }
            }

            fn enqueue(&mut self, message: M, history: &History) -> bool {
                let id = message.id();
                if !self.queues.insert(id, message) {
                    return false;
                }
                if let Some(mut first) = self.queues.first(id.origin())
                    && first.get_mut().id() == id
                {
                    match first.get_mut().awaited(history) {
                        None => self.due.push(Reverse((0, id.origin()))),
                        cause => self.sleeping.insert(cause, id.origin()),
                    }
                }
                true
            }

            /// Must follow the addition of a message to the history, unless [`Self::settle`] added it.
            #[inline]
            pub(super) fn wake(&mut self, delivered: MessageId) {
                if self.queues.first(delivered.origin()).is_some() {
                    self.due.push(Reverse((0, delivered.origin())));
                }
                let wake = |origin| self.due.push(Reverse((0, origin)));
                self.sleeping.release(delivered, wake);
            }

            /// Like [`Self::wake`], for any number of messages.
            pub(super) fn wake_all(&mut self) {
                self.sleeping = Sleeping::default();
                self.removals = 0;
                self.due.clear();
                for origin in self.queues.origins() {
                    self.due.push(Reverse((0, origin)));
                }
            }

            /// Delivers every message whose causes are delivered, in causal order.
            ///
            /// `apply` sees each message with its direct causes, before the history has it. `deliver` then takes it.
            #[inline]
            pub(super) fn settle(
                &mut self,
                history: &mut History,
                mut apply: impl FnMut(&M, &Past, &History),
                mut deliver: impl FnMut(M),
            ) {
                self.scan(history, &mut apply, &mut deliver);
                while let Some(Reverse((pass, origin))) = self.due.pop() {
                    while let Some(mut first) = self.queues.first(origin) {
                        match visit(first.get_mut(), history, &mut apply) {
                            Visit::Delivered => {
                                let message = first.remove();
                                self.sleeping.release(message.id(), |woken| {
                                    // A queue that this pass has left behind is visited in the next one.
                                    let pass = if woken < origin { pass + 1 } else { pass };
                                    self.due.push(Reverse((pass, woken)));
                                });
                                deliver(message);
                            }
                            Visit::Obsolete => _ = first.remove(),
                            Visit::Blocked(cause) => {
                                self.sleeping.insert(cause, origin);
                                break;
                            }
                        }
                    }
                }
            }

            /// Delivers the ready messages of `few`.
            #[inline]
            fn scan(
                &mut self,
                history: &mut History,
                apply: &mut impl FnMut(&M, &Past, &History),
                deliver: &mut impl FnMut(M),
            ) {
                // A delivery can unblock a queue that this pass has already visited.
                let mut needs_pass = true;
                while needs_pass {
                    needs_pass = false;
                    let mut place: usize = 0;
                    let mut blocked: Option<Origin> = None;
                    while let Some(message) = self.few.get_mut(place) {
                        let origin = message.id().origin();
                        if blocked == Some(origin) {
                            place += 1;
                            continue;
                        }
                        match visit(message, history, apply) {
                            Visit::Delivered => {
                                deliver(self.few.remove(place));
                                needs_pass |= place > 0;
                            }
                            Visit::Obsolete => _ = self.few.remove(place),
                            Visit::Blocked(_) => blocked = Some(origin),
                        }
                    }
                }
            }
        }

        impl Sleeping {
            /// Records that the queue of `origin` awaits `cause`, or any delivery if that is `None`.
            #[inline]
            fn insert(&mut self, cause: Option<MessageId>, origin: Origin) {
                match cause {
                    // A queue is visited after each delivery of its own incarnation anyway.
                    Some(cause) if cause.origin() == origin => {}
                    Some(cause) => _ = self.by_cause.insert((cause, origin)),
                    None => _ = self.others.insert(origin),
                }
            }
        }
    }
);

impl<M: Queued> Waiting<M> {
    pub(super) fn new() -> Self {
        Self {
            few: Vec::new(),
            capacity: LIST_CAPACITY,
            queues: Queues::new(),
            due: BinaryHeap::new(),
            sleeping: Sleeping::default(),
            removals: 0,
        }
    }

    /// Replaces [`LIST_CAPACITY`]. A longer list moves to the queues with the next new message.
    pub(super) const fn set_capacity(&mut self, capacity: usize) {
        self.capacity = capacity;
    }

    pub(super) const fn len(&self) -> usize {
        self.few.len() + self.queues.len()
    }

    pub(super) fn contains(&self, id: MessageId) -> bool {
        self.place(id).is_ok() || self.queues.contains(id)
    }

    /// Returns the messages by member, incarnation and sequence number.
    pub(super) fn iter(&self) -> impl Iterator<Item = &M> {
        self.few.iter().chain(self.queues.iter())
    }

    /// Takes a message out. Amortized O(log n).
    pub(super) fn remove(&mut self, id: MessageId) -> Option<M> {
        if let Ok(place) = self.place(id) {
            return Some(self.few.remove(place));
        }
        let message = self.queues.remove(id)?;
        // The queue may have a new first message.
        self.due.push(Reverse((0, id.origin())));
        self.removals += 1;
        if self.removals > self.len() {
            self.wake_all();
        }
        Some(message)
    }

    pub(super) fn retain(&mut self, mut keep: impl FnMut(&M) -> bool) {
        self.few.retain(&mut keep);
        // Wake first, so that no queue oversleeps if `keep` panics.
        self.wake_all();
        self.queues.retain(keep);
    }

    /// Returns the form in which the messages are displayed and serialized. Saved counterexamples identify a state by it.
    fn by_origin(&self) -> SortedMap<Origin, BTreeMap<u64, &M>> {
        let mut queues = SortedMap::<_, BTreeMap<_, _>>::new();
        for message in self.iter() {
            let id = message.id();
            queues.or_default(id.origin()).insert(id.seq, message);
        }
        queues
    }
}

impl Sleeping {
    /// Removes the queues that await `delivered`, and passes them to `wake`.
    #[inline]
    fn release(&mut self, delivered: MessageId, mut wake: impl FnMut(Origin)) {
        if !self.by_cause.is_empty() {
            let range = (delivered, (Node(0), 0))..=(delivered, (Node(u16::MAX), u64::MAX));
            let woken = self.by_cause.extract_if(range, |_| true);
            woken.for_each(|(_, origin)| wake(origin));
        }
        while let Some(origin) = self.others.pop_first() {
            wake(origin);
        }
    }
}

impl<M: Queued + PartialEq> PartialEq for Waiting<M> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && (self.len() == 0 || self.iter().eq(other.iter()))
    }
}

impl<M: Queued + Eq> Eq for Waiting<M> {}

impl<M: Queued + Hash> Hash for Waiting<M> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        self.iter().for_each(|message| message.hash(state));
    }
}

impl<M: Queued + fmt::Debug> fmt::Debug for Waiting<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.by_origin().fmt(f)
    }
}

impl<M: Queued + Serialize> Serialize for Waiting<M> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.by_origin().serialize(serializer)
    }
}

#[cfg(test)]
mod tests;
