//! An eviction with the answers of a node's peers, and its checks (spec 3.5).

use std::collections::BTreeSet;

use concord_checker::cluster::letter;
use concord_model_harness::story;
use concord_model_harness::world::{Violation, Witnessed, require};
use concord_pullsync::eviction::{Candidate, Deletion, Eviction, keeps};
use concord_pullsync::process::Input;
use concord_search::model::MarkKind;

use super::Cluster;
use super::drawing::event;
use super::properties::{LAST_COPY_KEPT, UPLOADS_NOT_EVICTED, WRITES_IN_ORDER};
use super::store::Access;
use super::tables::Contents;
use super::versions::Summary;
use crate::names;

/// An eviction whose peers have answered, and that has yet to delete anything.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Answered {
    eviction: Eviction<u8>,
    /// The confirmations of each peer.
    confirmed: Vec<Vec<Candidate<u8>>>,
    /// The requested chunks that the node held.
    held: Vec<u8>,
    /// The versions of those that a connected peer may have held as an upload.
    uploads: Vec<(u8, Summary)>,
    /// The evictable versions that a connected peer has read as an upload.
    due: Vec<(u8, Summary)>,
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
        let own = store.clone();
        let mut confirmed = Vec::new();
        let mut due = Vec::new();
        let mut uploads = Vec::new();
        for peer in self
            .nodes()
            .filter(|peer| self.link(node, *peer).is_connected)
        {
            let host = self.host(peer);
            let contents = &host.store.contents;
            for &address in &held {
                let Some(version) = host.store.read_version(address) else {
                    continue;
                };
                // A rebuilt store cannot always know whether a returning chunk was an upload.
                if host.was_replaced || contents.history.uploads.contains(&address) {
                    uploads.push((address, version));
                }
                if contents.is_upload(address)
                    && !own.contents.is_upload(address)
                    && own.read_version(address) == Some(version)
                {
                    due.push((address, version));
                }
            }
            let mut store = host.store.clone();
            let mut faults = Vec::new();
            let access = Access::new(&mut store, &mut faults);
            let answer = Vec::from_iter(eviction.candidates().filter(|it| keeps(&access, it)));
            if story::is_told() {
                let kept = names::chunks(answer.iter().map(|it| it.address));
                let label = format!("keeps {{{kept}}}");
                story::at_once(MarkKind::Answer, &letter(peer), &letter(node), &label);
            }
            confirmed.push(answer);
        }
        self.host_mut(node).eviction = Some(Answered {
            eviction,
            confirmed,
            held,
            uploads,
            due,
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
        let skipped = answered.eviction.finish(answered.confirmed, |confirmed| {
            let store = &mut self.host_mut(node).store;
            let deletion = Deletion::new(&Access::new(store, &mut Vec::new()), confirmed);
            deletion.expect("no fault is injected").run(|addresses| {
                witnessed.record("outdated_chunk_kept", addresses.len() < confirmed.len());
                witnessed.record("confirmed_chunk_evicted", !addresses.is_empty());
                let answer = self.ask(node, Input::Evict { addresses }, witnessed);
                answer.map_err(Some)?.ok_or(None)
            })
        });
        if let Err(Some(violation)) = skipped {
            return Err(violation);
        }
        // A client may have deleted some chunks during the wait, and either answer is right for those.
        let mut staying = BTreeSet::from_iter(answered.held);
        staying.retain(|address| before.read(*address).is_some());
        let after = &self.host(node).store;
        for &address in &staying {
            let is_confirmed = |version| answered.uploads.contains(&(address, version));
            require!(
                LAST_COPY_KEPT,
                after.contents.chunk(address).is_some()
                    || before.read_version(address).is_some_and(is_confirmed),
                "{} evicts #{address}, although no peer had its version as an upload",
                letter(node)
            );
        }
        if let Ok(skipped) = skipped {
            for (address, version) in answered.due {
                require!(
                    WRITES_IN_ORDER,
                    after.read_version(address) != Some(version)
                        || after.contents.is_upload(address),
                    "{} keeps #{address}, although a peer has its version as an upload",
                    letter(node)
                );
            }
            let mut skipped = BTreeSet::from_iter(skipped);
            skipped.retain(|address| before.read(*address).is_some());
            staying.retain(|address| after.contents.chunk(*address).is_some());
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
