//! The properties of `pullsync/walks`, and the checks that compare two nodes.

use concord_systems::pullsync::Worker;

use super::Cluster;
use super::host::Release;
use super::space::{BINS, order};
use crate::cluster::letter;
use crate::comparisons::comparison;
use crate::sampled::{Requirement, Violation, require};

pub(super) const SEALED_IMPLIES_PRESENT: Requirement = Requirement {
    name: "sealed_implies_present",
    ids: "sealed_implies_present",
    statement: "Once a puller has a peer's cursors, it holds every admissible chunk whose current ID it has sealed, \
        unless it deleted the chunk.",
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
        "A puller requests only unsealed IDs, and wants exactly the offered chunks that it lacks, each once."
    ),
};
pub(super) const EXCHANGE_OUTCOME: Requirement = Requirement {
    name: "exchange_outcome",
    ids: "",
    statement: comparison!(
        "An exchange ends exactly when it is complete, broken or stopped, and reports its true result."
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
    statement: "Every message is read from its frame as it was written.",
};
pub(super) const EVENTUAL_REPLICATION: Requirement = Requirement {
    name: "eventual_replication",
    ids: "eventual_replication chain_replication bad_record_isolated",
    statement: "Every node gets the intact and admissible chunks in the bins that it pulls, except those that it \
        deleted, and seals every ID up to a peer's newest, except those of bad records.",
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
];

impl Cluster {
    /// Checks a puller's sets against the present store of its peer.
    pub(super) fn check_seals(&self, node: u8, peer: u8) -> Result<(), Violation> {
        let puller = self.host(node);
        let server = self.host(peer);
        // Earlier releases do not detect every replaced store (spec 3.2).
        if server.was_replaced && (server.release != Release::Current || !puller.store.keeps_epochs)
        {
            return Ok(());
        }
        let own = &puller.store.contents;
        for record in &server.store.contents.records {
            let address = record.chunk.address;
            let bin = record.bin;
            if let Some(id) = record.id
                && own.sealed(peer, bin).contains(&id)
            {
                require!(
                    SEALED_IMPLIES_PRESENT,
                    own.is_indexed(address)
                        || own.deleted.contains(&address)
                        || record.chunk.stamp >= own.accepted_batches,
                    "{} lacks chunk {address}, but has sealed its ID {id} in bin {bin} of {}",
                    letter(node),
                    letter(peer)
                );
            }
        }
        Ok(())
    }

    pub(super) fn is_replicated(&self) -> Result<(), String> {
        for node in self.nodes() {
            let depth = self.host(node).depth;
            for peer in self.nodes() {
                if self.link(node, peer).is_reachable && order(node, peer) >= depth {
                    self.check_seals(node, peer)
                        .map_err(|violation| violation.text)?;
                    (depth.max(1)..BINS).try_for_each(|bin| self.is_sealed(node, peer, bin))?;
                }
            }
        }
        Ok(())
    }

    fn is_sealed(&self, node: u8, peer: u8, bin: u8) -> Result<(), String> {
        let store = &self.host(peer).store;
        let is_bad = |address| {
            let read = store
                .contents
                .record(address)
                .and_then(|record| store.as_read(record.chunk.clone()));
            address == 0 || read.is_none_or(|chunk| !chunk.data)
        };
        let sealed = self.host(node).store.contents.sealed(peer, bin);
        let newest = store.contents.entries(bin).last().map_or(0, |(id, _)| id);
        for id in (1..=newest).filter(|id| !sealed.contains(id)) {
            if !store
                .contents
                .entries(bin)
                .any(|(other, address)| other == id && is_bad(address))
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
            for (stream, exchange) in host.pulling.exchanges.iter() {
                if exchange.key.worker == Worker::Hist
                    || !self
                        .host(exchange.key.peer)
                        .serving
                        .streams
                        .contains(stream)
                {
                    return Err(format!("at {}, {exchange:?} never ends", letter(node)));
                }
            }
            for (stream, incoming) in host.serving.streams.iter() {
                if incoming.want.is_none()
                    && !self.host(incoming.peer).pulling.exchanges.contains(stream)
                {
                    return Err(format!("at {}, {incoming:?} never ends", letter(node)));
                }
            }
        }
        Ok(())
    }
}
