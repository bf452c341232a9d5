//! A register on raft's `RawNode`. A crash keeps its `MemStorage`.

use std::collections::BTreeMap;

use concord::node::{Context, Key, Node};
use protobuf::Message as _;
use raft::{
    INVALID_ID, ReadOnlyOption, SnapshotStatus, StateRole, prelude::*, storage::MemStorage,
};

use super::register::{
    Call, Command, Feature, OPS, Reads, Register, Reply, Setup, TICK, TIMEOUT, View, defers_outputs,
};
use crate::plain::raft::{Cluster, raw_node};

const TIMERS: [(Feature, &str); 6] = [
    (Feature::Tick, "tick"),
    (Feature::Campaign, "campaign"),
    (Feature::Campaign, "ping"),
    (Feature::Snapshots, "compact"),
    (Feature::Transfer, "transfer"),
    (Feature::Learners, "reconfigure"),
];

/// The minimum election timeout, in ticks.
const ELECTION_TICKS: usize = 2;
/// The number of election timeouts that a walk draws from.
const TIMEOUTS: usize = 3;

pub struct Server {
    raw: RawNode<MemStorage>,
    register: Register,
    setup: Setup,
    /// The applied entries, which are the data of a snapshot. In a walk, they survive a crash.
    applied: Vec<Option<Command>>,
    /// The election timeout of a walk, in place of the one that raft draws from the thread's generator.
    election_ticks: usize,
}

/// Returns the configuration of a node. In a search, the range of its random election timeout has one value.
fn config(node: usize, setup: &Setup) -> Config {
    let mut config = Config::new(node as u64 + 1);
    config.heartbeat_tick = 1;
    config.election_tick = ELECTION_TICKS;
    if setup.is_simulated {
        config.max_election_tick = ELECTION_TICKS + TIMEOUTS;
    } else {
        config.min_election_tick = ELECTION_TICKS + node / 2;
        config.max_election_tick = config.min_election_tick + 1;
    }
    if setup.reads == Reads::Lease {
        config.read_only_option = ReadOnlyOption::LeaseBased;
    }
    config.pre_vote = setup.has(Feature::PreVote);
    config.check_quorum = config.pre_vote || setup.reads == Reads::Lease;
    if setup.has(Feature::Batching) {
        config.batch_append = true;
        config.max_size_per_msg = raft::NO_LIMIT;
    }
    config
}

impl Server {
    fn open(
        raw: RawNode<MemStorage>,
        applied: Vec<Option<Command>>,
        context: &mut Context<Self>,
    ) -> Self {
        let setup = context.config::<Setup>().clone();
        for (_, timer) in TIMERS
            .into_iter()
            .filter(|(feature, _)| setup.has(*feature))
        {
            context.set_timer(timer, (timer == "tick").then_some(TICK));
        }
        let mut server = Server {
            raw,
            register: Register::default(),
            setup,
            applied: Vec::new(),
            election_ticks: ELECTION_TICKS,
        };
        server.apply(&applied, context);
        server.advance(context);
        server
    }

    fn apply(&mut self, entries: &[Option<Command>], context: &mut Context<Self>) {
        for entry in entries {
            self.applied.push(*entry);
            self.register.apply(*entry, context);
        }
    }

    fn advance(&mut self, context: &mut Context<Self>) {
        if defers_outputs(context) {
            return;
        }
        while self.raw.has_ready() {
            let mut ready = self.raw.ready();
            if !ready.snapshot().is_empty() {
                self.install(ready.snapshot(), context);
            }
            self.raw.store().wl().append(ready.entries()).unwrap();
            for read in ready.take_read_states() {
                let id = serde_json::from_slice(&read.request_ctx).unwrap();
                self.register.read_at(read.index, id, context);
            }
            let mut messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
            self.commit(ready.committed_entries(), context);
            let mut light = self.raw.advance(ready);
            self.raw
                .store()
                .wl()
                .set_hardstate(self.raw.raft.hard_state());
            self.commit(light.committed_entries(), context);
            self.raw.advance_apply();
            messages.extend(light.take_messages());
            for message in messages {
                self.send(message, context);
            }
        }
    }

    fn install(&mut self, snapshot: &Snapshot, context: &mut Context<Self>) {
        self.raw
            .store()
            .wl()
            .apply_snapshot(snapshot.clone())
            .unwrap();
        let entries: Vec<Option<Command>> = serde_json::from_slice(&snapshot.data).unwrap();
        self.apply(&entries[self.applied.len()..], context);
    }

    fn commit(&mut self, entries: &[Entry], context: &mut Context<Self>) {
        for entry in entries {
            if entry.entry_type == EntryType::EntryConfChange {
                let change = ConfChange::parse_from_bytes(&entry.data).unwrap();
                // Every node refuses a change that leaves no voter.
                if let Ok(state) = self.raw.apply_conf_change(&change) {
                    self.raw.store().wl().set_conf_state(state);
                }
            }
            self.apply(&[serde_json::from_slice(&entry.data).ok()], context);
        }
    }

    fn send(&mut self, mut message: Message, context: &mut Context<Self>) {
        if message.msg_type == MessageType::MsgSnapshot {
            // The snapshots of `MemStorage` have no data.
            let snapshot = message.mut_snapshot();
            let entries = &self.applied[..snapshot.get_metadata().index as usize];
            snapshot.data = serde_json::to_vec(entries).unwrap().into();
            self.raw.report_snapshot(message.to, SnapshotStatus::Finish);
        }
        context.send(message.to as usize - 1, message.write_to_bytes().unwrap());
    }

    fn tick(&mut self, context: &mut Context<Self>) {
        if self.setup.is_simulated {
            if self.raw.raft.election_elapsed == 0 {
                self.election_ticks = ELECTION_TICKS + context.choose(TIMEOUTS);
            }
            self.raw
                .raft
                .set_randomized_election_timeout(self.election_ticks);
        }
        self.raw.tick();
    }

    /// Proposes to turn a voter into a learner, or a learner into a voter.
    fn reconfigure(&mut self, node_id: u64) {
        let mut change = ConfChange {
            node_id,
            ..ConfChange::default()
        };
        if self.raw.raft.prs().conf().voters().contains(node_id) {
            change.change_type = ConfChangeType::AddLearnerNode;
        }
        _ = self.raw.propose_conf_change(Vec::new(), change);
    }
}

impl Node for Server {
    type Call = Call;
    type Reply = Reply;
    type Message = Vec<u8>;
    type Timer = &'static str;
    type View = View;

    fn start(context: &mut Context<Self>) -> Self {
        let setup: &Setup = context.config();
        let mut cluster = Cluster::new((0..context.nodes()).map(|node| config(node, setup)));
        if setup.is_elected {
            cluster.elect_first();
        }
        let raw = cluster.nodes.swap_remove(context.node());
        let applied = vec![None; raw.raft.raft_log.applied as usize];
        Server::open(raw, applied, context)
    }

    fn restart(mut self, context: &mut Context<Self>) -> Self {
        if !self.setup.is_simulated {
            self.applied.clear();
        }
        let mut config = config(context.node(), &self.setup);
        config.applied = self.applied.len() as u64;
        Server::open(
            raw_node(&config, self.raw.store().clone()),
            self.applied,
            context,
        )
    }

    fn ops(&self) -> Vec<Call> {
        if self.setup.is_simulated && self.raw.raft.leader_id != INVALID_ID {
            OPS.to_vec()
        } else {
            Vec::new()
        }
    }

    fn call(&mut self, id: u32, call: Call, context: &mut Context<Self>) {
        // Without a leader, raft drops the call, which then stays open.
        match self.register.call(Command(id, call), context) {
            Some(Command(_, Call::Read)) if !self.setup.has(Feature::LogReads) => {
                self.raw.read_index(id.to_string().into());
            }
            Some(command) => {
                _ = self
                    .raw
                    .propose(vec![], serde_json::to_vec(&command).unwrap())
            }
            None => {}
        }
        self.advance(context);
    }

    fn receive(&mut self, _: usize, bytes: Vec<u8>, context: &mut Context<Self>) {
        match self.raw.step(Message::parse_from_bytes(&bytes).unwrap()) {
            Ok(()) | Err(raft::Error::ProposalDropped) => self.advance(context),
            Err(error) => panic!("{error}"),
        }
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        let mut any_id = || context.choose(context.nodes()) as u64 + 1;
        match timer {
            TIMEOUT => return self.register.time_out(context),
            "campaign" if !self.raw.raft.promotable() => {}
            "campaign" => self.raw.campaign().unwrap(),
            "ping" => self.raw.ping(),
            "compact" => self
                .raw
                .store()
                .wl()
                .compact(self.applied.len() as u64)
                .unwrap(),
            "tick" => self.tick(context),
            _ if self.raw.raft.state != StateRole::Leader => {}
            "transfer" => self.raw.transfer_leader(any_id()),
            _ => self.reconfigure(any_id()),
        }
        context.set_timer(timer, (timer == "tick").then_some(TICK));
        self.advance(context);
    }

    fn view(&self) -> View {
        self.register.view(self.raw.raft.state == StateRole::Leader)
    }

    fn key(&self) -> Option<Key> {
        let raft = &self.raw.raft;
        let state = (raft.hard_state(), raft.soft_state(), raft.election_elapsed);
        let progress = BTreeMap::from_iter(raft.prs().iter());
        let votes = BTreeMap::from_iter(raft.prs().votes());
        let pending = BTreeMap::from_iter(&raft.read_only.pending_read_index);
        let reads = (&raft.read_only.read_index_queue, pending);
        let log = raft.raft_log.all_entries();
        Some(Key::new((
            state,
            progress,
            votes,
            reads,
            log,
            &self.register,
        )))
    }

    fn describe(bytes: &Vec<u8>) -> Option<String> {
        Some(format!("{:?}", Message::parse_from_bytes(bytes).ok()?))
    }
}
