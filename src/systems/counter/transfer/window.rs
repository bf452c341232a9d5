//! The size of a sender's messages, which adapts to its link (CTR-43).
//!
//! A message that does not arrive whole is sent again. It must therefore be a small part of the bytes that a connection
//! carries before it breaks or times out.

use super::thresholds::Thresholds;

/// A window grows by this fraction of the bytes sent, which is also the share of them that a break can waste.
const GROWTH_DIVISOR: usize = 8;

/// The size at which a message is full. The default is unlimited.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Window {
    bytes: usize,
    is_narrowed: bool,
}

impl Default for Window {
    fn default() -> Self {
        Self {
            bytes: usize::MAX,
            is_narrowed: false,
        }
    }
}

impl Window {
    pub(super) fn bytes(self) -> usize {
        self.bytes
    }

    /// Returns whether late replies keep the window small.
    pub(super) fn is_slow(self, thresholds: &Thresholds) -> bool {
        self.is_narrowed && self.bytes < thresholds.fast_window
    }

    /// Returns whether a smaller window would not help a lost message of this size, because the message far exceeds the
    /// window, or the window is about to reach its minimum.
    pub(super) fn is_oversized(self, bytes: usize, thresholds: &Thresholds) -> bool {
        let min = thresholds.min_window;
        bytes / 2 > self.bytes || (bytes > min && self.bytes / 2 <= min)
    }

    /// Begins a connection with small messages, as in TCP's slow start.
    pub(super) fn restart(&mut self, thresholds: &Thresholds) {
        self.bytes = self.bytes.min(thresholds.initial_window);
    }

    /// Grows the window if a message has filled it. Smaller messages prove nothing about the link.
    pub(super) fn note_sent(&mut self, bytes: usize) {
        if bytes >= self.bytes {
            self.bytes += self.bytes / GROWTH_DIVISOR;
        }
    }

    pub(super) fn note_lost(&mut self, thresholds: &Thresholds) {
        self.bytes = (self.bytes / 2).max(thresholds.min_window);
    }

    pub(super) fn note_late(&mut self, thresholds: &Thresholds) {
        // If the cause is latency, ever smaller messages would only lower the throughput.
        self.bytes = (self.bytes / 2).max(self.bytes.min(thresholds.initial_window));
        self.is_narrowed = true;
    }
}
