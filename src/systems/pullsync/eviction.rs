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
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Candidate<A> {
    pub address: A,
    pub fingerprint: u64,
}

/// An eviction that waits for the answers of the node's peers.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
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
    /// `kept` yields the peers' confirmations in batches, as they arrive. It is read only until every candidate is
    /// confirmed, so a slow peer need not be awaited. `delete` runs a [`Deletion`].
    ///
    /// # Errors
    /// If `delete` fails.
    pub fn finish<E>(
        mut self,
        kept: impl IntoIterator<Item = Vec<Candidate<A>>>,
        mut delete: impl FnMut(&[Candidate<A>]) -> Result<Vec<A>, E>,
    ) -> Result<Vec<A>, E> {
        let mut kept = kept.into_iter();
        let mut evicted = BTreeSet::new();
        let mut has_asked = false;
        // Delete each batch before waiting for the next, because its peer may lose the chunks during that wait.
        while !self.candidates.is_empty()
            && let Some(mut batch) = kept.next()
        {
            batch.retain(|candidate| self.candidates.remove(candidate));
            if batch.is_empty() {
                continue;
            }
            batch.sort_unstable();
            evicted.extend(batch.iter().map(|candidate| candidate.address));
            for skipped in delete(&batch)? {
                evicted.remove(&skipped);
            }
            has_asked = true;
        }
        if !has_asked {
            // Even an eviction that deletes nothing lets the node pull again what it lacks.
            delete(&[])?;
        }
        self.held.retain(|address| !evicted.contains(address));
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

/// Returns the confirmed chunks of which the node now holds another version, in their order. No peer has confirmed that
/// one, so they must stay. No other step may come between this call and the deletion of the rest.
///
/// # Errors
/// If the storage fails.
pub fn outdated<S: Space>(
    storage: &impl Storage<S>,
    confirmed: &[Candidate<S::Address>],
) -> Result<Vec<S::Address>, StoreError> {
    let mut outdated = Vec::new();
    for candidate in confirmed {
        let version = Version::read(storage, &candidate.address)?;
        if version.is_some_and(|version| version.fingerprint() != candidate.fingerprint) {
            outdated.push(candidate.address);
        }
    }
    Ok(outdated)
}

/// The deletion of confirmed chunks. No other step of the node may come between its creation and its run.
#[derive(Debug)]
pub struct Deletion<A> {
    current: Vec<A>,
    outdated: Vec<A>,
}

impl<A: Copy + Eq> Deletion<A> {
    /// Sets the [`outdated`] chunks aside.
    ///
    /// # Errors
    /// If the storage fails.
    pub fn new<S: Space<Address = A>>(
        storage: &impl Storage<S>,
        confirmed: &[Candidate<A>],
    ) -> Result<Self, StoreError> {
        let outdated = outdated(storage, confirmed)?;
        let mut current = Vec::from_iter(confirmed.iter().map(|candidate| candidate.address));
        current.retain(|address| !outdated.contains(address));
        Ok(Self { current, outdated })
    }

    /// Returns the chunks that stay: the outdated ones, and those that have meanwhile become uploads. `evict` passes the
    /// other addresses to the node as [`Input::Evict`](crate::process::Input::Evict), and returns its answer.
    ///
    /// # Errors
    /// If `evict` fails.
    pub fn run<E>(self, evict: impl FnOnce(Vec<A>) -> Result<Vec<A>, E>) -> Result<Vec<A>, E> {
        Ok([self.outdated, evict(self.current)?].concat())
    }
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;
    use std::convert::Infallible;

    use super::*;

    /// Evicts the chunks 1 to 3, and returns the skipped ones with the order of waits and deletions.
    fn evict(batches: &[&[u8]]) -> (Vec<u8>, Vec<String>) {
        let candidate = |address: &u8| Candidate {
            address: *address,
            fingerprint: 0,
        };
        let held = vec![1, 2, 3];
        let candidates = held.iter().map(candidate).collect();
        let log = RefCell::new(Vec::new());
        let kept = batches.iter().map(|batch| {
            log.borrow_mut().push("wait".to_owned());
            batch.iter().map(candidate).collect()
        });
        let Ok(skipped) = Eviction { held, candidates }.finish(kept, |confirmed| {
            let addresses = Vec::from_iter(confirmed.iter().map(|candidate| candidate.address));
            log.borrow_mut().push(format!("delete {addresses:?}"));
            Ok::<_, Infallible>(Vec::new())
        });
        (skipped, log.take())
    }

    #[test]
    fn confirmed_chunks_are_deleted_before_the_wait_for_another_peer() {
        let (skipped, log) = evict(&[&[1], &[1], &[2, 1]]);
        assert_eq!(skipped, [3]);
        assert_eq!(log, ["wait", "delete [1]", "wait", "wait", "delete [2]"]);
    }

    #[test]
    fn eviction_without_confirmations_still_reaches_the_node() {
        assert_eq!(evict(&[]), (vec![1, 2, 3], vec!["delete []".to_owned()]));
    }
}
