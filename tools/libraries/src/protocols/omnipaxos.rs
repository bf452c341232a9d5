//! A register on `OmniPaxos`, whose reads are entries of the log. A crash keeps its storage.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use concord::node::{Context, Key, Node};
use omnipaxos::messages::{Message, sequence_paxos::PaxosMsg};
use omnipaxos::storage::Storage;
use omnipaxos::util::LogEntry;
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};

use super::register::{Call, Command, Register, Reply, View};
use super::storage::SharedStorage;

pub struct Server {
    paxos: OmniPaxos<Command, SharedStorage>,
    storage: SharedStorage,
    register: Register,
    /// A hash of the messages on each link since the start, which stand for the private state of omnipaxos.
    links: BTreeMap<(u64, u64), DefaultHasher>,
    /// The commands that were proposed here, in order.
    proposals: Vec<Command>,
}

impl Server {
    fn open(storage: SharedStorage, context: &mut Context<Self>) -> Self {
        let cluster = ClusterConfig {
            configuration_id: 1,
            nodes: Vec::from_iter(1..=context.nodes() as u64),
            flexible_quorum: None,
        };
        let config = ServerConfig {
            pid: context.node() as u64 + 1,
            buffer_size: 8,
            ..ServerConfig::default()
        };
        context.set_timer("campaign", None);
        let mut server = Server {
            paxos: cluster.build_for_server(config, storage.clone()).unwrap(),
            storage,
            register: Register::default(),
            links: BTreeMap::new(),
            proposals: Vec::new(),
        };
        server.advance(context);
        server
    }

    fn advance(&mut self, context: &mut Context<Self>) {
        let mut messages = Vec::new();
        self.paxos.take_outgoing_messages(&mut messages);
        // Only `tick` acts on the heartbeats of the leader election.
        messages.retain(|message| !matches!(message, Message::BLE(_)));
        for message in messages {
            self.record(&message);
            context.send(message.get_receiver() as usize - 1, message);
        }
        let decided = self.paxos.read_decided_suffix(self.register.applied());
        for entry in decided.unwrap_or_default() {
            let LogEntry::Decided(command) = entry else {
                panic!("the decided suffix has {entry:?}");
            };
            self.register.apply(Some(command), context);
        }
    }

    fn record(&mut self, message: &Message<Command>) {
        let link = (message.get_sender(), message.get_receiver());
        let hasher = self.links.entry(link).or_default();
        serde_json::to_vec(message).unwrap().hash(hasher);
    }
}

impl Node for Server {
    type Call = Call;
    type Reply = Reply;
    type Message = Message<Command>;
    type Timer = &'static str;
    type View = View;

    fn start(context: &mut Context<Self>) -> Self {
        Server::open(SharedStorage::default(), context)
    }

    fn restart(self, context: &mut Context<Self>) -> Self {
        Server::open(self.storage, context)
    }

    fn call(&mut self, id: u32, call: Call, context: &mut Context<Self>) {
        if let Some(command) = self.register.call(Command(id, call), context) {
            self.proposals.push(command);
            self.paxos.append(command).unwrap();
            self.advance(context);
        }
    }

    fn receive(&mut self, _: usize, message: Message<Command>, context: &mut Context<Self>) {
        if let Message::SequencePaxos(message) = &message
            && let PaxosMsg::ProposalForward(commands) = &message.msg
        {
            self.proposals.extend(commands);
        }
        self.record(&message);
        self.paxos.handle_incoming(message);
        self.advance(context);
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        self.paxos.try_become_leader();
        context.set_timer(timer, None);
        self.advance(context);
    }

    fn view(&self) -> View {
        let leader = self.paxos.get_current_leader();
        self.register
            .view(leader == Some((self.paxos.get_pid(), true)))
    }

    fn key(&self) -> Option<Key> {
        let storage = &self.storage;
        let ballots = (storage.get_promise(), storage.get_accepted_round());
        let accepted = self.paxos.get_ui_states().cluster_state.accepted_indexes;
        let state = (ballots, storage.get_suffix(0), accepted);
        let links = Vec::from_iter(
            self.links
                .iter()
                .map(|(link, hasher)| (link, hasher.finish())),
        );
        Some(Key::new((state, links, &self.proposals, &self.register)))
    }
}
