//! The metrics of a pullsync node.

use crate::adapters::pullsync::{Intervals, Peer, Requests, Traffic};
use crate::commands::nodes::metrics::Metric;
use crate::systems::pullsync::IntervalSet;

/// Returns the node's metrics, or none once it has stopped.
pub(super) fn gather(requests: &Requests) -> Vec<Metric> {
    let Ok(status) = requests.status() else {
        return Vec::new();
    };
    let Traffic { sent, received } = requests.traffic();
    let exchanges = &status.exchanges;
    let peers = &status.peers;
    let workers = |of: fn(&Peer) -> usize| peers.iter().map(of).sum::<usize>() as u64;
    vec![
        Metric::one(
            "concord_pullsync_chunks",
            "Chunks that are held.",
            status.chunks,
        ),
        Metric::one(
            "concord_pullsync_indexed_chunks",
            "Chunks that peers are offered.",
            status.indexed,
        ),
        Metric::each(
            "concord_pullsync_exchanges_total",
            "Exchanges that this node began, by outcome.",
            "outcome",
            [
                ("sealed", exchanges.sealed),
                ("failed", exchanges.failed),
                ("stopped", exchanges.stopped),
                ("postponed", exchanges.postponed),
            ],
        ),
        Metric::each(
            "concord_pullsync_deliveries_total",
            "Chunks that came from peers.",
            "outcome",
            [
                ("stored", exchanges.stored),
                ("rejected", exchanges.rejected),
            ],
        ),
        Metric::each(
            "concord_pullsync_messages_total",
            "Messages of exchanges, by kind and direction.",
            "message",
            [
                ("offer_sent", sent.offers),
                ("want_sent", sent.wants),
                ("delivery_sent", sent.deliveries),
                ("offer_received", received.offers),
                ("want_received", received.wants),
                ("delivery_received", received.deliveries),
            ],
        ),
        Metric::each(
            "concord_pullsync_peer_lag_chunks",
            "Chunks that a peer reported when it was last connected, and that are not yet synced.",
            "peer",
            peers.iter().map(|peer| {
                let lag = lag(peer, status.depth, &status.intervals);
                (format!("{:?}", peer.overlay), lag)
            }),
        ),
        Metric::one(
            "concord_pullsync_handlers",
            "Exchanges of peers that are served now.",
            status.handlers as u64,
        ),
        Metric::each(
            "concord_pullsync_workers",
            "Workers for bins of peers.",
            "state",
            [
                ("running", workers(|peer| peer.running)),
                ("finished", workers(|peer| peer.finished)),
                ("failed", workers(|peer| peer.failed)),
            ],
        ),
    ]
}

/// Returns the number of a peer's chunks that are not yet synced: the ids up to its cursors that `sets` lacks, in the
/// bins that this node pulls.
fn lag(peer: &Peer, depth: u8, sets: &[Intervals]) -> u64 {
    let cursors = peer.cursors.iter().flatten().zip(0..);
    let pulled = cursors.filter(|(_, bin)| *bin >= depth);
    let missing = pulled.map(|(cursor, bin)| {
        let mut sets = sets.iter();
        let set = sets.find(|set| set.peer == peer.overlay && set.bin == bin);
        let set = set.and_then(|found| IntervalSet::decode(found.set.as_bytes()).ok());
        let ranges = set.iter().flat_map(IntervalSet::ranges);
        let dealt_with = ranges.map(|(from, to)| (1 + to.min(*cursor)).saturating_sub(from.max(1)));
        cursor.saturating_sub(dealt_with.sum())
    });
    missing.sum()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::systems::pullsync::Address;

    #[test]
    fn peer_lag_counts_ids_missing_from_the_interval_sets() {
        let overlay = Address([7; 32]);
        let peer = Peer {
            overlay,
            cursors: Some(vec![9, 5, 4, 3]),
            not_pulled: Some(0),
            running: 0,
            finished: 0,
            failed: 0,
        };
        let mut set = IntervalSet::new(0);
        set.add(1, 2).expect("a range");
        set.add(4, 7).expect("a range");
        let set = Intervals {
            peer: overlay,
            bin: 1,
            set: set.encode(),
        };
        assert_eq!(lag(&peer, 0, &[]), 21);
        assert_eq!(lag(&peer, 3, &[]), 3);
        assert_eq!(lag(&peer, 0, &[set]), 17);
    }
}
