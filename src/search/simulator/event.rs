//! The events of a simulated execution, as the scheduler draws them and counterexample files store them.

use std::fmt::{self, Debug, Write as _};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::fingerprint::scramble;

/// The kind of an [`Event`]. Its name is that of the corresponding action of the search.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum EventKind {
    /// A replica applies an operation.
    Apply,
    /// A replica receives an operation, a delta or a reply.
    Receive,
    /// A replica receives a full state.
    Merge,
    /// A replica receives several operations at once.
    Batch,
    /// A replica sends its full state.
    SendState,
    /// A replica sends a delta to `peer`.
    SendDelta,
    /// A replica sends a sync request.
    Request,
    /// A replica answers a sync request.
    Reply,
    /// A replica runs a sync session with `peer`.
    Session,
    /// A replica is saved and loaded.
    Reload,
    /// A replica opens a transaction.
    Begin,
    /// A replica commits its transaction.
    Commit,
    /// A replica collects garbage.
    Collect,
    /// A replica's value is read.
    Read,
    /// A client calls a node.
    Call,
    /// A node receives a message.
    Deliver,
    /// A message arrives, and can arrive again.
    Duplicate,
    /// A message is lost.
    Lose,
    /// A crash or a partition drops a message, which costs no budget.
    Drop,
    /// A timer without a duration fires.
    Timer,
    /// A timer with a duration fires.
    Timeout,
    /// A node crashes.
    Crash,
    /// A node crashes and loses its disk.
    LoseData,
    /// A crashed node starts again.
    Start,
    /// The links from the nodes in `group` to the others are cut.
    Partition,
    /// All links are repaired.
    Heal,
    /// Sets the drift of a node's clock, and the time since its start. For a simulated machine, it is the first start.
    Clock,
    /// An end learns that its connection has broken, which counts as a loss.
    Break,
    /// An end learns that its connection has broken, which costs no budget.
    Reset,
    /// An end sees the sockets of a crashed process close.
    Hangup,
    /// A node's disk is copied. Its next data loss restores the copy.
    BackUp,
    /// The faults stop, and fair steps follow until the system has settled.
    Settle,
}

impl EventKind {
    /// The number of event kinds.
    pub const COUNT: usize = EventKind::Settle as usize + 1;

    /// Returns the name in reports, which is also the one in counterexample files.
    #[must_use]
    pub fn name(self) -> String {
        let name = match self {
            EventKind::Apply => "apply",
            EventKind::Receive => "receive",
            EventKind::Merge => "merge",
            EventKind::Batch => "batch",
            EventKind::SendState => "send_state",
            EventKind::SendDelta => "send_delta",
            EventKind::Request => "request",
            EventKind::Reply => "reply",
            EventKind::Session => "session",
            EventKind::Reload => "reload",
            EventKind::Begin => "begin",
            EventKind::Commit => "commit",
            EventKind::Collect => "collect",
            EventKind::Read => "read",
            EventKind::Call => "call",
            EventKind::Deliver => "deliver",
            EventKind::Duplicate => "duplicate",
            EventKind::Lose => "lose",
            EventKind::Drop => "drop",
            EventKind::Timer => "timer",
            EventKind::Timeout => "timeout",
            EventKind::Crash => "crash",
            EventKind::LoseData => "lose_data",
            EventKind::Start => "start",
            EventKind::Partition => "partition",
            EventKind::Heal => "heal",
            EventKind::Clock => "clock",
            EventKind::Break => "break",
            EventKind::Reset => "reset",
            EventKind::Hangup => "hangup",
            EventKind::BackUp => "back_up",
            EventKind::Settle => "settle",
        };
        name.to_owned()
    }
}

/// The identity of a message on its link. It does not depend on the content, which shrinking may change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct MessageId {
    /// The number of the step that sent the message, from 1, or 0 for the start.
    pub step: u32,
    /// The index among the messages of that step on this link.
    pub index: u8,
}

/// One step of a simulated execution. Each kind uses only some of the fields.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Event {
    pub kind: EventKind,
    pub node: u8,
    /// The sender of `messages`, or the other node of a sync.
    #[serde(default, skip_serializing_if = "is_default")]
    pub peer: u8,
    #[serde(default, skip_serializing_if = "is_default")]
    pub messages: Vec<MessageId>,
    /// The text of an operation, or the name of a timer.
    #[serde(default, skip_serializing_if = "is_default")]
    pub name: Option<Arc<str>>,
    /// The character that the operation was offered.
    #[serde(default, skip_serializing_if = "is_default")]
    pub fresh: Option<char>,
    /// The seed of the handler's random choices.
    #[serde(default, skip_serializing_if = "is_default")]
    pub seed: u32,
    /// The virtual time in nanoseconds. An event happens earlier if a deadline requires it.
    #[serde(default, skip_serializing_if = "is_default")]
    pub time: u64,
    /// The millionths by which the node's timers take longer.
    #[serde(default, skip_serializing_if = "is_default")]
    pub drift: i32,
    /// The nanoseconds by which a machine's date is ahead at its first start.
    #[serde(default, skip_serializing_if = "is_default")]
    pub skew: u64,
    /// The number of the point within this step at which the node crashes, from 1, or 0 if it does not crash.
    #[serde(default, skip_serializing_if = "is_default")]
    pub crash_point: u32,
    /// Whether the event's crash is a power loss.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_power_loss: bool,
    /// The bit mask of one side of a partition.
    #[serde(default, skip_serializing_if = "is_default")]
    pub group: u8,
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_one_way: bool,
    /// Whether the replica's value is not read after this input.
    #[serde(default, skip_serializing_if = "is_default")]
    pub is_unread: bool,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

impl Event {
    /// Creates an event whose other fields are empty.
    #[must_use]
    pub fn new(kind: EventKind, node: u8) -> Self {
        Event {
            kind,
            node,
            peer: 0,
            messages: Vec::new(),
            name: None,
            fresh: None,
            seed: 0,
            time: 0,
            drift: 0,
            skew: 0,
            crash_point: 0,
            is_power_loss: false,
            group: 0,
            is_one_way: false,
            is_unread: false,
        }
    }

    /// Creates an event that concerns one message from `peer` to `node`.
    #[must_use]
    pub fn with_message(kind: EventKind, node: u8, peer: u8, message: MessageId) -> Self {
        Event {
            peer,
            messages: vec![message],
            ..Event::new(kind, node)
        }
    }
}

/// The words in an operation's `Debug` text. Numbers and single letters do not count, so all operations of one kind,
/// such as `Insert(2, 'x')`, have one shape.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub struct Shape {
    pub(super) hash: u64,
    /// A Bloom filter of the words.
    words: u128,
}

impl Shape {
    /// Returns the shape of an operation.
    pub fn of(value: &dyn Debug) -> Self {
        let mut words = Words::default();
        let _ = write!(words, "{value:?} ");
        words.shape
    }

    /// Returns true if this shape has all words of another one and more, as an operation with an optional field does.
    pub(super) fn extends(self, other: Shape) -> bool {
        other.words != 0 && other.words != self.words && other.words & !self.words == 0
    }
}

#[derive(Default)]
struct Words {
    shape: Shape,
    word: u64,
    letters: usize,
}

impl fmt::Write for Words {
    fn write_str(&mut self, text: &str) -> fmt::Result {
        // The prime of FNV-1.
        let add = |hash: u64, part: u64| (hash ^ part).wrapping_mul(0x0100_0000_01b3);
        for byte in text.bytes() {
            if byte.is_ascii_alphabetic() {
                self.word = add(self.word, byte.into());
                self.letters += 1;
                continue;
            }
            if self.letters > 1 {
                self.shape.hash = add(self.shape.hash, self.word);
                for byte in &scramble(self.word).to_le_bytes()[..4] {
                    self.shape.words |= 1 << (byte % 128);
                }
            }
            self.word = 0;
            self.letters = 0;
        }
        Ok(())
    }
}
