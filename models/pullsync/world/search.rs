//! The cluster as a searched world: its sizes, its budgets, and the default order of its protocol.

use concord_model_harness::world::preset::Searched;
use concord_model_harness::world::{Setup, Size};

use super::Cluster;
use super::action::Action;

impl Searched for Cluster {
    const BOUNDS: &'static [Size] = &[
        Size {
            name: "chunks",
            default: 8,
            range: 4..=250,
        },
        // A clone is a further node, which starts from a copy of the first node's store.
        Size {
            name: "clones",
            default: 0,
            range: 0..=1,
        },
        // With 2, the default order lets a new connection sync before the loss of the old one is noticed.
        Size {
            name: "connections",
            default: 1,
            range: 1..=2,
        },
        // With 2, the default order lets the nodes sync between an eviction's answers and its deletion.
        Size {
            name: "eviction_phases",
            default: 1,
            range: 1..=2,
        },
        Size {
            name: "max_page",
            default: 2,
            range: 1..=50,
        },
        Size {
            name: "replicas",
            default: 2,
            range: 2..=5,
        },
    ];
    const PROTOCOL: &'static [&'static str] = &[
        "deliver",
        "settle",
        "connect",
        "dial",
        "identify",
        "notice",
        "reopen",
        "idle",
        "retry",
        "end_eviction",
    ];
    const CALLS: &'static [&'static str] = &[
        "upload",
        "bulk_upload",
        "put",
        "republish",
        "delete",
        "evict",
        "depth",
    ];
    const FAULTS: &'static [(&'static str, &'static [&'static str])] = &[
        ("backups", &["backup"]),
        ("closes", &["close", "restart", "many_restarts"]),
        ("crashes", &["crash"]),
        ("damages", &["bad_record", "salvage"]),
        ("data_losses", &["lose_store"]),
        ("disconnects", &["disconnect", "partition"]),
        ("early_retries", &["early_retry"]),
        ("forgeries", &["forge", "request"]),
        ("losses", &["timeout", "refuse"]),
        ("power_failures", &["power_loss"]),
        ("restores", &["restore"]),
        ("stalls", &["stall"]),
        ("store_errors", &["store_fault"]),
    ];
    const OBSERVED_FAULTS: &'static [(&'static str, &'static [&'static str])] =
        &[("deaths", &["die"])];
    const RARE_WITNESSES: &'static [(&'static str, &'static str)] = &[
        (
            "partial_page_stored",
            "An exchange broke after it had accepted some chunks.",
        ),
        (
            "outdated_chunk_kept",
            "A chunk changed after a peer had confirmed it, and was not evicted.",
        ),
        (
            "deleted_chunk_offered",
            "A peer offered a chunk that the node had deleted.",
        ),
    ];

    fn start(setup: &Setup) -> Vec<Self> {
        let mut cluster = Cluster::new(node_count(setup), setup.size("max_page"), setup);
        cluster.notices_late = setup.size::<u8>("connections") > 1;
        cluster.evicts_late = setup.size::<u8>("eviction_phases") > 1;
        if setup.size::<u8>("clones") > 0 {
            cluster = cluster.with_clone();
        }
        vec![cluster]
    }

    fn restrictions(setup: &Setup) -> Vec<String> {
        let count = node_count(setup);
        let ring = (count > 3)
            .then(|| format!("the {count} nodes start in a ring, so not all of them are peers"));
        let uploads = setup.further_calls(&["damages"], "damage");
        ring.into_iter().chain(uploads).collect()
    }

    fn protocol(&self, is_coarse: bool, actions: &mut Vec<Action>) {
        if !self.evicts_late {
            self.list_evictions(actions);
        }
        if !self.notices_late {
            self.list_notices(actions);
        }
        for (from, to) in self.pairs() {
            if !is_coarse {
                let lanes = self.link(from, to).lanes();
                actions.extend(lanes.map(|lane| Action::Deliver(from, to, lane)));
            } else if from < to && !self.is_silent(from, to) {
                actions.push(Action::Settle(from, to));
            }
        }
        self.list_connections(actions);
        self.list_timers(actions);
        if self.notices_late {
            self.list_notices(actions);
        }
        if self.evicts_late {
            self.list_evictions(actions);
        }
        self.list_resumptions(actions);
    }

    fn disturbances(&self, actions: &mut Vec<Action>) {
        for node in self.nodes() {
            self.list_events(node, actions);
        }
        self.list_interruptions(actions);
        self.list_environment(actions);
    }
}

/// Returns the number of nodes, including a clone.
fn node_count(setup: &Setup) -> u8 {
    (setup.size::<u8>("replicas") + setup.size::<u8>("clones")).min(5)
}
