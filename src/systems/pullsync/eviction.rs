//! Decides which chunks an eviction may delete (spec 3.5).
//!
//! The node from which a chunk was pulled may since have lost its store. So a chunk goes only if a peer confirms that it
//! holds the same version as an upload. No eviction deletes that copy, even one that runs at the same time.

use std::collections::BTreeSet;

use crate::error::StoreError;
use crate::space::Space;
use crate::store::Storage;
use crate::version::Version;

/// A version of a chunk that a node is asked to evict.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Candidate<A> {
    pub address: A,
    pub fingerprint: u64,
}

/// An eviction that waits for the answers of the node's peers.
#[derive(Debug)]
pub struct Eviction<A> {
    /// The requested addresses that the node holds, in the order of the request.
    held: Vec<A>,
    candidates: BTreeSet<Candidate<A>>,
}

impl<A: Copy + Ord> Eviction<A> {
    /// Begins the eviction of `addresses`. Absent chunks and uploads are no candidates.
    ///
    /// # Errors
    /// If the storage fails.
    pub fn new<S: Space<Address = A>>(
        storage: &impl Storage<S>,
        addresses: &[A],
    ) -> Result<Self, StoreError> {
        let mut held = Vec::new();
        let mut candidates = BTreeSet::new();
        for &address in addresses {
            let Some(version) = Version::read(storage, &address)? else {
                continue;
            };
            held.push(address);
            if !storage.is_upload(&address)? {
                let fingerprint = version.fingerprint();
                candidates.insert(Candidate {
                    address,
                    fingerprint,
                });
            }
        }
        Ok(Self { held, candidates })
    }

    /// Returns the candidates, about which the node must ask its peers.
    pub fn candidates(&self) -> impl Iterator<Item = Candidate<A>> {
        self.candidates.iter().copied()
    }

    /// Evicts the candidates that a peer [keeps], and returns the requested chunks that stay.
    ///
    /// `kept` yields the peers' confirmations as they arrive. It is read only until every candidate is confirmed, so a
    /// slow peer need not be awaited. `delete` passes [`Input::Evict`](crate::process::Input::Evict) to the node, and
    /// returns its answer: the chunks that have meanwhile become uploads.
    ///
    /// # Errors
    /// If `delete` fails.
    pub fn finish<E>(
        mut self,
        kept: impl IntoIterator<Item = Candidate<A>>,
        delete: impl FnOnce(Vec<A>) -> Result<Vec<A>, E>,
    ) -> Result<Vec<A>, E> {
        let mut kept = kept.into_iter();
        let mut confirmed = BTreeSet::new();
        while !self.candidates.is_empty()
            && let Some(candidate) = kept.next()
        {
            if self.candidates.remove(&candidate) {
                confirmed.insert(candidate.address);
            }
        }
        // The peers that have yet to answer can stop.
        drop(kept);
        for uploaded in delete(Vec::from_iter(confirmed.iter().copied()))? {
            confirmed.remove(&uploaded);
        }
        self.held.retain(|address| !confirmed.contains(address));
        Ok(self.held)
    }
}

/// Returns whether a store holds this version of a peer's chunk as an upload. A chunk that it cannot read is no copy to
/// rely on.
pub fn keeps<S: Space>(storage: &impl Storage<S>, candidate: &Candidate<S::Address>) -> bool {
    if storage.is_upload(&candidate.address) != Ok(true) {
        return false;
    }
    let version = Version::read(storage, &candidate.address);
    matches!(version, Ok(Some(version)) if version.fingerprint() == candidate.fingerprint)
}
