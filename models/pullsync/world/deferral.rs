//! The oracle for the wait of a deferred offer (spec 7.1). That the wait ends is left to the goals.

use concord_pullsync::Message;
use concord_pullsync::store::has_offered;

use super::exchange::Outgoing;
use super::space::Names;
use super::store::{Access, Store};
use super::streams::TIMEOUT_PERIODS;

/// An offer whose answer the core has deferred.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Deferred {
    pub(super) offer: Message<Names>,
    fewest_undelivered: usize,
    /// The number of periods that must pass before the offer is answered.
    pub(super) periods_left: usize,
}

impl Deferred {
    pub(super) fn new(offer: Message<Names>) -> Self {
        Deferred {
            offer,
            fewest_undelivered: usize::MAX,
            periods_left: 0,
        }
    }

    fn lists(&self, address: u8) -> bool {
        matches!(&self.offer, Message::Offer { hashes, .. } if hashes.contains(&address))
    }

    /// Follows the offer's arrival or a period of its timer, given the node's exchanges with other peers.
    pub(super) fn follow(&mut self, rivals: &[&Outgoing], store: &Store) {
        let Message::Offer {
            hashes,
            fingerprints,
            ..
        } = &self.offer
        else {
            return;
        };
        let (mut store, mut faults) = (store.clone(), Vec::new());
        let access = Access::new(&mut store, &mut faults);
        let is_present = has_offered(&access, hashes, fingerprints);
        let mut awaited = hashes.clone();
        awaited.retain(|address| {
            is_present(address) == Ok(false)
                && rivals.iter().any(|rival| rival.is_fetching(*address))
        });

        let outstanding = rivals.iter().flat_map(|rival| &rival.outstanding);
        let undelivered = outstanding.filter(|it| awaited.contains(it)).count();
        if awaited.is_empty() {
            self.periods_left = 0;
        } else if undelivered < self.fewest_undelivered {
            let others = rivals.iter().filter_map(|rival| rival.deferred.as_ref());
            let ahead = others.filter(|other| awaited.iter().any(|it| other.lists(*it)));
            self.periods_left = usize::from(TIMEOUT_PERIODS) * (1 + ahead.count());
            self.fewest_undelivered = undelivered;
        } else {
            self.periods_left = self.periods_left.saturating_sub(1);
        }
    }
}
