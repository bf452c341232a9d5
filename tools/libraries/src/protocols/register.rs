//! The workload of the consensus libraries: a register on a replicated log, in Maelstrom's vocabulary.

use std::collections::BTreeSet;
use std::time::Duration;

use concord::Check;
use concord::history::Model as DataType;
use concord::node::{Context, Model, Node, Nodes, Scenario};
use serde::{Deserialize, Serialize};

pub const TICK: Duration = Duration::from_millis(100);
/// The timer after which a client gives up, so that a dropped proposal does not block it.
pub const TIMEOUT: &str = "timeout";
const TIMEOUT_TICKS: u32 = 5;
/// Maelstrom's error code for a call that may or may not take effect.
const INDEFINITE: u8 = 0;

/// The calls of an open workload.
pub const OPS: [Call; 2] = [
    Call::Read,
    Call::Write {
        value: Value::Fresh,
    },
];

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Call {
    Read,
    Write { value: Value },
}

#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub enum Value {
    /// The placeholder that a walk replaces with a new character.
    #[serde(rename = "$fresh")]
    Fresh,
    #[serde(untagged)]
    Number(u8),
    #[serde(untagged)]
    Character(char),
}

#[derive(Serialize, Deserialize)]
#[serde(tag = "type", rename_all = "snake_case")]
pub enum Reply {
    ReadOk { value: Option<Value> },
    WriteOk,
    Error { code: u8 },
}

/// The way in which a node serves reads.
#[derive(Clone, Copy, Default, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Reads {
    /// The library confirms with a quorum that the node is up to date.
    #[default]
    Quorum,
    /// The leader relies on its lease.
    Lease,
    /// The node answers from its own log at once, which is a misuse.
    Local,
}

/// A part of a library's interface that the glue uses. `simulated-protocols.md` describes each.
#[derive(Clone, Copy, PartialEq, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Feature {
    Tick,
    Campaign,
    Batching,
    Snapshots,
    LeaseReads,
    LogReads,
    PreVote,
    Transfer,
    Learners,
    Reconnect,
    FlexibleQuorum,
}

/// The configuration of all nodes.
#[derive(Clone)]
pub struct Setup {
    pub reads: Reads,
    /// Whether the first node starts as the established leader. Only raft supports this.
    pub is_elected: bool,
    pub is_simulated: bool,
    pub features: Vec<Feature>,
}

impl Setup {
    pub fn has(&self, feature: Feature) -> bool {
        self.features.contains(&feature)
    }
}

/// Returns whether a node leaves its outputs for a later step, as an event loop does that handles several inputs at once.
pub fn defers_outputs<N: Node>(context: &mut Context<N>) -> bool {
    context.config::<Setup>().has(Feature::Batching) && context.choose(3) == 0
}

/// An entry of the log: a call with its id.
#[derive(Clone, Copy, Debug, PartialEq, Serialize, Deserialize)]
pub struct Command(pub u32, pub Call);

#[derive(Serialize, Deserialize)]
pub struct View {
    leads: bool,
    /// The id of each decided command, or `None` for an entry of the library.
    log: Vec<Option<u32>>,
    has_read_a_write: bool,
}

/// The state machine of one node. A crash erases it.
#[derive(Debug, Default)]
pub struct Register {
    log: Vec<Option<u32>>,
    value: Option<Value>,
    /// The calls that this node has yet to answer.
    open: BTreeSet<u32>,
    /// The reads that wait for a length of the log, as pairs of that length and the id.
    reads: BTreeSet<(u64, u32)>,
    has_read_a_write: bool,
}

impl Register {
    /// Opens a call. Returns its command, unless it is a local read, which needs no library.
    pub fn call<N: Node<Reply = Reply, Timer = &'static str>>(
        &mut self,
        command: Command,
        context: &mut Context<N>,
    ) -> Option<Command> {
        self.open.insert(command.0);
        let setup: &Setup = context.config();
        if setup.is_simulated {
            let duration = setup.has(Feature::Tick).then_some(TIMEOUT_TICKS * TICK);
            context.set_timer(TIMEOUT, duration);
        }
        if command.1 == Call::Read && context.config::<Setup>().reads == Reads::Local {
            self.answer(command, context);
            return None;
        }
        Some(command)
    }

    /// Answers the open calls with an error.
    pub fn time_out<N: Node<Reply = Reply>>(&mut self, context: &mut Context<N>) {
        for id in std::mem::take(&mut self.open) {
            context.reply(id, Reply::Error { code: INDEFINITE });
        }
    }

    /// Applies the next decided entry. A command that the network has duplicated takes effect once.
    pub fn apply<N: Node<Reply = Reply, Timer = &'static str>>(
        &mut self,
        entry: Option<Command>,
        context: &mut Context<N>,
    ) {
        if let Some(command) = entry.filter(|command| !self.log.contains(&Some(command.0))) {
            if let Call::Write { value } = command.1 {
                self.value = Some(value);
            }
            self.answer(command, context);
        }
        self.log.push(entry.map(|command| command.0));
        self.answer_reads(context);
    }

    /// Answers a read as soon as this many entries are applied.
    pub fn read_at<N: Node<Reply = Reply, Timer = &'static str>>(
        &mut self,
        length: u64,
        id: u32,
        context: &mut Context<N>,
    ) {
        self.reads.insert((length, id));
        self.answer_reads(context);
    }

    /// Forgets the applied entries, before a snapshot replaces them.
    pub fn clear(&mut self) {
        self.log.clear();
        self.value = None;
    }

    pub fn view(&self, leads: bool) -> View {
        View {
            leads,
            log: self.log.clone(),
            has_read_a_write: self.has_read_a_write,
        }
    }

    fn answer_reads<N: Node<Reply = Reply, Timer = &'static str>>(
        &mut self,
        context: &mut Context<N>,
    ) {
        let later = self.reads.split_off(&(self.log.len() as u64 + 1, 0));
        for (_, id) in std::mem::replace(&mut self.reads, later) {
            self.answer(Command(id, Call::Read), context);
        }
    }

    fn answer<N: Node<Reply = Reply, Timer = &'static str>>(
        &mut self,
        Command(id, call): Command,
        context: &mut Context<N>,
    ) {
        if !self.open.remove(&id) {
            return;
        }
        let reply = match call {
            Call::Read => Reply::ReadOk { value: self.value },
            Call::Write { .. } => Reply::WriteOk,
        };
        self.has_read_a_write |= call == Call::Read && self.value.is_some();
        context.cancel_timer(TIMEOUT);
        context.reply(id, reply);
    }
}

/// Returns the check of a register. It has no liveness properties, because timers are bounded and clients do not retry.
pub fn check<N: Node<View = View>>(scenario: Scenario, setup: Setup) -> Check<Model> {
    let any =
        |test: fn(&View) -> bool| move |views: &[Option<View>]| views.iter().flatten().any(test);
    Nodes::<N>::replayed(scenario.linearizable(DataType::Register).converges(false))
        .config(setup)
        .invariant("agreement", |views| {
            let logs = || views.iter().flatten().map(|view| &view.log);
            logs().all(|one| logs().all(|other| one.starts_with(other) || other.starts_with(one)))
        })
        .sometimes("elects", any(|view| view.leads))
        .sometimes("commits", any(|view| view.log.iter().any(Option::is_some)))
        .sometimes("reads_a_write", any(|view| view.has_read_a_write))
        .check()
        .safety_only()
}
