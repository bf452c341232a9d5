//! Decodes a message in one pass if it has the layout that members write (spec 4.2 and 6.9).
//!
//! That layout lists members in the group's order, so names are compared in place instead of being copied and looked
//! up. This decoder reports no errors: it leaves every other input, valid or not, to the general one.

use bytes::Bytes;
use prost::encoding::WireType;

use super::history::MessageId;
use super::message::{Message, PlainMessage};
use super::wire::checked_seq;
use crate::{Clock, Group, Node, Settings, framed};

/// Returns the result of [`Message::decode_any`], or `None` if the record is invalid or has another layout.
pub(super) fn decode(settings: &Settings, record: &[u8]) -> Option<Message> {
    let group = &settings.group;
    let mut fields = Fields(record);
    let sender = find_member(group, Node(0), fields.bytes(1)?)?;
    let stamp = stamp(group, &mut fields)?;
    let seq = checked_seq(stamp.get(sender)).ok()?;

    // The operation and its sub-messages do not grow with the group, so `Msg` decodes them.
    let start = record.len() - fields.0.len();
    for number in 3..=8 {
        fields.bytes(number);
    }
    let payload = start..record.len() - fields.0.len();

    let (incarnation, past) = match fields.bytes(15).map(Fields) {
        Some(mut identity) => {
            let incarnation = identity.fixed64(1).unwrap_or(0);
            (incarnation, Some(past(group, identity)?))
        }
        None => (0, None),
    };
    fields.end()?;

    let record = Bytes::copy_from_slice(record);
    let payload = framed::Msg::decode(&record.slice(payload));
    let operation = payload.as_ref().ok()?.operation();
    Some(Message {
        id: MessageId::new((sender, incarnation), seq),
        past,
        plain: Box::new(PlainMessage {
            sender,
            stamp,
            operation,
        }),
        record,
        cursor: Default::default(),
    })
}

/// Reads one clock entry for each member.
fn stamp(group: &Group, fields: &mut Fields<'_>) -> Option<Clock> {
    let mut stamp = Clock::zero(group.size());
    for (member, name) in group.nodes().zip(group.names()) {
        let mut entry = Fields(fields.bytes(2)?);
        if entry.bytes(1)? != name.as_bytes() {
            return None;
        }
        stamp.set(member, u32::try_from(entry.varint(2)?).ok()?.into());
        entry.end()?;
    }
    Some(stamp)
}

/// Reads the dependencies, which are the last fields of an identity.
fn past(group: &Group, mut identity: Fields<'_>) -> Option<Vec<MessageId>> {
    let mut past = Vec::with_capacity(group.size());
    let mut member = Node(0);
    while let Some(mut id) = identity.bytes(2).map(Fields) {
        // The search includes the previous member, which has several heads after a fork.
        member = find_member(group, member, id.bytes(1)?)?;
        let incarnation = id.fixed64(2).unwrap_or(0);
        let seq = checked_seq(id.varint(3)?).ok()?;
        id.end()?;
        past.push(MessageId::new((member, incarnation), seq));
    }
    identity.end()?;
    Some(past)
}

/// Returns the member with this name, unless it precedes `from`.
fn find_member(group: &Group, from: Node, name: &[u8]) -> Option<Node> {
    let mut names = group.names()[from.index()..].iter();
    let distance = names.position(|other| other.as_bytes() == name)?;
    Some(Node(from.0 + distance as u16))
}

/// The unread fields of a protobuf message. A method consumes the first field if it is complete and has the given
/// number, which must be below 16. Otherwise it returns `None` and consumes nothing.
struct Fields<'a>(&'a [u8]);

impl<'a> Fields<'a> {
    fn varint(&mut self, number: u8) -> Option<u64> {
        let (value, rest) = split_varint(self.after_key(number, WireType::Varint)?)?;
        self.0 = rest;
        Some(value)
    }

    fn fixed64(&mut self, number: u8) -> Option<u64> {
        let rest = self.after_key(number, WireType::SixtyFourBit)?;
        let (value, rest) = rest.split_first_chunk()?;
        self.0 = rest;
        Some(u64::from_le_bytes(*value))
    }

    fn bytes(&mut self, number: u8) -> Option<&'a [u8]> {
        let (length, rest) = split_varint(self.after_key(number, WireType::LengthDelimited)?)?;
        let (value, rest) = rest.split_at_checked(length.try_into().ok()?)?;
        self.0 = rest;
        Some(value)
    }

    fn after_key(&self, number: u8, wire_type: WireType) -> Option<&'a [u8]> {
        let (key, rest) = self.0.split_first()?;
        (*key == number << 3 | wire_type as u8).then_some(rest)
    }

    /// Returns `None` if a field is left, because it could overwrite an earlier one.
    fn end(self) -> Option<()> {
        self.0.is_empty().then_some(())
    }
}

/// Splits off a varint of at most five bytes, which is enough for 32 bits.
#[inline]
fn split_varint(bytes: &[u8]) -> Option<(u64, &[u8])> {
    let mut value = 0;
    for (index, byte) in bytes.iter().take(5).enumerate() {
        value |= u64::from(byte & 0x7f) << (7 * index);
        if *byte < 0x80 {
            return Some((value, &bytes[index + 1..]));
        }
    }
    None
}
