//! The journal of storage formats 1 and 2: the changes since the last checkpoint.
//!
//! An entry consists of its length (8 bytes), the CRC-32 of its body (4 bytes) and the body, whose one or more items
//! apply atomically. A change of the state record ends an entry, and the removals before it belong to that entry. A
//! crash therefore leaves a state of spec 6.5: either a delivered message is still in the receive log, or it and the
//! following duplicates are removed and the next message is delivered too.

use std::sync::Arc;

use bytes::Bytes;
use concord_systems::causal::framed::{self, Msg};
use concord_systems::causal::process::encoding::{DecodeError, Reader, put};
use concord_systems::causal::{Change, Clock, Group, Message, Operation, areas};

/// The length of an entry's header.
const HEAD: usize = 12;

/// One change within a journal entry.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum Item {
    /// Removes these byte ranges from the receive log.
    Purged(Vec<(i64, i64)>),
    /// Removes all records before this offset from the send log.
    Truncated(u64),
    /// Changes the state record (clock, OR-sets and ack cursors).
    Change(Change),
}

const PURGED: u8 = 1;
const TRUNCATED: u8 = 2;
const DELIVERED: u8 = 3;
const CURSOR: u8 = 4;

/// Appends an item to an entry's body. Returns a description of the item if it has no encoding.
pub(super) fn encode(item: &Item, group: &Group, body: &mut Vec<u8>) -> Result<(), &'static str> {
    match item {
        Item::Purged(ranges) => {
            let text = areas::format(ranges).map_err(|_| "overlapping removals")?;
            body.push(PURGED);
            put(text.as_bytes(), body);
        }
        Item::Truncated(start) => {
            body.push(TRUNCATED);
            body.extend(start.to_be_bytes());
        }
        Item::Change(Change::Delivered(message)) => {
            let frame = frame_of(message, group).ok_or("a clock entry beyond 32 bits")?;
            body.push(DELIVERED);
            put(&frame, body);
        }
        Item::Change(Change::Cursor { peer, seq }) => {
            body.push(CURSOR);
            put(group.name(*peer).as_bytes(), body);
            body.extend(seq.to_be_bytes());
        }
        Item::Change(Change::Effect(_)) => return Err("an effect without its clock"),
        Item::Change(Change::Clock { .. }) => return Err("a clock entry without its effect"),
    }
    Ok(())
}

/// Builds a journal entry by prepending length and checksum to a nonempty body.
pub(super) fn seal(body: &[u8]) -> Vec<u8> {
    let mut entry = Vec::with_capacity(HEAD + body.len());
    entry.extend((body.len() as u64).to_be_bytes());
    entry.extend(crc32fast::hash(body).to_be_bytes());
    entry.extend(body);
    entry
}

/// Encodes a message as a frame. An opaque payload is dropped, because only its stamp has an effect (spec 6.4). Returns
/// `None` if a clock entry exceeds 32 bits.
pub(super) fn frame_of(message: &Message, group: &Group) -> Option<Bytes> {
    let mut msg = Msg {
        replica: group.name(message.sender).clone(),
        ..Msg::default()
    };
    for (name, entry) in group.names().iter().zip(message.stamp.entries()) {
        msg.vclock.insert(name.clone(), u32::try_from(*entry).ok()?);
    }
    if let Some(Operation::Framed(operation)) = &message.operation {
        put_operation(operation.clone(), &mut msg);
    }
    Some(framed::frame(&msg.encode()))
}

fn put_operation(operation: framed::Operation, msg: &mut Msg) {
    use framed::Operation as O;
    match operation {
        O::Create(create) => (msg.operation, msg.create) = ("create".into(), Some(create)),
        O::Delete(delete) => (msg.operation, msg.delete) = ("delete".into(), Some(delete)),
        O::Append(append) => (msg.operation, msg.append) = ("append".into(), Some(append)),
        O::Expunge(expunge) => (msg.operation, msg.expunge) = ("expunge".into(), Some(expunge)),
        O::Store(store) => (msg.operation, msg.store) = ("store".into(), Some(store)),
    }
}

/// Decodes a frame's body, or returns `None` if it is not a message of this group.
pub(super) fn message_in(body: &Bytes, group: &Group) -> Option<Arc<Message>> {
    let msg = Msg::decode(body).ok()?;
    let sender = group.node(&msg.replica)?;
    let mut stamp = Clock::zero(group.size());
    for (name, entry) in &msg.vclock {
        stamp.set(group.node(name)?, u64::from(*entry));
    }
    let operation = msg.operation().map(Operation::Framed);
    let message = Message {
        sender,
        stamp,
        operation,
    };
    (message.seq() > 0).then(|| Arc::new(message))
}

/// Decodes the items of an entry. Error offsets are relative to the body.
pub(super) fn decode(body: &[u8], group: &Group) -> Result<Vec<Item>, DecodeError> {
    let mut reader = Reader::new(body);
    let mut items = Vec::new();
    while !reader.is_empty() {
        items.push(item(&mut reader, group)?);
    }
    Ok(items)
}

fn item(reader: &mut Reader<'_>, group: &Group) -> Result<Item, DecodeError> {
    match reader.u8("an item type")? {
        PURGED => {
            let text = reader.part("byte ranges")?;
            let ranges = areas::parse(text);
            let flaw = |error| reader.flaw(format!("{error} before this offset"), "byte ranges");
            ranges.map(Item::Purged).map_err(flaw)
        }
        TRUNCATED => reader.u64("an offset").map(Item::Truncated),
        DELIVERED => delivered(reader, group).map(Item::Change),
        CURSOR => cursor(reader, group).map(Item::Change),
        other => Err(reader.flaw(format!("{other} before this offset"), "an item type")),
    }
}

fn delivered(reader: &mut Reader<'_>, group: &Group) -> Result<Change, DecodeError> {
    const EXPECTED: &str = "the frame of a message of this group";
    // Copy the frame, because decoded contents are slices of it.
    let frame = Bytes::copy_from_slice(reader.part(EXPECTED)?);
    let message = match framed::first_frame(&frame) {
        Ok((body, len)) if len == frame.len() => message_in(&frame.slice(body), group),
        _ => None,
    };
    let message =
        message.ok_or_else(|| reader.flaw("an invalid frame before this offset", EXPECTED))?;
    Ok(Change::Delivered(message))
}

fn cursor(reader: &mut Reader<'_>, group: &Group) -> Result<Change, DecodeError> {
    const EXPECTED: &str = "the name of a member";
    let name = reader.string(EXPECTED)?;
    let peer = group.node(name);
    let peer = peer.ok_or_else(|| reader.flaw(format!("{name:?} before this offset"), EXPECTED))?;
    let seq = reader.u64("a cursor")?;
    Ok(Change::Cursor { peer, seq })
}

#[cfg(test)]
mod tests {
    use concord_systems::causal::replica::journal::Format;
    use concord_systems::causal::{Name, Node, framed::Create};
    use proptest::prelude::*;

    use super::*;

    fn group() -> Group {
        Group::new(["a", "b"].map(Name::new)).expect("a group")
    }

    fn items() -> impl Strategy<Value = Item> {
        let range = (0_i64..100, 1_i64..100, 1_i64..100);
        let create = (".*", ".*", ".*").prop_map(|(user, mailbox, add_tag)| {
            Operation::Framed(framed::Operation::Create(Create {
                user: user.into(),
                mailbox: mailbox.into(),
                add_tag: add_tag.into(),
            }))
        });
        let operation = prop::option::of(create);
        let entries = (0..=u32::MAX, 1..=u32::MAX);
        let message = (operation, entries).prop_map(|(operation, (a, b))| Message {
            sender: Node(1),
            stamp: Clock::from_entries([a.into(), b.into()]),
            operation,
        });
        prop_oneof![
            range.prop_map(|(start, len, gap)| {
                let end = start + len;
                Item::Purged(vec![(start, end), (end + gap, end + gap + len)])
            }),
            any::<u64>().prop_map(Item::Truncated),
            any::<u64>().prop_map(|seq| Item::Change(Change::Cursor { peer: Node(0), seq })),
            message.prop_map(|message| Item::Change(Change::Delivered(message.into()))),
        ]
    }

    proptest! {
        #[test]
        fn journal_entry_round_trips_and_truncation_is_rejected(
            items in prop::collection::vec(items(), 1..4),
            cut in any::<prop::sample::Index>(),
        ) {
            let mut body = Vec::new();
            for item in &items {
                encode(item, &group(), &mut body).expect("the reference makes these");
            }
            let entry = seal(&body);
            prop_assert_eq!(Format::Plain.body(&entry, 0), Some(HEAD..entry.len()));
            prop_assert_eq!(decode(&entry[HEAD..], &group()).expect("it was written"), items);
            prop_assert_eq!(Format::Plain.body(&entry[..cut.index(entry.len())], 0), None);
        }

        #[test]
        fn journal_decoding_never_panics(bytes in prop::collection::vec(any::<u8>(), 0..60), kind in 0_u8..6) {
            let _ = Format::Plain.scan(&bytes);
            let mut body = vec![kind];
            body.extend(bytes);
            let _ = decode(&body, &group());
        }
    }

    #[test]
    fn zeroed_bytes_are_not_a_journal_entry() {
        assert_eq!(Format::Plain.body(&[0; 64], 0), None);
    }
}
