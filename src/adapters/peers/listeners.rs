//! The peers that are subscribed to this node (its listeners), each with its message queue.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Arc, Condvar, Mutex, PoisonError};
use std::time::Duration;

use crate::threads::locked;

pub(super) struct Listeners {
    /// The maximum number of queued messages per listener.
    limit: usize,
    state: Mutex<State>,
    /// Notified when a message is queued or the node stops.
    changed: Condvar,
}

#[derive(Default)]
struct State {
    queues: BTreeMap<u64, Queue>,
    next: u64,
    lost: u64,
    closed: bool,
}

struct Queue {
    topic: String,
    messages: VecDeque<Arc<Vec<u8>>>,
}

/// The result of waiting for a listener's next message.
pub(super) enum Next {
    Message(Arc<Vec<u8>>),
    /// No message arrived before the timeout.
    Silence,
    /// The node is stopping, so no more messages will come.
    End,
}

impl Listeners {
    pub(super) fn new(limit: usize) -> Self {
        Self {
            limit: limit.max(1),
            state: Mutex::default(),
            changed: Condvar::new(),
        }
    }

    /// Registers a subscriber to `topic` until the returned [`Listener`] is dropped.
    pub(super) fn admit(&self, topic: &str) -> Listener<'_> {
        let mut state = locked(&self.state);
        let number = state.next;
        state.next += 1;
        let queue = Queue {
            topic: topic.to_owned(),
            messages: VecDeque::new(),
        };
        state.queues.insert(number, queue);
        Listener {
            listeners: self,
            number,
        }
    }

    pub(super) fn publish(&self, topic: &str, message: &Arc<Vec<u8>>) {
        let mut state = locked(&self.state);
        let mut lost = 0;
        for queue in state
            .queues
            .values_mut()
            .filter(|queue| queue.topic == topic)
        {
            if queue.messages.len() == self.limit {
                queue.messages.pop_front();
                lost += 1;
            }
            queue.messages.push_back(Arc::clone(message));
        }
        state.lost += lost;
        self.changed.notify_all();
    }

    /// Returns the number of listeners, and the number of messages dropped from full queues.
    pub(super) fn counts(&self) -> (usize, u64) {
        let state = locked(&self.state);
        (state.queues.len(), state.lost)
    }

    pub(super) fn has_any(&self, topic: &str) -> bool {
        locked(&self.state)
            .queues
            .values()
            .any(|queue| queue.topic == topic)
    }

    pub(super) fn close(&self) {
        locked(&self.state).closed = true;
        self.changed.notify_all();
    }
}

pub(super) struct Listener<'a> {
    listeners: &'a Listeners,
    number: u64,
}

impl Listener<'_> {
    /// Waits up to `patience` for a message.
    pub(super) fn next(&self, patience: Duration) -> Next {
        let Listeners { state, changed, .. } = self.listeners;
        let message = |state: &mut State| state.queues.get_mut(&self.number)?.messages.pop_front();
        let mut found = None;
        let waited = changed.wait_timeout_while(locked(state), patience, |state| {
            found = message(state);
            found.is_none() && !state.closed
        });
        let (state, _) = waited.unwrap_or_else(PoisonError::into_inner);
        match found {
            Some(message) => Next::Message(message),
            None if state.closed => Next::End,
            None => Next::Silence,
        }
    }
}

impl Drop for Listener<'_> {
    fn drop(&mut self) {
        locked(&self.listeners.state).queues.remove(&self.number);
    }
}
