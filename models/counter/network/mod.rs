//! The model `counter/network`: two counter nodes on the real network.

mod connections;

use concord_checker::Check;
use concord_checker::cluster::{self, ClientProgram, ClusterBounds, Faults, Order};
use concord_checker::registry::{Budget, Precompiled, VariantOf};
use concord_model_harness::assumptions::{no_cut_link, no_death};
use concord_model_harness::predicates::{all_equal, fairness_if, node_images, node_name, replicas};
use concord_model_harness::violation::{always, always_eventually, holds, joined};
use concord_search::model::{Checkable, Fairness, Stated, claims};
use connections::{Connections, Disk, Increment, amounts_text};

type Cluster = cluster::Cluster<Connections>;
type Claim = concord_search::model::Claim<Cluster>;
type State = cluster::State<Connections>;

const FAIR: Fairness = Fairness {
    weak: &["start", "heal"],
    strong: &["heartbeat", "deliver"],
};

const ONCE: &[Increment] = &[Increment(1)];
const TWICE: &[Increment] = &[Increment(1), Increment(2)];

/// Returns the model `counter/network`.
pub fn model() -> Precompiled<impl Checkable> {
    Precompiled::new("counter/network", check, variants())
}

fn check(budget: Budget) -> Check<Cluster> {
    let mut bounds = ClusterBounds {
        started: true,
        order: Order::Fifo,
        clients: ClientProgram::of(&[(0, ONCE)]),
        ..ClusterBounds::default()
    };
    bounds.faults.data_losses = 1;
    if budget == Budget::Full {
        bounds.faults.crashes = 1;
        bounds.faults.partitions = 1;
    }
    let protocol = Connections {
        nodes: 2,
        is_fair: true,
        overwrites: false,
        knows_peers_by_name: false,
    };
    let cluster = Cluster::new(protocol, bounds, |cluster| claims(properties(cluster)));
    Check::precompiled(cluster.with_timer_messages(1))
        .documented(properties)
        .parameter_fn(
            "replicas",
            |cluster| cluster.bounds.replicas as u64,
            set_replicas,
        )
}

/// Changes the length of the chain.
fn set_replicas(cluster: &mut Cluster, count: u64) -> Result<(), String> {
    cluster.protocol.nodes = replicas(count, &mut std::iter::empty())?;
    cluster.bounds.replicas = cluster.protocol.nodes;
    Ok(())
}

fn properties(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    let fairness = fairness_if(cluster.protocol.is_fair, FAIR);
    vec![
        always!("counted_exactly_once", counted_exactly_once)
            .stated(
                "Every stored sum consists of distinct requested increments. An increment \
                 is stored when it is acknowledged, and stays on a disk unless that disk is lost.",
            )
            .id("CTR-S17")
            .witness("converged_after_every_fault"),
        always_eventually!("convergence", is_converged, fairness)
            .stated(
                "Eventually all nodes have the same increments and are complete. Assumes that \
                 every stopped node restarts, and that no link stays cut.",
            )
            .id("CTR-L1")
            .assumes(no_death())
            .assumes(no_cut_link())
            .witness("converged_after_every_fault"),
        Claim::sometimes("converged_after_every_fault", |cluster, state| {
            *state.left() == Faults::default()
                && cluster.clients_done(state)
                && is_converged(cluster, state)
                && cluster.images(state).all(|disk| disk.sum() > 0)
        })
        .stated(
            "All increments are done, every budgeted fault has occurred, and the nodes agree on a \
             positive sum.",
        ),
    ]
}

fn counted_exactly_once(cluster: &Cluster, state: &State) -> bool {
    let history = state.ghost();
    let is_requested = node_images(cluster, state).all(|(node, disk)| {
        holds!(
            disk.sum() & !history.requested == 0,
            "{} stores the total {}, expected {}: no client has incremented by {}",
            node_name(node),
            disk.sum(),
            disk.sum() & history.requested,
            amounts_text(disk.sum() & !history.requested)
        )
    });
    !history.has_lost && is_requested
}

fn is_converged(cluster: &Cluster, state: &State) -> bool {
    let is_complete = |node| {
        let machine = state.machine(node);
        machine.is_some_and(|machine| machine.host.replica.is_complete())
    };
    let summary = |(node, disk): (usize, &Disk)| {
        let note = if is_complete(node) {
            ""
        } else {
            " and still waits for a peer's \"all sent\""
        };
        format!("{} stores {}{note}", node_name(node), disk.sum())
    };
    holds!(
        (0..state.hosts.len()).all(is_complete)
            && all_equal(cluster.images(state).map(|disk| disk.sum())),
        "the nodes should end up complete and with equal totals, but {}",
        joined(node_images(cluster, state).map(summary), ", ")
    )
}

fn variants() -> Vec<VariantOf<Cluster>> {
    vec![
        VariantOf::mutant(
            "state_overwrites",
            &["counted_exactly_once"],
            "Received entries replace the stored ones, even if they are older.",
            |cluster: &mut Cluster| {
                cluster.protocol.overwrites = true;
                cluster.bounds.clients = ClientProgram::of(&[(0, TWICE)]);
                cluster.bounds.faults = Faults::default();
            },
        ),
        VariantOf::mutant(
            "echo_suppressed_by_name",
            &["convergence"],
            "Entries are never sent back to the node that they came from, although it may have \
             lost its disk since.",
            |cluster: &mut Cluster| {
                cluster.protocol.knows_peers_by_name = true;
                cluster.bounds.faults = Faults {
                    data_losses: 1,
                    ..Faults::default()
                };
            },
        ),
        VariantOf::mutant(
            "unfair",
            &["convergence"],
            "The correct counter without fairness: connections may stall forever.",
            |cluster: &mut Cluster| {
                cluster.protocol.is_fair = false;
                cluster.bounds.faults = Faults::default();
            },
        ),
    ]
}
