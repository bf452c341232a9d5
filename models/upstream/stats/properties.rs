//! The properties of a cluster of tweet statistics.

use concord_checker::cluster;
use concord_merkle::Disk as Store;
use concord_merkle_models::{self as merkle, Replicated, agree, at_rest, count_text};
use concord_model_harness::assumptions::{no_cut_link, no_disk_loss};
use concord_model_harness::predicates::{
    Crashed, all_returned, at_some_node, crashed, crashes_reached, fairness_if, invariant,
    machines, node_images, node_name, unreturned_calls, workload,
};
use concord_model_harness::violation::joined;
use concord_search::model::{Fairness, Stated};
use concord_stats::disk::Disk;
use concord_stats::replay::State;
use concord_stats::space::{Small, SmallKey};
use concord_stats::{Op, Stat};

use super::display::{counter_text, tweet_text};
use super::protocol::{Stats, counter_of, is_current};
use super::{NESTED, TWEET, causes, oracle};

/// The cluster model instantiated with the tweet statistics protocol.
pub(super) type Cluster = cluster::Cluster<Stats>;
type Claim = concord_search::model::Claim<Cluster>;
pub(super) type GlobalState = cluster::State<Stats>;

/// Counters that workloads use.
const COUNTERS: [(Stat, u8); 2] = [(Stat::Likes, TWEET), (Stat::Likes, NESTED)];

/// The fairness assumptions: timers fire, store writes run, a message that is sent infinitely often arrives, and a
/// fetch that can be answered is answered.
const FAIR: Fairness = Fairness {
    weak: &["start", "flush", "publish", "answer", "give_up", "heal"],
    strong: &["deliver", "reannounce", "repair"],
};

/// Returns the properties of the model with the documented key layout.
pub(super) fn documented(cluster: &Cluster) -> Vec<Stated<Cluster>> {
    properties(cluster, true)
}

/// Returns the properties of the model with upstream's shipped key layout. They cover entries but not reads.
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
    let mut all = documented(cluster);
    let named = all.iter().filter(|it| NAMES.contains(&it.claim.name));
    let witnesses = Vec::from_iter(named.filter_map(|property| property.witness));
    all.retain(|it| NAMES.contains(&it.claim.name) || witnesses.contains(&it.claim.name));
    all
}

fn properties(cluster: &Cluster, is_documented: bool) -> Vec<Stated<Cluster>> {
    let fairness = fairness_if(cluster.protocol.fair, FAIR);
    let leads_to = |name, from, to| Claim::leads_to(name, from, to, fairness);
    let takes_back = workload(cluster).any(|call| matches!(call.op(), Op::Unlike { .. }));
    let mut properties = vec![
        invariant!(
            "per_user_once",
            excess_likes,
            "A node's local like count of a tweet is at most the number of its users who like the \
             tweet, and its replicated entry is at most the number who ever did."
        )
        .id("STA-S1")
        .witness("calls_queue"),
        invariant!(
            "own_entry_current",
            stale_own_entry,
            "While no call is in progress, a node's replicated entry equals its local counter, \
             unless the latest store write failed or was interrupted. Assumes that no node loses \
             its data."
        )
        .id("STA-S2")
        .assumes(no_disk_loss())
            .witness("calls_queue"),
        Claim::always("one_writer", |_, state| !state.ghost().two_writers)
            .stated("Each key is written by only one node.")
            .explains_path(causes::second_writer)
            .id("STA-S3")
            .witness("concurrent_heads"),
        Claim::always("read_your_writes", |_, state| !state.ghost().unraised)
            .stated(
                "A successful like by a new user raises the sum on its node by exactly one, unless \
                 the preceding store write failed. Assumes that no node loses its data.",
            )
            .explains_path(causes::sum_not_raised)
            .id("STA-S4")
            .assumes(no_disk_loss())
            .witness("rest_after_work")
            .when(is_documented),
        invariant!(
            "sum_of_nodes",
            wrong_settled_sum,
            "Once all nodes are synchronized and no call or store write is pending, every sum \
             equals the number of distinct (node, user) pairs that like the tweet. Assumes that no \
             node loses its data."
        )
        .id("STA-S5")
        .assumes(no_disk_loss())
            .witness("rest_after_work")
        .when(is_documented),
        Claim::always("no_loss_after_recovery", |_, state| {
            !state.ghost().entry_fell
        })
        .stated(
            "No entry decreases on any replica, even across a crash, unless a counted operation \
             was undone. Assumes that no node loses its data, after which entries do decrease \
             (T-3).",
        )
        .explains_path(causes::entry_fell)
        .id("STA-S6")
        .assumes(no_disk_loss())
            .witness("converged_after_every_fault")
        .when(is_documented),
        invariant!(
            "error_visible",
            hidden_error,
            "If its store query fails, a read returns an error or the local counter."
        )
        .id("STA-S7")
        .witness("rest_after_work")
        .when(is_documented),
        invariant!(
            "local_never_negative",
            negative_counter,
            "No local counter wraps below 0."
        )
        .id("STA-S8")
        .witness("rest_after_work"),
        merkle::merge_function().id("STA-S9"),
        invariant!(
            "key_isolation",
            foreign_entry,
            "A sum includes exactly the entries of its own tweet and statistic."
        )
        .id("STA-S10")
        .witness("rest_after_work")
        .when(is_documented),
        merkle::agreement_at_rest().id("STA-L1"),
        leads_to("convergence", |_, _| true, Stats::converged)
            .stated(
                "Eventually all replicas are running and have equal entries. Assumes that every \
                 stopped node restarts or dies, that no link stays cut, and that some replica still \
                 has each ancestor of a stored block.",
            )
            .explains(merkle::divergence)
            .id("STA-L1")
            .assumes(no_cut_link())
            .assumes(merkle::ancestors_survive())
            .witness("converged_after_every_fault"),
        Claim::always("heal", |_, state| !state.ghost().unhealed)
            .stated(
                "After a failed store write, the next successful write for the same tweet and \
                 statistic makes the node's replicated entry equal its local counter.",
            )
            .explains_path(causes::not_healed)
            .id("STA-L2")
            .witness("healed_after_failed_put"),
        Claim::always("count_is_sum", |_, state| !state.ghost().other_count)
            .stated(
                "A like or unlike returns the current sum of all nodes' entries on its replica.",
            )
            .explains_path(causes::wrong_count)
            .witness("rest_after_work")
            .when(is_documented),
        leads_to("call_returns", Cluster::some_client_waits, all_returned)
            .stated("Every call eventually returns, unless its node stops.")
            .explains(unreturned_calls)
            .witness("calls_queue"),
        merkle::concurrent_heads(),
        Claim::sometimes("calls_queue", calls_queue)
            .stated("Two calls are in progress on one node."),
        merkle::rest_after_work(),
        merkle::converged_after_every_fault(),
        Claim::sometimes("healed_after_failed_put", |_, state| state.ghost().healed).stated(
            "A store write failed, and the next write for that counter brought the node's \
             replicated entry up to date.",
        ),
        Claim::sometimes("taken_back", taken_back)
            .stated("A like was undone.")
            .when(takes_back),
    ];
    properties.extend(crashes_reached(
        cluster,
        CRASHED,
        "A node crashed at this write while work was in progress.",
    ));
    properties
}

/// The `sometimes` properties that show that each crash point is reached.
const CRASHED: &[Crashed<Stats>] = crashed!(
    "after_", "commit", "block", "merge", "mark", "head", "dirty", "attach"
);

fn excess_likes(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    node_images(cluster, state).find_map(|(node, disk)| {
        let (done, name) = (state.ghost().done_at(node as u8), node_name(node));
        let mut counters = disk.local.counters.iter().filter(|((stat, _), _)| *stat == Stat::Likes);
        let counter = counters.find_map(|((_, tweet), count)| {
            let users = oracle::count(done, Stat::Likes, tweet);
            (*count > users).then(|| format!("{name}'s local counter of tweet {} should be at most {users}, the number of its users who like it, but is {count}", tweet_text(*tweet)))
        });
        let own = |key: &SmallKey| usize::from(key.node) == node && key.stat == Stat::Likes;
        let mut entries = disk.store.entries.iter().filter(|(key, _)| own(key));
        counter.or_else(|| entries.find_map(|(key, entry)| {
            let users = oracle::ever_liked(done, &counter_of(key).1);
            (entry.value > users).then(|| format!(
                "{name}'s own entry {key:?} should be at most {users}, the number of its users who ever liked the tweet, but is {}", entry.value
            ))
        }))
    })
}

fn stale_own_entry(_: &Cluster, state: &GlobalState) -> Option<String> {
    let mut idle = state.machines().filter(|(_, machine)| machine.is_idle());
    idle.find_map(|(node, machine)| {
        let has_failed = |(stat, id): (Stat, u8)| {
            let key = (node as u8, stat, id);
            state.ghost().failed.contains(&key)
        };
        let disk = machine.disk();
        let written = disk.store.entries.keys();
        let written = written.filter(|key| key.node == *machine.node());
        let counted = disk.local.counters.keys();
        let counted = counted.map(|(stat, id)| machine.own_key(*stat, id));
        let keys = written.copied().chain(counted);
        keys.filter(|key| !has_failed(counter_of(key)))
            .find_map(|key| stale_entry(node, disk, &key))
    })
}

/// Describes a node's own entry if it differs from the local counter.
pub(super) fn stale_entry(node: usize, disk: &Disk<Small>, key: &SmallKey) -> Option<String> {
    (!is_current(disk, key)).then(|| {
        let (stat, id) = counter_of(key);
        let entry = disk
            .store
            .entries
            .get(key)
            .map_or("missing".to_owned(), |entry| entry.value.to_string());
        let local = disk.local.counter(stat, &id).unwrap_or(0);
        format!(
            "{}'s own entry {key:?} should equal its local counter {local}, but is {entry}",
            node_name(node)
        )
    })
}

fn hidden_error(_: &Cluster, state: &GlobalState) -> Option<String> {
    state.machines().find_map(|(node, machine)| {
        let local = machine.local().counter(Stat::Likes, &TWEET)?;
        let count = machine.count(Stat::Likes, &TWEET, true).ok()?;
        (count != local).then(|| {
            format!(
                "if its store reads fail, {} should report an error or its local counter {local}, but reads {count} {}",
                node_name(node),
                counter_text((Stat::Likes, TWEET))
            )
        })
    })
}

/// Describes a local counter that is so large that it must have wrapped.
fn negative_counter(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    at_some_node(cluster, state, |_, disk| {
        let mut counters = disk.local.counters.iter();
        let (counter, count) = counters.find(|(_, count)| **count >= 1 << 63)?;
        let counter = counter_text(*counter);
        Some(format!(
            "the local counter of the {counter} should stop at 0, but wraps to {count}"
        ))
    })
}

fn foreign_entry(_: &Cluster, state: &GlobalState) -> Option<String> {
    state.machines().find_map(|(node, machine)| {
        COUNTERS.into_iter().find_map(|(stat, id)| {
            let sum = machine.aggregate(stat, &id, false);
            let expected = oracle::sum(&machine.disk().store, stat, id);
            (sum != Ok(expected)).then(|| {
                format!(
                    "{} should read the sum of its entries, {expected}, as the {}, but reads {}",
                    node_name(node),
                    counter_text((stat, id)),
                    count_text(sum)
                )
            })
        })
    })
}

fn wrong_settled_sum(cluster: &Cluster, state: &GlobalState) -> Option<String> {
    let settled = at_rest(cluster, state)
        && machines(state).all(State::is_idle)
        && state.ghost().failed.is_empty();
    if !settled {
        return None;
    }
    COUNTERS.into_iter().find_map(|(stat, id)| {
        let nodes = state.ghost().done.values();
        let expected: u64 = nodes.map(|done| oracle::count(done, stat, &id)).sum();
        let sums = || {
            state
                .machines()
                .map(|(node, machine)| (node, machine.aggregate(stat, &id, false)))
        };
        sums().any(|(_, sum)| sum != Ok(expected)).then(|| {
            let sums =
                sums().map(|(node, sum)| format!("{} reads {}", node_name(node), count_text(sum)));
            format!(
                "the nodes are in sync and the {} should be {expected}, but {}",
                counter_text((stat, id)),
                joined(sums, ", ")
            )
        })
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
