//! The steps that a search of the counter's world can take.

use concord_counter::Direction;
use concord_model_harness::rounds::Rounds;
use concord_model_harness::story;
use concord_model_harness::world::preset::Searched;
use concord_model_harness::world::{Setup, Size, Witnessed, World as _};

use super::Cluster;
use super::action::{Action, LinkStep, NodeStep, Outage};
use super::deployment::{Deployment, DriverBug, Feature, MANY_KEYS, MAX_KEYS, Topology};
use super::node::Node;
use super::posts::ACTIONS;
use super::properties::Outcome;
use super::store::DATABASE_LENS;

/// The number of steps after which the protocol must be quiet. It is far above the length of any catch-up.
const MAX_STEPS: usize = 20_000;

/// The number of calls that each writer serves in a [round](Action::Round).
const CALLS_PER_ROUND: usize = 4;

/// The number of [ranks](Cluster::rank).
const RANKS: u8 = 6;

const fn size(name: &'static str, default: u64, least: u64, most: u64) -> Size {
    Size {
        name,
        default,
        range: least..=most,
    }
}

impl Searched for Cluster {
    const BOUNDS: &'static [Size] = &[
        size("replicas", 2, 2, 5),
        size("writers", 1, 1, 5),
        size("faulty_nodes", 1, 1, 5),
        size("keys", 1, 1, (MAX_KEYS + MANY_KEYS) as u64),
        size("page_entries", 2, 1, 100),
        size("scale", 1, 1, 30),
    ];
    const PROTOCOL: &'static [&'static str] = &[
        "start", "commit", "timeout", "connect", "publish", "send", "deliver", "run",
    ];
    const CALLS: &'static [&'static str] = &[
        "write",
        "count",
        "transaction",
        "act",
        "read",
        "list",
        "sync",
        "fold",
        "resize",
        "remove_log",
        "round",
        "heal",
        "expire",
    ];
    const FAULTS: &'static [(&'static str, &'static [&'static str])] = &[
        ("closes", &["close"]),
        ("crashes", &["crash", "doom"]),
        ("power_failures", &["power_failure"]),
        ("damages", &["damage_log", "damage_entry", "damage_ranges"]),
        ("data_losses", &["lose_data"]),
        ("backups", &["backup"]),
        ("restores", &["restore"]),
        ("copies", &["copy"]),
        ("disconnects", &["break"]),
        ("cuts", &["cut"]),
        ("slowdowns", &["stall"]),
    ];
    const OBSERVED_FAULTS: &'static [(&'static str, &'static [&'static str])] =
        &[("deaths", &["die"])];

    fn start(setup: &Setup) -> Vec<Self> {
        vec![Self::new(Deployment {
            nodes: setup.size("replicas"),
            writers: setup.size("writers"),
            faulty_nodes: setup.size("faulty_nodes"),
            topology: Topology::Mesh,
            feature: Feature::Plain,
            keys: setup.size("keys"),
            page_entries: setup.size("page_entries"),
            scale: setup.size("scale"),
            bug: DriverBug::of(setup),
            audience: setup.audience(),
        })]
    }

    /// Folds and syncs are calls instead. If they always came next, they would hide a missing sync.
    fn protocol(&self, is_coarse: bool, actions: &mut Vec<Action>) {
        let mut steps = Vec::new();
        for node in self.living() {
            let mut offer = |is_enabled: bool, step| {
                steps.extend(is_enabled.then_some(Action::Node(node.index, step)));
            };
            offer(!node.is_running, NodeStep::Start);
            offer(node.is_running && !node.staged.is_empty(), NodeStep::Commit);
            offer(node.is_running && node.has_unpublished(), NodeStep::Publish);
        }
        self.link_actions(&mut steps);
        steps.retain(|step| self.rank(*step).is_some());
        if is_coarse && !self.shows_steps {
            return actions.extend((!steps.is_empty()).then_some(Action::Run));
        }
        if self.is_reversed {
            steps.reverse();
        }
        for wanted in 0..RANKS {
            actions.extend(
                steps
                    .iter()
                    .filter(|step| self.rank(**step) == Some(wanted)),
            );
        }
    }

    fn disturbances(&self, actions: &mut Vec<Action>) {
        let deployment = &self.deployment;
        for node in self.living() {
            let mut steps = Vec::new();
            if node.index < deployment.writers {
                steps = self.calls(node);
            }
            if node.index < deployment.faulty_nodes {
                steps.extend(self.faults(node));
            }
            actions.extend(steps.into_iter().map(|step| Action::Node(node.index, step)));
        }
        actions.push(Action::Round);
        for lane in &self.lanes {
            let mut offer = |is_enabled: bool, step| {
                actions.extend(is_enabled.then_some(Action::Link(lane.route, step)));
            };
            let may_fail = lane.is_healthy() && lane.route.from < deployment.faulty_nodes;
            for outage in [Outage::Long, Outage::Short, Outage::Oversized] {
                offer(may_fail, LinkStep::Break(outage));
            }
            offer(may_fail, LinkStep::Cut);
            offer(may_fail && !lane.is_cut, LinkStep::Stall);
            offer(lane.is_cut, LinkStep::Heal);
            offer(
                lane.is_healthy() && self.may_expire(lane.route),
                LinkStep::Expire,
            );
        }
    }
}

impl Cluster {
    /// Returns the place of a protocol step in the default order. A connection precedes a publication, so that it finds
    /// unpublished commits, and a timeout precedes the traffic, so that a break loses its message.
    fn rank(&self, action: Action) -> Option<u8> {
        Some(match action {
            Action::Node(_, NodeStep::Start | NodeStep::Commit) => 0,
            Action::Link(_, LinkStep::SenderTimeout | LinkStep::ReceiverTimeout) => 1,
            Action::Link(_, LinkStep::Connect) => 2,
            Action::Node(_, NodeStep::Publish) if !self.is_reversed => 3,
            Action::Link(_, LinkStep::Send | LinkStep::Deliver) => 4,
            Action::Node(_, NodeStep::Publish) => RANKS - 1,
            _ => return None,
        })
    }

    pub(super) fn default_step(&self) -> Option<Action> {
        let mut steps = Vec::new();
        self.protocol(false, &mut steps);
        steps.first().copied()
    }

    /// Reads all counters and digests of each node, if a search has reached a quiet state. Copies keep the caches as they are.
    pub(super) fn inspect(&self) -> Outcome {
        if self.path.is_some() || self.default_step().is_some() {
            return Ok(());
        }
        self.living().try_for_each(|node| {
            node.check_pass(node.replica.clone())?;
            node.spare_copy().read_all()
        })
    }

    pub(super) fn run(&mut self, witnessed: &mut Witnessed) -> Outcome {
        let mut steps = Rounds::at_most(MAX_STEPS, "the protocol");
        while let Some(step) = self.default_step() {
            steps.count();
            self.tell_inner(step);
            self.take(step, witnessed)?;
        }
        self.settle(witnessed)
    }

    /// Lets each writer serve some of its calls. A prime stride through their list mixes the kinds and the keys.
    pub(super) fn serve_round(&mut self, witnessed: &mut Witnessed) -> Outcome {
        const STRIDE: usize = 101;
        let first = self.rounds * CALLS_PER_ROUND;
        self.rounds += 1;
        for number in first..first + CALLS_PER_ROUND {
            for index in 0..self.deployment.writers.min(self.nodes.len()) {
                let calls = self.calls(&self.nodes[index]);
                let position = (STRIDE * (number + index * index)).checked_rem(calls.len());
                if let Some(position) = position {
                    if story::is_told() {
                        let call = Action::Node(index, calls[position]);
                        story::outcome(&self.describe(&call).unwrap_or_else(|| call.to_string()));
                    }
                    self.step_node(index, calls[position], witnessed)?;
                }
            }
        }
        Ok(())
    }

    fn calls(&self, node: &Node) -> Vec<NodeStep> {
        let mut calls = Vec::new();
        if !node.is_running {
            return calls;
        }
        let keys = self.deployment.keys;
        // Among many keys, the last ones have their bits in the second word of the cache's bitmap.
        for key in (0..keys).filter(|key| keys <= MAX_KEYS || *key < 2 || key + 2 >= keys) {
            calls.extend([
                NodeStep::Write(key, Direction::Incr),
                NodeStep::Write(key, Direction::Decr),
                NodeStep::Increment(key),
                NodeStep::Transaction(key),
                NodeStep::Read(key),
            ]);
        }
        for number in (0..ACTIONS.len()).filter(|_| self.deployment.has_actions()) {
            calls.extend([NodeStep::AddAction(number), NodeStep::RemoveAction(number)]);
        }
        let store = &node.storage.store;
        let is_syncing = store.running.syncing.is_some() || store.unsynced().is_some();
        calls.push(NodeStep::List);
        calls.extend(is_syncing.then_some(NodeStep::Sync));
        calls.extend(store.wal.is_some().then_some(NodeStep::RemoveLog));
        if store.running.fold.is_some() {
            calls.push(NodeStep::Fold);
            let lens = DATABASE_LENS
                .into_iter()
                .filter(|len| *len != store.lens[0]);
            calls.extend(lens.map(NodeStep::Resize));
        }
        calls
    }

    /// Each start also tries the recovery after many other power failures and flipped bits, so a few suffice here.
    fn faults(&self, node: &Node) -> Vec<NodeStep> {
        let store = &node.storage.store;
        let mut faults = vec![NodeStep::Backup];
        if node.is_running {
            faults.extend([NodeStep::Close, NodeStep::Crash]);
        }
        if store.file.remaining.is_none() {
            faults.extend([0, 1, 2, 3, 4, 5, 6, 8].map(NodeStep::Doom));
        }
        // These offsets are in the mark and in the first record.
        let log_offsets = store.log_offsets().skip(2).take(2);
        faults.extend(self.disk_faults(node, &[0, 0x5555], log_offsets));
        faults
    }
}
