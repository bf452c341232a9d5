//! A register on raft's `RawNode`. A crash keeps its `MemStorage`.

use std::{collections::BTreeMap, time::Duration};

use concord::node::{Context, Key, Node};
use protobuf::Message as _;
use raft::{ReadOnlyOption, StateRole, prelude::*, storage::MemStorage};

use super::register::{Call, Command, Reads, Register, Reply, Setup, View};
use crate::plain::raft::{Cluster, raw_node};

const TICK: Duration = Duration::from_millis(100);

pub struct Server(RawNode<MemStorage>, Register);

/// Returns the configuration of a node. The range of its random election timeout has one value.
fn config(node: usize, setup: Setup) -> Config {
    let mut config = Config::new(node as u64 + 1);
    (config.heartbeat_tick, config.election_tick) = (1, 2);
    config.min_election_tick = 2 + node / 2;
    config.max_election_tick = config.min_election_tick + 1;
    if setup.reads == Reads::Lease {
        config.read_only_option = ReadOnlyOption::LeaseBased;
        config.check_quorum = true;
    }
    config
}

impl Server {
    fn open(raw: RawNode<MemStorage>, context: &mut Context<Self>) -> Self {
        if raw.raft.check_quorum {
            context.set_timer("tick", TICK);
        } else {
            context.set_timer("campaign", None);
            context.set_timer("ping", None);
        }
        let register = Register::after(raw.raft.raft_log.applied);
        let mut server = Server(raw, register);
        server.advance(context);
        server
    }

    fn advance(&mut self, context: &mut Context<Self>) {
        let Server(raw, register) = self;
        while raw.has_ready() {
            let mut ready = raw.ready();
            raw.store().wl().append(ready.entries()).unwrap();
            for read in ready.take_read_states() {
                let id = serde_json::from_slice(&read.request_ctx).unwrap();
                register.read_at(read.index, id, context);
            }
            let messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
            let entries = ready.take_committed_entries();
            let light = raw.advance(ready);
            raw.store().wl().set_hardstate(raw.raft.hard_state());
            for message in messages.iter().chain(light.messages()) {
                context.send(message.to as usize - 1, message.write_to_bytes().unwrap());
            }
            for entry in entries.iter().chain(light.committed_entries()) {
                register.apply(serde_json::from_slice(&entry.data).ok(), context);
            }
        }
    }
}

impl Node for Server {
    type Call = Call;
    type Reply = Reply;
    type Message = Vec<u8>;
    type Timer = &'static str;
    type View = View;

    fn start(context: &mut Context<Self>) -> Self {
        let setup: Setup = *context.config();
        let mut cluster = Cluster::new((0..context.nodes()).map(|node| config(node, setup)));
        if setup.is_elected {
            cluster.elect_first();
        }
        Server::open(cluster.nodes.swap_remove(context.node()), context)
    }

    fn restart(self, context: &mut Context<Self>) -> Self {
        let config = config(context.node(), *context.config());
        Server::open(raw_node(&config, self.0.store().clone()), context)
    }

    fn call(&mut self, id: u32, call: Call, context: &mut Context<Self>) {
        // Without a leader, raft drops the call, which then stays open.
        match self.1.call(Command(id, call), context) {
            Some(Command(_, Call::Read)) => self.0.read_index(id.to_string().into()),
            Some(write) => _ = self.0.propose(vec![], serde_json::to_vec(&write).unwrap()),
            None => {}
        }
        self.advance(context);
    }

    fn receive(&mut self, _: usize, bytes: Vec<u8>, context: &mut Context<Self>) {
        match self.0.step(Message::parse_from_bytes(&bytes).unwrap()) {
            Ok(()) | Err(raft::Error::ProposalDropped) => self.advance(context),
            Err(error) => panic!("{error}"),
        }
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        match timer {
            "campaign" => self.0.campaign().unwrap(),
            "ping" => self.0.ping(),
            _ => _ = self.0.tick(),
        }
        context.set_timer(timer, (timer == "tick").then_some(TICK));
        self.advance(context);
    }

    fn view(&self) -> View {
        self.1.view(self.0.raft.state == StateRole::Leader)
    }

    fn key(&self) -> Option<Key> {
        let raft = &self.0.raft;
        let state = (raft.hard_state(), raft.soft_state(), raft.election_elapsed);
        let progress = BTreeMap::from_iter(raft.prs().iter());
        let votes = BTreeMap::from_iter(raft.prs().votes());
        let pending = BTreeMap::from_iter(&raft.read_only.pending_read_index);
        let reads = (&raft.read_only.read_index_queue, pending);
        let log = raft.raft_log.all_entries();
        Some(Key::new((state, progress, votes, reads, log, &self.1)))
    }

    fn describe(bytes: &Vec<u8>) -> Option<String> {
        Some(format!("{:?}", Message::parse_from_bytes(bytes).ok()?))
    }
}
