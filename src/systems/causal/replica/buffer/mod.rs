//! Causal delivery of any payload, with the history and the queue of a node.

mod gaps;
mod ranks;
mod stored;

use std::borrow::Cow;
use std::fmt;
use std::hash::{Hash, Hasher};

pub use gaps::Gap;
use ranks::Ranks;
use serde::Serialize;
pub use stored::SavedBuffer;

use super::cursor::Cursor;
use super::history::{History, MessageId, Past};
use super::id_list;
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
/// application must repeat lost messages, which [`Self::gaps`] names. A message that is lost for good blocks all that
/// depend on it. So if you store a buffer, store the messages that it has sent or relays in the same transaction.
///
/// **Only one copy may send under an incarnation.** A stored buffer therefore loads as a [`SavedBuffer`], which needs a
/// new one. A clone has the incarnation of its original, so call [`Self::restart`] if both are to send.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub struct CausalBuffer<T> {
    me: Node,
    incarnation: u64,
    limit: Option<usize>,
    history: History,
    waiting: Waiting<Held<T>>,
    ranks: Ranks,
}

/// A payload with its identity and its direct causes, which [`CausalBuffer::send`] returns.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize)]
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

/// Why [`CausalBuffer::receive`] handed a message back.
#[derive(Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum BufferError<T> {
    /// The [limit](CausalBuffer::with_limit) is reached, and this is the newest of the messages that have to wait. It is
    /// either the received message, or one that has made room for it. Try it again later, or ask a peer for it again.
    Full(Stamped<T>),
    /// The message or one of its causes comes from outside the group.
    UnknownMember(Stamped<T>),
    /// The message or one of its causes has this buffer's member and incarnation, but the buffer has not sent it.
    /// Another copy has, so call [`CausalBuffer::restart`], and try the message again.
    ReusedIncarnation(Stamped<T>),
}

/// A variant of [`BufferError`].
type Refusal<T> = fn(Stamped<T>) -> BufferError<T>;

/// The error of a restart under an incarnation that the member has used before.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("a restart needs a new incarnation, but this member has used {0}")]
#[non_exhaustive]
pub struct UsedIncarnation(pub u64);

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
            ranks: Ranks::default(),
        }
    }

    /// Lets at most `limit` messages wait. By default, there is no limit.
    ///
    /// A full buffer always has room for the oldest message: it hands the newest back as [`BufferError::Full`]. So if
    /// lost messages are repeated in any order, it keeps those that it can deliver first. A message that need not wait
    /// is always delivered. This call drops no message, even if more than `limit` wait.
    #[must_use]
    pub fn with_limit(self, limit: usize) -> Self {
        let limit = Some(limit);
        Self { limit, ..self }
    }

    /// Sets the number of waiting messages beyond which they move from a list to queues, so that a model reaches both.
    #[doc(hidden)]
    #[must_use]
    pub const fn with_list_capacity(mut self, capacity: usize) -> Self {
        self.waiting.set_capacity(capacity);
        self
    }

    /// Continues under an incarnation that this member has never used, and keeps all delivered and waiting messages.
    ///
    /// An outdated clone would otherwise repeat the ids of messages, which the other members would drop as duplicates.
    /// It also needs all messages since it was made, including those of its own member.
    ///
    /// # Panics
    /// If `incarnation` is the current one, or a delivered or waiting message shows that the member has used it.
    pub fn restart(&mut self, incarnation: u64) {
        if let Err(error) = self.try_restart(incarnation) {
            panic!("{error}");
        }
    }

    fn try_restart(&mut self, incarnation: u64) -> Result<(), UsedIncarnation> {
        let is_named = |message: &Stamped<T>| {
            let mut ids = message.ids_of(self.me);
            ids.any(|id| id.incarnation == incarnation)
        };
        let has_sent = self.history.last((self.me, incarnation)) > 0;
        if incarnation == self.incarnation || has_sent || self.waiting().any(is_named) {
            return Err(UsedIncarnation(incarnation));
        }
        self.incarnation = incarnation;
        Ok(())
    }

    /// Stamps a payload, which the caller must pass to every other member. O(members).
    ///
    /// The message counts as delivered here, so this buffer never returns its payload.
    #[must_use = "later messages wait for this one"]
    #[inline]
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
    /// The result is empty if the message has to wait, or is a duplicate. Amortized, a message costs O(members) lookups,
    /// which are at worst logarithmic in the number of waiting messages.
    ///
    /// # Errors
    /// A [`BufferError`] with the message, and nothing changes. Only [`BufferError::Full`] can have another message,
    /// whose place this one has taken.
    #[inline]
    pub fn receive(&mut self, message: Stamped<T>) -> Result<Vec<T>, BufferError<T>> {
        // Most deliveries release only a few messages, so the vector rarely grows.
        let capacity = 1 + self.waiting.len().min(15);
        let mut payloads = Vec::new();
        self.receive_with(message, |_, payload| {
            if payloads.is_empty() {
                payloads = Vec::with_capacity(capacity);
            }
            payloads.push(payload);
        })?;
        Ok(payloads)
    }

    /// Like [`Self::receive`], but passes each deliverable payload with its id to `deliver`, and allocates no result.
    ///
    /// The buffer itself allocates only for a new incarnation, and to keep messages waiting. If `deliver` panics, ready
    /// messages may stay behind, so do not use the buffer again.
    ///
    /// # Errors
    /// Those of [`Self::receive`]. `deliver` is then not called.
    #[inline]
    pub fn receive_with(
        &mut self,
        message: Stamped<T>,
        mut deliver: impl FnMut(MessageId, T),
    ) -> Result<(), BufferError<T>> {
        let id = message.id;
        // Delivered causes are valid, so a ready message needs only a check of its id.
        let is_from_peer = id.member.index() < self.members() && id.origin() != self.origin();
        if !(is_from_peer && self.history.admits(id, &message.causes)) {
            // The history stays as it is, so no other message becomes ready either.
            return self.hold(message);
        }
        self.history.append(id, &message.causes);
        deliver(id, message.payload);
        if self.waiting.len() > 0 {
            self.deliver_after(id, deliver);
        }
        Ok(())
    }

    /// Delivers the messages that waited for the message `id`, which was just delivered.
    #[inline(never)]
    fn deliver_after(&mut self, id: MessageId, mut deliver: impl FnMut(MessageId, T)) {
        // Only a reused incarnation gives two messages one id. `settle` would drop the other, but leave its rank.
        if self.ranks.is_active()
            && let Some(twin) = self.waiting.remove(id)
        {
            self.ranks.remove(&twin.message);
        }
        let release = |Held { message, .. }| {
            self.ranks.remove(&message);
            deliver(message.id, message.payload);
        };
        self.waiting.wake(id);
        (self.waiting).settle(&mut self.history, |_, _, _| {}, release);
    }

    /// Lets a message wait, unless it is a duplicate.
    #[inline(never)]
    fn hold(&mut self, message: Stamped<T>) -> Result<(), BufferError<T>> {
        let id = message.id;
        if self.history.contains(id) {
            return Ok(());
        }
        if let Some(error) = self.refusal(&message) {
            return Err(error(message));
        }
        let is_full = self.limit.is_some_and(|limit| self.waiting.len() >= limit);
        let mut displaced = None;
        // Once ranks exist, they must include every waiting message.
        if (is_full || self.ranks.is_active()) && !self.waiting.contains(id) {
            if !self.ranks.is_active() {
                (self.waiting.iter()).for_each(|held| self.ranks.insert(&held.message));
            }
            self.ranks.insert(&message);
            if is_full && let Some(newest) = self.ranks.pop_newest() {
                if newest == id {
                    return Err(BufferError::Full(message));
                }
                displaced = self.waiting.remove(newest);
            }
        }
        self.waiting.insert(Held::new(message), &self.history);
        displaced.map_or(Ok(()), |held| Err(BufferError::Full(held.message)))
    }

    /// Returns the error for a message that no delivery could ever release.
    #[inline]
    fn refusal(&self, message: &Stamped<T>) -> Option<Refusal<T>> {
        // Causes are sorted by member.
        let is_unknown = |id: &MessageId| id.member.index() >= self.members();
        if is_unknown(&message.id) || message.causes.last().is_some_and(is_unknown) {
            return Some(BufferError::UnknownMember);
        }
        let is_unsent = |id: MessageId| id.origin() == self.origin() && !self.history.contains(id);
        let is_reused = message.ids_of(self.me).any(is_unsent);
        is_reused.then_some(BufferError::ReusedIncarnation)
    }

    fn members(&self) -> usize {
        self.clock().entries().len()
    }

    const fn origin(&self) -> (Node, u64) {
        (self.me, self.incarnation)
    }

    /// Discards the waiting messages for which `keep` returns `false`, such as those whose cause is lost for good.
    ///
    /// A discarded message counts as lost, so it is accepted if it arrives again.
    pub fn retain_waiting(&mut self, mut keep: impl FnMut(&Stamped<T>) -> bool) {
        self.waiting.retain(|Held { message, .. }| {
            let is_kept = keep(message);
            if !is_kept {
                self.ranks.remove(message);
            }
            is_kept
        });
    }

    /// Returns whether this buffer has sent or delivered the message `id`.
    #[inline]
    pub fn has_delivered(&self, id: MessageId) -> bool {
        self.history.contains(id)
    }

    /// Returns the latest sent or delivered messages of each member, sorted. They are the causes of the next message.
    ///
    /// Buffers with equal heads have delivered the same messages. Send them to the peers regularly, so that these can
    /// find their [gaps](Self::gaps) even if the last messages were lost.
    pub fn heads(&self) -> &[MessageId] {
        self.history.heads()
    }

    /// Returns a test for the messages that every member has delivered, which a log of messages no longer needs.
    ///
    /// `reports` has the [heads](Self::heads) that each member has reported, in the order of the members and including
    /// this one. The test accepts a message only if this buffer has delivered it, and every member had when it made its
    /// report. Once this buffer has delivered all reported heads, the test accepts all such messages. A waiting message
    /// does not count, and a member with a missing or empty report has none. Messages that are concurrent with the
    /// accepted ones can still arrive.
    ///
    /// **A member must report the heads of the oldest stored buffer from which it may restart.** If it restarts from an
    /// older one, or from nothing, it may need discarded messages, and must then copy a peer's state instead.
    ///
    /// Takes O(members² + incarnations), and one more walk through the history for each report that names other
    /// incarnations than the previous one. A call of the test takes O(1).
    pub fn delivered_by_all<R: AsRef<[MessageId]>>(
        &self,
        reports: &[R],
    ) -> impl Fn(MessageId) -> bool + use<T, R> {
        let report = |member| reports.get(member).map_or(&[][..], R::as_ref);
        let common = self.history.common((0..self.members()).map(report));
        move |id| {
            let (first, last) = common.seqs(id.origin());
            first <= id.seq && id.seq <= last
        }
    }

    /// Returns the vector clock: the number of delivered messages of each member, including this one's own.
    ///
    /// After a [restart](Self::restart) of an outdated copy, buffers with equal clocks can have different messages.
    /// Their [heads](Self::heads) then differ.
    pub fn clock(&self) -> &Clock {
        self.history.counts()
    }

    /// Returns the messages that wait for a cause, by member, incarnation and sequence number.
    pub fn waiting(&self) -> impl Iterator<Item = &Stamped<T>> {
        self.waiting.iter().map(|held| &held.message)
    }

    /// Returns the direct causes of `message` that are not delivered. Each is either waiting too, or has not arrived.
    ///
    /// To ask for lost messages, use [`Self::gaps`], which also names the indirect causes.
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

    /// Returns the ids of `member` among the causes and the message itself.
    #[inline]
    fn ids_of(&self, member: Node) -> impl Iterator<Item = MessageId> {
        let own = (self.id.member == member).then_some(self.id);
        let causes = id_list::of_member(&self.causes, member);
        causes.iter().copied().chain(own)
    }
}

impl<T: Hash> Hash for Stamped<T> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        // One long write is several times as fast as three short ones for each cause. A member takes the highest bits
        // of the sequence number, which no realistic number reaches.
        let words = |id: &MessageId| [u64::from(id.member.0) << 48 ^ id.seq, id.incarnation];
        let ids = Vec::from_iter(self.causes.iter().chain([&self.id]).map(words));
        (ids.as_flattened(), &self.payload).hash(state);
    }
}

impl<T> Held<T> {
    fn new(message: Stamped<T>) -> Self {
        let cursor = Cursor::default();
        Self { message, cursor }
    }
}

impl<T> Queued for Held<T> {
    fn id(&self) -> MessageId {
        self.message.id
    }

    #[inline]
    fn awaited(&mut self, history: &History) -> Option<MessageId> {
        let Stamped { id, causes, .. } = &self.message;
        self.cursor.awaited(*id, causes, history)
    }

    #[inline]
    fn satisfied_past(&self, history: &History) -> Option<Cow<'_, Past>> {
        let Stamped { id, causes, .. } = &self.message;
        let is_ready = self.cursor.admits(*id, causes, history);
        is_ready.then_some(Cow::Borrowed(causes))
    }
}

// Omits `cursor`, because equal buffers must have equal `Debug` texts.
impl<T: fmt::Debug> fmt::Debug for Held<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message.fmt(f)
    }
}

impl<T> BufferError<T> {
    /// Returns the message that was handed back.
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
