//! The properties of a cluster with state transfer.

use super::damage::{low_read, serves_during_repair, unfinished_repair};
use super::display::name;
use super::transition::{Action, Cluster, Link};
use super::{Faults, Transfer};
use crate::checker::{Claim, Fairness, Stated};
use crate::predicates::{fairness_if, invariant, last_step};
use crate::violation::joined;

pub(super) fn fairness(model: &Transfer) -> Fairness {
    Fairness {
        weak: if model.has_bypasses() {
            &["connect", "send", "deliver", "notice_lag"]
        } else {
            &["connect", "send", "deliver"]
        },
        strong: &[],
    }
}

pub(super) fn properties(model: &Transfer) -> Vec<Stated<Transfer>> {
    let fairness = fairness_if(model.is_fair, fairness(model));
    let is_relay = (model.nodes > 2 || model.has_summaries)
        && model.stored > 0
        && model.faults.data_losses + model.faults.restores + model.faults.damages == 0;
    vec![
        Claim::always("counted_exactly_once", |_, cluster: &Cluster| !cluster.has_lost && wrong_sum(cluster).is_none())
            .stated(if model.has_damage {
                "Every read or replicated sum consists of distinct acknowledged increments. An \
                 increment is stored when it is acknowledged, and stays on a disk unless its entry \
                 is damaged or that disk is lost or restored."
            } else {
                "Every stored or read sum consists of distinct acknowledged increments. An \
                 increment is stored when it is acknowledged, and stays on a disk unless that disk \
                 is lost or restored."
            }).explains_path(miscount)
            .id("CTR-S17")
            .witness("converged_after_every_fault"),
        invariant!("complete_has_all", premature_completion, "A node that reports itself complete \
            has every increment that any node had stored before the first connection. Assumes that \
            no disk is lost or restored.")
            .id("CTR-S19")
            .witness("converged_after_every_fault")
            .when(is_relay),
        invariant!("reads_survive_damage", low_read, "A read that a node answers includes every \
            increment that the node lost to damage, as long as another disk has had it ever since. \
            Assumes that no disk is lost or restored and, among more than two nodes, that the \
            increment did not arrive on a connection that had ended.")
            .id("CTR-S21")
            .witness("converged_after_every_fault")
            .when(model.has_damage),
        invariant!("sent_once", excess_transfers, "Until the first fault, a full mesh sends each \
            increment at most once to each other node.")
            .id("CTR-S26")
            .witness("converged_after_every_fault")
            .when(model.is_mesh),
        Claim::leads_to("repair_ends", |_, _| true, |model, cluster| unfinished_repair(model, cluster).is_none(), fairness)
            .stated("Eventually no node is repairing. Assumes that every stopped node restarts.")
            .explains(|model, cluster| unfinished_repair(model, cluster).unwrap_or_default())
            .id("CTR-L5")
            .witness("converged_after_every_fault")
            .when(model.has_damage),
        Claim::leads_to("convergence", |_, _| true, |_, cluster| is_converged(cluster), fairness)
            .stated(if model.is_mesh {
                "Eventually all nodes have the same increments, except for a writer that has lost all its connections. Assumes that every stopped node restarts."
            } else {
                "Eventually all nodes have the same increments and are complete. Assumes that every stopped node restarts."
            }).explains(divergence)
            .id("CTR-L1")
            .witness("converged_after_every_fault"),
        Claim::sometimes("converged_after_every_fault", |model: &Transfer, cluster| {
            let is_done = cluster.acknowledged.count_ones() as usize == model.calls.len();
            is_done && cluster.remaining == Faults::default() && is_converged(cluster)
        })
        .stated("All increments are done, every budgeted fault has occurred, and the nodes agree."),
        Claim::sometimes("serves_during_repair", |_, cluster| serves_during_repair(cluster))
            .stated("A repairing node refuses the read of one key, and answers that of another.")
            .when(model.has_damage && model.sum_of_key(1) > 0),
        Claim::sometimes("resumed", |_, cluster: &Cluster| {
            let mut replicas = cluster.hosts.iter().map(|host| &host.replica);
            replicas.any(|replica| replica.config().is_resumed && replica.has_counted())
        })
        .stated("A restarted node resumed the generation of an earlier process.")
        .when(model.faults.closes > 0 && !model.has_summaries),
    ]
}

/// Returns a sum with the increments that it consists of, such as `5 (1 + 4)`.
pub(super) fn sum_text(sum: u64) -> String {
    let amounts = (0..u64::BITS)
        .map(|bit| sum & 1 << bit)
        .filter(|amount| *amount > 0);
    match sum.count_ones() {
        2..=8 => format!("{sum} ({})", joined(amounts, " + ")),
        _ => sum.to_string(),
    }
}

fn wrong_sum(cluster: &Cluster) -> Option<String> {
    if let Some((node, sum)) = (0..)
        .zip(cluster.sums())
        .find(|(_, sum)| sum & !cluster.acknowledged != 0)
    {
        return Some(format!(
            "{} stores the sum {sum}, which is no sum of distinct increments among the acknowledged {}",
            name(node),
            sum_text(cluster.acknowledged)
        ));
    }
    let host = cluster
        .hosts
        .iter()
        .find(|host| host.cached_sum != host.disk.sum())?;
    Some(format!(
        "{} reads {}, but its disk holds {}",
        host.name(),
        host.cached_sum,
        sum_text(host.disk.sum())
    ))
}

fn miscount(model: &Transfer, states: &[Cluster], actions: &[Action]) -> String {
    let (before, after) = last_step(states);
    let lost = actions
        .last()
        .and_then(|action| model.lost_increments(before, *action, after));
    let lost = lost.map(|(node, sum, required)| {
        format!(
            "{} stores the sum {}, but must have the increments {}",
            name(node),
            sum_text(sum),
            sum_text(required)
        )
    });
    lost.or_else(|| wrong_sum(after)).unwrap_or_default()
}

fn excess_transfers(model: &Transfer, cluster: &Cluster) -> Option<String> {
    let needed = cluster.acknowledged.count_ones() * u32::from(model.nodes - 1);
    (u32::from(cluster.sent) > needed).then(|| {
        format!(
            "the nodes have sent {} entries, expected at most {needed}",
            cluster.sent
        )
    })
}

fn premature_completion(model: &Transfer, cluster: &Cluster) -> Option<String> {
    let stored = model.stored_sum();
    let mut complete = cluster
        .hosts
        .iter()
        .filter(|host| host.replica.is_complete());
    let host = complete.find(|host| host.disk.sum() & stored != stored)?;
    Some(format!(
        "{} is complete with the sum {}, but the nodes had stored {} before the first connection",
        host.name(),
        sum_text(host.disk.sum()),
        sum_text(stored)
    ))
}

fn divergence(model: &Transfer, cluster: &Cluster) -> String {
    let nodes = (0..).zip(cluster.sums()).map(|(node, sum)| {
        let host = cluster.hosts.get(usize::from(node));
        let is_incomplete = !model.is_mesh && host.is_some_and(|host| !host.replica.is_complete());
        let note = if is_incomplete {
            " and is incomplete"
        } else {
            ""
        };
        format!("{} reads {}{note}", name(node), sum_text(sum))
    });
    format!("the nodes never converge: {}", joined(nodes, ", "))
}

fn is_converged(cluster: &Cluster) -> bool {
    let dead = usize::from(cluster.has_dead_node());
    let first = cluster.hosts[dead].disk.sum();
    // A peer that is cut off keeps a node incomplete.
    let is_complete = cluster.links.iter().any(Link::is_blocked)
        || cluster.hosts.iter().all(|host| host.replica.is_complete());
    is_complete && cluster.sums().skip(dead).all(|sum| sum == first)
}
