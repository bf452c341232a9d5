//! The times at which a node publishes its committed counts to its peers (CTR-36).

use std::time::{Duration, Instant};

use concord_counter::transfer::Sweep;

use super::engine::Engine;
use super::failure::CallError;
use super::signals::SLICE_PAUSE;

/// The bounds of the time between two sweeps that publish this process's commits to its peers.
const MIN_PAUSE: Duration = Duration::from_millis(5);
const MAX_PAUSE: Duration = Duration::from_secs(1);

/// The pause after a sweep for each of its entries. It is about ten times their cost, so that replication takes a
/// small share of a busy node's time.
const PAUSE_PER_ENTRY: Duration = Duration::from_micros(15);

/// The schedule of the sweeps for the peers.
pub(super) struct SweepSchedule {
    /// The end of the sweep for the peers, and the pause that it has earned so far.
    for_peers: Option<(Sweep, Duration)>,
    /// The earliest time of the next slice for the peers.
    due: Instant,
}

impl SweepSchedule {
    pub(super) fn new() -> Self {
        Self {
            for_peers: None,
            due: Instant::now(),
        }
    }
}

impl Engine {
    /// Publishes a slice for the peers if one is due. Returns the time at which to call it again, if any.
    pub(super) fn publish_if_due(&mut self) -> Result<Option<Instant>, CallError> {
        if self.staging.cache().unpublished_bytes() == 0 {
            return Ok(None);
        }
        // A congested peer gets some time to catch up, since an overflow of its queue costs a pass.
        let delay = MAX_PAUSE * u32::from(self.replica.is_congested());
        if Instant::now() < self.publication.due + delay {
            return Ok(Some(self.publication.due + delay));
        }
        // A sweep keeps the end that it began with, so that a steady stream of commits cannot prolong it forever.
        let begun = self.publication.for_peers.take();
        let (end, pause) = begun.unwrap_or((self.staging.cache().sweep_end(), Duration::ZERO));
        let entries = u32::try_from(self.publish_slice()?).unwrap_or(u32::MAX);
        let pause = pause + PAUSE_PER_ENTRY * entries;
        if self.staging.cache().has_swept(end) {
            self.publication.due = Instant::now() + pause.clamp(MIN_PAUSE, MAX_PAUSE);
        } else {
            self.publication.due = Instant::now() + SLICE_PAUSE;
            self.publication.for_peers = Some((end, pause));
        }
        Ok(Some(self.publication.due))
    }
}
