//! A sequential drop-oldest queue, which follows the outputs of the broadcaster and rejects those that it cannot give.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};
use std::mem;

use concord_broadcast::{Counts, Dequeued};
use concord_model_harness::shared::Shared;
use concord_model_harness::world::{Violation, require};

use super::properties::{ACCOUNTING, MATCHES_QUEUE};

#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Queue {
    pub(super) capacity: usize,
    pub(super) messages: VecDeque<u32>,
    pub(super) counts: Counts,
    /// The number of messages that were dropped, or lost before a dropped one, since one was last taken.
    pub(super) missed: u64,
    /// The number of messages that the transport lost just before each queued one.
    pub(super) lost_before: VecDeque<u64>,
    /// The number of messages that the transport has lost since the last append.
    pub(super) lost: u64,
    pub(super) taken: Shared<Vec<u32>>,
}

// The taken messages grow with a walk, and the other fields tell its states apart.
impl Hash for Queue {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.capacity, &self.messages, self.counts, self.missed).hash(hasher);
        (&self.lost_before, self.lost).hash(hasher);
    }
}

impl Queue {
    pub(super) fn append(&mut self, message: u32) -> Result<(), Violation> {
        require!(
            MATCHES_QUEUE,
            self.messages.len() < self.capacity,
            "message {message} is appended to a full queue"
        );
        self.messages.push_back(message);
        self.lost_before.push_back(mem::take(&mut self.lost));
        Ok(())
    }

    pub(super) fn drop_oldest(&mut self, dropped: u32) -> Result<(), Violation> {
        require!(
            MATCHES_QUEUE,
            self.messages.len() == self.capacity,
            "message {dropped} was dropped while the queue held only {} of {} messages, but only a full queue may drop one",
            self.messages.len(),
            self.capacity
        );
        self.missed += 1;
        self.counts.dropped += 1;
        self.remove(dropped, "dropped")
    }

    pub(super) fn take(
        &mut self,
        Dequeued { message, missed }: Dequeued<u32>,
    ) -> Result<(), Violation> {
        self.remove(message, "taken")?;
        self.taken.push(message);
        let expected = mem::take(&mut self.missed);
        require!(
            ACCOUNTING,
            missed == expected,
            "Next reports {missed} missed messages instead of {expected}"
        );
        self.counts.returned += 1;
        Ok(())
    }

    fn remove(&mut self, message: u32, verb: &str) -> Result<(), Violation> {
        require!(
            MATCHES_QUEUE,
            self.messages.front() == Some(&message),
            "message {message} is {verb}, but is not the oldest of {:?}",
            self.messages
        );
        self.messages.pop_front();
        self.missed += self.lost_before.pop_front().unwrap_or(0);
        Ok(())
    }
}
