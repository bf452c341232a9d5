//! The oracle for the versions of an address, and the checks that compare two nodes' versions (spec 3.4).

use std::fmt::{self, Display};

use concord_base::map::FlatMap;
use concord_checker::cluster::letter;
use concord_model_harness::world::{Violation, require};
use concord_pullsync::Chunk;
use concord_pullsync::store::fingerprints;

use super::Cluster;
use super::properties::REQUESTS_MISSING_ONLY;
use super::space::{Names, batch, bin_at, is_valid, order, serial, unpadded};
use super::store::{Access, Store};
use super::tables::Contents;

/// A payload, with the highest serial of each batch that has paid for its address.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Summary {
    pub(super) data: u8,
    pub(super) serials: [Option<u8>; 3],
}

impl Summary {
    pub(super) fn new(data: u8, stamps: impl IntoIterator<Item = u8>) -> Self {
        let mut serials = [None; 3];
        for stamp in stamps {
            let highest = &mut serials[usize::from(batch(stamp))];
            *highest = Some(serial(stamp)).max(*highest);
        }
        Summary { data, serials }
    }

    pub(super) fn serial(self) -> u8 {
        self.serials.into_iter().flatten().max().unwrap_or(0)
    }

    fn rank(self) -> (bool, u8, u8) {
        (is_valid(self.data), self.serial(), self.data)
    }

    pub(super) fn join(self, other: Self) -> Self {
        let (.., data) = self.rank().max(other.rank());
        let serials = [0, 1, 2].map(|batch| self.serials[batch].max(other.serials[batch]));
        Summary { data, serials }
    }

    /// Returns whether each stamp of `other` is one of this version's, or an older one of the same batch.
    pub(super) fn has_stamps_of(self, other: Self) -> bool {
        self.join(other).serials == self.serials
    }
}

/// Returns the pulled chunks that a node may store, given the versions that it has `deleted`, and removes their
/// addresses from those (spec 3.6).
pub(super) fn undeleted(
    deleted: &mut FlatMap<u8, Summary>,
    chunks: &[Chunk<Names>],
) -> Vec<Chunk<Names>> {
    let mut stored = Vec::new();
    for chunks in chunks.chunk_by(|one, next| one.address == next.address) {
        let Chunk { address, data, .. } = chunks[0];
        let version = Summary::new(data, chunks.iter().map(|chunk| chunk.stamp));
        let is_deleted = deleted.get(&address).is_some_and(|old| {
            old.has_stamps_of(version) && (old.data == data || old.serial() > version.serial())
        });
        if !is_deleted {
            deleted.remove(&address);
            stored.extend_from_slice(chunks);
        }
    }
    stored
}

impl Display for Summary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.data {
            data if is_valid(data) => write!(f, "payload {data}")?,
            _ => write!(f, "invalid data")?,
        }
        let mut link = "with";
        for (batch, serial) in self.serials.iter().enumerate() {
            if let Some(serial) = serial {
                write!(f, " {link} stamp {serial} of batch {batch}")?;
                link = "and";
            }
        }
        Ok(())
    }
}

impl Contents {
    pub(super) fn summary(&self, chunk: &Chunk<Names>) -> Summary {
        let others = self.stamps.get(&chunk.address).into_iter().flatten();
        Summary::new(chunk.data, others.copied().chain([chunk.stamp]))
    }

    pub(super) fn indexed_version(&self, address: u8) -> Option<Summary> {
        let chunk = self.chunk(address).filter(|_| self.is_indexed(address));
        chunk.map(|chunk| self.summary(chunk))
    }
}

impl Store {
    /// Returns whether an upload must be refused, because one of its payloads loses against the version that its
    /// address has by then.
    pub(super) fn supersedes(&self, upload: &[Chunk<Names>]) -> bool {
        let mut merged = FlatMap::new();
        upload.iter().any(|chunk| {
            let new = Summary::new(chunk.data, [chunk.stamp]);
            let stored = self
                .read_version(chunk.address)
                .filter(|_| self.contents.is_indexed(chunk.address));
            let held = merged.get(&chunk.address).copied().or(stored);
            let next = held.unwrap_or(new).join(new);
            merged.insert(chunk.address, next);
            unpadded(next.data) != unpadded(new.data)
        })
    }

    /// Returns the version that the node reads at an address, which damage may have changed.
    pub(super) fn read_version(&self, address: u8) -> Option<Summary> {
        self.read(address)
            .map(|chunk| self.contents.summary(&chunk))
    }

    pub(super) fn accepts_any(&self, version: Summary) -> bool {
        let mut serials = (0..).zip(version.serials);
        serials.any(|(batch, serial)| serial.is_some() && self.accepts_batch(batch))
    }
}

impl Cluster {
    /// Returns whether a node can pull a chunk from a peer.
    fn pulls(&self, node: u8, peer: u8, address: u8) -> bool {
        let server = &self.host(peer).store;
        let depth = self.host(node).process.depth();
        let link = self.link(peer, node);
        link.is_reachable
            && !link.is_stalled
            && order(self.host(node).store.overlay, server.overlay) >= depth
            && bin_at(server.overlay, address) >= depth
            && !server.is_bad(address)
    }

    /// Checks that a node has wanted no version that it holds or has deleted, from an offer of `peer` with these
    /// fingerprints. Without fingerprints, any version counts.
    pub(super) fn check_wanted_versions(
        &self,
        node: u8,
        peer: u8,
        stream: u32,
        offered: &[u64],
    ) -> Result<(), Violation> {
        let [own, theirs] = [node, peer].map(|host| &self.host(host).store);
        let Some(open) = self.host(node).streams.open.get(&stream) else {
            return Ok(());
        };
        for address in open.wanted.iter().filter(|_| offered.is_empty()) {
            require!(
                REQUESTS_MISSING_ONLY,
                !own.contents.is_indexed(*address),
                "{} wants #{address}, although it holds a version, and the offer has no fingerprints",
                letter(node)
            );
        }
        for (address, fingerprint) in open.offered.iter().zip(offered) {
            let deleted = own.contents.history.deleted.get(address).copied();
            let held = own.contents.indexed_version(*address).or(deleted);
            if open.wanted.contains(address)
                && held.is_some()
                && held == theirs.contents.indexed_version(*address)
                && own.damage.or(theirs.damage).is_none()
            {
                // The peer may have offered an earlier version.
                let current = fingerprints(
                    &Access::new(&mut theirs.clone(), &mut Vec::new()),
                    &[*address],
                );
                require!(
                    REQUESTS_MISSING_ONLY,
                    current != Ok(vec![*fingerprint]),
                    "{} wants #{address}, although it holds or has deleted the offered version",
                    letter(node)
                );
            }
        }
        Ok(())
    }

    pub(super) fn versions_converge(&self) -> Result<(), String> {
        for node in self.nodes() {
            for peer in self.nodes() {
                let mut addresses = self.host(node).store.contents.places.keys();
                addresses.try_for_each(|address| self.covers(node, peer, *address))?;
            }
        }
        Ok(())
    }

    fn covers(&self, node: u8, peer: u8, address: u8) -> Result<(), String> {
        let store = &self.host(node).store;
        if !self.pulls(node, peer, address) {
            return Ok(());
        }
        let theirs = self.host(peer).store.contents.indexed_version(address);
        let Some((own, theirs)) = store.contents.indexed_version(address).zip(theirs) else {
            return Ok(());
        };
        // A peer offers a version again only if it pulls the lesser one.
        let has_declined =
            store.contents.history.ever_deleted.contains(&address) || !store.accepts_any(theirs);
        if own.join(theirs) == own || has_declined && !self.pulls(peer, node, address) {
            return Ok(());
        }
        Err(format!(
            "{} must get the version of #{address} that {} has, which is {theirs}, but keeps {own}",
            letter(node),
            letter(peer)
        ))
    }
}
