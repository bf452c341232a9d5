//! What the statistics claim on a cluster.

use concord_systems::merkle::Disk as Store;
use concord_systems::stats::{Disk, Op, Small, SmallKey, Stat, State};

use crate::checker::{Fairness, Stated};
use crate::cluster;
use crate::merkle::{self, Replicated, agree, at_rest};
use crate::predicates::{Crashed, all_returned, crashed, crashes_reached, machines};
use crate::subset;

use super::protocol::{Stats, counter_of, is_current};
use super::{NESTED, TWEET, oracle};

/// The statistics on a cluster.
pub(super) type Cluster = cluster::Cluster<Stats>;
type Claim = crate::checker::Claim<Cluster>;
type GlobalState = cluster::State<Stats>;

/// Counters that workloads use.
const COUNTERS: [(Stat, u8); 2] = [(Stat::Likes, TWEET), (Stat::Likes, NESTED)];

/// Timers fire, puts are made, what is sent again and again arrives, what can be answered is.
const FAIR: Fairness = Fairness {
    weak: &["start", "flush", "publish", "answer", "give_up", "heal"],
    strong: &["deliver", "reannounce", "repair"],
};

/// What a cluster claims in the documented layout.
pub(super) fn documented(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    properties(cluster, true)
}

/// What a cluster claims in the shipped layout: what concerns entries, and not how they are read.
pub(super) fn shipped(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    properties(cluster, false)
}

/// Returns the properties that concern failed puts, repeated likes and nested ids.
pub(super) fn failures(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    const NAMES: &[&str] = &[
        "per_user_once",
        "own_entry_current",
        "heal",
        "key_isolation",
        "sum_of_nodes",
    ];
    subset::properties(documented(cluster), NAMES)
}

fn properties(cluster: &Cluster, is_documented: bool) -> Vec<Stated<Cluster>> {
    let fairness = if cluster.protocol.fair {
        FAIR
    } else {
        Fairness::default()
    };
    let leads_to = |name, from, to| Claim::leads_to(name, from, to, fairness);
    let calls = cluster.bounds.clients.iter();
    let mut calls = calls.flat_map(|client| &client.calls);
    let takes_back = calls.any(|call| matches!(call.op(), Op::Unlike { .. }));
    let mut properties = vec![
        Claim::always("per_user_once", per_user_once)
            .stated(
                "The local like count of a tweet is at most the number of users who like it \
                 there, and the own entry at most the number of those who ever did.",
            )
            .id("STA-S1")
            .witness("calls_queue"),
        Claim::always("own_entry_current", own_entry_current)
            .stated(
                "With no call in progress the own entry equals the local counter, unless the \
                 latest put failed or was cut short. Assumes that no node loses its data.",
            )
            .id("STA-S2")
            .witness("calls_queue"),
        Claim::always("one_writer", |_, state| !state.ghost().two_writers)
            .stated("Each key is written by one node only.")
            .id("STA-S3")
            .witness("concurrent_heads"),
        Claim::always("read_your_writes", |_, state| !state.ghost().unraised)
            .stated(
                "A successful like by a new user raised the sum on its node by exactly one, \
                 unless the latest put before it failed. Assumes that no node loses its data.",
            )
            .id("STA-S4")
            .witness("rest_after_work")
            .when(is_documented),
        Claim::always("sum_of_nodes", sum_of_nodes)
            .stated(
                "Once all nodes are synchronised, no call is in progress and no put is \
                 outstanding, every sum is the number of distinct pairs of node and user that \
                 like the tweet. Assumes that no node loses its data.",
            )
            .id("STA-S5")
            .witness("rest_after_work")
            .when(is_documented),
        Claim::always("no_loss_after_recovery", |_, state| {
            !state.ghost().entry_fell
        })
        .stated(
            "No entry falls on any replica, even across a crash, unless something counted in it \
             was taken back. Assumes that no node loses its data: after a total loss, entries do \
             fall (T-3).",
        )
        .id("STA-S6")
        .witness("converged_after_every_fault")
        .when(is_documented),
        Claim::always("local_never_negative", local_never_negative)
            .stated("No local counter wraps below 0.")
            .id("STA-S8")
            .witness("rest_after_work"),
        merkle::merge_function().id("STA-S9"),
        Claim::always("key_isolation", key_isolation)
            .stated("A sum takes in the entries of its own tweet and statistic, and no other.")
            .id("STA-S10")
            .witness("rest_after_work")
            .when(is_documented),
        merkle::agreement_at_rest().id("STA-L1"),
        leads_to("convergence", |_, _| true, Stats::converged)
            .stated(
                "Eventually all replicas run and have equal entries. Assumes that every stopped \
                 node restarts.",
            )
            .id("STA-L1")
            .witness("converged_after_every_fault"),
        Claim::always("heal", |_, state| !state.ghost().unhealed)
            .stated(
                "After a failed put the next successful one of the same tweet and statistic makes \
                 the own entry equal the local counter.",
            )
            .id("STA-L2")
            .witness("healed_after_failed_put"),
        Claim::always("count_is_sum", |_, state| !state.ghost().other_count)
            .stated("The count that a like or unlike returns is the sum at that time.")
            .witness("rest_after_work")
            .when(is_documented),
        leads_to("call_returns", Cluster::some_client_waits, all_returned)
            .stated("Every call returns, unless its node stops.")
            .witness("calls_queue"),
        merkle::concurrent_heads(),
        Claim::sometimes("calls_queue", calls_queue)
            .stated("Two calls of one node are in progress."),
        merkle::rest_after_work(),
        merkle::converged_after_every_fault(),
        Claim::sometimes("healed_after_failed_put", |_, state| state.ghost().healed).stated(
            "A put failed, and the next one of its counter brought the own entry up to date.",
        ),
        Claim::sometimes("taken_back", taken_back)
            .stated("A like was taken back.")
            .when(takes_back),
    ];
    properties.extend(crashes_reached(
        cluster,
        CRASHED,
        "A crash struck at this write with work in flight.",
    ));
    properties
}

/// One `sometimes` per crash point.
const CRASHED: &[Crashed<Stats>] = crashed!(
    "after_", "commit", "block", "merge", "mark", "head", "dirty", "attach"
);

fn per_user_once(cluster: &Cluster, state: &GlobalState) -> bool {
    cluster.images(state).enumerate().all(|(node, disk)| {
        let done = state.ghost().done_at(node as u8);
        let mut counters = disk.local.counters.iter();
        let counted = counters.all(|((stat, tweet), count)| {
            *stat != Stat::Likes || *count <= oracle::count(done, Stat::Likes, tweet)
        });
        let own = |key: &SmallKey| usize::from(key.node) == node && key.stat == Stat::Likes;
        let mut entries = disk.store.entries.iter().filter(|(key, _)| own(key));
        counted
            && entries
                .all(|(key, entry)| entry.value <= oracle::ever_liked(done, &counter_of(key).1))
    })
}

fn own_entry_current(_: &Cluster, state: &GlobalState) -> bool {
    state.machines().all(|(node, machine)| {
        let has_failed = |(stat, id): (Stat, u8)| {
            let key = (node as u8, stat, id);
            state.ghost().failed.contains(&key)
        };
        let disk = machine.disk();
        let written = disk.store.entries.keys();
        let written = written.filter(|key| key.node == *machine.node());
        let counted = disk.local.counters.keys();
        let counted = counted.map(|(stat, id)| machine.own_key(*stat, id));
        !machine.is_idle()
            || written
                .copied()
                .chain(counted)
                .all(|key| has_failed(counter_of(&key)) || is_current(disk, &key))
    })
}

fn local_never_negative(cluster: &Cluster, state: &GlobalState) -> bool {
    cluster.images(state).all(never_negative)
}

/// Whether no local counter is so large that only wrapping can have made it so.
pub(super) fn never_negative<S: concord_systems::stats::Space>(disk: &Disk<S>) -> bool {
    disk.local.counters.values().all(|count| *count < 1 << 63)
}

fn key_isolation(_: &Cluster, state: &GlobalState) -> bool {
    machines(state).all(|machine| {
        COUNTERS.iter().all(|(stat, id)| {
            let sum = oracle::sum(&machine.disk().store, *stat, *id);
            machine.aggregate(*stat, id, false) == Ok(sum)
        })
    })
}

fn sum_of_nodes(cluster: &Cluster, state: &GlobalState) -> bool {
    let settled = at_rest(cluster, state)
        && machines(state).all(State::is_idle)
        && state.ghost().failed.is_empty();
    !settled
        || COUNTERS.iter().all(|(stat, id)| {
            let nodes = state.ghost().done.values();
            let expected = nodes.map(|done| oracle::count(done, *stat, id)).sum();
            machines(state).all(|machine| machine.aggregate(*stat, id, false) == Ok(expected))
        })
}

impl Replicated for Stats {
    type Ids = Small;

    fn store(disk: &Disk<Small>) -> &Store<Small> {
        &disk.store
    }

    fn converged(cluster: &Cluster, state: &GlobalState) -> bool {
        cluster.all_running(state) && agree(cluster, state)
    }
}

fn calls_queue(cluster: &Cluster, state: &GlobalState) -> bool {
    let clients = cluster.bounds.clients.iter().zip(state.clients());
    let waiting = clients.filter(|(_, client)| client.waiting);
    let mut nodes: Vec<usize> = waiting.map(|(program, _)| program.node).collect();
    nodes.sort_unstable();
    nodes.windows(2).any(|pair| pair[0] == pair[1])
}

fn taken_back(_: &Cluster, state: &GlobalState) -> bool {
    let mut nodes = state.ghost().done.values();
    nodes.any(|done| oracle::took_back(done, Stat::Likes, &TWEET))
}
