//! The metrics of a counter node.

use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering::Relaxed};
use std::time::Instant;

use prometheus::Histogram;

use super::requests::OPERATIONS;
use crate::adapters::counter::Node;
use crate::commands::nodes::metrics::{Metric, times};

/// The number of answered requests per operation, and the latency of write requests.
#[derive(Clone)]
pub(super) struct RequestMetrics {
    counts: Arc<[AtomicU64; OPERATIONS.len()]>,
    durable: Histogram,
}

impl RequestMetrics {
    pub(super) fn new() -> Self {
        Self {
            counts: Arc::default(),
            durable: times(
                "concord_counter_durable_seconds",
                "Latency of write requests.",
            ),
        }
    }

    /// Records requests that are answered now, each by the index of its operation and its start time.
    pub(super) fn note(&self, requests: &[(usize, Instant)]) {
        let now = Instant::now();
        let durable = self.durable.local();
        // The requests of a round over --resp have one start time.
        for equal in requests.chunk_by(|one, other| one == other) {
            let (index, begun) = equal[0];
            self.counts[index].fetch_add(equal.len() as u64, Relaxed);
            if !matches!(OPERATIONS[index].0, "read" | "tweet_stats" | "status") {
                let seconds = (now - begun).as_secs_f64();
                equal.iter().for_each(|_| durable.observe(seconds));
            }
        }
    }
}

pub(super) fn gather(
    node: &Node,
    answered: &RequestMetrics,
) -> impl Fn() -> Vec<Metric> + Send + 'static {
    let counter = Arc::clone(node.counter());
    let peers: Vec<String> = node.peers().map(str::to_owned).collect();
    let (traffic, answered) = (Arc::clone(node.traffic()), answered.clone());
    move || {
        let counts = OPERATIONS
            .into_iter()
            .map(|(op, _)| op)
            .zip(&*answered.counts);
        let status = counter.status();
        let connected = peers
            .iter()
            .map(|name| (name.as_str(), status.peers.contains(name).into()));
        vec![
            Metric::each(
                "concord_counter_requests_total",
                "Requests that were answered.",
                "operation",
                counts.map(|(op, count)| (op, count.load(Relaxed))),
            ),
            Metric::Times(answered.durable.clone()),
            Metric::one(
                "concord_counter_incomplete",
                "1 until the node has caught up with its peers.",
                (!status.is_complete).into(),
            ),
            Metric::each(
                "concord_counter_entries_total",
                "Sub-counters that were sent or received by state transfer.",
                "outcome",
                [
                    ("sent", traffic.entries_sent()),
                    ("received", traffic.entries_received()),
                ],
            ),
            Metric::one(
                "concord_counter_peer_version_bytes",
                "The part of the cache that holds the versions of the peers' sub-counters.",
                counter.peer_version_bytes() as u64,
            ),
            Metric::each(
                "concord_counter_announcements_total",
                "Commits and merges that changed a sub-counter (sent), and messages with entries or digests (heard).",
                "outcome",
                [("sent", traffic.announced()), ("heard", traffic.heard())],
            ),
            Metric::each(
                "concord_counter_blocks_total",
                "Remote updates that were merged.",
                "outcome",
                [("merged", traffic.merged())],
            ),
            Metric::each(
                "concord_counter_peer_lag_blocks",
                "Entries in the ranges of a peer's latest comparison that differ.",
                "peer",
                traffic.behind(),
            ),
            Metric::each(
                "concord_counter_peer_heard",
                "1 for each peer that this node receives from.",
                "peer",
                connected,
            ),
            Metric::one(
                "concord_counter_listeners",
                "Peers that this node sends to.",
                status.listeners as u64,
            ),
        ]
    }
}
