//! Loads the results of an inbox that an earlier release saved.

use concord_broadcast::Receipt::{self, DroppedOldest, Queued, Rejected};
use concord_broadcast::call::Reason;
use concord_broadcast::{Counts, Dequeued, Stop};

#[test]
fn values_of_0_2_0_load() {
    let (taken, counts, receipts, stops): (Dequeued<String>, Counts, [Receipt; 3], [Stop; 3]) =
        common::formats::load_saved("broadcast");
    assert_eq!((&*taken.message, taken.missed), ("grün/☃", (1 << 60) + 1));
    assert_eq!((counts.received, counts.dropped), (u64::MAX, 1));
    assert_eq!(receipts, [Queued, DroppedOldest, Rejected]);
    let [cancelled, expired] = [Reason::Cancelled, Reason::Expired].map(Stop::Caller);
    assert_eq!(stops, [cancelled, expired, Stop::Ended]);
}
