//! The reading of the broadcaster.

use std::fmt::{self, Display};

use concord_broadcast::Counts;
use concord_model_harness::view::{Reader, Tally};
use concord_model_harness::violation::joined;

use crate::QUEUE;

/// The broadcaster, which is the only node of its view. Each message is a distinct number. A record of its size is
/// one waiting message, and it refuses the messages that arrive after its cancellation.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
#[non_exhaustive]
pub struct Broadcast {
    /// The maximum number of waiting messages.
    pub capacity: u64,
    /// The messages in the queue, oldest first.
    pub waiting: Vec<u32>,
    /// The messages that consumers have taken, in that order.
    pub delivered: Vec<u32>,
    /// The number of messages that were dropped to make room.
    pub dropped: u64,
}

/// Records the broadcaster, given the counts of its channel.
pub(crate) fn record(nodes: &mut Reader<'_, Broadcast>, reading: Broadcast, counts: Counts) {
    let size = reading.waiting.len();
    let queued = counts.returned + counts.dropped + size as u64;
    *nodes.node(0, Some(0)) = reading;
    nodes.set_name(QUEUE);
    nodes.set_size(0, size);
    let tally = Tally {
        acknowledged: queued as u32,
        refused: counts.rejected as u32,
        sent: 0,
    };
    nodes.set_tally(0, tally);
}

impl Display for Broadcast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "waiting [{}], taken [{}], dropped {}",
            joined(&self.waiting, ", "),
            joined(&self.delivered, ", "),
            self.dropped
        )
    }
}
