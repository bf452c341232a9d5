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
pub struct Confirmations<A> {
    /// The requested addresses that the node holds, in the order of the request.
    held: Vec<A>,
    unconfirmed: BTreeSet<Candidate<A>>,
    confirmed: BTreeSet<A>,
}

impl<A: Copy + Ord> Confirmations<A> {
    /// Begins the eviction of `addresses`. Absent chunks and uploads are no candidates.
    ///
    /// # Errors
    /// If the storage fails.
    pub fn new<S: Space<Address = A>>(
        storage: &impl Storage<S>,
        addresses: &[A],
    ) -> Result<Self, StoreError> {
        let mut held = Vec::new();
        let mut unconfirmed = BTreeSet::new();
        for &address in addresses {
            let Some(version) = Version::read(storage, &address)? else {
                continue;
            };
            held.push(address);
            if !storage.is_upload(&address)? {
                let fingerprint = version.fingerprint();
                unconfirmed.insert(Candidate {
                    address,
                    fingerprint,
                });
            }
        }
        Ok(Self {
            held,
            unconfirmed,
            confirmed: BTreeSet::new(),
        })
    }

    /// Returns the candidates that no peer has confirmed yet.
    pub const fn unconfirmed(&self) -> &BTreeSet<Candidate<A>> {
        &self.unconfirmed
    }

    /// Records that a peer [keeps] a candidate.
    pub fn confirm(&mut self, candidate: &Candidate<A>) {
        if self.unconfirmed.remove(candidate) {
            self.confirmed.insert(candidate.address);
        }
    }

    /// Returns the addresses that the node may evict.
    pub fn confirmed(&self) -> Vec<A> {
        Vec::from_iter(self.confirmed.iter().copied())
    }

    /// Returns the requested chunks that stay. `uploaded` has the confirmed ones that have meanwhile become uploads.
    pub fn skipped(mut self, uploaded: &[A]) -> Vec<A> {
        for address in uploaded {
            self.confirmed.remove(address);
        }
        (self.held).retain(|address| !self.confirmed.contains(address));
        self.held
    }
}

/// Returns whether a store holds this version of a peer's chunk as an upload.
///
/// # Errors
/// If the storage fails.
pub fn keeps<S: Space>(
    storage: &impl Storage<S>,
    candidate: &Candidate<S::Address>,
) -> Result<bool, StoreError> {
    if !storage.is_upload(&candidate.address)? {
        return Ok(false);
    }
    let version = Version::read(storage, &candidate.address)?;
    Ok(version.is_some_and(|version| version.fingerprint() == candidate.fingerprint))
}
