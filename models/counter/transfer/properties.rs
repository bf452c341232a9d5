//! The properties of a cluster with state transfer.

use super::transition::Cluster;
use super::{Faults, Transfer};
use crate::checker::{Claim, Fairness, Stated};

pub(super) const FAIR: Fairness = Fairness {
    weak: &["connect", "send", "deliver", "fetch"],
    strong: &["announce", "repair", "release"],
};

pub(super) fn properties(model: &Transfer) -> Vec<Stated<Transfer>> {
    let fairness = if model.is_fair {
        FAIR
    } else {
        Fairness::default()
    };
    let is_relay = model.nodes > 2
        && model.stored > 0
        && model.faults.data_losses + model.faults.restores == 0;
    vec![
        Claim::always("counted_exactly_once", counted_exactly_once)
            .stated(
                "Every sum, stored or read, consists of distinct acknowledged increments. An increment is stored when it \
                 is acknowledged, and leaves a disk only if that disk is lost or restored.",
            )
            .id("CTR-S17")
            .witness("converged_after_every_fault"),
        Claim::always("bounded_storage", bounded_storage)
            .stated("Without a peer that replicates by blocks, no disk holds more blocks than entries.")
            .id("CTR-S18")
            .witness("converged_after_every_fault")
            .when(!model.has_block_peer),
        Claim::always("complete_has_all", complete_has_all)
            .stated(
                "A complete node has every increment that any node had stored before the first \
                 connection. Assumes that no disk is lost or restored.",
            )
            .id("CTR-S19")
            .witness("converged_after_every_fault")
            .when(is_relay),
        Claim::always("block_peer_runs", |_, cluster: &Cluster| cluster.block_peer.as_ref().is_none_or(|peer| !peer.has_stopped))
            .stated("The block peer never fetches a block of its own generation, which would stop it if it resumes.")
            .id("CTR-S20")
            .witness("converged_after_every_fault")
            .when(model.has_block_peer),
        Claim::leads_to("convergence", |_, _| true, |_, cluster| is_converged(cluster), fairness)
            .stated(match model.has_block_peer {
                true => "Eventually all nodes have the same increments. Assumes that every stopped node restarts.",
                false => "Eventually all nodes have the same increments and are complete. Assumes that every stopped node restarts.",
            })
            .id("CTR-L1")
            .witness("converged_after_every_fault"),
        Claim::sometimes("converged_after_every_fault", |model: &Transfer, cluster| {
            let is_done = cluster.acknowledged.count_ones() as usize == model.calls.len();
            is_done && cluster.remaining == Faults::default() && is_converged(cluster)
        })
        .stated("All increments are made, every fault has struck, and the nodes agree."),
        Claim::sometimes("resumed", |_, cluster: &Cluster| {
            let mut replicas = cluster.hosts.iter().map(|host| &host.replica);
            replicas.any(|replica| replica.config().is_resumed && replica.has_counted())
        })
        .stated("A node counts under the generation of an earlier process.")
        .when(model.faults.closes > 0),
    ]
}

fn counted_exactly_once(_: &Transfer, cluster: &Cluster) -> bool {
    let mut hosts = cluster.hosts.iter();
    !cluster.has_lost
        && cluster.sums().all(|sum| sum & !cluster.acknowledged == 0)
        && hosts.all(|host| host.cached_sum == host.disk.sum())
}

fn bounded_storage(_: &Transfer, cluster: &Cluster) -> bool {
    cluster
        .hosts
        .iter()
        .all(|host| host.disk.log.blocks.len() <= host.disk.table.len())
}

fn complete_has_all(model: &Transfer, cluster: &Cluster) -> bool {
    let stored = model.stored_sum();
    let mut complete = cluster
        .hosts
        .iter()
        .filter(|host| host.replica.is_complete());
    complete.all(|host| host.disk.sum() & stored == stored)
}

fn is_converged(cluster: &Cluster) -> bool {
    let first = cluster.hosts[0].disk.sum();
    // A block that nobody has any more keeps a node incomplete until it prunes.
    let is_complete =
        cluster.block_peer.is_some() || cluster.hosts.iter().all(|host| host.replica.is_complete());
    is_complete && cluster.sums().all(|sum| sum == first)
}
