//! The steps of the counter's world.

use std::fmt::{self, Display};
use std::sync::LazyLock;

use concord_counter::Direction;
use concord_search::readable::counted;
use serde::{Deserialize, Serialize};

use super::deployment::{Feature, NAMES, Topology, path};
use super::disk::Survivors;
use super::posts::ACTIONS;

/// The action kinds of the walks, with their weights. The faults of a disk are enabled only until its node starts.
pub(super) const KINDS: &[(&str, u32)] = &[
    ("turn", 50),
    ("count", 160),
    ("count_all", 8),
    ("stream", 70),
    ("transaction", 15),
    ("act", 200),
    ("commit", 250),
    ("read", 50),
    ("list", 5),
    ("publish", 60),
    ("sync", 25),
    ("fold", 40),
    ("resize", 40),
    ("remove_log", 8),
    ("backup", 4),
    ("close", 5),
    ("crash", 8),
    ("doom", 8),
    ("start", 200),
    ("power_failure", 80),
    ("damage_log", 70),
    ("damage_entry", 60),
    ("damage_ranges", 25),
    ("lose_data", 12),
    ("restore", 30),
    ("copy", 40),
    ("connect", 150),
    ("send", 200),
    ("deliver", 250),
    ("drain", 70),
    ("timeout", 60),
    ("reset", 40),
    ("break", 12),
    ("cut", 3),
    ("heal", 4),
    ("lag", 6),
    ("expire", 40),
    ("settle", 10),
    ("catch_up", 15),
];

/// The kinds of a user's walks. The faults of a disk also strike running nodes there, so they are drawn less often.
pub(super) static OBSERVED_KINDS: LazyLock<Vec<(&str, u32)>> = LazyLock::new(|| {
    let own = [
        ("power_failure", 8),
        ("damage_log", 6),
        ("damage_entry", 6),
        ("damage_ranges", 3),
        ("lose_data", 5),
        ("restore", 10),
        ("copy", 3),
        ("die", 2),
    ];
    [KINDS, &own].concat()
});

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    Node(usize, NodeStep),
    Link(Route, LinkStep),
    /// The open connections run until all are silent.
    Settle,
    /// All nodes start, commit, publish and connect, and the connections then settle.
    CatchUp,
    /// The protocol runs in its default order until it is quiet.
    Run,
    /// Each writer serves the next calls of a fixed workload.
    Round,
    /// Replaces the cluster at the start of a script.
    Deploy(Topology, Feature),
    /// Rules out [`Action::Run`] in a script, because a counterexample that ends in a cycle opens no step.
    ShowSteps,
    /// Changes the default order in a script: the last links go first, and publications last.
    Reverse,
}

/// The kind of a break, which decides how the next connection begins.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Outage {
    /// It outlasts the timers of both ends.
    #[default]
    Long,
    /// The next connection continues the transfer (CTR-43).
    Short,
    /// The link was too slow for its last message, which stays in flight for the next connection (CTR-45).
    Oversized,
}

/// Identifies a connection. A link has two lanes, so that a new connection can overlap a half-open one.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(super) struct Route {
    pub(super) from: usize,
    pub(super) to: usize,
    pub(super) lane: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum NodeStep {
    /// Directs the calls and faults to this node, which keeps the list of actions short.
    Turn,
    Increment(usize),
    Decrement(usize),
    /// Counts and commits.
    Write(usize, Direction),
    CountAll,
    Stream(usize),
    Transaction(usize),
    AddAction(usize),
    RemoveAction(usize),
    Commit,
    Read(usize),
    List,
    Publish,
    Sync,
    Fold,
    Resize(u64),
    RemoveLog,
    Backup,
    Close,
    Crash,
    Doom(u8),
    Start,
    /// Bit `i % 16` says whether unsynced change `i` survives.
    PowerFailure(u16),
    DamageLog(u16),
    DamageEntry(usize),
    DamageRanges,
    LoseData,
    Restore,
    Copy(usize),
    Die,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum LinkStep {
    Connect,
    Send,
    Deliver,
    Drain,
    Break(Outage),
    SenderTimeout,
    ReceiverTimeout,
    ResetSender,
    ResetReceiver,
    Cut,
    Heal,
    Lag,
    /// The connection stays open but delivers nothing until it heals, and its receiver finds it slow.
    Stall,
    Expire,
}

impl NodeStep {
    /// Returns whether this is a fault of the disk or the machine, which kills a running process first.
    pub(super) fn needs_stop(self) -> bool {
        use NodeStep::*;
        matches!(
            self,
            PowerFailure(_)
                | DamageLog(_)
                | DamageEntry(_)
                | DamageRanges
                | LoseData
                | Restore
                | Copy(_)
                | Die
        )
    }
}

impl LinkStep {
    /// Returns the node that takes this step, unless the network does.
    pub(super) fn actor(self, route: Route) -> Option<usize> {
        use LinkStep::*;
        match self {
            Connect | Send | Drain | SenderTimeout | ResetSender => Some(route.from),
            Deliver | ReceiverTimeout | ResetReceiver | Lag | Expire => Some(route.to),
            Break(_) | Cut | Heal | Stall => None,
        }
    }
}

impl Route {
    /// Returns the words that tell a message on the second lane from one on the first.
    pub(super) fn suffix(self) -> &'static str {
        ["", " (second connection)"][self.lane]
    }
}

impl Action {
    /// Returns the action's kind, and its description without the subject and the argument.
    pub(super) fn kind_and_text(self) -> (&'static str, &'static str) {
        match self {
            Self::Node(_, step) => match step {
                NodeStep::Turn => ("turn", "the next calls and faults go to"),
                NodeStep::Increment(_) => ("count", "increments"),
                NodeStep::Decrement(_) => ("count", "decrements"),
                NodeStep::Write(_, Direction::Incr) => ("write", "increments and commits"),
                NodeStep::Write(_, Direction::Decr) => ("write", "decrements and commits"),
                NodeStep::CountAll => ("count_all", "counts every key"),
                NodeStep::Stream(_) => ("stream", "increments, commits and publishes"),
                NodeStep::Transaction(_) => ("transaction", "runs a transaction that increments"),
                NodeStep::AddAction(_) => ("act", "adds the action"),
                NodeStep::RemoveAction(_) => ("act", "removes the action"),
                NodeStep::Commit => ("commit", "commits"),
                NodeStep::Read(_) => ("read", "reads"),
                NodeStep::List => ("list", "lists and reads all counters"),
                NodeStep::Publish => ("publish", "publishes committed counts for its peers"),
                NodeStep::Sync => ("sync", "syncs its log"),
                NodeStep::Fold => ("fold", "finishes folding its log into its database"),
                NodeStep::Resize(_) => ("resize", "resizes its database to"),
                NodeStep::RemoveLog => ("remove_log", "folds and removes its log"),
                NodeStep::Backup => ("backup", "is backed up"),
                NodeStep::Close => ("close", "shuts down"),
                NodeStep::Crash => ("crash", "crashes"),
                NodeStep::Doom(_) => ("doom", "will crash after"),
                NodeStep::Start => ("start", "starts"),
                NodeStep::PowerFailure(_) => ("power_failure", "loses power, keeping"),
                NodeStep::DamageLog(_) => {
                    ("damage_log", "gets a flipped bit in its log, near byte")
                }
                NodeStep::DamageEntry(_) => ("damage_entry", "gets damage in stored entry"),
                NodeStep::DamageRanges => (
                    "damage_ranges",
                    "gets damage in its list of the keys to repair",
                ),
                NodeStep::LoseData => ("lose_data", "loses its disk"),
                NodeStep::Restore => ("restore", "is restored from its backup"),
                NodeStep::Copy(_) => ("copy", "gets a copy of the store of"),
                NodeStep::Die => ("die", "dies for good"),
            },
            Self::Link(_, step) => match step {
                LinkStep::Connect => ("connect", "opens the"),
                LinkStep::Send => ("send", "looks for something to send on the"),
                LinkStep::Deliver => ("deliver", "handles the message on the"),
                LinkStep::Drain => ("drain", "sends all that it has on the"),
                LinkStep::Break(Outage::Long) => ("break", "breaks for a long time"),
                LinkStep::Break(Outage::Short) => ("break", "breaks briefly"),
                LinkStep::Break(Outage::Oversized) => {
                    ("break", "breaks while it carries a large message")
                }
                LinkStep::Stall => ("stall", "stalls"),
                LinkStep::SenderTimeout => ("timeout", "times out on the"),
                LinkStep::ReceiverTimeout => ("timeout", "times out on the"),
                LinkStep::ResetSender => ("reset", "resets the"),
                LinkStep::ResetReceiver => ("reset", "resets the"),
                LinkStep::Cut => ("cut", "is cut"),
                LinkStep::Heal => ("heal", "heals"),
                LinkStep::Lag => ("lag", "notices a long delay on the"),
                LinkStep::Expire => ("expire", "relies again on the"),
            },
            Self::CatchUp => ("catch_up", "all nodes start, connect and catch up"),
            Self::Run => ("run", "the nodes run until they have nothing left to do"),
            Self::Round => ("round", "the nodes serve a round of calls"),
            Self::Deploy(..) => ("deploy", "the cluster is deployed"),
            Self::Reverse => ("deploy", "the default order is reversed"),
            Self::ShowSteps => ("deploy", "every further step is shown"),
            Self::Settle => (
                "settle",
                "the nodes send all that they have on their connections",
            ),
        }
    }
}

impl Display for Route {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (from, to) = (NAMES[self.from], NAMES[self.to]);
        write!(
            f,
            "{}connection from {from} to {to}",
            ["", "second "][self.lane]
        )
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (_, text) = self.kind_and_text();
        let (node, step) = match *self {
            Self::Node(node, NodeStep::Turn) => return write!(f, "{text} {}", NAMES[node]),
            Self::Node(node, step) => (node, step),
            Self::Link(route, step) => {
                return match step.actor(route) {
                    Some(node) => write!(f, "{} {text} {route}", NAMES[node]),
                    None => write!(f, "the {route} {text}"),
                };
            }
            _ => return f.write_str(text),
        };
        write!(f, "{} {text}", NAMES[node])?;
        match step {
            NodeStep::Increment(key)
            | NodeStep::Decrement(key)
            | NodeStep::Write(key, _)
            | NodeStep::Read(key)
            | NodeStep::Transaction(key)
            | NodeStep::Stream(key) => {
                write!(f, " /{}", path(key))
            }
            NodeStep::AddAction(number) | NodeStep::RemoveAction(number) => {
                let (id, post) = ACTIONS[number];
                write!(f, " {id} of /{post}")
            }
            NodeStep::Resize(len) => write!(f, " {len} bytes"),
            NodeStep::Doom(operations) => {
                write!(f, " {}", counted(operations.into(), "file operation"))
            }
            NodeStep::PowerFailure(kept) => write!(f, " {}", Survivors::Mask(kept)),
            NodeStep::DamageLog(offset) => write!(f, " {offset}"),
            NodeStep::DamageEntry(index) => write!(f, " {index}"),
            NodeStep::Copy(source) => write!(f, " {}", NAMES[source]),
            _ => Ok(()),
        }
    }
}
