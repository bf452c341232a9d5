//! Causal delivery of any payload, with the history and the queue of a node.

mod stored;

use std::borrow::Cow;
use std::fmt;

use serde::Serialize;

use super::cursor::Cursor;
use super::history::{History, MessageId, Past};
use super::waiting::{Queued, Waiting};
use crate::{Clock, Node};

/// The maximum size of a group.
const MAX_MEMBERS: usize = u16::MAX as usize;

/// One member's end of a causal broadcast: it stamps outgoing payloads, and holds incoming ones back until their causes
/// are delivered.
///
/// The *causes* of a message are the messages that its sender had sent or delivered before.
///
/// ```
/// use concord_causal::{CausalBuffer, Node};
///
/// let mut a = CausalBuffer::new(Node(0), 2, 1);
/// let mut b = CausalBuffer::new(Node(1), 2, 1);
/// let first = a.send("first");
/// let second = a.send("second");
///
/// assert!(b.receive(second.clone())?.is_empty());
/// assert_eq!(b.missing(&second), [first.id()]);
///
/// assert_eq!(b.receive(first)?, ["first", "second"]);
/// assert_eq!(b.clock().entries(), [2, 0]);
/// assert!(b.receive(second)?.is_empty(), "a duplicate is dropped");
/// # Ok::<(), concord_causal::BufferError<&str>>(())
/// ```
///
/// The network may reorder and duplicate messages. A buffer keeps no delivered payload and sends nothing again, so the
/// application must repeat lost messages, which [`Self::missing`] names. A message that is lost for good blocks all that
/// depend on it. So if you store a buffer, store the messages that it has sent in the same transaction.
///
/// **Only one copy may send under an incarnation.** A clone or a deserialized value has the incarnation of its
/// original. To continue from a copy that may be outdated, call [`Self::restart`] first.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct CausalBuffer<T> {
    me: Node,
    incarnation: u64,
    limit: Option<usize>,
    history: History,
    waiting: Waiting<Held<T>>,
}

/// A payload with its identity and its direct causes, which [`CausalBuffer::send`] returns.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub struct Stamped<T> {
    id: MessageId,
    causes: Vec<MessageId>,
    payload: T,
}

/// A waiting message.
#[derive(Clone, PartialEq, Eq, Hash)]
struct Held<T> {
    message: Stamped<T>,
    cursor: Cursor,
}

/// Why [`CausalBuffer::receive`] refused a message. Each variant hands the message back, and the buffer is unchanged.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum BufferError<T> {
    /// The message would have to wait, but the [limit](CausalBuffer::with_limit) is reached. Try it again later.
    Full(Stamped<T>),
    /// The message or one of its causes comes from outside the group.
    UnknownMember(Stamped<T>),
    /// The message or one of its causes has this buffer's member and incarnation, but the buffer has not sent it.
    /// Another copy has, so call [`CausalBuffer::restart`], and try the message again.
    ReusedIncarnation(Stamped<T>),
}

impl<T> CausalBuffer<T> {
    /// Creates the buffer of member `me`, in a group of the members from `Node(0)` to `Node(members - 1)`.
    ///
    /// The *incarnation* tells this run of the member from all others, so it must never have been used before. A member
    /// that never restarts can pass any number. A new buffer has delivered nothing, so it needs the group's messages
    /// from the beginning, including those of its earlier incarnations.
    ///
    /// # Panics
    /// If `me` is not in the group, or the group has more than 65,535 members.
    pub fn new(me: Node, members: usize, incarnation: u64) -> Self {
        assert!(members <= MAX_MEMBERS, "a group has at most 65,535 members");
        assert!(
            me.index() < members,
            "{me:?} is not in a group of {members}"
        );
        Self {
            me,
            incarnation,
            limit: None,
            history: History::empty(members),
            waiting: Waiting::new(),
        }
    }

    /// Refuses a message that would have to wait while `limit` others do. By default, there is no limit.
    ///
    /// A full buffer still takes duplicates and messages that can be delivered at once, so it cannot deadlock.
    #[must_use]
    pub fn with_limit(self, limit: usize) -> Self {
        let limit = Some(limit);
        Self { limit, ..self }
    }

    /// Continues under an incarnation that this member has never used, and keeps all delivered and waiting messages.
    ///
    /// An outdated copy would otherwise repeat the ids of messages, which the other members would drop as duplicates.
    /// It also needs all messages since it was made, including those of its own member.
    ///
    /// # Panics
    /// If `incarnation` is the current one.
    pub fn restart(&mut self, incarnation: u64) {
        assert_ne!(
            incarnation, self.incarnation,
            "a restart needs a new incarnation"
        );
        self.incarnation = incarnation;
    }

    /// Stamps a payload, which the caller must pass to every other member. O(members).
    ///
    /// The message counts as delivered here, so this buffer never returns its payload.
    #[must_use = "later messages wait for this one"]
    pub fn send(&mut self, payload: T) -> Stamped<T> {
        let id = self.history.next(self.me, self.incarnation);
        let causes = self.history.heads().to_vec();
        self.history.append(id, &causes);
        Stamped {
            id,
            causes,
            payload,
        }
    }

    /// Takes a message from the network, and returns all payloads that can now be delivered, in causal order.
    ///
    /// The result is empty if the message has to wait, or is a duplicate.
    ///
    /// # Errors
    /// A [`BufferError`] with the message. Nothing changes.
    pub fn receive(&mut self, message: Stamped<T>) -> Result<Vec<T>, BufferError<T>> {
        let is_ready = self.history.admits(message.id, &message.causes);
        // Delivered causes are valid, so only those of a message that would wait need a check.
        let unchecked = if is_ready { &[] } else { &*message.causes };
        for id in unchecked.iter().copied().chain([message.id]) {
            if id.member.index() >= self.members() {
                return Err(BufferError::UnknownMember(message));
            }
            if id.origin() == (self.me, self.incarnation) && !self.history.contains(id) {
                return Err(BufferError::ReusedIncarnation(message));
            }
        }
        if !is_ready {
            // The history stays as it is, so no other message becomes ready either.
            return self.hold(message).map(|()| Vec::new());
        }
        self.history.append(message.id, &message.causes);
        let mut payloads = vec![message.payload];
        let deliver = |held: Held<T>| payloads.push(held.message.payload);
        self.waiting
            .settle(&mut self.history, |_, _, _| {}, deliver);
        Ok(payloads)
    }

    fn members(&self) -> usize {
        self.clock().entries().len()
    }

    fn hold(&mut self, message: Stamped<T>) -> Result<(), BufferError<T>> {
        let is_full = self.limit.is_some_and(|limit| self.waiting.len() >= limit);
        if is_full && !self.history.contains(message.id) && !self.waiting.contains(message.id) {
            return Err(BufferError::Full(message));
        }
        self.waiting.insert(Held::new(message), &self.history);
        Ok(())
    }

    /// Returns the vector clock: the number of delivered messages of each member, including this one's own.
    ///
    /// After a [restart](Self::restart) of an outdated copy, buffers with equal clocks can have different messages.
    pub fn clock(&self) -> &Clock {
        self.history.counts()
    }

    /// Returns the messages that wait for a cause, by member, incarnation and sequence number.
    pub fn waiting(&self) -> impl Iterator<Item = &Stamped<T>> {
        self.waiting.iter().map(|held| &held.message)
    }

    /// Returns the direct causes of `message` that are not delivered. Each is either waiting too, or has not arrived.
    pub fn missing(&self, message: &Stamped<T>) -> Vec<MessageId> {
        let causes = message.causes.iter().copied();
        causes.filter(|id| !self.history.contains(*id)).collect()
    }
}

impl<T> Stamped<T> {
    /// Returns the sender, its incarnation and the sequence number, which together are unique.
    pub const fn id(&self) -> MessageId {
        self.id
    }

    /// Returns the latest message of each member that the sender had sent or delivered. This is its vector clock.
    ///
    /// A member has several latest messages if two of its incarnations have sent without knowing of each other.
    pub fn causes(&self) -> &[MessageId] {
        &self.causes
    }

    /// Returns the payload.
    pub const fn payload(&self) -> &T {
        &self.payload
    }
}

impl<T> Held<T> {
    fn new(message: Stamped<T>) -> Self {
        let mut cursor = Cursor::default();
        cursor.start();
        Self { message, cursor }
    }
}

impl<T> Queued for Held<T> {
    fn id(&self) -> MessageId {
        self.message.id
    }

    fn start_waiting(&mut self) {
        self.cursor.start();
    }

    fn still_waits(&mut self, history: &History) -> bool {
        let is_delivered = |cause: &MessageId| history.contains(*cause);
        self.cursor.advance(&self.message.causes, is_delivered)
    }

    fn satisfied_past(&self, history: &History) -> Option<Cow<'_, Past>> {
        let Stamped { id, causes, .. } = &self.message;
        history.admits(*id, causes).then_some(Cow::Borrowed(causes))
    }
}

// Omits `cursor`, because equal buffers must have equal `Debug` texts.
impl<T: fmt::Debug> fmt::Debug for Held<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message.fmt(f)
    }
}

impl<T> BufferError<T> {
    /// Returns the refused message.
    pub fn into_message(self) -> Stamped<T> {
        let (Self::Full(message) | Self::UnknownMember(message) | Self::ReusedIncarnation(message)) =
            self;
        message
    }
}

// Omits the payload, so that any payload can be part of an error.
impl<T> fmt::Debug for BufferError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Full(message) => write!(f, "Full({:?})", message.id),
            Self::UnknownMember(message) => write!(f, "UnknownMember({:?})", message.id),
            Self::ReusedIncarnation(message) => write!(f, "ReusedIncarnation({:?})", message.id),
        }
    }
}

impl<T> fmt::Display for BufferError<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (Self::Full(message) | Self::UnknownMember(message) | Self::ReusedIncarnation(message)) =
            self;
        let reason = match self {
            Self::Full(_) => "it would have to wait, and the buffer is full",
            Self::UnknownMember(_) => "it names a member outside the group",
            Self::ReusedIncarnation(_) => "another buffer has sent under this one's incarnation",
        };
        let MessageId { member, seq, .. } = message.id;
        write!(
            f,
            "message {seq} of member {} was refused: {reason}",
            member.0
        )
    }
}

impl<T> std::error::Error for BufferError<T> {}
