//! Carries the core's search for lost chunks on the links, and checks its result (spec 9.7).

use concord_systems::pullsync::process::repair::{self, Candidate, PageState, Search};
use concord_systems::pullsync::{Annex, Input, Message, Mode, Output, Protocol, Reason};

use super::Cluster;
use super::action::Lane;
use super::properties::{ONLY_VALID_STORED, REPAIR_RESTORES};
use super::space::{Names, bin_at};
use crate::cluster::letter;
use crate::sampled::{Violation, Witnessed, require};

/// The search that a repairing node runs on one connection.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Searching {
    search: Search<Names>,
    /// The stream of the running exchange. Without one, the search awaits its retry.
    pub(super) stream: Option<u32>,
    /// The peer's cursors at the start, unless a forgery, a bad record or a new depth may hide chunks from the search.
    promised: Option<Vec<u64>>,
}

impl Cluster {
    pub(super) fn begin_search(
        &mut self,
        node: u8,
        peer: u8,
        cursors: Vec<u64>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let is_intact = self.host(peer).store.damage.is_none();
        self.link_mut(node, peer).search = Some(Box::new(Searching {
            promised: is_intact.then(|| cursors.clone()),
            search: Search::new(cursors),
            stream: None,
        }));
        self.request_page(node, peer, witnessed)
    }

    /// Stops requiring that the running searches find every chunk.
    pub(super) fn excuse_searches(&mut self) {
        for node in self.nodes() {
            for peer in self.nodes() {
                if self.link(node, peer).search.is_some() {
                    self.searching(node, peer).promised = None;
                }
            }
        }
    }

    fn searching(&mut self, node: u8, peer: u8) -> &mut Searching {
        let search = &mut self.link_mut(node, peer).search;
        search.as_mut().expect("a search runs")
    }

    /// Begins the next exchange of a search, or ends the search.
    pub(super) fn request_page(
        &mut self,
        node: u8,
        peer: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        if !self.host(node).store.contents.is_repairing() {
            self.link_mut(node, peer).search = None;
            return Ok(());
        }
        let Some(request) = self.searching(node, peer).search.next_request() else {
            return self.end_search(node, peer, witnessed);
        };
        let stream = self.open(node, peer, Lane::REPAIR, Protocol::Pullsync, witnessed)?;
        self.searching(node, peer).stream = Some(stream);
        let ruid = self.ruid(node, peer);
        for message in [Message::Ruid { ruid }, request] {
            self.perform(node, Output::Send { stream, message })?;
        }
        Ok(())
    }

    /// Passes a message or the end of a stream to the search that opened the stream.
    pub(super) fn continue_search(
        &mut self,
        node: u8,
        peer: u8,
        stream: u32,
        received: Result<(Message<Names>, Annex<Names>), Reason>,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let search = self.link(node, peer).search.as_ref();
        if search.is_none_or(|searching| searching.stream != Some(stream)) {
            return Ok(());
        }
        let host = self.hosts[usize::from(node)].clone();
        let contents = &*host.store.contents;
        let is_missed = |chunk: Candidate<Names>| {
            let is_indexed = contents.is_indexed(chunk.address);
            chunk.is_missed(contents, is_indexed, host.topology.depth())
        };
        let search = &mut self.searching(node, peer).search;
        let progress = search.receive(host.core.settings(), received, is_missed);
        let progress = progress.expect("the tables never fail");
        if let Some(message) = progress.reply {
            self.perform(node, Output::Send { stream, message })?;
        }
        let is_stored = match progress.page {
            PageState::Running => return Ok(()),
            PageState::Failed => false,
            PageState::Complete(chunks) if chunks.is_empty() => true,
            PageState::Complete(chunks) => {
                require!(
                    ONLY_VALID_STORED,
                    host.store.admits_all(&chunks),
                    "the repair of {} stores {chunks:?}",
                    letter(node)
                );
                let mode = Mode::Sync;
                let put = Input::Put {
                    mode,
                    chunks: chunks.clone(),
                };
                self.input(node, put, witnessed)?;
                if self.host(node).life != host.life {
                    return Ok(());
                }
                let contents = &self.host(node).store.contents;
                (chunks.iter()).all(|chunk| contents.is_indexed(chunk.address))
            }
        };
        self.searching(node, peer).stream = None;
        if !is_stored {
            return self.perform(node, Output::Reset { stream });
        }
        self.perform(node, Output::Finish { stream })?;
        self.searching(node, peer).search.advance();
        self.request_page(node, peer, witnessed)
    }

    fn end_search(
        &mut self,
        node: u8,
        peer: u8,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let search = self.link_mut(node, peer).search.take();
        if let Some(cursors) = search.and_then(|searching| searching.promised) {
            self.check_search(node, peer, &cursors)?;
        }
        let host = self.host_mut(node);
        host.awaited.retain(|awaited| *awaited != peer);
        if host.unsearched.note_searched(&peer) {
            require!(
                REPAIR_RESTORES,
                host.awaited.is_empty(),
                "{} ends its repair before it has searched {}",
                letter(node),
                letter(host.awaited[0])
            );
            host.store.transact(|tables| repair::end(tables, false));
            witnessed.record("repair_ended", true);
        }
        require!(
            REPAIR_RESTORES,
            !(host.awaited.is_empty() && host.has_peers && host.store.contents.is_repairing()),
            "{} has searched all its peers, but its repair goes on",
            letter(node)
        );
        host.store.check_losses()
    }

    /// Checks that a search has left no destroyed chunk that the peer held throughout.
    fn check_search(&self, node: u8, peer: u8, cursors: &[u64]) -> Result<(), Violation> {
        let host = self.host(node);
        let theirs = &self.host(peer).store.contents;
        for (&address, &has_address) in host.store.contents.history.destroyed.iter() {
            if let Some(&(bin, id)) = theirs.places.get(&address)
                && id <= cursors[usize::from(bin)]
                && (theirs.chunk(address)).is_some_and(|chunk| host.store.admits(chunk))
            {
                let highest_bin = bin.max(bin_at(host.store.overlay, address));
                require!(
                    REPAIR_RESTORES,
                    !has_address && highest_bin < host.topology.depth().max(1),
                    "{} has searched {} without fetching its lost chunk {address}",
                    letter(node),
                    letter(peer)
                );
            }
        }
        Ok(())
    }
}
