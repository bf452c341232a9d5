//! The properties of a cluster of counters.

use concord_systems::counter::{Acknowledged, Commit, Direction, Small, SmallAddress, State};
use concord_systems::merkle::Disk;

use crate::assumptions::{no_backup, no_cut_link};
use crate::checker::{Fairness, Stated};
use crate::cluster::{self, Faults, Publications};
use crate::merkle::{self, Replicated, agree, count_text};
use crate::predicates::{
    Crashed, all_equal, all_returned, at_some_node, crashed, crashes_reached, invariant, machines,
    node_images, node_name, unreturned_calls,
};

use super::causes::{self, sub_counter};
use super::grouped::{self, own_text, owns, stored};
use super::oracle;
use super::protocol::{Call, Counter, Owed, bumps_text};

/// The cluster model instantiated with the counter protocol.
pub(super) type Cluster = cluster::Cluster<Counter>;
type Claim = crate::checker::Claim<Cluster>;
pub(super) type GlobalState = cluster::State<Counter>;

/// The keys of the counters that workloads use.
pub(super) const KEYS: [u8; 2] = [0, 1];
pub(super) const DIRECTIONS: [Direction; 2] = [Direction::Incr, Direction::Decr];

/// The fairness assumptions: timers fire, a message that is sent infinitely often arrives, and a fetch that can be
/// answered is answered.
const FAIR: Fairness = Fairness {
    weak: &["start", "publish", "answer", "give_up", "heal"],
    strong: &["deliver", "reannounce", "repair"],
};

/// The fairness assumptions for grouped commits: those of [`FAIR`], updates are flushed, and flushed blocks reach the
/// disk.
const FAIR_GROUPED: Fairness = Fairness {
    weak: &[
        "start", "publish", "answer", "give_up", "heal", "flush", "store",
    ],
    ..FAIR
};

/// Returns the properties that apply within a cluster's bounds.
pub(super) fn properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let contract = cluster.protocol.contract;
    let fairness = match contract {
        _ if !cluster.protocol.fair => Fairness::default(),
        Commit::EachBump => FAIR,
        Commit::Grouped(_) => FAIR_GROUPED,
    };
    let leads_to = |name, from, to| Claim::leads_to(name, from, to, fairness);
    let is_single = contract == Commit::EachBump;
    let faults = cluster.bounds.faults;
    let loses_data = faults.data_losses > 0;
    let crashes = faults.crashes > 0;
    let hole = if crashes {
        "hole_known"
    } else {
        "rest_after_work"
    };
    let awaits = cluster.bounds.publications == Publications::Awaited;
    let returns_late = awaits || contract == Commit::Grouped(Acknowledged::Flushed);
    let mut properties =
        vec![
        merkle::merge_function().id("CTR-S1"),
        Claim::always("own_heights_rise", |_, state| !state.ghost().height_fell)
            .stated("The block heights of one generation's successive writes strictly increase.")
            .explains_path(causes::height_fell)
            .id("CTR-S2")
            .witness("concurrent_heads"),
        Claim::always("sub_counter_monotone", |_, state| !state.ghost().total_fell)
            .stated(
                "A sub-counter never decreases on any replica, unless that replica loses its data. \
                 Assumes fresh generations, and that no node writes another node's sub-counter.",
            )
            .explains_path(causes::sub_counter_fell)
            .id("CTR-S3")
            .witness("converged_after_every_fault"),
        Claim::always("single_writer", |_, state| !state.ghost().two_writers)
            .stated("No sub-counter is written by two incarnations.")
            .explains_path(causes::second_writer)
            .id("CTR-S4")
            .witness("converged_after_every_fault")
            .when(!cluster.protocol.is_compact()),
        invariant!(
            "acknowledged_kept",
            lost_bump,
            "A node's own sub-counter includes every update acknowledged since its store was \
             created. Assumes that no store is restored from a backup."
        )
        .id("CTR-S6")
        .assumes(no_backup())
            .witness("converged_after_every_fault")
        .when(cluster.protocol.is_compact()),
        Claim::always("sums_never_fall", |_, state| !state.ghost().sum_fell)
            .stated("A counter's sum of increments or decrements never decreases on any replica, \
                unless that replica loses its data.")
            .explains_path(causes::sum_fell)
            .witness("converged_after_every_fault")
            .when(cluster.protocol.is_compact()),
        invariant!(
            "no_invention",
            invented_bump,
            "No replica's sum of increments or decrements exceeds the number that clients \
             attempted."
        )
        .id("CTR-S5")
        .witness("converged_after_every_fault"),
        invariant!(
            "in_doubt_one",
            total_out_of_range,
            "A node's own sub-counter is at least the number of updates acknowledged in this \
             generation, and exceeds it by at most the number of calls in progress."
        )
        .id("CTR-S6")
        .witness("rest_after_work")
        .when(is_single && !cluster.protocol.is_compact()),
        Claim::always("ack_raises", |_, state| {
            !state.ghost().acknowledged_unraised
        })
        .stated(
            "The write of each acknowledged update raised the sum on its node by exactly one.",
        )
        .explains_path(causes::sum_not_raised)
        .id("CTR-S7")
        .witness("rest_after_work")
        .when(is_single),
        invariant!(
            "read_is_difference",
            wrong_read,
            "A read returns the sum of the counter's increment entries minus the sum of its \
             decrement entries, clamped at zero."
        )
        .id("CTR-S8")
        .witness("rest_after_work"),
        invariant!(
            "heads_cover",
            uncovered_block,
            "Every processed block is a head or an ancestor of a head."
        )
        .id("CTR-S12")
        .witness("concurrent_heads"),
        invariant!(
            "heads_are_tips",
            inner_head,
            "No head is a parent of a processed block, except during a DAG walk. Assumes that \
             every fetch succeeds and that no node stops or is partitioned."
        )
        .id("CTR-S16")
        .witness("concurrent_heads"),
        invariant!(
            "processed_closed",
            unmarked_hole,
            "Every parent of a processed block is processed, unless the dirty flag is set or a DAG \
             walk is running."
        )
        .id("CTR-S13")
        .witness(hole),
        invariant!(
            "loss_is_harmless",
            unrecovered_total,
            "Once a replica that lost its data has processed the blocks that a running peer had \
             merged at the time of the loss, each of its sub-counters is at least the peer's value \
             at that time."
        )
        .id("CTR-S14")
        .witness("loss_healed_by_peer")
        .when(loses_data),
        invariant!(
            "bounded_keys",
            unexpected_key,
            "A replica has exactly one entry for each sub-counter whose write it merged, and no \
             other entries. Every sub-counter belongs to a generation that a node has used."
        )
        .id("CTR-S15")
        .witness("rest_after_work"),
        merkle::agreement_at_rest().id("CTR-L1"),
        invariant!(
            "own_publication_only",
            blocked_writer,
            "No update waits for another update to be announced."
        )
        .id("CTR-L4")
        .witness("rest_after_work")
        .when(awaits),
        leads_to("convergence", |_, _| true, Counter::converged)
            .stated(
                "Eventually all replicas are running and have equal entries and equal reads. \
                 Assumes that every stopped node restarts or dies, that no link stays cut, and that \
                 some replica still has each ancestor of a stored block.",
            )
            .explains(merkle::divergence)
            .id("CTR-L1")
            .assumes(no_cut_link())
            .assumes(merkle::ancestors_survive())
            .witness("converged_after_every_fault"),
        leads_to("recovery", lost, recovered)
            .stated(
                "Eventually a replica that lost its data has processed every block that a running \
                 peer has processed, unless it dies. Has the assumptions of `convergence`.",
            )
            .explains(|cluster, state| unrecovered_block(cluster, state).unwrap_or_default())
            .id("CTR-L2")
            .assumes(no_cut_link())
            .assumes(merkle::ancestors_survive())
            .witness("loss_healed_by_peer")
            .when(loses_data),
        leads_to("bump_returns", Cluster::some_client_waits, all_returned)
            .stated("Every increment or decrement eventually returns, unless its node stops.")
            .explains(unreturned_calls)
            .id("CTR-L4")
            .witness("rest_after_work")
            .when(returns_late),
        merkle::concurrent_heads(),
        merkle::rest_after_work(),
        merkle::converged_after_every_fault(),
        Claim::sometimes("loss_healed_by_peer", loss_healed)
            .stated("A replica that lost its data has recovered everything that its peer held.")
            .when(loses_data),
        Claim::sometimes("hole_known", hole_known)
            .stated("A replica has processed a block with an unprocessed parent, and has set its \
                dirty flag.")
            .when(crashes),
    ];
    if let Commit::Grouped(acknowledged) = contract {
        properties.extend(grouped::properties(acknowledged));
    }
    // A node fetches other nodes' blocks, or its own after losing its data.
    let clients = &cluster.bounds.clients;
    let fetches = |node: usize| {
        let mut others = clients.iter().filter(|client| client.node != node);
        loses_data || others.any(|client| !client.calls.is_empty())
    };
    let no_stall = [
        no_stall_at::<0>("no_stall_at_a", fairness),
        no_stall_at::<1>("no_stall_at_b", fairness),
        no_stall_at::<2>("no_stall_at_c", fairness),
    ];
    for (node, property) in (0..cluster.bounds.replicas).zip(no_stall) {
        properties.push(property.when(fetches(node)));
    }
    properties.extend(crashes_reached(
        cluster,
        CRASHED,
        "A node crashed at this write while work was in progress.",
    ));
    properties
}

/// Returns the liveness property "every fetch ends" for one node. It is per node, because two nodes that alternately
/// fetch an unavailable block are not stalled.
fn no_stall_at<const NODE: usize>(name: &'static str, fairness: Fairness) -> Stated<Cluster> {
    Claim::leads_to(
        name,
        |_, state| fetching(state, NODE).is_some(),
        |_, state| fetching(state, NODE).is_none(),
        fairness,
    )
    .stated("Every fetch at this node ends, so it cannot block later announcements.")
    .explains(|_, state| stalled_fetch(state, NODE).unwrap_or_default())
    .id("CTR-L3")
    .witness("converged_after_every_fault")
}

/// The `sometimes` properties that show that each crash point is reached.
const CRASHED: &[Crashed<Counter>] = crashed!(
    "after_", "block", "merge", "mark", "head", "dirty", "attach"
);

fn invented_bump(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    let attempts = |direction, key| {
        let clients = cluster.bounds.clients.iter().zip(state.clients());
        let made = clients.flat_map(|(program, client)| &program.calls[..client.made.into()]);
        let attempts = made.filter(|call| match call {
            Call::Increment(of) | Call::IncrementUnreadable(of) => {
                direction == Direction::Incr && *of == key
            }
            Call::Decrement(of) => direction == Direction::Decr && *of == key,
            Call::Flush | Call::Forge(..) => false,
        });
        attempts.count() as u64
    };
    at_some_node(cluster, state, |node, disk| {
        owns(node).find_map(|(_, direction, key)| {
            let (sum, attempts) = (oracle::sum(disk, direction, key), attempts(direction, key));
            (sum > attempts).then(|| {
                let bumps = bumps_text(direction, key);
                format!("the sum of {bumps} is {sum}, but clients attempted only {attempts}")
            })
        })
    })
}

fn total_out_of_range(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    state.machines().find_map(|(node, machine)| {
        let clients = cluster.bounds.clients.iter().zip(state.clients());
        let in_progress = clients
            .filter(|(program, client)| program.node == node && client.waiting)
            .count() as u64;
        owns(node).find_map(|own| {
            let stored = stored(machine.store().disk(), machine.generation(), own);
            let bumps = state.ghost().acknowledged.get(&own).copied().unwrap_or(0);
            (!(bumps..=bumps + in_progress).contains(&stored)).then(|| format!(
                "{}: {stored} stored, but {bumps} acknowledged in this life and {in_progress} in progress", own_text(own)
            ))
        })
    })
}

fn wrong_read(_: &Cluster, state: &GlobalState) -> Option<String> {
    state.machines().find_map(|(node, machine)| {
        let disk = machine.store().disk();
        KEYS.iter().find_map(|key| {
            let (read, expected) = (machine.value(key), oracle::value(disk, *key));
            (read != Ok(expected)).then(|| {
                let [up, down] = DIRECTIONS.map(|direction| oracle::sum(disk, direction, *key));
                format!("{} reads k{key} as {}, expected {expected} (increments {up}, decrements {down})", node_name(node), count_text(read))
            })
        })
    })
}

fn uncovered_block(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    let (node, disk) =
        node_images(cluster, state).find(|(_, disk)| !disk.heads_cover_processed())?;
    Some(format!(
        "at {}, the heads {:?} and their ancestors do not include all processed blocks {:?}",
        node_name(node),
        Vec::from_iter(disk.heads.keys()),
        Vec::from_iter(disk.processed.keys())
    ))
}

/// Returns each processed block with each of its parents.
fn parent_links(disk: &Disk<Small>) -> impl Iterator<Item = (&SmallAddress, &SmallAddress)> {
    let blocks = disk
        .processed
        .keys()
        .filter_map(|address| Some((address, disk.blocks.get(address)?)));
    blocks.flat_map(|(address, block)| block.parents.iter().map(move |parent| (address, parent)))
}

fn inner_head(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    let spent = cluster.spent(state);
    let harmless = Faults {
        losses: spent.losses,
        duplicates: spent.duplicates,
        failed_publications: spent.failed_publications,
        ..Faults::default()
    };
    if spent != harmless {
        return None;
    }
    let mut idle = state
        .machines()
        .filter(|(_, machine)| !machine.store().is_exchanging());
    idle.find_map(|(node, machine)| {
        let disk = machine.store().disk();
        let (child, head) = parent_links(disk).find(|(_, parent)| disk.heads.contains(*parent))?;
        Some(format!(
            "at {}, the block {head:?} is still a head, although its child {child:?} is processed",
            node_name(node)
        ))
    })
}

/// Describes an acknowledged update that is missing from its node's sub-counter. There is no upper bound, because an
/// update that a crash interrupted may or may not be stored.
fn lost_bump(_: &Cluster, state: &GlobalState) -> Option<String> {
    state.ghost().acknowledged.iter().find_map(|(own, bumps)| {
        let machine = state.machine(usize::from(own.0))?;
        let stored = stored(machine.store().disk(), machine.generation(), *own);
        (stored < *bumps).then(|| {
            format!(
                "{}: {stored} stored, but {bumps} acknowledged",
                own_text(*own)
            )
        })
    })
}

fn unmarked_hole(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    state.hosts.iter().enumerate().find_map(|(node, host)| {
        let disk = match &host.machine {
            Some(machine) => {
                (!machine.store().holes_are_known()).then(|| machine.store().disk())?
            }
            None => Some(host.durable(&cluster.protocol))
                .filter(|disk| !disk.dirty && !disk.processed_is_closed())?,
        };
        let hole = match parent_links(disk).find(|(_, parent)| !disk.processed.contains(*parent)) {
            Some((child, parent)) => {
                format!("the block {child:?} is processed and its parent {parent:?} is not")
            }
            None => "a processed block is not stored".to_owned(),
        };
        Some(format!(
            "at {}, {hole}, but the dirty flag is not set, so no repair will fetch it",
            node_name(node)
        ))
    })
}

fn unexpected_key(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    at_some_node(cluster, state, |_, disk| {
        let processed = disk.processed.keys();
        let mut blocks = processed.filter_map(|address| disk.blocks.get(address));
        let lives = |node: u8| state.hosts[usize::from(node)].lives;
        let is_written = |key| disk.blocks.values().any(|block| block.key == key);
        let keys = || disk.entries.keys();
        if let Some(block) = blocks.find(|block| !disk.entries.contains(&block.key)) {
            let key = sub_counter(&block.key);
            return Some(format!(
                "{key} has no entry, although a write of {} was merged",
                block.value
            ));
        }
        let (key, reason) = match keys().find(|key| key.generation >= lives(key.node)) {
            Some(key) => (key, "no process drew that generation"),
            None => (
                keys().find(|key| !is_written(**key))?,
                "no stored block writes it",
            ),
        };
        Some(format!("{} has an entry, but {reason}", sub_counter(key)))
    })
}

fn blocked_writer(_: &Cluster, state: &GlobalState) -> Option<String> {
    let (node, machine) = state
        .machines()
        .find(|(_, machine)| machine.has_waiting_writers())?;
    let blocks = Vec::from_iter(machine.publications().map(|(_, block)| block));
    Some(format!(
        "at {}, a bump cannot write until the publication of {blocks:?} ends",
        node_name(node)
    ))
}

impl Replicated for Counter {
    type Ids = Small;

    fn store(disk: &Disk<Small>) -> &Disk<Small> {
        disk
    }

    fn converged(cluster: &Cluster, state: &GlobalState) -> bool {
        let read = |machine: &State<Small>| KEYS.map(|key| machine.value(&key));
        let is_flushed = machines(state).all(|machine| !machine.has_unflushed());
        cluster.all_running(state)
            && is_flushed
            && agree(cluster, state)
            && all_equal(machines(state).map(read))
    }
}

/// Returns the block that a node is fetching.
fn fetching(state: &GlobalState, node: usize) -> Option<SmallAddress> {
    state.machine(node)?.store().fetching()
}

fn stalled_fetch(state: &GlobalState, node: usize) -> Option<String> {
    let block = fetching(state, node)?;
    Some(format!(
        "{} keeps fetching the block {block:?}, so it never handles another announcement",
        node_name(node)
    ))
}

fn hole_known(cluster: &Cluster, state: &GlobalState) -> bool {
    cluster
        .images(state)
        .any(|disk| disk.dirty && !disk.processed_is_closed())
}

fn unrecovered_total(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    state.ghost().owed.iter().find_map(|owed| {
        let (_, disk) = node_images(cluster, state).find(|(node, _)| *node == usize::from(owed.loser))?;
        if !owed.processed.keys().all(|block| disk.processed.contains(block)) {
            return None;
        }
        owed.totals.iter().find_map(|(key, total)| {
            let now = disk.entries.get(key).map(|entry| entry.value);
            (now < Some(*total)).then(|| format!(
                "{} has recovered its peer's blocks, but {} is {}, expected at least the peer's {total}",
                node_name(owed.loser.into()), sub_counter(key), now.map_or("missing".to_owned(), |now| now.to_string())
            ))
        })
    })
}

fn lost(cluster: &Cluster, state: &GlobalState) -> bool {
    owed(cluster, state).next().is_some()
}

fn recovered(cluster: &Cluster, state: &GlobalState) -> bool {
    missing_block(cluster, state).is_none()
}

/// Returns the data that live nodes must recover. A dead node has lost its data too, but never starts again.
fn owed<'a>(cluster: &'a Cluster, state: &'a GlobalState) -> impl Iterator<Item = &'a Owed> {
    let owed = state.ghost().owed.iter();
    owed.filter(|owed| !cluster.is_dead(state, owed.loser.into()))
}

/// Returns a node that lost its data and has not recovered. If it runs, also returns a peer and a block that it lacks.
fn missing_block(
    cluster: &Cluster,
    state: &GlobalState,
) -> Option<(usize, Option<(usize, SmallAddress)>)> {
    owed(cluster, state).find_map(|owed| {
        let node = usize::from(owed.loser);
        let Some(machine) = state.machine(node) else {
            return Some((node, None));
        };
        let own = &machine.store().disk().processed;
        state.machines().find_map(|(peer, machine)| {
            let mut blocks = machine.store().disk().processed.keys();
            Some((
                node,
                Some((peer, *blocks.find(|block| !own.contains(*block))?)),
            ))
        })
    })
}

fn unrecovered_block(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    let (node, missing) = missing_block(cluster, state)?;
    let reason = match missing {
        Some((peer, block)) => format!(
            "it lacks the block {block:?}, which {} has",
            node_name(peer)
        ),
        None => "it is stopped".to_owned(),
    };
    Some(format!(
        "{} lost its data and never recovers: {reason}",
        node_name(node)
    ))
}

fn loss_healed(cluster: &Cluster, state: &GlobalState) -> bool {
    owed(cluster, state).any(|owed| !owed.processed.is_empty()) && recovered(cluster, state)
}
