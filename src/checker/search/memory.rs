//! Chooses default memory limits and watches the process's memory use.

use std::path::Path;
use std::time::{Duration, Instant};

use super::cgroup;
use super::limits::{Limits, Stop};

/// The minimum time between two measurements of memory use. One takes a few microseconds.
const LOOK_EVERY: Duration = Duration::from_millis(2);

impl Limits {
    /// Returns a default for [`Limits::memory`]: `preferred` bytes, or three quarters of the process's cgroup
    /// memory limit if that is less.
    #[must_use]
    pub fn default_memory(preferred: usize) -> usize {
        capped(preferred, cgroup::memory_limit(Path::new("/")))
    }
}

/// Caps a memory limit at three quarters of the cgroup's, which is also charged for dirty file pages and other
/// processes.
fn capped(preferred: usize, cgroup_limit: Option<u64>) -> usize {
    let usable = cgroup_limit.and_then(|limit| usize::try_from(limit / 4 * 3).ok());
    usable.map_or(preferred, |usable| usable.min(preferred))
}

/// Watches the memory of the process.
pub struct Memory {
    most: Option<usize>,
    looked: Option<Instant>,
    /// The process's memory use at the last measurement.
    bytes: usize,
    /// The largest recent increase between two measurements.
    growth: usize,
    reserve: Reserve,
    /// The highest measured memory use, in bytes.
    pub peak_bytes: usize,
}

/// The part of the memory limit that is set aside for a fallback search.
#[derive(PartialEq)]
enum Reserve {
    Released,
    Held,
    /// Held, and the search has exceeded the rest of the limit.
    Needed,
}

impl Memory {
    pub(crate) fn limited(most: Option<usize>) -> Self {
        Memory {
            most,
            looked: None,
            bytes: 0,
            growth: 0,
            reserve: Reserve::Released,
            peak_bytes: 0,
        }
    }

    pub(crate) fn is_limited(&self) -> bool {
        self.most.is_some()
    }

    /// Returns whether the search has used at least half of its memory limit.
    pub fn is_half_spent(&self) -> bool {
        self.most.is_some_and(|most| self.bytes >= most / 2)
    }

    /// Reserves an eighth of the memory limit until [`Memory::release_reserve`].
    pub fn hold_reserve(&mut self) {
        self.reserve = Reserve::Held;
    }

    /// Releases the reserved part of the memory limit, and returns whether the search had exceeded the rest.
    pub fn release_reserve(&mut self) -> bool {
        self.growth = 0;
        std::mem::replace(&mut self.reserve, Reserve::Released) == Reserve::Needed
    }

    /// Returns whether the process exceeds its memory limit now. For searches that spill, whose tables stop growing.
    pub fn is_exceeded(&mut self) -> bool {
        let bytes = self.look();
        self.exceeds(bytes)
    }

    fn exceeds(&mut self, bytes: usize) -> bool {
        let has_reserve = self.reserve != Reserve::Released;
        let reserve = |max| if has_reserve { max / 8 } else { 0 };
        let exceeds = self.most.is_some_and(|max| bytes > max - reserve(max));
        if exceeds && has_reserve {
            self.reserve = Reserve::Needed;
        }
        exceeds
    }

    /// Measures the process's resident memory in bytes.
    pub fn look(&mut self) -> usize {
        let bytes = memory_stats::memory_stats().map_or(0, |stats| stats.physical_mem);
        self.peak_bytes = self.peak_bytes.max(bytes);
        bytes
    }

    /// Returns [`Stop::Memory`] if the process is about to exceed its limit, according to the operating system.
    pub fn stop(&mut self) -> Option<Stop> {
        if self
            .looked
            .is_some_and(|looked| looked.elapsed() < LOOK_EVERY)
        {
            return None;
        }
        self.stop_before(0)
    }

    /// Returns [`Stop::Memory`] if allocating `more` bytes would exceed the limit.
    pub fn stop_before(&mut self, more: usize) -> Option<Stop> {
        let bytes = self.look();
        if self.looked.replace(Instant::now()).is_some() {
            let added = bytes.saturating_sub(self.bytes);
            self.growth = added.max(self.growth - self.growth / 16);
        }
        self.bytes = bytes;
        // A table that doubles adds twice what it added before.
        let next = bytes.saturating_add(2 * self.growth).saturating_add(more);
        self.exceeds(next).then_some(Stop::Memory)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cgroup_limit_only_lowers_the_default() {
        let limits = [None, Some(u64::MAX), Some(1000), Some(400)];
        assert_eq!(
            limits.map(|limit| capped(1000, limit)),
            [1000, 1000, 750, 300]
        );
    }
}
