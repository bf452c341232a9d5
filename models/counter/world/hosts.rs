//! The calls, the life cycle and the faults of each node.

use concord_counter::Direction;
use concord_counter::keys::saturate;
use concord_counter::transfer::{Replica, Ticket};
use concord_model_harness::shared::Shared;
use concord_model_harness::story;
use concord_model_harness::world::Witnessed;
use concord_search::model::MarkKind;

use super::Cluster;
use super::action::{Action, LinkStep, NodeStep};
use super::deployment::{DriverBug, Feature, NAMES, path};
use super::disk::Survivors;
use super::node::Node;
use super::posts::ACTIONS;
use super::properties::{Halt, Outcome, ensure};
use super::reference::{DIRECTIONS, StoreKey, Versions};
use super::store::{DATABASE_LENS, POWER_FAILURES, Store};
use super::trials::try_large_transaction;

/// The state of a node that is outside both its process and its store.
#[derive(Clone, PartialEq, Eq, Hash, Default)]
pub(super) struct Host {
    pub(super) backup: Option<Store>,
    /// The unused tickets, each with the entries at its close.
    tickets: Vec<(Ticket, Versions)>,
    /// Whether the node has counted every key. It does so only once, to keep the tables small.
    pub(super) has_counted_all: bool,
    pub(super) starts: u64,
    pub(super) is_dead: bool,
}

impl Cluster {
    pub(super) fn living(&self) -> impl Iterator<Item = &Node> {
        let nodes = self.nodes.iter().map(|node| &**node);
        nodes.filter(|node| !self.hosts[node.index].is_dead)
    }

    pub(super) fn node_actions(&self, node: &Node, actions: &mut Vec<Action>) {
        let mut offer = |is_enabled: bool, step| {
            actions.extend(is_enabled.then_some(Action::Node(node.index, step)))
        };
        let store = &node.storage.store;
        let is_folding = store.running.fold.is_some();
        offer(!node.is_running, NodeStep::Start);
        if node.is_running && self.deployment.feature == Feature::Flapping {
            for key in 0..self.deployment.keys.min(3) {
                offer(true, NodeStep::Stream(key));
            }
            offer(node.index != self.turn, NodeStep::Turn);
            return offer(node.index == self.turn, NodeStep::Close);
        }
        if node.is_running {
            offer(!node.staged.is_empty(), NodeStep::Commit);
            offer(node.has_unpublished(), NodeStep::Publish);
            offer(
                store.running.syncing.is_some() || store.unsynced().is_some(),
                NodeStep::Sync,
            );
            offer(is_folding, NodeStep::Fold);
            if self.deployment.has_actions() {
                for number in 0..ACTIONS.len() {
                    offer(true, NodeStep::AddAction(number));
                    offer(true, NodeStep::RemoveAction(number));
                }
            }
        }
        if node.index != self.turn {
            return offer(true, NodeStep::Turn);
        }
        let host = &self.hosts[node.index];
        offer(true, NodeStep::Backup);
        for operations in [0, 1, 2, 3, 5, 8, 13] {
            offer(store.file.remaining.is_none(), NodeStep::Doom(operations));
        }
        if node.is_running {
            let keys = self.deployment.keys;
            // Among many keys, the last ones have their bits in the second word of the cache's bitmap.
            for key in (0..keys).filter(|key| *key < 4 || key + 4 >= keys) {
                for step in [
                    NodeStep::Increment,
                    NodeStep::Decrement,
                    NodeStep::Transaction,
                    NodeStep::Read,
                ] {
                    offer(true, step(key));
                }
            }
            for step in [NodeStep::List, NodeStep::Close, NodeStep::Crash] {
                offer(true, step);
            }
            offer(store.wal.is_some(), NodeStep::RemoveLog);
            offer(!host.has_counted_all, NodeStep::CountAll);
            for len in DATABASE_LENS {
                offer(is_folding && len != store.lens[0], NodeStep::Resize(len));
            }
            if !self.deployment.audience.is_observed {
                return;
            }
        }
        for fault in self.disk_faults(node, &POWER_FAILURES, store.log_offsets()) {
            offer(true, fault);
        }
    }

    /// Returns the faults of a node's disk, with these power failures and these offsets of damage to its log.
    pub(super) fn disk_faults(
        &self,
        node: &Node,
        power_failures: &[u16],
        log_offsets: impl Iterator<Item = u16>,
    ) -> Vec<NodeStep> {
        let database = &node.storage.store.database;
        let mut faults = Vec::from_iter(power_failures.iter().copied().map(NodeStep::PowerFailure));
        if database.checkpoint.is_some() {
            faults.extend(log_offsets.map(NodeStep::DamageLog));
        }
        faults.extend((0..database.entries.0.len()).map(NodeStep::DamageEntry));
        faults.extend((!database.lost.is_empty()).then_some(NodeStep::DamageRanges));
        faults.push(NodeStep::LoseData);
        let has_backup = self.hosts[node.index].backup.is_some();
        faults.extend(has_backup.then_some(NodeStep::Restore));
        let others = self.living().filter(|source| source.index != node.index);
        faults.extend(others.map(|source| NodeStep::Copy(source.index)));
        if self.deployment.audience.is_observed && self.living().count() > 1 {
            faults.push(NodeStep::Die);
        }
        faults
    }

    pub(super) fn step_node(
        &mut self,
        index: usize,
        step: NodeStep,
        witnessed: &mut Witnessed,
    ) -> Outcome {
        if step.needs_stop() && self.nodes[index].is_running {
            self.stop(index, MarkKind::Crash);
        }
        if step.needs_stop() || matches!(step, NodeStep::Doom(_)) {
            self.tell(MarkKind::Fault, index);
        }
        let mut take = |cluster: &mut Self| cluster.take_node_step(index, step, witnessed);
        match step {
            // A turn is no event, and a shutdown reports its writes while the node still runs.
            NodeStep::Turn | NodeStep::Close => take(self),
            _ => self.working(index, take),
        }
    }

    fn take_node_step(
        &mut self,
        index: usize,
        step: NodeStep,
        witnessed: &mut Witnessed,
    ) -> Outcome {
        let node = &mut self.nodes[index];
        let host = &mut self.hosts[index];
        let published = node.published.clone();
        let committed = node.committed.clone();
        match step {
            NodeStep::Turn => self.turn = index,
            NodeStep::Increment(key) => node.count(key, Direction::Incr)?,
            NodeStep::Decrement(key) => node.count(key, Direction::Decr)?,
            NodeStep::Write(key, direction) => {
                node.count(key, direction)?;
                self.commit(index, witnessed)?;
            }
            NodeStep::Transaction(key) => node.run_transaction(key)?,
            NodeStep::AddAction(number) => self.act(index, (number, Direction::Incr), witnessed)?,
            NodeStep::RemoveAction(number) => {
                self.act(index, (number, Direction::Decr), witnessed)?
            }
            NodeStep::CountAll => {
                host.has_counted_all = true;
                for key in 0..self.deployment.keys {
                    node.count(key, DIRECTIONS[index % 2])?;
                }
                // This trial is slow and needs no state, so only the script of `counter/large` runs it.
                if self.path.is_none() && self.deployment.feature == Feature::ManyKeys && index == 0
                {
                    try_large_transaction()?;
                }
            }
            NodeStep::Stream(key) => {
                node.count(key, Direction::Incr)?;
                self.commit(index, witnessed)?;
                self.nodes[index].publish()?;
            }
            NodeStep::Commit => self.commit(index, witnessed)?,
            NodeStep::Read(key) => {
                let is_answered = node.read(path(key))?;
                if !is_answered {
                    story::outcome(&"but the call is refused during a repair");
                } else if story::is_told() {
                    let [increments, decrements] = node.expected_sums(path(key));
                    let value = saturate(increments.saturating_sub(decrements));
                    story::outcome(&format_args!("and gets {value}"));
                }
                node.try_accepting_loss()?;
                witnessed.record("read_refused", !is_answered);
                witnessed.record(
                    "serves_during_repair",
                    is_answered && node.replica.is_repairing(),
                );
            }
            NodeStep::List => {
                node.try_scan()?;
                node.try_handles()?;
                node.try_rare_entries()?;
                node.try_fork()?;
                node.try_lost_ticket()?;
                node.try_merge_after_prefetch()?;
                node.check_pass(node.replica.clone())?;
                // A new replica has no root digest, and begins its pass with the fine ranges.
                node.check_pass(Replica::new(node.replica.config().clone()))?;
                node.read_all()?;
            }
            NodeStep::Publish => node.sweep()?,
            NodeStep::Sync => node.storage.store.advance_sync()?,
            NodeStep::Fold => {
                let store = &mut node.storage.store;
                let fold = store.running.fold.as_ref();
                let has_checkpoint = fold.is_some_and(|(fold, _)| fold.checkpoint.is_some());
                witnessed.record("checkpoint", has_checkpoint);
                witnessed.record("partial_fold", !has_checkpoint);
                store.finish_fold()?;
            }
            NodeStep::Resize(len) => node.storage.store.resize(len)?,
            NodeStep::RemoveLog => node.close_log()?,
            NodeStep::Backup => host.backup = Some(node.storage.store.clone()),
            NodeStep::Close => {
                let closed = self.working(index, |cluster| cluster.close(index));
                if matches!(closed, Err(Halt::Violated(_))) {
                    story::outcome(&"but has not stopped yet");
                }
                closed?;
                self.stop(index, MarkKind::Stop);
            }
            NodeStep::Crash => self.stop(index, MarkKind::Crash),
            NodeStep::Die => host.is_dead = true,
            NodeStep::Doom(operations) => node.storage.store.file.remaining = Some(operations),
            NodeStep::Start => self.start(index, witnessed)?,
            NodeStep::PowerFailure(kept) => {
                node.storage.store.lose_power(Survivors::Mask(kept));
                host.tickets.clear();
            }
            NodeStep::DamageLog(offset) => node.storage.store.damage_log(offset),
            NodeStep::DamageEntry(entry) => node.storage.store.damage_entry(entry),
            NodeStep::DamageRanges => node.storage.store.database.has_damaged_ranges = true,
            NodeStep::LoseData => node.storage.store = Store::new(),
            NodeStep::Restore => node.storage.store = host.backup.clone().expect("a backup exists"),
            NodeStep::Copy(source) => {
                self.nodes[index].storage.store = self.nodes[source].storage.store.clone()
            }
        }
        let node = &self.nodes[index];
        if step != NodeStep::Start && node.committed != committed {
            self.check_continuation(index, &committed)?;
        }
        if node.is_running && node.published == published {
            return node.check_status();
        }
        self.note_change(index)
    }

    fn commit(&mut self, index: usize, witnessed: &mut Witnessed) -> Outcome {
        let node = &mut self.nodes[index];
        let is_folding = node.storage.store.running.fold.is_some();
        witnessed.record("commit_during_fold", is_folding);
        witnessed.record("resumed", node.replica.config().is_resumed);
        witnessed.record("steady_mesh", self.is_steady);
        node.flush()
    }

    /// Checks that a node has counted on from the latest version of each sub-counter. Otherwise a merge would keep
    /// either the new counts or the earlier ones.
    fn check_continuation(&self, index: usize, before: &Versions) -> Outcome {
        let node = &self.nodes[index];
        let changed = node.committed.beyond(before);
        for key in changed.0.keys().filter(|key| key.ends_with(&*node.writer)) {
            let total = || changed.get(key).total;
            let added = || total().saturating_sub(before.get(key).total);
            for other in self.nodes.iter().filter(|other| other.index != index) {
                let theirs = other.committed.get(key);
                ensure!(
                    COUNTED_EXACTLY_ONCE,
                    !before.lacks(key, theirs),
                    "{}'s own total of /{} should be {}, but is {}: it has counted on from {} instead of the {} that {} still has, so a merge will lose a count",
                    node.name(),
                    StoreKey::parse(key).path,
                    theirs.total.saturating_add(added()),
                    total(),
                    before.get(key).total,
                    theirs.total,
                    other.name()
                );
            }
        }
        Ok(())
    }

    pub(super) fn catch_up(&mut self, witnessed: &mut Witnessed) -> Outcome {
        for index in Vec::from_iter(self.living().map(|node| node.index)) {
            if !self.nodes[index].is_running {
                self.working(index, |cluster| cluster.start(index, witnessed))?;
            }
            if self.deployment.feature == Feature::ManyKeys && !self.hosts[index].has_counted_all {
                self.step_node(index, NodeStep::CountAll, witnessed)?;
            }
            self.working(index, |cluster| {
                cluster.nodes[index].flush()?;
                cluster.nodes[index].publish()
            })?;
            self.nodes[index].elapse();
            self.note_change(index)?;
        }
        let mut enabled = Vec::new();
        self.link_actions(&mut enabled);
        for action in enabled {
            if let Action::Link(route, LinkStep::Connect) = action {
                self.step_link(self.lane(route), LinkStep::Connect, witnessed)?;
            }
        }
        self.settle(witnessed)
    }

    fn start(&mut self, index: usize, witnessed: &mut Witnessed) -> Outcome {
        let outcome = self.open(index, witnessed);
        if matches!(outcome, Err(Halt::Violated(_))) && !self.nodes[index].is_running {
            story::outcome(&format_args!("but {} does not come up", NAMES[index]));
            self.tell(MarkKind::Fault, index);
        } else {
            self.tell(MarkKind::Start, index);
        }
        outcome
    }

    fn open(&mut self, index: usize, witnessed: &mut Witnessed) -> Outcome {
        let recorded = self.nodes[index].replica.config().generation;
        let store = &mut self.nodes[index].storage.store;
        // A backup or a copy has none of its process's state.
        store.running = Default::default();
        store
            .try_faults()
            .map_err(|halt| halt.after("further power failures or a flipped bit"))?;
        store.recover()?;
        self.history.migrate(store, index)?;
        let tickets = &mut self.hosts[index].tickets;
        let mut redeemed = None;
        let destroy = |secret: &[u8; 16]| {
            if let Some(position) = tickets
                .iter()
                .position(|(ticket, _)| ticket.secret == *secret)
            {
                redeemed = Some(tickets.remove(position));
            }
            redeemed.is_some()
        };
        let mut resumed = store
            .database
            .ticket
            .and_then(|ticket| ticket.redeem(destroy));
        // A copy of the store may have run on another host since, and gained the entries of other generations.
        let proved =
            redeemed.filter(|(_, entries)| entries.beyond(&store.database.entries).is_empty());
        ensure!(
            SINGLE_WRITER,
            resumed == proved.map(|(ticket, _)| ticket.generation),
            "{} {} its generation, but its ticket and its entries call for the opposite",
            NAMES[index],
            if resumed.is_some() {
                "resumes"
            } else {
                "replaces"
            }
        );
        let host = &mut self.hosts[index];
        if self.deployment.bug == Some(DriverBug::ResumeUnproved) && host.starts > 0 {
            resumed = Some(recorded);
        }
        host.starts += 1;
        let opened = Node::open(index, self.deployment, host.starts, resumed, store.clone());
        // A failed process drops its copy of the store, so it is killed before its first operation.
        let mut node = opened.inspect_err(|_| store.file.is_killed = true)?;
        node.requested = self.nodes[index].requested.clone();
        node.clients = Shared::new(self.nodes[index].clients.after_restart());
        let is_behind = |writer: &Shared<Node>| {
            let mut entries = node.published.iter_from("");
            writer.is_running
                && entries.any(|(key, version)| {
                    key.ends_with(&*writer.writer) && writer.published.lacks(key, version)
                })
        };
        witnessed.record("commit_returned", self.nodes.iter().any(is_behind));
        self.nodes[index] = Shared::new(node);
        self.nodes[index].configure()?;
        self.check_actions(index)
    }

    fn close(&mut self, index: usize) -> Outcome {
        let node = &mut *self.nodes[index];
        node.flush()?;
        node.close_log()?;
        let generation = node.replica.config().generation;
        let mut store = node.storage.store.clone();
        store.file.remaining = None;
        Node::open(index, self.deployment, 0, Some(generation), store)?
            .try_counts()
            .map_err(|halt| halt.after("a restart"))
    }

    /// Ends a process by a crash or a shutdown.
    pub(super) fn stop(&mut self, index: usize, kind: MarkKind) {
        story::event(kind, &NAMES[index]);
        let node = &mut *self.nodes[index];
        node.is_running = false;
        if let Some(ticket) = node.storage.store.running.ticket.take() {
            // The entries of other generations need no ticket.
            let mut own = node.committed.clone();
            own.0.retain(|key, _| key.ends_with(&*node.writer));
            self.hosts[index].tickets.push((ticket, own));
        }
        node.storage.store.file.remaining = None;
        node.storage.store.file.is_killed = false;
        for lane in 0..self.lanes.len() {
            self.close_at(lane, index);
        }
        self.is_steady = false;
        // In a walk, the faults of its disk can strike only now.
        self.turn = index;
    }
}
