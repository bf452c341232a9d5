//! A sequential drop-oldest queue, which follows the outputs of the broadcaster and rejects those that it cannot give.

use std::collections::VecDeque;
use std::hash::{Hash, Hasher};

use concord_systems::broadcast::Counts;
use concord_systems::broadcast::call::Taken;

use super::properties::{ACCOUNTING, MATCHES_QUEUE};
use crate::sampled::{Violation, require};
use crate::shared::Shared;

#[derive(Clone, Default, PartialEq, Eq)]
pub(super) struct Queue {
    pub(super) capacity: usize,
    pub(super) messages: VecDeque<u32>,
    pub(super) counts: Counts,
    /// The number of messages dropped since one was last taken.
    pub(super) missed: u64,
    pub(super) taken: Shared<Vec<u32>>,
}

// The taken messages grow with a walk, and the other fields tell its states apart.
impl Hash for Queue {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (self.capacity, &self.messages, self.counts, self.missed).hash(hasher);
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
        Ok(())
    }

    pub(super) fn drop_oldest(&mut self, dropped: Option<u32>) -> Result<(), Violation> {
        require!(
            MATCHES_QUEUE,
            self.messages.len() == self.capacity,
            "a message is dropped although the queue has room"
        );
        self.missed += 1;
        self.counts.dropped += 1;
        self.remove(dropped, "dropped")
    }

    pub(super) fn take(&mut self, Taken { message, missed }: Taken<u32>) -> Result<(), Violation> {
        self.remove(message, "returned")?;
        self.taken.extend(message);
        let expected = std::mem::take(&mut self.missed);
        require!(
            ACCOUNTING,
            missed == expected,
            "Next reports {missed} dropped messages instead of {expected}"
        );
        self.counts.returned += 1;
        Ok(())
    }

    fn remove(&mut self, message: Option<u32>, verb: &str) -> Result<(), Violation> {
        let message = message
            .ok_or_else(|| Violation::new(&MATCHES_QUEUE, format_args!("no message is {verb}")))?;
        require!(
            MATCHES_QUEUE,
            self.messages.front() == Some(&message),
            "message {message} is {verb}, but is not the oldest of {:?}",
            self.messages
        );
        self.messages.pop_front();
        Ok(())
    }
}
