//! The stored forms of a buffer and of its messages, and their validation.

use concord_base::map::SortedMap;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use super::{CausalBuffer, Held, MAX_MEMBERS, Stamped};
use crate::Node;
use crate::replica::history::{History, MessageId, Span};
use crate::replica::waiting::Waiting;

/// The greatest sequence number and the greatest number of messages. No sum of two of them overflows.
const MAX_SEQ: u64 = u64::MAX / 2;

#[derive(Serialize, Deserialize)]
#[serde(rename = "CausalBuffer", deny_unknown_fields)]
struct StoredBuffer<M> {
    me: Node,
    members: usize,
    incarnation: u64,
    // Serde would otherwise take a missing field for `None`.
    #[serde(deserialize_with = "Option::deserialize")]
    limit: Option<usize>,
    delivered: Vec<StoredSpan>,
    waiting: Vec<M>,
}

/// The delivered messages of one incarnation.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct StoredSpan {
    first: MessageId,
    last: u64,
    parents: Vec<MessageId>,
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
        let spans = self.history.spans().iter();
        let delivered = spans.map(|(origin, span)| StoredSpan {
            first: MessageId::new(*origin, span.first),
            last: span.last,
            parents: span.parents.clone(),
        });
        let stored = StoredBuffer {
            me: self.me,
            members: self.members(),
            incarnation: self.incarnation,
            limit: self.limit,
            delivered: delivered.collect(),
            waiting: self.waiting().collect(),
        };
        stored.serialize(serializer)
    }
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for CausalBuffer<T> {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        restore(StoredBuffer::deserialize(deserializer)?).map_err(D::Error::custom)
    }
}

fn restore<T>(stored: StoredBuffer<Stamped<T>>) -> Result<CausalBuffer<T>, &'static str> {
    let members = stored.members;
    if stored.me.index() >= members || members > MAX_MEMBERS {
        return Err("a buffer must belong to a group of at most 65,535 members");
    }
    let history = history(members, stored.delivered);
    let history = history.ok_or("the delivered messages of a buffer are inconsistent")?;
    let mut waiting = Waiting::new();
    for message in stored.waiting {
        let is_unknown = |id: &MessageId| id.member.index() >= members;
        if is_unknown(&message.id) || message.causes.iter().any(is_unknown) {
            return Err("a waiting message names a member outside the group");
        }
        let is_ready = history.admits(message.id, &message.causes);
        if is_ready || !waiting.insert(Held::new(message), &history) {
            return Err("a waiting message is a duplicate, or has no cause to wait for");
        }
    }
    Ok(CausalBuffer {
        me: stored.me,
        incarnation: stored.incarnation,
        limit: stored.limit,
        history,
        waiting,
    })
}

fn history(members: usize, delivered: Vec<StoredSpan>) -> Option<History> {
    let mut spans = SortedMap::new();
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
        if count > MAX_SEQ || spans.insert(first.origin(), span).is_some() {
            return None;
        }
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
    let are_numbers_valid = ids.all(|id| (1..=MAX_SEQ).contains(&id.seq));
    let mut own = causes.iter().filter(|cause| cause.origin() == id.origin());
    // Only a member's first message can have no cause among that member's messages.
    let has_predecessor = causes.iter().any(|cause| cause.member == id.member);
    are_numbers_valid
        && causes.is_sorted_by(|a, b| a < b)
        && own.all(|cause| cause.seq + 1 == id.seq)
        && has_predecessor == (id.seq > 1)
}
