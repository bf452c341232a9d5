//! The simulated nodes of a replay, and their JSON results (spec 11.3).

use std::mem;
use std::sync::Arc;

use concord_base::machine::Machine;
use concord_base::map::from_insertions;
use concord_trace::Answer;
use serde_json::{Map, Value, json};

use super::Words;
use super::call::Call;
use super::json::{self, hex};
use super::replica;
use crate::replay::reference::crash::CrashPoint;
use crate::replay::reference::state::{Disk, Recovered, State};
use crate::replay::strategy::Strategies;
use crate::replay::{
    AckError, Applied, Element, FlushError, Input, Output, Profile, ReceiveError, Set, Settings,
    UserSets,
};
use crate::replica::{Replica, Store};
use crate::trace::json::{deliveries, distinct, framed_values, pairs};
use crate::trace::{self, Look};
use crate::{Clock, Group, Name, Node};

/// The error code of a node that is down.
const DOWN: &str = "node_down";

/// The nodes of a group, each with its disk.
#[derive(Debug)]
pub(super) struct Nodes {
    group: Group,
    nodes: Vec<Host>,
}

#[derive(Debug)]
struct Host {
    settings: Arc<Settings>,
    life: Lifecycle,
    /// The backup that replaces the node's disk when it is lost.
    backup: Disk,
}

/// A node's lifecycle stage, with its state.
#[derive(Debug)]
enum Lifecycle {
    Up(State),
    /// The node is down, and `state` is already its recovered state. Rereading the disk at each recovery would make
    /// many restarts take quadratic time.
    Asleep {
        state: State,
        /// The number of torn bytes that recovery removes from the logs.
        discarded: usize,
    },
    /// The node is down, and its disk was replaced with the backup.
    Restored(Disk),
    /// The node runs as a [`Replica`], because the trace had a `start` step for it.
    Started {
        replica: Replica,
        is_up: bool,
    },
}

/// A reference to a node's state machine, which is either the reference implementation or a replica.
#[derive(Clone, Copy)]
pub(super) enum Core<'a> {
    State(&'a State),
    Replica(&'a Replica),
}

impl<'a> Core<'a> {
    pub(super) fn clock(self) -> &'a Clock {
        match self {
            Self::State(state) => &state.record().clock,
            Self::Replica(replica) => replica.store().clock(),
        }
    }

    /// Returns the elements of all sets in order, without incarnations.
    pub(super) fn elements(self) -> Vec<Element> {
        match self {
            Self::State(state) => state.holdings().elements,
            Self::Replica(replica) => replica::elements(replica),
        }
    }

    pub(super) fn has_sets_of(self, other: Self) -> bool {
        match (self, other) {
            (Self::Replica(one), Self::Replica(other)) => {
                one.store().sets() == other.store().sets()
            }
            (Self::State(one), Self::State(other)) => {
                one.record().payload == other.record().payload
            }
            _ => self.elements() == other.elements(),
        }
    }

    /// Returns whether the receive log and the send log are empty.
    fn has_empty_logs(self) -> (bool, bool) {
        match self {
            Self::State(state) => (
                state.received().next().is_none(),
                state.unconfirmed().next().is_none(),
            ),
            Self::Replica(replica) => (
                replica.store().waiting().next().is_none(),
                replica.store().unconfirmed(replica.settings()).is_empty(),
            ),
        }
    }
}

impl Nodes {
    /// Starts all nodes with the group's initial clocks.
    pub(super) fn new(words: &Words) -> Self {
        let clocks = words.group.nodes().zip(&words.clocks);
        let nodes = clocks.map(|(me, initial)| {
            let settings = Arc::new(Settings {
                profile: words.profile,
                group: words.group.clone(),
                me,
                initial: initial.clone(),
                strategies: Strategies::CORRECT,
            });
            let backup = Disk::new(&settings);
            let mut host = Host {
                life: Lifecycle::Restored(backup.clone()),
                settings,
                backup,
            };
            host.recover();
            host
        });
        Self {
            group: words.group.clone(),
            nodes: nodes.collect(),
        }
    }

    /// Performs a step of one node.
    pub(super) fn call(&mut self, node: Node, call: Call) -> Answer {
        let Self { group, nodes } = self;
        let host = &mut nodes[node.index()];
        let state = match &mut host.life {
            Lifecycle::Up(state) => state,
            Lifecycle::Started { replica, is_up } if *is_up => {
                return match call {
                    Call::Start(incarnation) => {
                        let store = replica.store().clone();
                        host.start(store, incarnation)
                    }
                    Call::Crash { point, during } => {
                        if let Some(call) = during.filter(|_| replica::survives(point)) {
                            replica::call(replica, *call);
                        }
                        *is_up = false;
                        Answer::Returns(Value::Null)
                    }
                    Call::Shutdown => {
                        *is_up = false;
                        trace::stopped(replica)
                    }
                    call => replica::call(replica, call),
                };
            }
            _ => return host.call_while_down(call),
        };
        match call {
            Call::Input(input) => answer(group, &host.step(input)),
            Call::UnknownPeer => Answer::Fails("unknown_peer"),
            Call::Look(look) => query(&look, state),
            Call::Recover | Call::LoseData | Call::Restore(_) => Answer::Fails("node_up"),
            Call::Start(incarnation) => match replica::migrated(state) {
                Ok(store) => host.start(store, incarnation),
                Err(_) => Answer::Fails("invalid_checkpoint"),
            },
            Call::Update(_) => Answer::Fails(replica::UNSUPPORTED),
            Call::Backup => {
                host.backup = state.disk().clone();
                Answer::Returns(Value::Null)
            }
            Call::Holdings => {
                let wire = state.holdings().to_bytes();
                Answer::Returns(json!({ "wire": hex(&wire) }))
            }
            Call::Rejoin(rejoin) => match state.rejoined(&rejoin) {
                Ok(state) => {
                    let answer = rejoined(&state);
                    host.life = Lifecycle::Up(state);
                    answer
                }
                Err(error) => Answer::Fails(error.code()),
            },
            Call::Crash { point, during } => {
                host.crash(point, during);
                Answer::Returns(Value::Null)
            }
            Call::Shutdown => {
                let outputs = host.step(Input::Shutdown);
                host.crash(CrashPoint::Idle, None);
                answer(group, &outputs)
            }
        }
    }

    /// Returns a node's state, even while it is down. Returns `None` between a disk loss and the recovery.
    pub(super) fn core(&self, node: Node) -> Option<Core<'_>> {
        match &self.nodes[node.index()].life {
            Lifecycle::Up(state) | Lifecycle::Asleep { state, .. } => Some(Core::State(state)),
            Lifecycle::Started { replica, .. } => Some(Core::Replica(replica)),
            Lifecycle::Restored(_) => None,
        }
    }

    /// Reports whether all nodes have equal states and empty logs.
    pub(super) fn converged(&self) -> Answer {
        let running = self.nodes.iter().map(Host::running);
        let Some(cores) = running.collect::<Option<Vec<Core<'_>>>>() else {
            return Answer::Fails(DOWN);
        };
        let mut pairs = cores.windows(2);
        Answer::Returns(json!({
            "clocks": pairs.clone().all(|two| two[0].clock() == two[1].clock()),
            "orset": pairs.all(|two| two[0].has_sets_of(two[1])),
            "receive_logs_empty": cores.iter().all(|core| core.has_empty_logs().0),
            "send_logs_empty": cores.iter().all(|core| core.has_empty_logs().1),
        }))
    }
}

impl Host {
    /// Returns the node's state, or `None` while it is down.
    fn running(&self) -> Option<Core<'_>> {
        match &self.life {
            Lifecycle::Up(state) => Some(Core::State(state)),
            Lifecycle::Started { replica, is_up } => is_up.then_some(Core::Replica(replica)),
            Lifecycle::Asleep { .. } | Lifecycle::Restored(_) => None,
        }
    }

    fn call_while_down(&mut self, call: Call) -> Answer {
        self.life = match call {
            Call::Recover => return self.recover(),
            Call::LoseData => Lifecycle::Restored(self.backup.clone()),
            Call::Restore(checkpoint) => match replica::restored(&self.settings, &checkpoint) {
                Ok(replica) => Lifecycle::Started {
                    replica,
                    is_up: false,
                },
                Err(failure) => return failure,
            },
            _ => return Answer::Fails(DOWN),
        };
        Answer::Returns(Value::Null)
    }

    fn start(&mut self, store: Store, incarnation: u64) -> Answer {
        let replica = Replica::new(self.settings.of_replica().into(), store, incarnation);
        self.life = Lifecycle::Started {
            replica,
            is_up: false,
        };
        self.recover()
    }

    /// Steps the running node. All of its writes reach the disk.
    fn step(&mut self, input: Input) -> Vec<Output> {
        let mut outputs = Vec::new();
        if let Lifecycle::Up(state) = &mut self.life {
            state.step(input, &mut outputs);
        }
        outputs
    }

    /// Starts a node that is down.
    fn recover(&mut self) -> Answer {
        let (state, found) = match self.taken() {
            Lifecycle::Started { replica, .. } => {
                let answer = trace::started(&replica);
                let is_up = true;
                self.life = Lifecycle::Started { replica, is_up };
                return answer;
            }
            Lifecycle::Up(state) => woken(state, 0),
            Lifecycle::Asleep { state, discarded } => woken(state, discarded),
            Lifecycle::Restored(disk) => {
                let settings = Arc::clone(&self.settings);
                let recovered = State::recover(settings, disk, &mut Vec::new());
                recovered.expect("the disk holds what a node wrote")
            }
        };
        self.life = Lifecycle::Up(state);
        Answer::Returns(recovered(&self.settings.group, &found))
    }

    /// Crashes the node during the operation `during`. Only the writes before `point` reach the disk.
    fn crash(&mut self, point: CrashPoint, during: Option<Box<Call>>) {
        self.life = match self.taken() {
            Lifecycle::Up(mut state) => {
                let discarded = match during.map(|call| *call) {
                    Some(Call::Input(input)) => state.interrupt(point, input),
                    _ => 0,
                };
                Lifecycle::Asleep { state, discarded }
            }
            life => life,
        };
    }

    /// Moves the node's state out, leaving a placeholder that the caller must replace.
    fn taken(&mut self) -> Lifecycle {
        let nothing = Lifecycle::Restored(Disk::new(&self.settings));
        mem::replace(&mut self.life, nothing)
    }
}

/// Restarts a stopped node, and returns its state and the result of the recovery.
fn woken(mut state: State, discarded: usize) -> (State, Recovered) {
    state.halt = None;
    let disk = state.disk();
    let recovered = Recovered {
        clock: disk.record.clock.clone(),
        log: disk.receive_log.len(),
        send_log: disk.send_log.len(),
        discarded,
    };
    (state, recovered)
}

/// Evaluates a query on the reference core.
fn query(look: &Look, state: &State) -> Answer {
    let Settings { group, profile, .. } = state.settings();
    let sets = |user| state.record().payload.user(user);
    match look {
        Look::Clock => Answer::Returns(json::clock(group, &state.record().clock)),
        Look::Log => Answer::Returns(log(group, state)),
        Look::SendLog => Answer::Returns(send_log(group, state)),
        Look::Orset(user) => Answer::Returns(orset(*profile, group, sets(user))),
        Look::Values { user, mailbox } => values(*profile, sets(user), mailbox.clone()),
    }
}

fn answer(group: &Group, outputs: &[Output]) -> Answer {
    let answer = outputs.iter().find_map(|output| match output {
        Output::Write(_) | Output::Sync => None,
        Output::Submitted(Ok(submitted)) => Some(trace::submitted(group, submitted)),
        Output::Submitted(Err(error)) => Some(Answer::Fails(error.code())),
        Output::Flushed(result) => Some(told(result, FlushError::code, |flushed| {
            let wire: Vec<Value> = flushed.wire.iter().map(hex).collect();
            json!({"upto": flushed.upto, "wire": wire})
        })),
        Output::Acked(result) => Some(told(
            result,
            AckError::code,
            |left| json!({ "send_log": left }),
        )),
        Output::Received(result) => Some(told(
            result,
            ReceiveError::code,
            |received| json!({"stored": received.stored, "log": received.log}),
        )),
        Output::Applied(result) => Some(told(result, |_| DOWN, |run| applied(group, run))),
        Output::Stopped(result) => Some(told(
            result,
            |_| DOWN,
            |left| json!({"log": left.log, "send_log": left.send_log}),
        )),
    });
    answer.expect("a node that is up answers every input")
}

fn told<T, E>(
    result: &Result<T, E>,
    code: impl FnOnce(&E) -> &'static str,
    form: impl FnOnce(&T) -> Value,
) -> Answer {
    match result {
        Ok(value) => Answer::Returns(form(value)),
        Err(error) => Answer::Fails(code(error)),
    }
}

fn applied(group: &Group, run: &Applied) -> Value {
    json!({
        "applied": deliveries(group, &run.applied),
        "purged": run.purged,
        "log": run.log,
        "clock": json::clock(group, &run.clock),
    })
}

/// Returns the trace result of a step in which the node adopted its peers' state.
fn rejoined(state: &State) -> Answer {
    let disk = state.disk();
    Answer::Returns(json!({
        "clock": json::clock(&state.settings().group, &disk.record.clock),
        "log": disk.receive_log.len(),
        "send_log": disk.send_log.len(),
    }))
}

fn recovered(group: &Group, recovered: &Recovered) -> Value {
    json!({
        "clock": json::clock(group, &recovered.clock),
        "log": recovered.log,
        "send_log": recovered.send_log,
        "discarded": recovered.discarded,
    })
}

fn log(group: &Group, state: &State) -> Value {
    let entries = state.received().map(|entry| {
        let message = &entry.message;
        let sender = group.name(message.sender);
        json!([sender, message.seq()])
    });
    let entries: Vec<Value> = entries.collect();
    json!({"count": entries.len(), "entries": entries})
}

fn send_log(group: &Group, state: &State) -> Value {
    let entries = state.unconfirmed().map(|entry| entry.message.seq());
    let entries: Vec<u64> = entries.collect();
    let cursors = &state.record().cursors;
    let peers = group.peers(state.settings().me);
    let acked = peers.map(|peer| (group.name(peer).to_string(), json!(cursors.get(peer))));
    let acked: Map<String, Value> = from_insertions(acked);
    json!({"count": entries.len(), "entries": entries, "acked": acked})
}

fn orset(profile: Profile, group: &Group, sets: Option<&UserSets>) -> Value {
    let nothing = UserSets::default();
    let sets = sets.unwrap_or(&nothing);
    match profile {
        Profile::Framed => json!({"structure": pairs(group, &sets.structure, Some("content"))}),
        Profile::Text => {
            let mails = sets.mails.iter().filter(|(_, set)| !set.is_empty());
            let mails = mails.map(|(mailbox, set)| {
                let pairs = pairs(group, set, Some("contents"));
                (mailbox.to_string(), pairs)
            });
            let mails: Map<String, Value> = from_insertions(mails);
            json!({"structure": pairs(group, &sets.structure, None), "mails": mails})
        }
    }
}

/// Summarizes a disk as trace JSON: `clock`, each user's `orset`, and the lengths of `log` and `send_log`.
pub fn held(settings: &Settings, disk: &Disk) -> Value {
    let Settings { profile, group, .. } = settings;
    let users = disk.record.payload.users();
    let users = users.map(|(user, sets)| (user.to_string(), orset(*profile, group, Some(sets))));
    let users: Map<_, _> = from_insertions(users);
    json!({
        "clock": json::clock(group, &disk.record.clock),
        "orset": users,
        "log": disk.receive_log.len(),
        "send_log": disk.send_log.len(),
    })
}

fn values(profile: Profile, sets: Option<&UserSets>, mailbox: Option<Name>) -> Answer {
    let nothing = UserSets::default();
    let sets = sets.unwrap_or(&nothing);
    match mailbox {
        Some(mailbox) if profile == Profile::Text && sets.is_visible(&mailbox) => {
            Answer::Returns(distinct(sets.mails_of(&mailbox).unwrap_or(Set::EMPTY)))
        }
        _ => framed_values(&sets.structure, mailbox.as_ref()),
    }
}
