//! The stored forms of a buffer and of its messages, and their validation.

use concord_base::wide::{self, Wide};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::ranks::Ranks;
use super::{BufferError, CausalBuffer, Held, MAX_MEMBERS, Stamped, UsedIncarnation};
use crate::Node;
use crate::replica::history::{History, MessageId, Parents, Span};
use crate::replica::waiting::Waiting;

/// The greatest sequence number and the greatest number of messages. No sum of two of them overflows.
const MAX_SEQ: u64 = u64::MAX / 2;

/// A [`CausalBuffer`] that was loaded from its stored form, and needs a new incarnation to go on.
///
/// The buffer may have sent more messages after it was stored. Under the same incarnation, new messages would repeat
/// their ids, and the peers would drop them as duplicates.
///
/// ```
/// use concord_causal::{CausalBuffer, Node, SavedBuffer};
///
/// let mut buffer = CausalBuffer::new(Node(0), 2, 1);
/// let file = serde_json::to_string(&buffer)?;
/// let before_crash = buffer.send(10);
///
/// let saved: SavedBuffer<u8> = serde_json::from_str(&file)?;
/// let mut buffer = saved.restart(2)?;
/// assert_ne!(buffer.send(11).id(), before_crash.id());
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// A buffer cannot be loaded directly:
///
/// ```compile_fail,E0277
/// let buffer: concord_causal::CausalBuffer<u8> = serde_json::from_str("").unwrap();
/// ```
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(transparent)]
pub struct SavedBuffer<T>(CausalBuffer<T>);

impl<T> SavedBuffer<T> {
    /// Returns the buffer, with its limit and its delivered and waiting messages, under a new incarnation.
    ///
    /// Draw the incarnation at random: an outdated file cannot show which ones were used after it was written. The buffer
    /// lacks all messages since then, including those of its own member. [`CausalBuffer::gaps`] names them, and they
    /// are delivered again, so restore the application's state from the same moment.
    ///
    /// # Errors
    /// If `incarnation` is the stored one, or a delivered or waiting message shows that the member has used it.
    pub fn restart(mut self, incarnation: u64) -> Result<CausalBuffer<T>, UsedIncarnation> {
        self.0.try_restart(incarnation)?;
        Ok(self.0)
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename = "CausalBuffer", deny_unknown_fields)]
struct StoredBuffer<P, M> {
    me: Node,
    members: usize,
    #[serde(with = "wide")]
    incarnation: u64,
    /// TOML omits a `None`, so the field may be missing.
    limit: Option<Wide>,
    delivered: Vec<StoredSpan<P>>,
    waiting: Vec<M>,
}

/// The delivered messages of one incarnation.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredSpan<P> {
    first: MessageId,
    #[serde(with = "wide")]
    last: u64,
    parents: P,
}

#[derive(Deserialize)]
#[serde(rename = "Stamped", deny_unknown_fields)]
struct StoredMessage<T> {
    id: MessageId,
    causes: Vec<MessageId>,
    payload: T,
}

impl<T: Serialize> Serialize for CausalBuffer<T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let spans = self.history.spans();
        let delivered = spans.map(|(origin, span)| StoredSpan {
            first: MessageId::new(origin, span.first),
            last: span.last,
            parents: span.parents,
        });
        let stored = StoredBuffer {
            me: self.me,
            members: self.members(),
            incarnation: self.incarnation,
            limit: self.limit.map(|limit| Wide(limit as u64)),
            delivered: delivered.collect(),
            waiting: self.waiting().collect(),
        };
        stored.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for SavedBuffer<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let buffer = restore(StoredBuffer::deserialize(deserializer)?);
        buffer.map(Self).map_err(D::Error::custom)
    }
}

fn restore<T>(stored: StoredBuffer<Parents, Stamped<T>>) -> Result<CausalBuffer<T>, &'static str> {
    let members = stored.members;
    if stored.me.index() >= members || members > MAX_MEMBERS {
        return Err("a buffer must belong to a group of at most 65,535 members");
    }
    let history = history(members, stored.delivered);
    let history = history.ok_or("the delivered messages of a buffer are inconsistent")?;
    let mut buffer = CausalBuffer {
        me: stored.me,
        incarnation: stored.incarnation,
        limit: (stored.limit).map(|limit| limit.0.try_into().unwrap_or(usize::MAX)),
        history,
        waiting: Waiting::new(),
        ranks: Ranks::default(),
    };
    for message in stored.waiting {
        if let Some(error) = buffer.refusal(&message) {
            return Err(match error(message) {
                BufferError::UnknownMember(_) => {
                    "a waiting message names a member outside the group"
                }
                _ => "a waiting message names one that the buffer's own incarnation has not sent",
            });
        }
        let is_ready = buffer.history.admits(message.id, &message.causes);
        if is_ready || !buffer.waiting.insert(Held::new(message), &buffer.history) {
            return Err("a waiting message is a duplicate, or has no cause to wait for");
        }
    }
    Ok(buffer)
}

fn history(members: usize, delivered: Vec<StoredSpan<Parents>>) -> Option<History> {
    let mut spans = Vec::with_capacity(delivered.len());
    let mut count = 0;
    for StoredSpan {
        first,
        last,
        parents,
    } in delivered
    {
        if first.member.index() >= members || last > MAX_SEQ || !is_possible(first, &parents) {
            return None;
        }
        count += last.checked_sub(first.seq)? + 1;
        let span = Span {
            first: first.seq,
            last,
            parents,
        };
        if count > MAX_SEQ {
            return None;
        }
        spans.push((first.origin(), span));
    }
    History::new(members, spans)
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Stamped<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let StoredMessage {
            id,
            causes,
            payload,
        } = StoredMessage::deserialize(deserializer)?;
        if !is_possible(id, &causes) {
            let text = format_args!("the message {id:?} cannot have the causes {causes:?}");
            return Err(D::Error::custom(text));
        }
        Ok(Self {
            id,
            causes,
            payload,
        })
    }
}

/// Returns whether a buffer can send a message with this id and these causes.
fn is_possible(id: MessageId, causes: &[MessageId]) -> bool {
    let mut ids = causes.iter().chain([&id]);
    let are_numbers_valid = ids.all(|id| id.seq <= MAX_SEQ);
    let mut own = causes.iter().filter(|cause| cause.origin() == id.origin());
    // Only a member's first message can have no cause among that member's messages.
    let has_predecessor = causes.iter().any(|cause| cause.member == id.member);
    are_numbers_valid
        && causes.is_sorted_by(|a, b| a < b)
        && own.all(|cause| cause.seq + 1 == id.seq)
        && has_predecessor == (id.seq > 1)
}
