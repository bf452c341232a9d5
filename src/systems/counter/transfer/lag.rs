//! The rule by which a receiver finds that a link is slow (CTR-44).

use std::time::Duration;

use super::message::Message;

/// A link is the bottleneck only if the receiver waits this many times longer than it works. Otherwise the nodes are
/// busy, and relayed copies would only add to their load.
const WAIT_PER_WORK: u32 = 4;

/// The time for which one incoming connection has kept its receiver waiting since the sender last emptied its queue.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub struct Lag {
    heartbeat: Duration,
    waited: Duration,
    /// The part of the next wait in which the sender may have had nothing to send.
    excused: Duration,
    /// Whether the sender has reported a depth. Until then it is no source, and its first pass may take any time.
    has_caught_up: bool,
}

impl Lag {
    /// Returns the lag of a new connection, on which an idle sender is silent for at most `heartbeat`.
    pub fn new(heartbeat: Duration) -> Self {
        Self {
            heartbeat,
            waited: Duration::ZERO,
            excused: heartbeat,
            has_caught_up: false,
        }
    }

    /// Returns whether the receiver should [bypass](super::Replica::bypass) the link.
    pub fn is_excessive(&self) -> bool {
        self.has_caught_up && self.waited > self.heartbeat
    }

    /// Records a wait that ended with some bytes of a message.
    pub fn note_wait(&mut self, time: Duration) {
        self.waited += time.saturating_sub(std::mem::take(&mut self.excused));
    }

    /// Records the time that the receiver took to handle a message.
    pub fn note_work(&mut self, time: Duration) {
        self.waited = self.waited.saturating_sub(WAIT_PER_WORK * time);
    }

    /// Records a whole message, or `None` for a heartbeat.
    pub fn note_message(&mut self, message: Option<&Message>) {
        self.excused = self.heartbeat;
        match message {
            Some(Message::Compare(_)) => {}
            Some(Message::Merge { depth: None, .. }) => self.excused = Duration::ZERO,
            Some(Message::Merge { .. }) | None => {
                self.has_caught_up |= message.is_some();
                self.waited = Duration::ZERO;
            }
        }
    }
}
