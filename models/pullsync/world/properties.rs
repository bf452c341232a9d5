//! The properties of a cluster, and the checks that compare two nodes.

use std::ops::Range;

use concord_checker::cluster::letter;
use concord_model_harness::comparisons::comparison;
use concord_model_harness::world::{Requirement, Violation, require};
use concord_pullsync::Chunk;
use concord_pullsync::puller::Worker;

use super::Cluster;
use super::host::has_cursors;
use super::network::{host_of, opener, other_end};
use super::space::{BINS, Names, order, overlay_of, show_peer};
use super::wording::show_stream;

pub(super) const SEALED_IMPLIES_PRESENT: Requirement = Requirement {
    name: "sealed_implies_present",
    ids: "sealed_implies_present",
    statement: "Once a puller has a peer's cursors, it holds every admissible chunk whose current ID it has sealed, \
        unless it deleted the chunk with all its stamps.",
};
pub(super) const MATCHES_STORE: Requirement = Requirement {
    name: "matches_store",
    ids: "stored_once cursors_monotone binid_monotone",
    statement: comparison!(
        "The chunks, IDs, cursors and epochs of a store, and those that it reports, are those of a plain list \
        of records."
    ),
};
pub(super) const INTERVALS_NORMAL: Requirement = Requirement {
    name: "intervals_normal",
    ids: "intervals_normal",
    statement: "Every stored interval set has merged ranges, and survives its text encoding.",
};
pub(super) const WRITES_IN_ORDER: Requirement = Requirement {
    name: "writes_in_order",
    ids: "failed_exchange_seals_nothing intervals_grow no_lost_seal topmost_never_max only_valid_stored \
        deliveries_subset_wanted no_unsolicited",
    statement: comparison!(
        "A node stores exactly the wanted and admissible deliveries, seals exactly the complete pages, and \
        deletes exactly the stale sets, in an order that is safe in a crash."
    ),
};
pub(super) const REQUESTS_MISSING_ONLY: Requirement = Requirement {
    name: "requests_missing_only",
    ids: "fetched_once wanted_subset_offered",
    statement: comparison!(
        "A puller requests only unsealed IDs, and wants no offered chunk twice, nor a version that it holds or has \
        deleted. A repair wants only lost chunks."
    ),
};
pub(super) const EXCHANGE_OUTCOME: Requirement = Requirement {
    name: "exchange_outcome",
    ids: "",
    statement: comparison!(
        "An exchange waits for other peers as long as it must, and ends exactly when it is complete, broken or \
        stopped. A node reports its true results, and each failure of its store."
    ),
};
pub(super) const CANCELS_FAILURES: Requirement = Requirement {
    name: "cancels_failures",
    ids: "",
    statement: comparison!(
        "A puller cancels every exchange that it abandons, and no successful one."
    ),
};
pub(super) const WORKERS_EXACT: Requirement = Requirement {
    name: "workers_exact",
    ids: "",
    statement: comparison!(
        "Exactly the pulled bins have workers. Each has one exchange, has nothing left to pull, or is \
        retried."
    ),
};
pub(super) const EXCHANGES_END: Requirement = Requirement {
    name: "exchanges_end",
    ids: "hist_terminates",
    statement: "Without calls and retries, the exchanges of two nodes end.",
};
pub(super) const TOPMOST_BACKED: Requirement = Requirement {
    name: "topmost_backed",
    ids: "topmost_backed page_limit",
    statement: "An offer lists exactly the entries up to its topmost ID, in order, within the requested range and \
        the page limit.",
};
pub(super) const DELIVERS_WANTED: Requirement = Requirement {
    name: "delivers_wanted",
    ids: "deliveries_subset_wanted",
    statement: comparison!("A server delivers exactly the wanted chunks that it still has."),
};
pub(super) const ANSWERS_REQUESTS: Requirement = Requirement {
    name: "answers_requests",
    ids: "cancel_scoped cancel_ends_server",
    statement: comparison!(
        "A server resets exactly the invalid, cancelled and failed requests, and waits only for incomplete \
        pages."
    ),
};
pub(super) const REGISTRY_EXACT: Requirement = Requirement {
    name: "registry_exact",
    ids: "registry_exact no_leaked_handler",
    statement: comparison!(
        "A server keeps exactly the running handlers and the latest unmatched cancels."
    ),
};
pub(super) const CODEC_ROUND_TRIP: Requirement = Requirement {
    name: "codec_round_trip",
    ids: "",
    statement: "Every message fits into a frame, and is read from it as it was written.",
};
pub(super) const IDS_UNIQUE: Requirement = Requirement {
    name: "ids_unique",
    ids: "stored_once cursors_monotone binid_monotone",
    statement: "An uploaded or pulled chunk has exactly one ID until it is deleted. A new ID is above its bin's \
        cursor, which never falls.",
};
pub(super) const ONLY_VALID_STORED: Requirement = Requirement {
    name: "only_valid_stored",
    ids: "only_valid_stored",
    statement: "A chunk from a peer is stored only if its data is valid, and if one of its stamps is accepted or the \
        node has held its address.",
};
pub(super) const UPLOADS_KEPT: Requirement = Requirement {
    name: "uploads_kept",
    ids: "uploads_kept",
    statement: "When a node acknowledges an upload, it holds the uploaded payload and a stamp of each uploaded batch.",
};
pub(super) const UPLOADS_NOT_EVICTED: Requirement = Requirement {
    name: "uploads_not_evicted",
    ids: "uploads_not_evicted",
    statement: "An eviction deletes no upload, even one that a repair has restored.",
};
pub(super) const LAST_COPY_KEPT: Requirement = Requirement {
    name: "last_copy_kept",
    ids: "last_copy_kept",
    statement: "An eviction deletes only a version that a peer held as an upload when it answered, and lists the \
        requested chunks that stay.",
};
pub(super) const DELETED_STAYS_DELETED: Requirement = Requirement {
    name: "deleted_stays_deleted",
    ids: "deleted_stays_deleted",
    statement: "Neither a pull nor a repair brings back a version that a client has deleted, or an older one.",
};
pub(super) const SLOW_PEER_ISOLATED: Requirement = Requirement {
    name: "slow_peer_isolated",
    ids: "slow_peer_isolated",
    statement: "A puller answers the first offer of an ID at once, and wants every absent chunk that no client has \
        deleted and no other peer is delivering.",
};
pub(super) const FETCHED_FROM_ONE_PEER: Requirement = Requirement {
    name: "fetched_from_one_peer",
    ids: "fetched_from_one_peer",
    statement: "A puller wants a chunk that another peer is delivering only after it has waited for that peer.",
};
pub(super) const NAMES_IDENTIFY_PROCESSES: Requirement = Requirement {
    name: "names_identify_processes",
    ids: "",
    statement: "A node uses a new stream only under the name of the process at its other end, even if a clone has \
        connected since the stream was requested. It warns once when it pulls from an alias.",
};
pub(super) const VERSIONS_CONVERGE: Requirement = Requirement {
    name: "versions_converge",
    ids: "versions_converge",
    statement: "Two nodes that pull an address from each other hold the same payload and stamps for it. A node that only \
        pulls holds at least its peer's version, unless it has deleted or rejected that.",
};
pub(super) const CHUNKS_SURVIVE: Requirement = Requirement {
    name: "chunks_survive",
    ids: "",
    statement: "Chunks, IDs and epochs are durable at the end of each step, and a restart changes no ID. A rebuilt \
        store indexes its intact chunks, and reports the others as lost until they return or are given up.",
};
pub(super) const REPAIR_RESTORES: Requirement = Requirement {
    name: "repair_restores",
    ids: "",
    statement: "A repair fetches the lost chunks that a peer holds, and ends when every configured peer was searched.",
};
pub(super) const EVENTUAL_REPLICATION: Requirement = Requirement {
    name: "eventual_replication",
    ids: "eventual_replication chain_replication bad_record_isolated",
    statement: "Every node gets the intact and admissible chunks in the bins that it pulls, except those that it \
        deleted, and seals every ID up to a peer's newest, except those of bad records and stalled peers.",
};
pub(super) const STREAMS_END: Requirement = Requirement {
    name: "streams_end",
    ids: "hist_terminates no_leaked_handler cancel_ends_server",
    statement: "Only live exchanges remain, each with its handler, and every other handler ends unless it awaits a \
        page that is still wanted.",
};

pub(super) const INVARIANTS: &[Requirement] = &[
    SEALED_IMPLIES_PRESENT,
    MATCHES_STORE,
    INTERVALS_NORMAL,
    WRITES_IN_ORDER,
    REQUESTS_MISSING_ONLY,
    EXCHANGE_OUTCOME,
    CANCELS_FAILURES,
    WORKERS_EXACT,
    EXCHANGES_END,
    TOPMOST_BACKED,
    DELIVERS_WANTED,
    ANSWERS_REQUESTS,
    REGISTRY_EXACT,
    CODEC_ROUND_TRIP,
    IDS_UNIQUE,
    ONLY_VALID_STORED,
    UPLOADS_KEPT,
    UPLOADS_NOT_EVICTED,
    LAST_COPY_KEPT,
    DELETED_STAYS_DELETED,
    FETCHED_FROM_ONE_PEER,
    SLOW_PEER_ISOLATED,
    NAMES_IDENTIFY_PROCESSES,
    CHUNKS_SURVIVE,
    REPAIR_RESTORES,
];

impl Cluster {
    /// Checks a puller's sets for `name` against the present store of `peer`, which has that name.
    pub(super) fn check_seals(
        &self,
        node: u8,
        name: u8,
        peer: u8,
        bins: Range<u8>,
    ) -> Result<(), Violation> {
        let puller = self.host(node);
        let server = self.host(peer);
        let own = &puller.store.contents;
        let theirs = &server.store.contents;
        let is_rejected = |chunk: &Chunk<Names>| !puller.store.accepts_any(theirs.summary(chunk));
        // A new stamp is a new upload, which must reach even a node that has deleted the chunk.
        let is_deleted = |chunk: &Chunk<Names>| {
            let deleted = own.history.ever_deleted.get(&chunk.address);
            own.history.deleted.contains(&chunk.address)
                && deleted.is_some_and(|deleted| deleted.has_stamps_of(theirs.summary(chunk)))
        };
        for bin in bins {
            let sealed = own.sealed(name, bin);
            let entries = theirs.entries(bin);
            for (id, address) in entries.filter(|(id, _)| sealed.binary_search(id).is_ok()) {
                require!(
                    SEALED_IMPLIES_PRESENT,
                    own.is_indexed(address)
                        || theirs.chunk(address).is_some_and(is_deleted)
                        || theirs.chunk(address).is_some_and(is_rejected),
                    "{} has sealed ID {id} in bin {bin} of {} as synced, so it must hold #{address}, but lacks it",
                    letter(node),
                    letter(peer)
                );
            }
        }
        Ok(())
    }

    /// Checks the sets for a peer that has just connected, if the node goes on with the cursors that it has.
    pub(super) fn check_kept_cursors(
        &self,
        node: u8,
        peer: u8,
        connection: u64,
    ) -> Result<(), Violation> {
        let host = self.host(node);
        // A closed node ignores its topology, and pulls nothing (spec 8.4).
        if host.core().server().is_closed() {
            return Ok(());
        }
        for (name, _) in host.process.peers().filter(|(_, own)| *own == connection) {
            if has_cursors(host.core(), name) {
                self.check_seals(node, name, peer, 0..BINS)?;
            }
        }
        Ok(())
    }

    /// Checks a stream that a node has just opened (spec 9.6).
    pub(super) fn check_name(&self, node: u8, stream: u32) -> Result<(), Violation> {
        let host = self.host(node);
        let peer = other_end(stream, node);
        if let Some(open) = host.streams.open.get(&stream) {
            let mut names = host.process.peers();
            require!(
                NAMES_IDENTIFY_PROCESSES,
                names.any(|(name, connection)| name == open.peer && host_of(connection) == peer),
                "{} takes its stream to {} for one to {}",
                letter(node),
                letter(peer),
                show_peer(open.peer)
            );
            let is_alias = open.peer != overlay_of(open.peer);
            require!(
                NAMES_IDENTIFY_PROCESSES,
                !is_alias || open.pulled.is_none() || self.link(node, peer).warned_on.is_some(),
                "{} pulls from {} without a warning",
                letter(node),
                show_peer(open.peer)
            );
        }
        Ok(())
    }

    /// Checks a node's warning that it pulls from a further process of `overlay` (spec 9.6).
    pub(super) fn check_warning(
        &mut self,
        node: u8,
        overlay: u8,
        alias: u8,
    ) -> Result<(), Violation> {
        let connection = self
            .host(node)
            .process
            .peers()
            .find(|(name, _)| *name == alias);
        let is_first = connection.is_some_and(|(_, number)| {
            self.link_mut(node, host_of(number))
                .warned_on
                .replace(number)
                != Some(number)
        });
        require!(
            NAMES_IDENTIFY_PROCESSES,
            is_first && alias != overlay && overlay_of(alias) == overlay,
            "{} warns that {} is a clone of {}, which it is not, or has warned of it before",
            letter(node),
            show_peer(alias),
            show_peer(overlay)
        );
        Ok(())
    }

    pub(super) fn is_replicated(&self) -> Result<(), String> {
        for node in self.nodes() {
            let host = self.host(node);
            let depth = host.process.depth();
            for peer in self
                .nodes()
                .filter(|peer| self.link(node, *peer).is_reachable)
            {
                if host
                    .process
                    .searches()
                    .any(|connection| host_of(connection) == peer)
                {
                    return Err(format!(
                        "{} never ends its search for lost chunks at {}",
                        letter(node),
                        letter(peer)
                    ));
                }
                if order(host.store.overlay, self.host(peer).store.overlay) >= depth {
                    let name = self.name_of(node, peer)?;
                    self.check_seals(node, name, peer, 0..BINS)
                        .map_err(|violation| violation.text)?;
                    if !self.link(peer, node).is_stalled {
                        (depth..BINS).try_for_each(|bin| self.is_sealed(node, name, peer, bin))?;
                    }
                }
            }
        }
        Ok(())
    }

    /// Returns the name under which a node pulls from a peer.
    fn name_of(&self, node: u8, peer: u8) -> Result<u8, String> {
        let mut peers = self.host(node).process.peers();
        let name =
            peers.find_map(|(name, connection)| (host_of(connection) == peer).then_some(name));
        name.ok_or_else(|| format!("{} never pulls from {}", letter(node), letter(peer)))
    }

    fn is_sealed(&self, node: u8, name: u8, peer: u8, bin: u8) -> Result<(), String> {
        let store = &self.host(peer).store;
        let sealed = self.host(node).store.contents.sealed(name, bin);
        let newest = store.contents.entries(bin).last().map_or(0, |(id, _)| id);
        for id in (1..=newest).filter(|id| !sealed.contains(id)) {
            if !store
                .contents
                .entries(bin)
                .any(|(other, address)| other == id && store.is_bad(address))
            {
                return Err(format!(
                    "{} never seals ID {id} in bin {bin} of {}",
                    letter(node),
                    letter(peer)
                ));
            }
        }
        Ok(())
    }

    pub(super) fn streams_end(&self) -> Result<(), String> {
        for (node, host) in (0..).zip(&self.hosts) {
            for (stream, running) in host.core().exchanges() {
                let peer = other_end(*stream, node);
                if self.link(peer, node).is_stalled {
                    continue;
                }
                let server = self.host(peer);
                if running.worker == Worker::Hist || !server.streams.open.contains(stream) {
                    return Err(format!(
                        "{}'s exchange on the {} never ends",
                        letter(node),
                        show_stream(*stream, node)
                    ));
                }
            }
            for (stream, open) in host.streams.open.iter() {
                let mut exchanges = self.host(opener(*stream)).core().exchanges();
                if !open.has_want && !exchanges.any(|(other, _)| other == stream) {
                    return Err(format!(
                        "{} never closes the {}, although no exchange uses it",
                        letter(node),
                        show_stream(*stream, node)
                    ));
                }
            }
        }
        Ok(())
    }
}
