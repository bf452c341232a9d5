//! What the process has of the machine's memory.

use std::time::{Duration, Instant};

use super::limits::Stop;

/// Least time between two looks. A look takes some microseconds.
const LOOK_EVERY: Duration = Duration::from_millis(2);

/// Watches the memory of the process.
pub(crate) struct Memory {
    most: Option<usize>,
    looked: Option<Instant>,
    /// What the process had at the last look.
    bytes: usize,
    /// Most that was lately added between two looks.
    growth: usize,
    /// Most bytes that were seen.
    pub(crate) peak_bytes: usize,
}

impl Memory {
    pub(crate) fn limited(most: Option<usize>) -> Self {
        Memory {
            most,
            looked: None,
            bytes: 0,
            growth: 0,
            peak_bytes: 0,
        }
    }

    pub(crate) fn is_limited(&self) -> bool {
        self.most.is_some()
    }

    /// What the process has now.
    pub(crate) fn look(&mut self) -> usize {
        let bytes = memory_stats::memory_stats().map_or(0, |stats| stats.physical_mem);
        self.peak_bytes = self.peak_bytes.max(bytes);
        bytes
    }

    /// Whether the process has more than it may, as far as its system tells.
    pub(crate) fn stop(&mut self) -> Option<Stop> {
        if self
            .looked
            .is_some_and(|looked| looked.elapsed() < LOOK_EVERY)
        {
            return None;
        }
        self.stop_before(0)
    }

    /// Whether the process would have more than it may with so many bytes more.
    pub(crate) fn stop_before(&mut self, more: usize) -> Option<Stop> {
        let bytes = self.look();
        if self.looked.replace(Instant::now()).is_some() {
            let added = bytes.saturating_sub(self.bytes);
            self.growth = added.max(self.growth - self.growth / 16);
        }
        self.bytes = bytes;
        // A table that doubles adds twice what it added before.
        let next = bytes.saturating_add(2 * self.growth).saturating_add(more);
        let is_over = self.most.is_some_and(|most| next > most);
        is_over.then_some(Stop::Memory)
    }
}
