//! Keeps a node from fetching the chunks of an offer that another peer is delivering (spec 7.1).
//!
//! At first the exchange fetches only the other chunks, and its worker *postpones* the page: it goes on without sealing
//! it, so a slow peer delays nothing else. If the chunks are still missing when it returns, it *defers* its answer.
//!
//! A deferred exchange has wanted nothing yet, so no exchange waits for it. Each time that its timer fires, it looks
//! at its offer anew. It therefore seals only chunks that it has found in the store, or has fetched itself.

use concord_base::map::SortedSet;
use serde::Serialize;

use super::{Node, Running};
use crate::space::Space;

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

    /// Returns the exchanges that an offer of `peer` must take into account.
    fn rivals(&self, peer: S::Peer) -> impl Iterator<Item = &Running<S>> {
        let exchanges = self.exchanges.values();
        exchanges.filter(move |other| other.peer != peer)
    }

    /// Returns those of `hashes` that the node has wanted from another peer than `peer`, and has not stored yet.
    pub(super) fn in_flight(&self, peer: S::Peer, hashes: &[S::Address]) -> SortedSet<S::Address> {
        let mut in_flight = SortedSet::new();
        let exchanges = self.rivals(peer).map(|other| &other.exchange);
        let mut delivering = exchanges.filter(|other| other.is_delivering()).peekable();
        if delivering.peek().is_none() {
            return in_flight;
        }
        let mut offered = SortedSet::new();
        for address in hashes {
            offered.insert(*address, ());
        }
        for other in delivering {
            let unstored = other.kept().iter().map(|chunk| &chunk.address);
            for address in other.outstanding().iter().chain(unstored) {
                if offered.contains(address) {
                    in_flight.insert(*address, ());
                }
            }
        }
        in_flight
    }

    /// Returns whether an offer of `peer`, of which the node lacks `wanted`, must wait for another timer period.
    pub(super) fn defers(
        &self,
        peer: S::Peer,
        offer: &mut Unanswered<S>,
        wanted: &[S::Address],
    ) -> bool {
        let awaited = self.in_flight(peer, wanted);
        if awaited.is_empty() {
            return false;
        }
        let is_awaited = |address: &S::Address| awaited.contains(address);
        let rivals = self.rivals(peer);
        let outstanding = rivals.flat_map(|other| other.exchange.outstanding());
        let undelivered = outstanding.filter(|address| is_awaited(address)).count();
        if undelivered < offer.fewest_undelivered {
            offer.fewest_undelivered = undelivered;
            // The offers that wait for a stalled peer time out one after the other, so that only the first one fetches.
            let deferred = self
                .rivals(peer)
                .filter_map(|other| other.deferred.as_ref());
            let ahead = deferred.filter(|other| other.hashes.iter().any(is_awaited));
            offer.periods_left = TIMEOUT_PERIODS * (1 + ahead.count());
        } else {
            offer.periods_left -= 1;
        }
        offer.periods_left > 0
    }
}
