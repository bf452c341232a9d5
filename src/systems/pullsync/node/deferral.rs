//! Defers the answer to an offer while another peer is delivering some of its chunks (spec 7.1).
//!
//! A deferred exchange has wanted nothing yet, so no exchange waits for it. Each time that its timer fires, it looks
//! at its offer anew. It therefore seals only chunks that it has found in the store, or has fetched itself.

use concord_base::map::SortedSet;
use serde::Serialize;

use super::Node;
use crate::space::Space;
use crate::strategy::Overlap;

/// The number of timer periods without progress after which an exchange fetches the awaited chunks itself.
const TIMEOUT_PERIODS: usize = 4;

/// An offer that has not been answered.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Unanswered<S: Space> {
    pub(super) topmost: u64,
    pub(super) hashes: Vec<S::Address>,
    pub(super) fingerprints: Vec<u64>,
    /// The lowest number of undelivered chunks so far. It only falls, which bounds the wait.
    fewest_undelivered: usize,
    periods_left: usize,
}

impl<S: Space> Unanswered<S> {
    pub(super) const fn new(topmost: u64, hashes: Vec<S::Address>, fingerprints: Vec<u64>) -> Self {
        Self {
            topmost,
            hashes,
            fingerprints,
            fewest_undelivered: usize::MAX,
            periods_left: 0,
        }
    }
}

impl<S: Space> Node<S> {
    /// Returns whether the exchange on a stream waits for other peers. Its own peer is then not late.
    pub fn is_deferred(&self, stream: &S::Stream) -> bool {
        let running = self.exchanges.get(stream);
        running.is_some_and(|running| running.deferred.is_some())
    }

    /// Returns whether an offer of `peer`, of which the node lacks `wanted`, must wait for another timer period.
    pub(super) fn defers(
        &self,
        peer: S::Peer,
        offer: &mut Unanswered<S>,
        wanted: &[S::Address],
    ) -> bool {
        let others = || self.exchanges.values().filter(|other| other.peer != peer);
        if self.how().overlap == Overlap::Fetched
            || !others().any(|other| other.exchange.is_delivering())
        {
            return false;
        }
        let mut lacking = SortedSet::new();
        for address in wanted {
            lacking.insert(*address, ());
        }
        let is_wanted = |address: &S::Address| lacking.contains(address);
        let outstanding = others().flat_map(|other| other.exchange.outstanding());
        let undelivered = outstanding.filter(|address| is_wanted(address)).count();
        let mut unstored = others().flat_map(|other| other.exchange.kept());
        if undelivered == 0 && !unstored.any(|chunk| is_wanted(&chunk.address)) {
            return false;
        }
        if undelivered < offer.fewest_undelivered {
            offer.fewest_undelivered = undelivered;
            // The offers that wait for a stalled peer time out one after the other, so that only the first one fetches.
            let deferred = others().filter_map(|other| other.deferred.as_ref());
            let ahead = deferred.filter(|other| other.hashes.iter().any(is_wanted));
            offer.periods_left = TIMEOUT_PERIODS * (1 + ahead.count());
        } else {
            offer.periods_left -= 1;
        }
        offer.periods_left > 0
    }
}
