//! An eviction with the answers of a node's peers, and its checks (spec 3.5).

use concord_systems::pullsync::eviction::{Eviction, keeps};
use concord_systems::pullsync::process::Input;
use concord_systems::pullsync::{Chunk, Mode};

use super::Cluster;
use super::properties::{LAST_COPY_KEPT, UPLOADS_NOT_EVICTED};
use super::space::Names;
use super::store::Access;
use super::tables::Contents;
use crate::world::{Violation, Witnessed, require};

impl Cluster {
    /// Evicts those of the chunks that a connected peer confirms. A client uploads `uploads` before the peers answer.
    pub(super) fn evict(
        &mut self,
        node: u8,
        addresses: &[u8],
        uploads: Vec<Chunk<Names>>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let store = &mut self.host_mut(node).store;
        let eviction = Eviction::new(&Access::new(store, &mut Vec::new()), addresses);
        let eviction = eviction.expect("no fault is injected");
        if !uploads.is_empty() {
            let upload = Input::Put {
                mode: Mode::Upload,
                chunks: uploads,
            };
            self.input(node, upload, witnessed)?;
        }
        let mut kept = Vec::new();
        for peer in self.connected_peers(node) {
            let mut store = self.host(peer).store.clone();
            let mut faults = Vec::new();
            let access = Access::new(&mut store, &mut faults);
            kept.extend(
                eviction
                    .candidates()
                    .filter(|candidate| keeps(&access, candidate)),
            );
        }
        // An error without a violation means that the store has failed.
        let skipped = eviction.finish([kept], |addresses| {
            self.check_copies(node, &addresses).map_err(Some)?;
            witnessed.record("confirmed_chunk_evicted", !addresses.is_empty());
            let answer = self.ask(node, Input::Evict { addresses }, witnessed);
            answer.map_err(Some)?.ok_or(None)
        });
        let skipped = match skipped {
            Ok(skipped) => skipped,
            Err(violation) => return violation.map_or(Ok(()), Err),
        };
        let store = &self.host(node).store;
        let mut staying = addresses.to_vec();
        staying.retain(|address| store.read(*address).is_some());
        require!(
            LAST_COPY_KEPT,
            skipped == staying,
            "the eviction lists {skipped:?} as skipped, but {staying:?} stay"
        );
        Ok(())
    }

    fn connected_peers(&self, node: u8) -> impl Iterator<Item = u8> {
        let nodes = self.nodes();
        nodes.filter(move |peer| self.link(node, *peer).is_connected)
    }

    /// Checks that a connected peer has uploaded each of the chunks that a node is about to evict.
    fn check_copies(&self, node: u8, addresses: &[u8]) -> Result<(), Violation> {
        for address in addresses {
            let own = self.host(node).store.contents.chunk(*address);
            let is_kept = |peer: u8| {
                let host = self.host(peer);
                let contents = &host.store.contents;
                // A rebuilt store cannot always know whether a returning chunk was an upload.
                let may_be_upload = host.was_replaced || contents.history.uploads.contains(address);
                may_be_upload && contents.chunk(*address).map(|it| it.data) == own.map(|it| it.data)
            };
            require!(
                LAST_COPY_KEPT,
                self.connected_peers(node).any(is_kept),
                "chunk {address} is evicted, although no peer has its payload as an upload"
            );
        }
        Ok(())
    }
}

/// Checks that an eviction has deleted no upload.
pub(super) fn check_uploads_stay(before: &Contents, after: &Contents) -> Result<(), Violation> {
    for address in before.history.uploads.keys() {
        require!(
            UPLOADS_NOT_EVICTED,
            before.chunk(*address).is_none() || after.chunk(*address).is_some(),
            "the upload of chunk {address} is evicted"
        );
    }
    Ok(())
}
