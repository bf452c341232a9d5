//! The searched models of the counter's world.

use concord_checker::registry::{Precompiled, Variant};
use concord_counter::Direction::{self, Decr, Incr};
use concord_model_harness::view::Observable;
use concord_model_harness::world::preset::{self, Searched as _};
use concord_model_harness::world::{Requirement, World as _};

use super::Cluster;
use super::action::{Action, LinkStep, NodeStep, Route};
use super::deployment::{Feature, Topology};
use super::properties::*;
use crate::reading::Counter;

type Preset = preset::Preset<Cluster>;
type Script<'a> = preset::Script<'a, Cluster>;

const CAUGHT_UP: &str = "the nodes begin connected and with equal entries";
const REPLICATED: &[Requirement] = &[COUNTED_EXACTLY_ONCE, READS_ARE_EXACT, CONVERGENCE];
const RECOVERED: &[Requirement] = &[RECORDS_SURVIVE, RECORDS_APPLY_ONCE, CRASH_IS_NOT_DAMAGE];

/// Returns the presets with their summaries, the quickest first.
pub fn presets() -> Vec<(
    &'static str,
    Precompiled<impl Observable<Reading = Counter>>,
)> {
    let presets = [
        backups(),
        syncs(),
        copies(),
        relay(),
        upgrade(),
        transfer(),
        overflow(),
        folds(),
        sweeps(),
        backlog(),
        sources(),
        large(),
        unsynced(),
        repair(),
        posts(),
        damage(),
        cache(),
        workload(),
        breaks(),
        mesh(),
        generations(),
    ];
    presets.into_iter().map(Preset::model).collect()
}

/// Returns the searched model to which users add properties.
#[inline]
pub fn observed() -> Precompiled<impl Observable<Reading = Counter>> {
    let bounds = &[
        ("writers", 2),
        ("calls", 2),
        ("crashes", 1),
        ("data_losses", 1),
        ("preemptions", 1),
    ];
    let preset = Preset::new("counter/search", "", bounds)
        .after(CAUGHT_UP, |script| script.settle())
        .only(
            "the first node never decrements, and a crash in the middle of a step strikes just before or after the first write since the nodes were idle",
            |cluster, action| match *action {
                Action::Node(node, NodeStep::Write(_, direction)) => node > 0 || direction == Incr,
                Action::Node(_, NodeStep::Doom(operations)) => operations < 2 && cluster.default_step().is_none(),
                _ => is_plain_fault(action),
            },
        );
    preset.observed()
}

fn transfer() -> Preset {
    Preset::new(
        "counter/transfer",
        "Checks the current core on two nodes whose connection breaks, in every interleaving.",
        &[("calls", 1), ("disconnects", 1)],
    )
    .full(&[("calls", 2)])
    .after(CAUGHT_UP, |script| script.settle())
    .only(INCREMENTS, increments)
    .reaches("merged", REPLICATED)
}

fn backups() -> Preset {
    Preset::new(
        "counter/backups",
        "Checks the current core on a node that resumes its generation, and is restored from a \
         backup.",
        &[
            ("calls", 2),
            ("closes", 1),
            ("backups", 1),
            ("restores", 1),
            ("page_entries", 3),
            ("preemptions", 0),
        ],
    )
    .full(&[("closes", 2), ("preemptions", 1)])
    .after(CAUGHT_UP, |script| script.settle())
    .only(INCREMENTS, increments)
    .reaches("resumed", &[SINGLE_WRITER])
    .reaches("merged", REPLICATED)
    .variant(
        Variant::mutant(
            "resume_unproved",
            &[COUNTED_EXACTLY_ONCE.name],
            "A node always resumes the generation recorded in its store, even if the store is a \
             restored backup.",
        ),
        &[("closes", 0), ("preemptions", 1)],
    )
}

fn relay() -> Preset {
    Preset::new(
        "counter/relay",
        "Checks the current core on a chain of nodes, which relay each other's counts while one \
         loses its disk.",
        &[
            ("replicas", 3),
            ("faulty_nodes", 3),
            ("calls", 1),
            ("data_losses", 1),
            ("preemptions", 1),
        ],
    )
    .full(&[("calls", 2), ("writers", 3)])
    .after(
        "the nodes form a chain, and begin connected and with equal entries",
        |script| {
            deploy(script, Topology::Chain, Feature::Plain);
            if script.setup.variant.is_some() {
                script.take(Action::ShowSteps);
            }
        },
    )
    .only(INCREMENTS, increments)
    .reaches("merged", REPLICATED)
    .reaches("completed", &[COMPLETE_HAS_ALL])
    .variant(
        Variant::mutant(
            "no_relay",
            &[CONVERGENCE.name],
            "A merge does not wake the senders, so a node does not relay the changes that it \
             receives.",
        ),
        &[("data_losses", 0), ("preemptions", 0)],
    )
}

fn large() -> Preset {
    Preset::new(
        "counter/large",
        "Checks the current core on 68 counters, too many to publish, look up or compare \
         in one go.",
        &[
            ("keys", 68),
            ("scale", 7),
            ("page_entries", 20),
            ("writers", 2),
            ("calls", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("faults", 1)])
    .after(
        "at the start, each node has counted every key and has the counts of the others, and the second has then published one count and committed four more",
        |script| {
            deploy(script, Topology::Mesh, Feature::ManyKeys);
            for node in 0..script.world().nodes.len() {
                script.take(Action::Node(node, NodeStep::CountAll));
            }
            script.settle();
            // The sweep stops within the first word of the cache's bitmap, and the second has more than a slice.
            let keys = script.world().deployment.keys;
            script.take(Action::Node(1, NodeStep::Stream(keys / 2)));
            for key in (0..keys).rev().take(4) {
                write(script, 1, key, Incr);
            }
        },
    )
    .only(
        "each call comes before the nodes are idle, and none is a round, a single read or a count without a commit",
        |cluster, action| !is_any(action, &["round", "read", "count"]) && cluster.default_step().is_some(),
    )
    .reaches("merged", REPLICATED)
}

fn syncs() -> Preset {
    Preset::new(
        "counter/syncs",
        "Checks the current core on a node that commits during its periodic syncs, and loses \
         power.",
        &[("calls", 5), ("power_failures", 1), ("preemptions", 0)],
    )
    .full(&[("calls", 6), ("crashes", 1)])
    .after(CAUGHT_UP, |script| {
        deploy(script, Topology::Mesh, Feature::PeriodicSync)
    })
    .only(
        "the only calls are increments, syncs and removals of the log, and no node crashes in the middle of a step",
        |cluster, action| increments(cluster, action) || is_any(action, &["sync", "remove_log"]),
    )
    .reaches("merged", REPLICATED)
}

fn copies() -> Preset {
    Preset::new(
        "counter/copies",
        "Checks the current core on a node whose unpublished counts return from a copy of its \
         store.",
        &[
            ("faulty_nodes", 2),
            ("calls", 2),
            ("closes", 1),
            ("copies", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("writers", 2), ("preemptions", 1)])
    .after(CAUGHT_UP, |script| {
        script.settle();
        script.take(Action::Reverse);
    })
    .only(INCREMENTS, increments)
    .reaches(
        "commit_returned",
        &[COUNTED_EXACTLY_ONCE, PUBLISHES_IN_TIME],
    )
    .reaches("resumed", &[SINGLE_WRITER])
}

fn overflow() -> Preset {
    Preset::new(
        "counter/overflow",
        "Checks the current core on a full cache with sums near their maximum, under every call.",
        &[("keys", 3), ("calls", 2), ("preemptions", 0)],
    )
    .full(&[("calls", 3)])
    .after(
        "at the start, each node has counted every key and has the counts of the others",
        |script| {
            deploy(script, Topology::Mesh, Feature::LargeAmounts);
            count_all(script);
        },
    )
    .only(SINGLE_CALLS, single_calls)
    .reaches("merged", REPLICATED)
}

fn cache() -> Preset {
    Preset::new(
        "counter/cache",
        "Checks the current core on caches that nested keys fill, under every call.",
        &[
            ("keys", 3),
            ("writers", 2),
            ("calls", 2),
            ("preemptions", 0),
        ],
    )
    .full(&[("calls", 3)])
    .after(
        "at the start, each node has incremented and decremented one key and has the counts of the others",
        |script| {
            script.settle();
            for node in 0..script.world().nodes.len() {
                write(script, node, 0, Incr);
                write(script, node, 0, Decr);
            }
            script.settle();
        },
    )
    .only(SINGLE_CALLS, single_calls)
    .reaches("merged", REPLICATED)
}

fn sources() -> Preset {
    Preset::new(
        "counter/sources",
        "Checks the current core on a larger mesh, whose nodes must relay counts as links fail.",
        &[
            ("replicas", 4),
            ("faulty_nodes", 2),
            ("cuts", 1),
            ("slowdowns", 1),
            ("calls", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("disconnects", 1), ("calls", 2)])
    .after(
        "at the start, all nodes have one count of the first node",
        |script| {
            script.settle();
            write(script, 0, 0, Incr);
            script.settle();
        },
    )
    .only(INCREMENTS, increments)
    .reaches("merged", &[CONVERGENCE, SENDS_EVERY_CHANGE])
}

fn backlog() -> Preset {
    Preset::new(
        "counter/backlog",
        "Checks the current core on a mesh whose links fail while one node has only a part of another's queue.",
        &[
            ("replicas", 3),
            ("keys", 3),
            ("scale", 2),
            ("faulty_nodes", 2),
            ("calls", 1),
            ("cuts", 1),
            ("disconnects", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("preemptions", 1)])
    .after(
        "at the start, the second node has the first one's count of every key, and some of these are on their way to the last node",
        |script| {
            script.settle();
            let deployment = script.world().deployment;
            for key in 0..deployment.keys {
                script.take(Action::Node(0, NodeStep::Stream(key)));
            }
            let route = |to| Route { from: 0, to, lane: 0 };
            script.take(Action::Link(route(1), LinkStep::Drain));
            script.take(Action::Link(route(deployment.nodes - 1), LinkStep::Send));
        },
    )
    .only(INCREMENTS, increments)
    .reaches("merged", &[CONVERGENCE, COMPLETE_HAS_ALL])
}

fn posts() -> Preset {
    Preset::new(
        "counter/posts",
        "Checks the current core on nodes that add and remove actions concurrently.",
        &[("writers", 2), ("calls", 3), ("preemptions", 0)],
    )
    .full(&[("faults", 1)])
    .after(CAUGHT_UP, |script| {
        deploy(script, Topology::Mesh, Feature::Posts)
    })
    .only(ACTS, acts)
    .reaches("concurrent_removal", &[ACTIONS_COUNT_ONCE])
}

fn upgrade() -> Preset {
    Preset::new(
        "counter/upgrade",
        "Checks the current core on the recorded actions of an earlier release, with any one \
         fault.",
        &[
            ("writers", 2),
            ("calls", 1),
            ("faults", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("calls", 2)])
    .after(
        "at the start, two nodes have each upgraded a store with the same action, and all nodes have equal entries",
        |script| {
            deploy(script, Topology::Mesh, Feature::Upgrade);
        },
    )
    .only(ACTS, acts)
    .reaches("recorded_action_removed", &[ACTIONS_COUNT_ONCE])
}

fn mesh() -> Preset {
    Preset::new(
        "counter/mesh",
        "Checks the current core on a mesh that sends each count only once, while links break, stall or stay \
         cut.",
        &[
            ("replicas", 3),
            ("faulty_nodes", 3),
            ("calls", 1),
            ("faults", 1),
            ("preemptions", 1),
        ],
    )
    .full(&[("faults", 2)])
    .after(CAUGHT_UP, |script| script.settle())
    .only(
        "clients only increment, and only links fail, heal or are relied on again",
        |cluster, action| match action {
            Action::Link(..) => true,
            _ => is_any(action, &["write"]) && increments(cluster, action),
        },
    )
    .reaches("merged", REPLICATED)
    .reaches("steady_mesh", &[SENT_ONCE])
}

fn breaks() -> Preset {
    Preset::new(
        "counter/breaks",
        "Checks the current core on a catch-up of several messages, whose connection breaks at any step.",
        &[
            ("keys", 3),
            ("calls", 1),
            ("disconnects", 1),
            ("preemptions", 1),
        ],
    )
    .full(&[("disconnects", 2), ("preemptions", 2)])
    .after(
        "at the start, each node has counted every key, and the last has then lost its disk",
        |script| {
            script.settle();
            count_all(script);
            let last = script.world().nodes.len() - 1;
            script.take(Action::Node(last, NodeStep::LoseData));
        },
    )
    .only(INCREMENTS, increments)
    .reaches("merged", REPLICATED)
    .reaches("completed", &[COMPLETE_HAS_ALL])
}

fn damage() -> Preset {
    Preset::new(
        "counter/damage",
        "Checks the current core on a ring whose nodes find damaged entries, also two at once.",
        &[
            ("replicas", 3),
            ("keys", 2),
            ("faulty_nodes", 2),
            ("damages", 2),
            ("preemptions", 0),
        ],
    )
    .full(&[("calls", 1), ("preemptions", 1)])
    .after(
        "the nodes form a ring, and at the start each has counted every key and moved its log into its database",
        |script| {
            deploy(script, Topology::Ring, Feature::PeriodicSync);
            count_all(script);
            fold_all(script);
        },
    )
    .reaches("repaired", &[READS_SURVIVE_DAMAGE, REPAIR_ENDS])
}

fn repair() -> Preset {
    Preset::new(
        "counter/repair",
        "Checks the current core on a repair that any one call or fault interrupts.",
        &[("keys", 2), ("scale", 2), ("events", 1), ("preemptions", 1)],
    )
    .full(&[("writers", 2), ("faulty_nodes", 2), ("events", 2)])
    .after(
        "at the start, each node has counted every key, and the first has a damaged entry",
        |script| {
            deploy(script, Topology::Mesh, Feature::PeriodicSync);
            count_all(script);
            fold_all(script);
            script.take(Action::Node(0, NodeStep::DamageEntry(0)));
        },
    )
    .only(
        "the only calls are reads, increments and syncs, and no node crashes in the middle of a step",
        |cluster, action| increments(cluster, action) || is_any(action, &["read", "sync"]),
    )
    .reaches("repaired", &[REPAIR_ENDS])
    .reaches("read_refused", &[READS_SURVIVE_DAMAGE])
}

fn folds() -> Preset {
    Preset::new(
        "counter/folds",
        "Checks the current core on a node that is killed between two file operations, around a \
         fold.",
        &[
            ("keys", 2),
            ("calls", 2),
            ("crashes", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("power_failures", 1)])
    .after(
        "at the start, the first of the connected nodes has committed so much that it is moving its log into its database",
        |script| {
            deploy(script, Topology::Mesh, Feature::PeriodicSync);
            let keys = script.world().deployment.keys;
            // The bound only matters if a bug keeps the fold from beginning.
            for key in (0..keys).cycle().take(20) {
                if script.world().nodes[0].storage.store.running.fold.is_none() {
                    write(script, 0, key, Incr);
                }
            }
        },
    )
    .only(
        "the only calls are increments, syncs, and the steps that move the log into the database",
        |cluster, action| {
            increments(cluster, action)
                || is_any(action, &["doom", "sync", "fold", "resize", "remove_log"])
        },
    )
    .reaches("killed_in_step", RECOVERED)
}

fn sweeps() -> Preset {
    Preset::new(
        "counter/sweeps",
        "Checks the current core on a node that commits and reconnects in the middle of a publication.",
        &[
            ("keys", 3),
            ("scale", 2),
            ("calls", 2),
            ("disconnects", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("calls", 3), ("preemptions", 1)])
    .after(
        "at the start, the first of the connected nodes has counted every key, and has published all but the last",
        |script| {
            script.settle();
            script.take(Action::Reverse);
            script.take(Action::Node(0, NodeStep::CountAll));
            script.take(Action::Node(0, NodeStep::Commit));
            for _ in 1..script.world().deployment.keys {
                if script.world().nodes[0].has_unpublished() {
                    script.take(Action::Node(0, NodeStep::Publish));
                }
            }
        },
    )
    .only(INCREMENTS, increments)
    .reaches("merged", &[PUBLISHES_IN_TIME, CONVERGENCE])
}

fn workload() -> Preset {
    Preset::new(
        "counter/workload",
        "Checks the current core under a fixed workload of all calls, with any one fault between \
         its steps.",
        &[
            ("keys", 6),
            ("writers", 2),
            ("calls", 5),
            ("faults", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("calls", 10), ("faulty_nodes", 2)])
    .after(CAUGHT_UP, |script| script.settle())
    .only(ROUNDS, rounds)
    .reaches(
        "merged",
        &[
            COUNTED_EXACTLY_ONCE,
            READS_ARE_EXACT,
            CONVERGENCE,
            JOINS_ARE_DURABLE,
        ],
    )
    .reaches("killed_in_step", RECOVERED)
}

fn unsynced() -> Preset {
    Preset::new(
        "counter/unsynced",
        "Checks the current core under a fixed workload, on nodes that sync periodically or on \
         demand.",
        &[
            ("keys", 6),
            ("scale", 2),
            ("page_entries", 5),
            ("writers", 2),
            ("calls", 5),
            ("faults", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("calls", 10), ("faulty_nodes", 2)])
    .after(CAUGHT_UP, |script| {
        deploy(script, Topology::Mesh, Feature::PeriodicSync);
        script.take(Action::Reverse);
    })
    .only(ROUNDS, rounds)
    .reaches("merged", REPLICATED)
    .reaches("killed_in_step", RECOVERED)
}

fn generations() -> Preset {
    Preset::new(
        "counter/generations",
        "Checks the current core on a mesh whose caches lack room for the versions of all \
         generations.",
        &[
            ("replicas", 3),
            ("keys", 3),
            ("writers", 3),
            ("faulty_nodes", 3),
            ("calls", 3),
            ("closes", 1),
            ("crashes", 1),
            ("preemptions", 0),
        ],
    )
    .full(&[("calls", 8), ("copies", 1)])
    .after(CAUGHT_UP, |script| script.settle())
    .only(
        "the calls come in rounds of a fixed workload, and nodes stop only when all are idle",
        |cluster, action| {
            rounds(cluster, action)
                && !is_any(action, &["doom"])
                && cluster.default_step().is_none()
        },
    )
    .reaches("merged", REPLICATED)
}

/// Starts the nodes of another deployment, and lets them catch up.
fn deploy(script: &mut Script<'_>, topology: Topology, feature: Feature) {
    script.take(Action::Deploy(topology, feature));
    script.settle();
}

fn write(script: &mut Script<'_>, node: usize, key: usize, direction: Direction) {
    script.take(Action::Node(node, NodeStep::Write(key, direction)));
}

/// Lets the nodes count every key, in alternating directions, and catch up.
fn count_all(script: &mut Script<'_>) {
    let deployment = script.world().deployment;
    for node in 0..deployment.nodes {
        for key in 0..deployment.keys {
            write(script, node, key, [Incr, Decr][node % 2]);
        }
    }
    script.settle();
}

/// Moves all entries into the databases.
fn fold_all(script: &mut Script<'_>) {
    for node in 0..script.world().nodes.len() {
        script.take(Action::Node(node, NodeStep::RemoveLog));
    }
}

fn is_any(action: &Action, kinds: &[&str]) -> bool {
    kinds.contains(&Cluster::kind(action))
}

fn is_plain_fault(action: &Action) -> bool {
    !is_any(action, Cluster::CALLS) && !is_any(action, &["doom"])
}

const INCREMENTS: &str =
    "the only calls are increments, and no node crashes in the middle of a step";

fn increments(_: &Cluster, action: &Action) -> bool {
    matches!(action, Action::Node(_, NodeStep::Write(_, Incr))) || is_plain_fault(action)
}

const SINGLE_CALLS: &str = "each call is a single request, and not a round of several";

fn single_calls(_: &Cluster, action: &Action) -> bool {
    *action != Action::Round
}

const ACTS: &str = "the only calls add or remove a user's action, such as a like, and no node crashes in the middle of a step";

fn acts(_: &Cluster, action: &Action) -> bool {
    is_any(action, &["act"]) || is_plain_fault(action)
}

const ROUNDS: &str =
    "the calls come in rounds of a fixed workload, and each round waits until the nodes are idle";

fn rounds(cluster: &Cluster, action: &Action) -> bool {
    match action {
        Action::Round => cluster.default_step().is_none(),
        _ => !is_any(action, Cluster::CALLS),
    }
}
