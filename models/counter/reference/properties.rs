//! The properties of a cluster of counters.

use concord_checker::cluster::{self, Publications};
use concord_counter::Direction;
use concord_counter::replay::{Small, SmallAddress, SmallKey, State};
use concord_merkle::Disk;
use concord_merkle_models::{self as merkle, Replicated, agree};
use concord_model_harness::assumptions::no_cut_link;
use concord_model_harness::predicates::{
    Crashed, all_equal, at_some_node, crashed, crashes_reached, fairness_if, invariant, machines,
    node_images, node_name,
};
use concord_model_harness::violation::always;
use concord_search::model::{Fairness, Stated};

use super::display::{block_text, blocks_text, bumps_text, key_text};
use super::oracle;
use super::protocol::{Call, Counter};

/// The cluster model instantiated with the counter protocol.
pub(super) type Cluster = cluster::Cluster<Counter>;
type Claim = concord_search::model::Claim<Cluster>;
type GlobalState = cluster::State<Counter>;

/// The keys of the counters that workloads use.
pub(super) const KEYS: [u8; 2] = [0, 1];
const DIRECTIONS: [Direction; 2] = [Direction::Incr, Direction::Decr];

/// The fairness assumptions: timers fire, a message that is sent infinitely often arrives, and a fetch that can be
/// answered is answered.
const FAIR: Fairness = Fairness {
    weak: &["start", "publish", "answer", "give_up", "heal"],
    strong: &["deliver", "reannounce", "repair"],
};

/// Returns the properties that apply within a cluster's bounds.
pub(super) fn properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let fairness = fairness_if(cluster.protocol.fair, FAIR);
    let loses_data = cluster.bounds.faults.data_losses > 0;
    let crashes = cluster.bounds.faults.crashes > 0;
    let hole = if crashes {
        "hole_known"
    } else {
        "rest_after_work"
    };
    let awaits = cluster.bounds.publications == Publications::Awaited;
    let mut properties =
        vec![
        always!("sub_counter_monotone", |_, state| !state.ghost().total_fell)
            .stated(
                "A sub-counter never decreases on any replica, unless that replica loses its data. \
                 Assumes fresh generations, and that no node writes another node's sub-counter.",
            )
            .id("CTR-S3")
            .witness("converged_after_every_fault"),
        invariant!(
            "no_invention",
            invented_bump,
            "No replica's sum of increments or decrements exceeds the number that clients \
             attempted."
        )
        .id("CTR-S5")
        .witness("converged_after_every_fault"),
        always!("ack_raises", |_, state| !state.ghost().acknowledged_unraised)
        .stated(
            "The write of each acknowledged update raised the sum on its node by exactly one.",
        )
        .id("CTR-S7")
        .witness("rest_after_work"),
        invariant!(
            "heads_cover",
            uncovered_block,
            "Every processed block is a head or an ancestor of a head."
        )
        .id("CTR-S12")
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
            "own_publication_only",
            blocked_writer,
            "No update waits for another update to be announced."
        )
        .id("CTR-L4")
        .witness("rest_after_work")
        .when(awaits),
        Claim::leads_to("convergence", |_, _| true, Counter::converged, fairness)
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
        merkle::concurrent_heads(),
        merkle::rest_after_work(),
        merkle::converged_after_every_fault(),
        Claim::sometimes("hole_known", hole_known)
            .stated(
                "A replica has processed a block with an unprocessed parent, and has set its dirty \
                 flag.",
            )
            .when(crashes),
    ];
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
            Call::Increment(of) => direction == Direction::Incr && *of == key,
            Call::Decrement(of) => direction == Direction::Decr && *of == key,
            Call::Forge(..) => false,
        });
        attempts.count() as u64
    };
    at_some_node(cluster, state, |_, disk| {
        let sums = DIRECTIONS.map(|direction| KEYS.map(|key| (direction, key)));
        sums.into_iter().flatten().find_map(|(direction, key)| {
            let (sum, attempts) = (oracle::sum(disk, direction, key), attempts(direction, key));
            (sum > attempts).then(|| {
                let bumps = bumps_text(direction, key);
                format!("the sum of {bumps} is {sum}, but clients attempted only {attempts}")
            })
        })
    })
}

fn uncovered_block(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    let (node, disk) =
        node_images(cluster, state).find(|(_, disk)| !disk.heads_cover_processed())?;
    Some(format!(
        "{} has merged {}, but peers can find only its heads and their ancestors, and its heads are {}",
        node_name(node),
        blocks_text(disk.processed.keys()),
        blocks_text(disk.heads.keys())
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
                let [child, parent] = [child, parent].map(block_text);
                format!("the block {child} is merged and its parent {parent} is not")
            }
            None => "a merged block is not stored".to_owned(),
        };
        Some(format!(
            "at {}, {hole}, but the dirty flag is not set, so no repair will fetch it",
            node_name(node)
        ))
    })
}

fn blocked_writer(_: &Cluster, state: &GlobalState) -> Option<String> {
    let (node, machine) = state
        .machines()
        .find(|(_, machine)| machine.has_waiting_writers())?;
    let blocks = Vec::from_iter(machine.publications().map(|(_, block)| block));
    Some(format!(
        "at {}, an update should be written at once, but waits for the announcement of {}",
        node_name(node),
        blocks_text(&blocks)
    ))
}

impl Replicated for Counter {
    type Ids = Small;

    fn store(disk: &Disk<Small>) -> &Disk<Small> {
        disk
    }

    fn key_text(key: &SmallKey) -> String {
        key_text(key)
    }

    fn converged(cluster: &Cluster, state: &GlobalState) -> bool {
        let read = |machine: &State<Small>| KEYS.map(|key| machine.value(&key));
        cluster.all_running(state) && agree(cluster, state) && all_equal(machines(state).map(read))
    }
}

/// Returns the block that a node is fetching.
fn fetching(state: &GlobalState, node: usize) -> Option<SmallAddress> {
    state.machine(node)?.store().fetching()
}

fn stalled_fetch(state: &GlobalState, node: usize) -> Option<String> {
    let block = fetching(state, node)?;
    Some(format!(
        "{} keeps fetching the block {}, so it never handles another announcement",
        node_name(node),
        block_text(&block)
    ))
}

fn hole_known(cluster: &Cluster, state: &GlobalState) -> bool {
    cluster
        .images(state)
        .any(|disk| disk.dirty && !disk.processed_is_closed())
}
