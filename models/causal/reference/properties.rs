//! Properties of causal on a cluster (spec 8).

use concord_causal::replay::{Disk, Halt, Record, State};
use concord_checker::cluster::{self, letter};
use concord_model_harness::assumptions::{no_cut_link, no_disk_loss};
use concord_model_harness::predicates::{fairness_if, machines};
use concord_model_harness::violation::{always, always_eventually, braced, holds, unbroken};
use concord_search::model::{Fairness, Stated};

use super::display::{self, Id};
use super::history::{backlog, is_actionable};
use super::protocol::Causal;

/// The cluster model of the causal protocol.
pub(super) type Cluster = cluster::Cluster<Causal>;
type Claim = concord_search::model::Claim<Cluster>;
pub(super) type GlobalState = cluster::State<Causal>;

/// The fairness of the liveness properties: stopped nodes restart and apply their logs, partitions heal, and a message
/// that is sent infinitely often arrives.
const FAIR: Fairness = Fairness {
    weak: &["start", "heal"],
    strong: &["flush", "deliver", "apply"],
};

/// Returns the properties. The crash points need no witnesses, because a check must take every kind of action.
pub(super) fn properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let fairness = fairness_if(cluster.protocol.fair, FAIR);
    let named = [
        unbroken!(exactly_once)
            .stated(
                "No node delivers a message twice, and its sets equal the result of applying each \
                 delivered message once. Assumes that no disk is lost or restored.",
            )
            .assumes(no_disk_loss())
            .witness("duplicate_at_hand"),
        unbroken!(no_gap)
            .stated("Each node delivers each sender's messages with consecutive sequence numbers.")
            .witness("waited_for_another"),
        always!("clock_is_delivered", clock_is_delivered)
            .stated(
                "Each entry of a node's vector clock equals its initial value plus the number of \
                 messages delivered from that member. Assumes that no disk is lost or restored.",
            )
            .assumes(no_disk_loss())
            .witness("converged_after_every_fault"),
        unbroken!(clock_monotone)
            .stated(
                "No entry of a vector clock decreases, even across a crash. Assumes that no disk \
                 is lost or restored.",
            )
            .assumes(no_disk_loss())
            .witness("converged_after_every_fault"),
        unbroken!(stamp_unique)
            .stated(
                "A sender never reuses or skips a sequence number. Assumes that no disk is lost or \
                 restored.",
            )
            .assumes(no_disk_loss())
            .witness("converged_after_every_fault"),
        unbroken!(no_loss)
            .stated(
                "A message that was acknowledged, or completely written to the send log, stays in \
                 that log until every peer has stored or delivered it. Assumes that no disk is \
                 lost or restored.",
            )
            .assumes(no_disk_loss())
            .witness("converged_after_every_fault"),
        always!("log_drains", log_drains)
            .stated(
                "After a node applies its receive log, only messages with undelivered dependencies \
                 remain. When the cluster is quiescent, all send and receive logs are empty.",
            )
            .witness("duplicate_at_hand"),
        always!("no_poison", no_poison)
            .stated("No message halts a node, even if its payload is not a valid operation.")
            .witness("opaque_delivered"),
        always!("convergence", convergence)
            .stated(
                "Nodes with equal clocks have equal sets. When the cluster is quiescent, all \
                 clocks and sets are equal. Assumes that no disk is lost or restored.",
            )
            .assumes(no_disk_loss())
            .witness("concurrent_messages"),
        unbroken!(codec_round_trip)
            .stated(
                "Every sent message decodes to the message that was submitted. Assumes that no \
                 disk is lost or restored.",
            )
            .assumes(no_disk_loss())
            .witness("converged_after_every_fault"),
        always_eventually!("eventual_delivery", delivered_everywhere, fairness)
            .stated(
                "Every message that was acknowledged, or completely written to the send log, is \
                 eventually delivered at all nodes. Assumes that every stopped node, including the \
                 sender, restarts with its disk intact, and that no link stays cut.",
            )
            .assumes(no_disk_loss())
            .assumes(no_cut_link())
            .witness("converged_after_every_fault"),
        always_eventually!("progress", no_work_left, fairness)
            .stated(
                "Every deliverable message in a receive log is eventually delivered, every \
                 duplicate is purged, and no node loops forever on one entry.",
            )
            .witness("converged_after_every_fault"),
    ];
    let mut properties = Vec::from(named.map(Stated::named_in_spec));
    properties.extend([
        unbroken!(flush_offers_all)
            .stated(
                "A flush sends a transfer to a peer that has unconfirmed messages, regardless of \
                 the other peers' confirmations (spec 6.3).",
            )
            .witness("converged_after_every_fault"),
        Claim::sometimes("waited_for_another", waited_for_another)
            .stated("A received message waits for a message from a different sender."),
        Claim::sometimes("duplicate_at_hand", duplicate_at_hand)
            .stated("A receive log holds a duplicate of a delivered message."),
        Claim::sometimes("concurrent_messages", concurrent_messages)
            .stated("Two messages are concurrent: neither happened before the other."),
        Claim::sometimes("opaque_delivered", opaque_delivered).stated(
            "A payload that is not a valid operation is delivered at a node other than its sender.",
        ),
        Claim::sometimes("converged_after_every_fault", converged_after_every_fault).stated(
            "All budgeted faults have occurred, all clients are done, and every node has delivered \
             every message.",
        ),
    ]);
    properties
}

/// Returns the state record of each running node.
fn records(state: &GlobalState) -> impl Iterator<Item = (usize, &Record)> {
    let machines = state.machines();
    machines.map(|(node, machine)| (node, machine.record()))
}

fn disks<'a>(cluster: &'a Cluster, state: &'a GlobalState) -> impl Iterator<Item = &'a Disk> {
    state
        .hosts
        .iter()
        .map(|host| host.durable(&cluster.protocol))
}

fn clock_is_delivered(cluster: &Cluster, state: &GlobalState) -> bool {
    let counts = |(node, record): (usize, &Record)| {
        let initial = &cluster.protocol.settings[node].initial;
        let delivered = state.ghost().delivered.get(node);
        cluster.protocol.settings[node].group.nodes().all(|member| {
            let ids = delivered.into_iter().flat_map(|set| set.keys());
            let count = ids.filter(|id| id.0 == member).count() as u64;
            holds!(
                record.clock.get(member) == initial.get(member) + count,
                "{} has clock {}, but started at {} and delivered {}",
                letter(node as u8),
                display::clock(&record.clock),
                display::clock(initial),
                display::ids(delivered.into_iter().flat_map(|set| set.keys()))
            )
        })
    };
    records(state).all(counts)
}

fn log_drains(cluster: &Cluster, state: &GlobalState) -> bool {
    let settings = &cluster.protocol.settings[0];
    let empty = |(node, disk): (u8, &Disk)| {
        holds!(
            disk.receive_log.is_empty() && disk.send_log.is_empty(),
            "all nodes are idle, but {} still has send log {} and receive log {}",
            letter(node),
            braced(display::log(settings, &disk.send_log)),
            braced(display::log(settings, &disk.receive_log))
        )
    };
    !state.ghost().broken.log_drains
        && (!at_rest(cluster, state) || (0..).zip(disks(cluster, state)).all(empty))
}

fn receive_log(machine: &State) -> String {
    let log = &machine.disk().receive_log;
    braced(display::log(machine.settings(), log))
}

fn no_poison(_: &Cluster, state: &GlobalState) -> bool {
    state.machines().all(|(node, machine)| {
        holds!(
            machine.halted() != Some(Halt::Died),
            "{} halted with a fatal error, with sets {} and receive log {}",
            letter(node as u8),
            display::sets(machine.record()),
            receive_log(machine)
        )
    })
}

fn convergence(cluster: &Cluster, state: &GlobalState) -> bool {
    let all: Vec<(usize, &Record)> = records(state).collect();
    let agree = all.iter().enumerate().all(|(at, one)| {
        all[at + 1..].iter().all(|other| {
            holds!(
                one.1.clock != other.1.clock || one.1.payload == other.1.payload,
                "{}",
                display::divergence([*one, *other])
            )
        })
    });
    let has_same_clock = |two: &[(usize, &Record)]| {
        holds!(
            two[0].1.clock == two[1].1.clock,
            "all nodes are idle and {}",
            display::divergence([two[0], two[1]])
        )
    };
    agree && (!at_rest(cluster, state) || all.windows(2).all(has_same_clock))
}

/// Returns whether the cluster is quiescent: all nodes run and are idle, all clients are done, and nothing is in
/// flight.
fn at_rest(cluster: &Cluster, state: &GlobalState) -> bool {
    use concord_checker::cluster::Protocol as _;
    cluster.all_running(state)
        && cluster.nothing_in_flight(state)
        && cluster.clients_done(state)
        && machines(state).all(|machine| cluster.protocol.ticks(machine).is_empty())
}

fn delivered_everywhere(_: &Cluster, state: &GlobalState) -> bool {
    let ghost = state.ghost();
    let everywhere = |id: &Id| {
        (0..).zip(&ghost.delivered).all(|(node, delivered)| {
            holds!(
                delivered.contains(id),
                "{} was submitted, but {} has delivered only {}",
                display::id(*id),
                letter(node),
                display::ids(delivered.keys())
            )
        })
    };
    ghost.promised.keys().all(everywhere)
}

fn no_work_left(_: &Cluster, state: &GlobalState) -> bool {
    state.machines().all(|(node, machine)| {
        holds!(
            machine.halted() != Some(Halt::Spins),
            "{} at clock {} loops forever over its receive log {}",
            letter(node as u8),
            display::clock(&machine.record().clock),
            receive_log(machine)
        ) && holds!(!is_actionable(machine), "{}", backlog(machine))
    })
}

fn waited_for_another(_: &Cluster, state: &GlobalState) -> bool {
    machines(state).any(|machine| {
        let clock = machine.record().clock.entries();
        machine.received().any(|entry| {
            let stamp = entry.message.stamp.entries();
            let sender = entry.message.sender.index();
            (0..clock.len()).any(|node| node != sender && stamp[node] > clock[node])
        })
    })
}

fn duplicate_at_hand(_: &Cluster, state: &GlobalState) -> bool {
    machines(state).any(|machine| {
        let clock = &machine.record().clock;
        let mut received = machine.received();
        received.any(|entry| entry.message.seq() <= clock.get(entry.message.sender))
    })
}

fn concurrent_messages(_: &Cluster, state: &GlobalState) -> bool {
    let stamps = || state.ghost().messages.values().map(|it| it.stamp.entries());
    let below = |one: &[u64], other: &[u64]| one.iter().zip(other).all(|(one, other)| one <= other);
    stamps().any(|one| stamps().any(|other| !below(one, other) && !below(other, one)))
}

fn opaque_delivered(_: &Cluster, state: &GlobalState) -> bool {
    let opaque = state.ghost().messages.iter();
    let mut opaque = opaque.filter(|(_, message)| message.operation.is_none());
    opaque.any(|(id, _)| {
        let delivered = state.ghost().delivered.iter();
        delivered.filter(|delivered| delivered.contains(id)).count() > 1
    })
}

fn converged_after_every_fault(cluster: &Cluster, state: &GlobalState) -> bool {
    cluster.spent(state) == cluster.bounds.faults
        && at_rest(cluster, state)
        && !state.ghost().messages.is_empty()
        && delivered_everywhere(cluster, state)
}
