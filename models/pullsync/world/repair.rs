//! Checks a process's searches for lost chunks (spec 9.7).

use concord_checker::cluster::letter;
use concord_model_harness::world::{Violation, require};
use concord_pullsync::Message;
use concord_pullsync::process::Listing;
use concord_pullsync::process::repair::Missing;

use super::Cluster;
use super::network::Packet;
use super::properties::{REPAIR_RESTORES, REQUESTS_MISSING_ONLY};
use super::space::bin_at;

impl Cluster {
    /// Stops requiring that the running searches find every chunk.
    pub(super) fn excuse_searches(&mut self) {
        for node in self.nodes() {
            for peer in self.nodes() {
                if self.link(node, peer).promised.is_some() {
                    self.link_mut(node, peer).promised = None;
                }
            }
        }
    }

    /// Returns the index and the address of each chunk in a peer's offer that a node's repair has no reason to want.
    pub(super) fn needless_chunks(&self, node: u8, peer: u8, offered: &[u8]) -> Vec<(usize, u8)> {
        let host = self.host(node);
        let contents = &host.store.contents;
        let is_needed = |address: u8| {
            let bins = [node, peer].map(|it| bin_at(self.host(it).store.overlay, address));
            let is_plausible = contents.listing() == Some(Listing::Partial)
                && bins.iter().any(|bin| *bin >= host.process.depth());
            contents.is_repairing()
                && !contents.is_indexed(address)
                && (is_plausible || contents.is_listed_as_lost(address))
        };
        // A forged offer has the zero address in any bin.
        let offered = offered.iter().copied().enumerate();
        offered
            .filter(|&(_, address)| address != 0 && !is_needed(address))
            .collect()
    }

    /// Checks the want that a repair has just sent on a stream, if it has sent one.
    pub(super) fn check_search_want(
        &self,
        node: u8,
        peer: u8,
        stream: u32,
        needless: &[(usize, u8)],
    ) -> Result<(), Violation> {
        for packet in &self.link(node, peer).packets {
            if let Packet::Message(own, Message::Want { bit_vector }) = packet
                && *own == stream
            {
                for (index, address) in needless {
                    require!(
                        REQUESTS_MISSING_ONLY,
                        bit_vector
                            .get(index / 8)
                            .is_none_or(|byte| byte >> (index % 8) & 1 == 0),
                        "{}'s repair wants #{address}, which is not lost",
                        letter(node)
                    );
                }
            }
        }
        Ok(())
    }

    /// Checks a node that has searched all of a peer's index.
    pub(super) fn check_searched(&mut self, node: u8, peer: u8) -> Result<(), Violation> {
        if let Some(cursors) = self.link_mut(node, peer).promised.take() {
            self.check_search(node, peer, &cursors)?;
        }
        let host = self.host_mut(node);
        host.awaited.retain(|awaited| *awaited != peer);
        let has_searched_all = host.awaited.is_empty() && !host.configured.is_empty();
        require!(
            REPAIR_RESTORES,
            !(has_searched_all && host.store.contents.is_repairing()),
            "{} has searched all its peers, but its repair goes on",
            letter(node)
        );
        host.store.check_losses()
    }

    /// Checks a node whose repair has ended.
    pub(super) fn check_repaired(&self, node: u8, missing: Missing) -> Result<(), Violation> {
        let lost = self.host(node).store.contents.count_lost();
        require!(
            REPAIR_RESTORES,
            missing.chunks == lost,
            "{} reports {} chunks as missing after its repair, expected {lost}",
            letter(node),
            missing.chunks
        );
        let awaited = &self.host(node).awaited;
        require!(
            REPAIR_RESTORES,
            awaited.is_empty(),
            "{} ends its repair before it has searched {}",
            letter(node),
            letter(awaited[0])
        );
        Ok(())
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
                    !has_address && highest_bin < host.process.depth(),
                    "{} has searched {} without fetching its lost #{address}",
                    letter(node),
                    letter(peer)
                );
            }
        }
        Ok(())
    }
}
