//! An eviction with the answers of a node's peers, and its checks (spec 3.5).

use concord_checker::cluster::letter;
use concord_model_harness::story;
use concord_model_harness::world::{Violation, Witnessed, require};
use concord_pullsync::eviction::{Candidate, Eviction, keeps, outdated};
use concord_pullsync::process::Input;
use concord_search::model::MarkKind;

use super::Cluster;
use super::drawing::event;
use super::properties::{LAST_COPY_KEPT, UPLOADS_NOT_EVICTED};
use super::store::Access;
use super::tables::Contents;
use crate::names;

/// An eviction whose peers have answered, and that has yet to delete anything.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Answered {
    eviction: Eviction<u8>,
    confirmed: Vec<Candidate<u8>>,
    /// The requested chunks that the node held.
    held: Vec<u8>,
    /// The address and the payload of each of those that a connected peer held as an upload.
    uploads: Vec<(u8, u8)>,
}

impl Cluster {
    /// Asks the connected peers which of the chunks they keep.
    pub(super) fn begin_eviction(&mut self, node: u8, addresses: &[u8]) {
        event(MarkKind::Local, node);
        let store = &mut self.host_mut(node).store;
        let eviction = Eviction::new(&Access::new(store, &mut Vec::new()), addresses);
        let eviction = eviction.expect("no fault is injected");
        let mut held = addresses.to_vec();
        held.retain(|address| store.read(*address).is_some());
        let mut confirmed: Vec<Candidate<u8>> = Vec::new();
        let mut uploads = Vec::new();
        for peer in self
            .nodes()
            .filter(|peer| self.link(node, *peer).is_connected)
        {
            let host = self.host(peer);
            let contents = &host.store.contents;
            for chunk in held.iter().filter_map(|address| contents.chunk(*address)) {
                // A rebuilt store cannot always know whether a returning chunk was an upload.
                if host.was_replaced || contents.history.uploads.contains(&chunk.address) {
                    uploads.push((chunk.address, chunk.data));
                }
            }
            let mut store = host.store.clone();
            let mut faults = Vec::new();
            let access = Access::new(&mut store, &mut faults);
            let earlier = confirmed.len();
            confirmed.extend(eviction.candidates().filter(|it| keeps(&access, it)));
            if story::is_told() {
                let kept = names::chunks(confirmed[earlier..].iter().map(|it| it.address));
                let label = format!("keeps {{{kept}}}");
                story::at_once(MarkKind::Answer, &letter(peer), &letter(node), &label);
            }
        }
        self.host_mut(node).eviction = Some(Answered {
            eviction,
            confirmed,
            held,
            uploads,
        });
    }

    /// Deletes the confirmed chunks.
    pub(super) fn end_eviction(
        &mut self,
        node: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        event(MarkKind::Local, node);
        let host = self.host_mut(node);
        let answered = host.eviction.take().expect("an eviction runs");
        let before = host.store.clone();
        // An error without a violation means that the store has failed.
        let skipped = answered.eviction.finish([answered.confirmed], |confirmed| {
            let store = &mut self.host_mut(node).store;
            let outdated = outdated(&Access::new(store, &mut Vec::new()), confirmed);
            let outdated = outdated.expect("no fault is injected");
            let mut addresses = Vec::from_iter(confirmed.iter().map(|it| it.address));
            addresses.retain(|address| !outdated.contains(address));
            witnessed.record("outdated_chunk_kept", !outdated.is_empty());
            witnessed.record("confirmed_chunk_evicted", !addresses.is_empty());
            let answer = self.ask(node, Input::Evict { addresses }, witnessed);
            let uploads = answer.map_err(Some)?.ok_or(None)?;
            Ok::<_, Option<Violation>>([outdated, uploads].concat())
        });
        if let Err(Some(violation)) = skipped {
            return Err(violation);
        }
        // A client may have deleted some chunks during the wait, and either answer is right for those.
        let mut staying = answered.held;
        staying.retain(|address| before.read(*address).is_some());
        let after = &self.host(node).store.contents;
        for chunk in staying
            .iter()
            .filter_map(|address| before.contents.chunk(*address))
        {
            require!(
                LAST_COPY_KEPT,
                after.chunk(chunk.address).is_some()
                    || answered.uploads.contains(&(chunk.address, chunk.data)),
                "{} evicts #{}, although no peer had its payload as an upload",
                letter(node),
                chunk.address
            );
        }
        if let Ok(mut skipped) = skipped {
            skipped.retain(|address| before.read(*address).is_some());
            staying.retain(|address| after.chunk(*address).is_some());
            require!(
                LAST_COPY_KEPT,
                skipped == staying,
                "{} reports that its eviction has skipped {{{}}}, but keeps {{{}}}",
                letter(node),
                names::chunks(&skipped),
                names::chunks(&staying)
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
            "#{address} is evicted, although it is an upload"
        );
    }
    Ok(())
}
