//! What the counter claims on a cluster.

use concord_systems::counter::{Acknowledged, Commit, Direction, Small, State};
use concord_systems::merkle::Disk;

use crate::checker::{Fairness, Predicate, Stated};
use crate::cluster::{self, Faults, Publications};
use crate::merkle::{self, Replicated, agree};
use crate::predicates::{Crashed, all_equal, all_returned, crashed, crashes_reached, machines};

use super::grouped::{self, owns, stored};
use super::oracle;
use super::protocol::{Call, Counter};

/// The counter on a cluster.
pub(super) type Cluster = cluster::Cluster<Counter>;
type Claim = crate::checker::Claim<Cluster>;
pub(super) type GlobalState = cluster::State<Counter>;

/// Counters that workloads use.
pub(super) const KEYS: [u8; 2] = [0, 1];
pub(super) const DIRECTIONS: [Direction; 2] = [Direction::Incr, Direction::Decr];

/// Timers fire, what is sent again and again arrives, what can be answered is.
const FAIR: Fairness = Fairness {
    weak: &["start", "publish", "answer", "give_up", "heal"],
    strong: &["deliver", "reannounce", "repair"],
};

/// Where commits are grouped, what is counted is flushed, and what is flushed reaches the disk.
const FAIR_GROUPED: Fairness = Fairness {
    weak: &[
        "start", "publish", "answer", "give_up", "heal", "flush", "store",
    ],
    ..FAIR
};

/// What a cluster claims, according to its bounds.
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
    let mut properties = vec![
        merkle::merge_function().id("CTR-S1"),
        Claim::always("own_heights_rise", |_, state| !state.ghost().height_fell)
            .stated("The heights of one generation's successive writes strictly increase.")
            .id("CTR-S2")
            .witness("concurrent_heads"),
        Claim::always("sub_counter_monotone", |_, state| !state.ghost().total_fell)
            .stated(
                "With fresh generations and no foreign writer a sub-counter never decreases on \
                 any replica, its own total loss apart.",
            )
            .id("CTR-S3")
            .witness("converged_after_every_fault"),
        Claim::always("single_writer", |_, state| !state.ghost().two_writers)
            .stated("No full key is ever written by two process lives.")
            .id("CTR-S4")
            .witness("converged_after_every_fault")
            .when(!cluster.protocol.is_compact()),
        Claim::always("acknowledged_kept", acknowledged_kept)
            .stated(
                "The own sub-counter holds every bump that was acknowledged since its store \
                 began. Assumes that no store is restored from a backup.",
            )
            .id("CTR-S6")
            .witness("converged_after_every_fault")
            .when(cluster.protocol.is_compact()),
        Claim::always("sums_never_fall", |_, state| !state.ghost().sum_fell)
            .stated("The sum of a counter never falls on any replica, its own total loss apart.")
            .witness("converged_after_every_fault")
            .when(cluster.protocol.is_compact()),
        Claim::always("no_invention", no_invention)
            .stated("A sum on any replica is at most the number of bumps that clients attempted.")
            .id("CTR-S5")
            .witness("converged_after_every_fault"),
        Claim::always("in_doubt_one", in_doubt_one)
            .stated(
                "The own sub-counter on the own replica is at least this generation's \
                 acknowledged bumps and exceeds them by at most the calls in progress.",
            )
            .id("CTR-S6")
            .witness("rest_after_work")
            .when(is_single && !cluster.protocol.is_compact()),
        Claim::always("ack_raises", |_, state| {
            !state.ghost().acknowledged_unraised
        })
        .stated(
            "An acknowledged bump raised its sum on the own replica by exactly one over the sum \
             just before it was written.",
        )
        .id("CTR-S7")
        .witness("rest_after_work")
        .when(is_single),
        Claim::always("read_is_difference", read_is_difference)
            .stated(
                "A read is the difference of two sums over exactly the entries under its \
                 prefixes, clamped at zero.",
            )
            .id("CTR-S8")
            .witness("rest_after_work"),
        Claim::always("heads_cover", heads_cover)
            .stated("Every processed block is a head or an ancestor of a head.")
            .id("CTR-S12")
            .witness("concurrent_heads"),
        Claim::always("heads_are_tips", heads_are_tips)
            .stated(
                "As long as every fetch succeeds and no node stops or is partitioned, no head is \
                 a parent of a processed block, except during a walk.",
            )
            .id("CTR-S16")
            .witness("concurrent_heads"),
        Claim::always("processed_closed", processed_closed)
            .stated(
                "Every parent of a processed block is processed, or dirty is set, or a walk is \
                 running.",
            )
            .id("CTR-S13")
            .witness(hole),
        Claim::always("loss_is_harmless", loss_is_harmless)
            .stated(
                "Once a replica that lost its data has processed the blocks that a running peer \
                 had merged at the time of the loss, each of its sub-counters is at least as \
                 large as on that peer then.",
            )
            .id("CTR-S14")
            .witness("loss_healed_by_peer")
            .when(loses_data),
        Claim::always("bounded_keys", bounded_keys)
            .stated(
                "A replica has exactly one entry for each sub-counter of which it merged a write, \
                 and no other; sub-counters belong to generations that were drawn.",
            )
            .id("CTR-S15")
            .witness("rest_after_work"),
        merkle::agreement_at_rest().id("CTR-L1"),
        Claim::always("own_publication_only", own_publication_only)
            .stated("No bump waits for the publication of another.")
            .id("CTR-L4")
            .witness("rest_after_work")
            .when(awaits),
        leads_to("convergence", |_, _| true, Counter::converged)
            .stated(
                "Eventually all replicas run, have equal entries and equal reads. Assumes that \
                 every stopped node restarts and every partition heals.",
            )
            .id("CTR-L1")
            .witness("converged_after_every_fault"),
        leads_to("recovery", lost, recovered)
            .stated(
                "Eventually a replica that lost its data has processed every block that a running \
                 peer has processed.",
            )
            .id("CTR-L2")
            .witness("loss_healed_by_peer")
            .when(loses_data),
        leads_to("bump_returns", Cluster::some_client_waits, all_returned)
            .stated("Every bump returns, unless its node stops.")
            .id("CTR-L4")
            .witness("rest_after_work")
            .when(returns_late),
        merkle::concurrent_heads(),
        merkle::rest_after_work(),
        merkle::converged_after_every_fault(),
        Claim::sometimes("loss_healed_by_peer", loss_healed)
            .stated("A replica that lost its data holds again all that its peer held.")
            .when(loses_data),
        Claim::sometimes("hole_known", hole_known)
            .stated("Some replica has processed a block with an unprocessed parent, and knows it.")
            .when(crashes),
    ];
    if let Commit::Grouped(acknowledged) = contract {
        properties.extend(grouped::properties(acknowledged));
    }
    // A node fetches what others wrote, or what it wrote itself and lost.
    let clients = &cluster.bounds.clients;
    let fetches = |node: usize| {
        let mut others = clients.iter().filter(|client| client.node != node);
        loses_data || others.any(|client| !client.calls.is_empty())
    };
    for (node, (name, from, to)) in (0..cluster.bounds.replicas).zip(NO_STALL) {
        properties.push(
            leads_to(name, from, to)
                .stated("Every fetch at this node ends, so it cannot block later announcements.")
                .id("CTR-L3")
                .witness("converged_after_every_fault")
                .when(fetches(node)),
        );
    }
    properties.extend(crashes_reached(
        cluster,
        CRASHED,
        "A crash struck at this write with work in flight.",
    ));
    properties
}

/// One claim per node: two nodes that try in turn what is nowhere to be had are no stall.
const NO_STALL: [(&str, Predicate<Cluster>, Predicate<Cluster>); 3] = [
    ("no_stall_at_a", fetching_at::<0>, free_at::<0>),
    ("no_stall_at_b", fetching_at::<1>, free_at::<1>),
    ("no_stall_at_c", fetching_at::<2>, free_at::<2>),
];

/// One `sometimes` per crash point.
const CRASHED: &[Crashed<Counter>] = crashed!(
    "after_", "block", "merge", "mark", "head", "dirty", "attach"
);

fn no_invention(cluster: &Cluster, state: &GlobalState) -> bool {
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
    cluster.images(state).all(|disk| {
        DIRECTIONS.iter().all(|direction| {
            let mut keys = KEYS.iter();
            keys.all(|key| oracle::sum(disk, *direction, *key) <= attempts(*direction, *key))
        })
    })
}

fn in_doubt_one(cluster: &Cluster, state: &GlobalState) -> bool {
    state.machines().all(|(node, machine)| {
        let clients = cluster.bounds.clients.iter().zip(state.clients());
        let in_progress = clients
            .filter(|(program, client)| program.node == node && client.waiting)
            .count() as u64;
        owns(node).all(|own| {
            let stored = stored(machine.store().disk(), machine.generation(), own);
            let bumps = state.ghost().acknowledged.get(&own).copied().unwrap_or(0);
            (bumps..=bumps + in_progress).contains(&stored)
        })
    })
}

fn read_is_difference(_: &Cluster, state: &GlobalState) -> bool {
    machines(state).all(|machine| {
        let disk = machine.store().disk();
        let mut keys = KEYS.iter();
        keys.all(|key| machine.value(key) == Ok(oracle::value(disk, *key)))
    })
}

fn heads_cover(cluster: &Cluster, state: &GlobalState) -> bool {
    cluster.images(state).all(Disk::heads_cover_processed)
}

fn heads_are_tips(cluster: &Cluster, state: &GlobalState) -> bool {
    let spent = cluster.spent(state);
    let harmless = Faults {
        losses: spent.losses,
        duplicates: spent.duplicates,
        failed_publications: spent.failed_publications,
        ..Faults::default()
    };
    spent != harmless
        || machines(state).all(|machine| {
            let disk = machine.store().disk();
            let processed = disk.processed.keys();
            let mut blocks = processed.filter_map(|address| disk.blocks.get(address));
            machine.store().is_exchanging()
                || blocks.all(|block| {
                    let mut parents = block.parents.iter();
                    parents.all(|parent| !disk.heads.contains(parent))
                })
        })
}

/// Lower bounds only: a bump that a crash cut short may be there or not.
fn acknowledged_kept(_: &Cluster, state: &GlobalState) -> bool {
    state.ghost().acknowledged.iter().all(|(own, bumps)| {
        let Some(machine) = state.machine(usize::from(own.0)) else {
            return true;
        };
        stored(machine.store().disk(), machine.generation(), *own) >= *bumps
    })
}

fn processed_closed(cluster: &Cluster, state: &GlobalState) -> bool {
    state.hosts.iter().all(|host| match &host.machine {
        Some(machine) => machine.store().holes_are_known(),
        None => {
            let disk = host.durable(&cluster.protocol);
            disk.dirty || disk.processed_is_closed()
        }
    })
}

fn bounded_keys(cluster: &Cluster, state: &GlobalState) -> bool {
    cluster.images(state).all(|disk| {
        let processed = disk.processed.keys();
        let mut keys = processed.filter_map(|address| disk.blocks.get(address));
        let each_has_an_entry = keys.all(|block| disk.entries.contains(&block.key));
        let lives = |node: u8| state.hosts[usize::from(node)].lives;
        let each_was_drawn = disk
            .entries
            .keys()
            .all(|key| key.generation < lives(key.node));
        let is_written = |key| disk.blocks.values().any(|block| block.key == key);
        let each_was_written = disk.entries.keys().copied().all(is_written);
        each_has_an_entry && each_was_written && each_was_drawn
    })
}

fn own_publication_only(_: &Cluster, state: &GlobalState) -> bool {
    machines(state).all(|machine| !machine.has_waiting_writers())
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

fn fetching_at<const NODE: usize>(_: &Cluster, state: &GlobalState) -> bool {
    let machine = state.machine(NODE);
    machine.is_some_and(|machine| machine.store().fetching().is_some())
}

fn free_at<const NODE: usize>(cluster: &Cluster, state: &GlobalState) -> bool {
    !fetching_at::<NODE>(cluster, state)
}

fn hole_known(cluster: &Cluster, state: &GlobalState) -> bool {
    cluster
        .images(state)
        .any(|disk| disk.dirty && !disk.processed_is_closed())
}

fn loss_is_harmless(cluster: &Cluster, state: &GlobalState) -> bool {
    let images: Vec<_> = cluster.images(state).collect();
    state.ghost().owed.iter().all(|owed| {
        let disk = images[usize::from(owed.loser)];
        let mut blocks = owed.processed.keys();
        let exchanged = blocks.all(|block| disk.processed.contains(block));
        !exchanged
            || owed.totals.iter().all(|(key, total)| {
                let entry = disk.entries.get(key);
                entry.is_some_and(|entry| entry.value >= *total)
            })
    })
}

fn lost(_: &Cluster, state: &GlobalState) -> bool {
    !state.ghost().owed.is_empty()
}

fn recovered(_: &Cluster, state: &GlobalState) -> bool {
    state.ghost().owed.iter().all(|owed| {
        let Some(machine) = state.machine(usize::from(owed.loser)) else {
            return false;
        };
        let own = &machine.store().disk().processed;
        machines(state).all(|peer| {
            let mut blocks = peer.store().disk().processed.keys();
            blocks.all(|block| own.contains(block))
        })
    })
}

fn loss_healed(cluster: &Cluster, state: &GlobalState) -> bool {
    let something = |owed: &super::protocol::Owed| !owed.processed.is_empty();
    state.ghost().owed.iter().any(something) && recovered(cluster, state)
}
