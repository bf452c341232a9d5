//! A register on `OmniPaxos`, whose reads are entries of the log. A crash keeps its storage.

use std::collections::BTreeMap;
use std::hash::{DefaultHasher, Hash, Hasher};

use concord::node::{Context, Key, Node};
use omnipaxos::messages::{
    Message, ballot_leader_election::HeartbeatMsg, sequence_paxos::PaxosMsg,
};
use omnipaxos::storage::Storage;
use omnipaxos::util::{FlexibleQuorum, LogEntry};
use omnipaxos::{ClusterConfig, OmniPaxos, ServerConfig};
use serde_json::Value;

use super::register::{
    Call, Command, Feature, OPS, Register, Reply, Setup, TICK, TIMEOUT, View, defers_outputs,
};
use super::storage::{Item, SharedStorage};

const TIMERS: [(Feature, &str); 4] = [
    (Feature::Tick, "tick"),
    (Feature::Campaign, "campaign"),
    (Feature::Snapshots, "snapshot"),
    (Feature::Reconnect, "reconnect"),
];

pub struct Server<const SNAPSHOTS: bool> {
    paxos: OmniPaxos<Item<SNAPSHOTS>, SharedStorage<SNAPSHOTS>>,
    storage: SharedStorage<SNAPSHOTS>,
    register: Register,
    /// The length of the log's prefix that the register reflects.
    applied: usize,
    setup: Setup,
    /// A hash of the messages on each link since the start, which stand for the private state of omnipaxos.
    links: BTreeMap<(u64, u64), DefaultHasher>,
    /// The commands that were proposed here, in order.
    proposals: Vec<Command>,
}

impl<const SNAPSHOTS: bool> Server<SNAPSHOTS> {
    fn open(storage: SharedStorage<SNAPSHOTS>, context: &mut Context<Self>) -> Self {
        let setup = context.config::<Setup>().clone();
        let quorum = FlexibleQuorum {
            read_quorum_size: context.nodes() - 1,
            write_quorum_size: 2,
        };
        let cluster = ClusterConfig {
            configuration_id: 1,
            nodes: Vec::from_iter(1..=context.nodes() as u64),
            flexible_quorum: setup.has(Feature::FlexibleQuorum).then_some(quorum),
        };
        let config = ServerConfig {
            pid: context.node() as u64 + 1,
            buffer_size: 8,
            batch_size: if setup.has(Feature::Batching) { 2 } else { 1 },
            // The defaults of 100 and 200 ticks are longer than a walk.
            resend_message_tick_timeout: 2,
            flush_batch_tick_timeout: 2,
            ..ServerConfig::default()
        };
        for (_, timer) in TIMERS
            .into_iter()
            .filter(|(feature, _)| setup.has(*feature))
        {
            context.set_timer(timer, (timer == "tick").then_some(TICK));
        }
        let mut server = Server {
            paxos: cluster.build_for_server(config, storage.clone()).unwrap(),
            storage,
            register: Register::default(),
            applied: 0,
            setup,
            links: BTreeMap::new(),
            proposals: Vec::new(),
        };
        server.advance(context);
        server
    }

    fn advance(&mut self, context: &mut Context<Self>) {
        if defers_outputs(context) {
            return;
        }
        let mut messages = Vec::new();
        self.paxos.take_outgoing_messages(&mut messages);
        if !self.setup.has(Feature::Tick) {
            // Only `tick` acts on the heartbeats of the leader election.
            messages.retain(|message| !matches!(message, Message::BLE(_)));
        }
        for message in messages {
            self.record(&message);
            context.send(message.get_receiver() as usize - 1, message);
        }
        let decided = self.paxos.read_decided_suffix(self.applied);
        for entry in decided.unwrap_or_default() {
            self.apply(entry, context);
        }
    }

    fn apply(&mut self, entry: LogEntry<Item<SNAPSHOTS>>, context: &mut Context<Self>) {
        match entry {
            LogEntry::Decided(Item(command)) => {
                self.applied += 1;
                self.register.apply(Some(command), context);
            }
            LogEntry::Snapshotted(entry) => {
                self.applied = entry.trimmed_idx;
                self.register.clear();
                for command in entry.snapshot.0 {
                    self.register.apply(Some(command), context);
                }
            }
            _ => panic!("the decided suffix has {entry:?}"),
        }
    }

    fn record(&mut self, message: &Message<Item<SNAPSHOTS>>) {
        // Only a search needs a key.
        if self.setup.is_simulated {
            return;
        }
        let link = (message.get_sender(), message.get_receiver());
        let hasher = self.links.entry(link).or_default();
        serde_json::to_vec(message).unwrap().hash(hasher);
    }
}

impl<const SNAPSHOTS: bool> Node for Server<SNAPSHOTS> {
    type Call = Call;
    type Reply = Reply;
    type Message = Message<Item<SNAPSHOTS>>;
    type Timer = &'static str;
    type View = View;

    fn start(context: &mut Context<Self>) -> Self {
        Server::open(SharedStorage::default(), context)
    }

    fn restart(self, context: &mut Context<Self>) -> Self {
        Server::open(self.storage, context)
    }

    fn ops(&self) -> Vec<Call> {
        if self.setup.is_simulated {
            OPS.to_vec()
        } else {
            Vec::new()
        }
    }

    fn call(&mut self, id: u32, call: Call, context: &mut Context<Self>) {
        if let Some(command) = self.register.call(Command(id, call), context) {
            self.proposals.push(command);
            self.paxos.append(Item(command)).unwrap();
            self.advance(context);
        }
    }

    fn receive(&mut self, _: usize, message: Self::Message, context: &mut Context<Self>) {
        if let Message::SequencePaxos(message) = &message
            && let PaxosMsg::ProposalForward(items) = &message.msg
        {
            self.proposals.extend(items.iter().map(|item| item.0));
        }
        self.record(&message);
        self.paxos.handle_incoming(message);
        self.advance(context);
    }

    fn timer(&mut self, timer: &'static str, context: &mut Context<Self>) {
        match timer {
            TIMEOUT => return self.register.time_out(context),
            "campaign" => self.paxos.try_become_leader(),
            "snapshot" => self.paxos.snapshot(None, context.choose(2) == 0).unwrap(),
            "reconnect" => self
                .paxos
                .reconnected(context.choose(context.nodes()) as u64 + 1),
            _ => self.paxos.tick(),
        }
        context.set_timer(timer, (timer == "tick").then_some(TICK));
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

    fn describe(message: &Self::Message) -> Option<String> {
        Some(match message {
            Message::BLE(message) => match &message.msg {
                HeartbeatMsg::Request(request) => format!("heartbeat {}", request.round),
                HeartbeatMsg::Reply(reply) => format!("reply to heartbeat {}", reply.round),
            },
            Message::SequencePaxos(message) => summary(serde_json::to_value(&message.msg).ok()?),
        })
    }
}

/// Returns a short text of a message: a ballot is `round.pid`, and empty fields are left out.
fn summary(value: Value) -> String {
    match value {
        Value::Object(fields) if fields.contains_key("pid") => {
            format!("{}.{}", fields["n"], fields["pid"])
        }
        Value::Object(fields) => {
            let shown = fields
                .into_iter()
                .filter(|(name, field)| name != "seq_num" && !field.is_null());
            let texts =
                Vec::from_iter(shown.map(|(name, field)| format!("{name} {}", summary(field))));
            format!("({})", texts.join(", "))
        }
        other => other.to_string(),
    }
}
