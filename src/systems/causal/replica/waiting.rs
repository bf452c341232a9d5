//! The queue of messages that wait for their causes.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::fmt;

use concord_base::map::SortedMap;
use concord_base::provable;
use serde::Serialize;

use super::history::{History, MessageId, Origin, Past};

/// A message that can wait for its causes.
pub(super) trait Queued {
    fn id(&self) -> MessageId;

    /// Records that the message has to wait.
    fn start_waiting(&mut self);

    /// Returns whether the message has had to wait before, and one of its listed causes is still undelivered.
    fn still_waits(&mut self, history: &History) -> bool;

    /// Returns the message's direct causes if it can be delivered after `history`, and otherwise `None`.
    fn satisfied_past(&self, history: &History) -> Option<Cow<'_, Past>>;
}

/// The undelivered messages of each incarnation, by sequence number. Only the first of each can be next.
#[derive(Clone, PartialEq, Eq, Hash, Serialize)]
#[serde(transparent)]
pub(super) struct Waiting<M> {
    queues: SortedMap<Origin, BTreeMap<u64, M>>,
}

provable!(
    mod causal_waiting {
        impl<M: Queued> Waiting<M> {
            /// Queues a message, unless it is delivered or queued already. Returns whether it is new.
            pub(super) fn insert(&mut self, message: M, history: &History) -> bool {
                let id = message.id();
                if history.contains(id) {
                    return false;
                }
                let queue = self.queues.or_default(id.origin());
                let before = queue.len();
                queue.entry(id.seq).or_insert(message);
                queue.len() > before
            }

            /// Delivers every message whose causes are delivered, in causal order.
            ///
            /// `apply` sees each message with its direct causes, before the history has it. `deliver` then takes it.
            pub(super) fn settle(
                &mut self,
                history: &mut History,
                mut apply: impl FnMut(&M, &Past, &History),
                mut deliver: impl FnMut(M),
            ) {
                // A delivery can unblock a queue that this pass has already visited.
                loop {
                    let mut has_delivered = false;
                    self.queues.retain(|_, queue| {
                        while let Some(mut entry) = queue.first_entry() {
                            let message = entry.get_mut();
                            // A snapshot may have included the message while it waited.
                            if history.contains(message.id()) {
                                entry.remove();
                                continue;
                            }
                            // Every pass visits every queue, so a full check of each would take quadratic time.
                            if message.still_waits(history) {
                                return true;
                            }
                            let Some(past) = message.satisfied_past(history) else {
                                message.start_waiting();
                                return true;
                            };
                            apply(message, &past, history);
                            history.append(message.id(), &past);
                            deliver(entry.remove());
                            has_delivered = true;
                        }
                        false
                    });
                    if !has_delivered {
                        return;
                    }
                }
            }
        }
    }
);

impl<M> Waiting<M> {
    pub(super) const fn new() -> Self {
        Self {
            queues: SortedMap::new(),
        }
    }

    /// Returns the number of messages. O(incarnations).
    pub(super) fn len(&self) -> usize {
        self.queues.values().map(BTreeMap::len).sum()
    }

    pub(super) fn contains(&self, id: MessageId) -> bool {
        let queue = self.queues.get(&id.origin());
        queue.is_some_and(|queue| queue.contains_key(&id.seq))
    }

    /// Returns the messages by member, incarnation and sequence number.
    pub(super) fn iter(&self) -> impl Iterator<Item = &M> {
        self.queues.values().flat_map(BTreeMap::values)
    }
}

// Shows only the map, because saved counterexamples identify a state by its JSON or its `Debug` text.
impl<M: fmt::Debug> fmt::Debug for Waiting<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.queues.fmt(f)
    }
}
