//! Pending cancels: those that arrived before their handler registered (spec 8.3).

use concord_base::map::SortedMap;
use serde::Serialize;

use crate::space::Space;

/// The request IDs (ruids) whose handlers must be cancelled as soon as they register.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub(super) struct Pending<S: Space> {
    /// Each peer's distinct pending request IDs, oldest first. No list is empty.
    ruids: SortedMap<S::Peer, Vec<u32>>,
    /// The maximum number of pending cancels per peer.
    limit: usize,
}

impl<S: Space> Pending<S> {
    pub(super) const fn new(limit: usize) -> Self {
        Self {
            ruids: SortedMap::new(),
            limit,
        }
    }

    /// Records a pending cancel, evicting the peer's oldest at the limit. A repeated request ID keeps its position.
    /// Returns false only if the limit is 0.
    pub(super) fn note(&mut self, peer: S::Peer, ruid: u32) -> bool {
        if self.limit == 0 {
            return false;
        }
        let ruids = self.ruids.or_default(peer);
        if !ruids.contains(&ruid) {
            if ruids.len() == self.limit {
                ruids.remove(0);
            }
            ruids.push(ruid);
        }
        true
    }

    /// Removes a pending cancel, and returns whether there was one.
    pub(super) fn consume(&mut self, peer: &S::Peer, ruid: u32) -> bool {
        let Some(ruids) = self.ruids.get_mut(peer) else {
            return false;
        };
        let Some(at) = ruids.iter().position(|pending| *pending == ruid) else {
            return false;
        };
        ruids.remove(at);
        if ruids.is_empty() {
            self.ruids.remove(peer);
        }
        true
    }

    pub(super) fn forget(&mut self, peer: &S::Peer) {
        self.ruids.remove(peer);
    }

    pub(super) fn clear(&mut self) {
        self.ruids = SortedMap::new();
    }

    pub(super) fn of(&self, peer: &S::Peer) -> &[u32] {
        self.ruids.get(peer).map_or(&[], Vec::as_slice)
    }
}
