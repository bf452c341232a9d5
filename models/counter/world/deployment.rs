//! The clusters that walks and searches start from: their topologies, options and limits.

use std::fmt::{self, Display};
use std::sync::LazyLock;

use concord_counter::process::Budget;
use concord_counter::transfer::{Capacity, Config, Thresholds};
use concord_counter::{Generation, MAX_AMOUNT};
use concord_model_harness::world::{Audience, Setup};
use serde::{Deserialize, Serialize};

use super::posts::POSTS;

pub(crate) const NAMES: [&str; 5] = ["a", "b", "c", "d", "e"];

/// The maximum of the walks' bound `keys`.
pub(super) const MAX_KEYS: usize = 8;
/// The number of further keys with [`Feature::ManyKeys`].
pub(super) const MANY_KEYS: usize = 64;

/// The approximate size of an entry in a page, a queue or a message.
pub(super) const ENTRY_BYTES: usize = 72;

/// Returns the path of a counter. The entries of `k/b` lie between those of `k`, and the long key leaves its slot.
pub(super) fn path(key: usize) -> &'static str {
    static NUMBERED: LazyLock<Vec<String>> = LazyLock::new(|| {
        (0..MAX_KEYS + MANY_KEYS)
            .map(|key| format!("n{key}"))
            .collect()
    });
    let paths = [
        "k",
        "k/x",
        "k/b",
        "kk",
        "",
        "long/enough/to/move/out/of/its/own/slot/é",
    ];
    paths.get(key).copied().unwrap_or_else(|| &NUMBERED[key])
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Topology {
    Mesh,
    /// Each node has only the next as a configured peer, so the last has none.
    Chain,
    Ring,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) enum Feature {
    Plain,
    /// Only the network is busy: counts are published at once, and connections often break.
    Flapping,
    /// Commits are acknowledged before their sync.
    PeriodicSync,
    /// Sums exceed 64 bits.
    LargeAmounts,
    /// The counters fill more than one word of the cache's bitmap, and lookups skip entries.
    ManyKeys,
    /// Users add and remove actions.
    Posts,
    /// Users add and remove actions on the stores of an earlier release. Two nodes have each recorded the same action.
    Upgrade,
}

/// A seeded bug in the code around a process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum DriverBug {
    NoRelay,
    ResumeUnproved,
    EvictedTotalForgotten,
}

impl DriverBug {
    pub(super) fn of(setup: &Setup) -> Option<Self> {
        setup.variant.map(|variant| match variant {
            "no_relay" => Self::NoRelay,
            "resume_unproved" => Self::ResumeUnproved,
            "evicted_total_forgotten" => Self::EvictedTotalForgotten,
            _ => unreachable!("`{variant}` is not declared"),
        })
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) struct Deployment {
    pub(super) nodes: usize,
    /// The number of nodes that get calls in a search. They are the first ones.
    pub(super) writers: usize,
    /// The number of nodes that have faults in a search. They are the first ones.
    pub(super) faulty_nodes: usize,
    pub(super) topology: Topology,
    pub(super) feature: Feature,
    pub(super) keys: usize,
    pub(super) page_entries: usize,
    /// The factor of all other limits.
    pub(super) scale: usize,
    pub(super) bug: Option<DriverBug>,
    pub(super) audience: Audience,
}

impl Display for Deployment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let topology = match self.topology {
            Topology::Mesh => "mesh",
            Topology::Chain => "chain",
            Topology::Ring => "ring",
        };
        let feature = match self.feature {
            Feature::Plain => "",
            Feature::Flapping => " with unstable connections",
            Feature::PeriodicSync => " with deferred syncs",
            Feature::LargeAmounts => " with large amounts",
            Feature::ManyKeys => " with many keys",
            Feature::Posts => " with actions on posts",
            Feature::Upgrade => " with the actions of an earlier release",
        };
        write!(
            f,
            "{topology}{feature}, memory limits at scale {}",
            self.scale
        )
    }
}

impl Deployment {
    /// Returns the deployments of the walks.
    pub(super) fn all(setup: &Setup) -> Vec<Self> {
        use Feature::{Flapping, LargeAmounts, ManyKeys, PeriodicSync, Plain, Posts, Upgrade};
        use Topology::{Chain, Mesh, Ring};
        let shapes = [
            (2, Mesh, Plain),
            (2, Mesh, PeriodicSync),
            (2, Mesh, LargeAmounts),
            (2, Chain, Plain),
            (2, Mesh, ManyKeys),
            (2, Mesh, Posts),
            (3, Mesh, Posts),
            (3, Chain, Upgrade),
            (3, Ring, Plain),
            (3, Mesh, PeriodicSync),
            (3, Mesh, Flapping),
            (3, Ring, Flapping),
            (3, Chain, PeriodicSync),
            (4, Mesh, Flapping),
            (5, Ring, PeriodicSync),
        ];
        let keys: usize = setup.size("keys");
        let mut all = Vec::new();
        let audience = setup.audience();
        for (nodes, topology, feature) in shapes {
            let feature = if audience.is_ordinary { Plain } else { feature };
            let is_known = |known: &Self| {
                (known.nodes, known.topology, known.feature) == (nodes, topology, feature)
            };
            if nodes > setup.size("replicas") || all.iter().any(is_known) {
                continue;
            }
            for scale in 1..=3 {
                let (keys, scale) = match feature {
                    ManyKeys => (keys + MANY_KEYS, 7 * scale),
                    _ => (keys.min(scale * keys.div_ceil(2)), scale),
                };
                all.push(Self {
                    nodes,
                    writers: nodes,
                    faulty_nodes: nodes,
                    topology,
                    feature,
                    keys,
                    scale,
                    page_entries: 3 * scale - 1,
                    bug: DriverBug::of(setup),
                    audience,
                });
            }
        }
        all
    }

    pub(super) fn has_actions(&self) -> bool {
        matches!(self.feature, Feature::Posts | Feature::Upgrade)
    }

    /// Returns the paths of all counters, including those of actions.
    pub(super) fn paths(&self) -> impl Iterator<Item = &'static str> + use<> {
        let posts = self.has_actions().then_some(POSTS);
        (0..self.keys).map(path).chain(posts.into_iter().flatten())
    }

    /// Returns whether `peer` is a configured peer of `node`.
    pub(super) fn requires(&self, node: usize, peer: usize) -> bool {
        if peer >= self.nodes {
            return false;
        }
        match self.topology {
            Topology::Mesh => peer != node,
            Topology::Chain => peer == node + 1,
            Topology::Ring => peer == (node + 1) % self.nodes,
        }
    }

    /// Returns the amount of a count. Unless they are ordinary, the amounts have encodings of different lengths.
    pub(super) fn amount(&self, key: usize, earlier_counts: usize) -> u64 {
        if self.audience.is_ordinary {
            return [1, 2, 3][(key + earlier_counts) % 3];
        }
        let large = if self.feature == Feature::LargeAmounts {
            3 << 62
        } else {
            3
        };
        [1, 2, large, 128, 1, large, MAX_AMOUNT, 0][(key + earlier_counts) % 8]
    }

    pub(super) fn config(&self, node: usize, generation: Generation) -> Config {
        let mut config = Config::new(NAMES[node], generation);
        config.page_bytes = self.page_entries * ENTRY_BYTES;
        config.range_len = self.scale;
        config.coarse_len = 1 + self.scale as u64;
        // The other nodes keep all their digests, so that an outdated one shows.
        if node == 1 {
            config.max_digest_bytes = 4 * self.scale * ENTRY_BYTES;
        }
        config.max_pending_bytes = 2 * self.scale * ENTRY_BYTES;
        config.message_bytes = self.scale * ENTRY_BYTES;
        config.max_depth = self.nodes as u8;
        if self.has_small_thresholds() {
            config.thresholds = self.small_thresholds();
        } else if self.feature == Feature::ManyKeys && node == 0 {
            // A batch has at most a sixteenth of the counters, so no smaller cache can reach this threshold.
            config.thresholds.evicted_together = 2;
        }
        config
    }

    /// Returns whether a few entries cross each threshold. The larger scales keep the thresholds of real nodes.
    pub(super) fn has_small_thresholds(&self) -> bool {
        self.scale < 3
    }

    fn small_thresholds(&self) -> Thresholds {
        let mut thresholds = Thresholds {
            slice_len: 2 * self.scale,
            coarse_ranges: 2,
            flat_queue_bytes: (self.scale - 1) * ENTRY_BYTES,
            prefetch_scans: 1,
            misses_per_throttle: 4,
            migrated_together: 1,
            versions_per_counter: 4,
            listed_bytes: 3,
            ..Thresholds::default()
        };
        // Where each message has one entry anyway, a window that changes would only split states.
        if self.scale > 1 {
            thresholds.min_window = ENTRY_BYTES / 2;
            thresholds.initial_window = 3 * ENTRY_BYTES / 2;
        }
        thresholds
    }

    /// Returns limits of a few entries, so that evictions, folds and checkpoints overlap.
    pub(super) fn budget(&self, node: usize) -> Budget {
        let unit = self.scale * ENTRY_BYTES;
        Budget {
            counters: self.capacity(node),
            staged: 3 * unit,
            slice: 1 + (self.scale - 1) * ENTRY_BYTES / 2,
            unfolded: (1 + 2 * (node % 2)) * unit,
            max_unfolded: 4 * unit,
            min_log: 2 * unit,
            max_log: 6 * unit,
        }
    }

    fn capacity(&self, node: usize) -> Capacity {
        let counters = match self.feature {
            Feature::ManyKeys => self.keys - 1 + 2 * node,
            _ => 2 * self.scale + node % 2,
        };
        // In a full cache, each counter has room for the versions of at most this many entries of peers.
        let versions = [2, 0, 4, 1][(node + self.scale) % 4];
        Capacity {
            counters,
            bytes: (86 + 16 * versions) * counters,
            filter_bytes: 16 * self.scale,
        }
    }
}
