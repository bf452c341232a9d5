//! The wire format of state transfer. Numbers are big-endian, and each string has a four-byte length prefix.

use concord_counter::transfer::{Entries, Incarnation, Message, RangeDigest, Reply, Version};

use crate::peers::MAX_FRAME;

/// The prefix of the handshake that switches a connection to state transfer. A node of storage format 2 treats it
/// as a request for an unknown block.
const PROTOCOL: &[u8] = b"concord-state/1";

const COMPARE: u8 = 1;
const MERGE: u8 = 2;
const MERGE_WITH_DEPTH: u8 = 3;
const PIECE: u8 = 4;

/// Asks whether the receiver knows pieces. An older node takes it for a comparison of no ranges, whose reply is empty.
pub(super) const OFFER_PIECES: &[u8] = &[COMPARE];
pub(super) const ACCEPT_PIECES: u8 = 1;

/// The first request on a state transfer connection. The response is the incarnation id of the other node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Handshake<'a> {
    /// Whether the node that dialed is the sender.
    pub(super) sends: bool,
    pub(super) incarnation: Incarnation,
    pub(super) name: &'a str,
}

impl<'a> Handshake<'a> {
    pub(super) fn encode(self) -> Vec<u8> {
        [
            PROTOCOL,
            &[self.sends.into()],
            &self.incarnation.to_be_bytes(),
            self.name.as_bytes(),
        ]
        .concat()
    }

    pub(super) fn decode(bytes: &'a [u8]) -> Option<Self> {
        let mut rest = bytes.strip_prefix(PROTOCOL)?;
        Some(Self {
            sends: take(&mut rest)? == [1],
            incarnation: number(&mut rest)?,
            name: str::from_utf8(rest).ok().filter(|name| name.len() <= 255)?,
        })
    }
}

/// A part of a frame. Its reply is the number of the frame's bytes that have arrived, followed by the reply to the
/// frame if that is complete.
pub(super) struct Piece<'a> {
    /// The XXH3-128 hash of the whole frame, which identifies it.
    pub(super) digest: u128,
    pub(super) frame_len: usize,
    pub(super) offset: usize,
    pub(super) bytes: &'a [u8],
}

impl<'a> Piece<'a> {
    pub(super) fn encode(&self) -> Vec<u8> {
        [
            &[PIECE][..],
            &self.digest.to_be_bytes(),
            &(self.frame_len as u64).to_be_bytes(),
            &(self.offset as u64).to_be_bytes(),
            self.bytes,
        ]
        .concat()
    }

    pub(super) fn decode(bytes: &'a [u8]) -> Option<Self> {
        let mut rest = bytes.strip_prefix(&[PIECE])?;
        Some(Self {
            digest: u128::from_be_bytes(take(&mut rest)?),
            frame_len: length(&mut rest)?,
            offset: length(&mut rest)?,
            bytes: rest,
        })
    }
}

pub(super) fn encode(message: &Message) -> Vec<u8> {
    let mut out = Vec::new();
    match message {
        Message::Compare(ranges) => {
            out.push(COMPARE);
            for range in ranges {
                put_text(&range.first, &mut out);
                put_text(&range.last, &mut out);
                out.extend(range.len.to_be_bytes());
                out.extend(range.digest);
            }
        }
        Message::Merge { entries, depth } => {
            out.push(if depth.is_some() {
                MERGE_WITH_DEPTH
            } else {
                MERGE
            });
            out.extend(depth);
            for (key, version) in entries.iter() {
                put_text(key, &mut out);
                out.extend(version.priority.to_be_bytes());
                out.extend(version.total.to_be_bytes());
            }
        }
    }
    out
}

/// Decodes a message. Returns `None` if it is malformed.
pub(super) fn decode(mut rest: &[u8]) -> Option<Message> {
    let rest = &mut rest;
    let depth = match take(rest)? {
        [COMPARE] => {
            let mut ranges = Vec::new();
            while !rest.is_empty() {
                ranges.push(RangeDigest {
                    first: text(rest)?.to_owned(),
                    last: text(rest)?.to_owned(),
                    len: number(rest)?,
                    digest: take(rest)?,
                });
            }
            return Some(Message::Compare(ranges));
        }
        [MERGE] => None,
        [MERGE_WITH_DEPTH] => Some(u8::from_be_bytes(take(rest)?)),
        _ => return None,
    };
    let mut entries = Entries::default();
    read_entries(rest, &mut entries)?;
    Some(Message::Merge { entries, depth })
}

/// Decodes the whole entries at the start of a truncated message, if any. The depth does not hold without the rest.
pub(super) fn decode_truncated(bytes: &[u8]) -> Option<Message> {
    let ([MERGE, rest @ ..] | [MERGE_WITH_DEPTH, _, rest @ ..]) = bytes else {
        return None;
    };
    let mut entries = Entries::default();
    read_entries(rest, &mut entries);
    (!entries.is_empty()).then_some(Message::Merge {
        entries,
        depth: None,
    })
}

/// Appends encoded entries. Returns `None` at the first malformed one.
fn read_entries(mut rest: &[u8], entries: &mut Entries) -> Option<()> {
    while !rest.is_empty() {
        let key = text(&mut rest)?;
        let priority = number(&mut rest)?;
        let total = number(&mut rest)?;
        if !entries.try_push(key, Version { priority, total }) {
            return None;
        }
    }
    Some(())
}

pub(super) fn encode_reply(reply: &Reply) -> Vec<u8> {
    reply.iter().map(|differs| u8::from(*differs)).collect()
}

pub(super) fn decode_reply(bytes: &[u8]) -> Reply {
    bytes.iter().map(|byte| *byte != 0).collect()
}

fn put_text(text: &str, out: &mut Vec<u8>) {
    // A frame with a longer string is rejected when it is written.
    out.extend(u32::try_from(text.len()).unwrap_or(u32::MAX).to_be_bytes());
    out.extend(text.as_bytes());
}

fn take<const N: usize>(rest: &mut &[u8]) -> Option<[u8; N]> {
    rest.split_off(..N)?.try_into().ok()
}

fn number(rest: &mut &[u8]) -> Option<u64> {
    take(rest).map(u64::from_be_bytes)
}

/// Reads a number of bytes that is at most the maximum size of a frame.
pub(super) fn length(rest: &mut &[u8]) -> Option<usize> {
    let len = usize::try_from(number(rest)?).ok()?;
    (len <= MAX_FRAME).then_some(len)
}

fn text<'a>(rest: &mut &'a [u8]) -> Option<&'a str> {
    let len = u32::from_be_bytes(take(rest)?) as usize;
    str::from_utf8(rest.split_off(..len)?).ok()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn messages() -> impl Strategy<Value = Message> {
        let range = (".{0,9}", ".{0,9}", any::<u64>(), any::<[u8; 16]>());
        let range = range.prop_map(|(first, last, len, digest)| RangeDigest {
            first,
            last,
            len,
            digest,
        });
        let version = any::<[u64; 2]>().prop_map(|[priority, total]| Version { priority, total });
        let merge = (
            prop::collection::vec((".{0,9}", version), 0..5),
            any::<Option<u8>>(),
        );
        prop_oneof![
            prop::collection::vec(range, 0..5).prop_map(Message::Compare),
            merge.prop_map(|(entries, depth)| Message::Merge {
                entries: entries.into_iter().collect(),
                depth
            }),
        ]
    }

    proptest! {
        #[test]
        fn only_exact_encodings_decode(message in messages(), at in any::<prop::sample::Index>(), byte in any::<u8>(), cut in 0..3_usize) {
            let mut bytes = encode(&message);
            prop_assert_eq!(decode(&bytes), Some(message));
            let at = at.index(bytes.len());
            bytes[at] = byte;
            bytes.truncate(bytes.len().saturating_sub(cut));
            if let Some(other) = decode(&bytes) {
                prop_assert_eq!(encode(&other), bytes);
            }
        }
    }

    #[test]
    fn handshake_round_trips_and_differs_from_a_block_request() {
        let handshake = Handshake {
            sends: true,
            incarnation: 7,
            name: "node a",
        };
        assert_eq!(Handshake::decode(&handshake.encode()), Some(handshake));
        assert_eq!(Handshake::decode(&[0; 34]), None);
        assert_eq!(Handshake::decode(PROTOCOL), None);
    }

    #[test]
    fn fuzz_messages() {
        let text = b"\0\0\0\x03k\xc3\xa9";
        let compare = [&[COMPARE][..], text, text, &[1; 24]].concat();
        let merge = [&[MERGE][..], text, &[1; 16]].concat();
        let with_depth = [
            &[MERGE_WITH_DEPTH, 2],
            &merge[1..],
            b"\0\0\0\x01z",
            &[2; 16],
        ]
        .concat();
        crate::fuzzer([compare, merge, with_depth]).run(|bytes| {
            assert_eq!(decode_reply(bytes).len(), bytes.len());
            let message = decode(bytes);
            if let Some(part) = decode_truncated(bytes) {
                let part = encode(&part);
                let header = if bytes[0] == MERGE { 1 } else { 2 };
                assert!(part[0] == MERGE && bytes[header..].starts_with(&part[1..]));
            }
            message.map(|it| assert_eq!(encode(&it), bytes)).is_some()
        });
    }

    #[test]
    fn fuzz_handshakes() {
        crate::fuzzer([[PROTOCOL, &[1; 9], b"node a"].concat()]).run(|bytes| {
            Handshake::decode(bytes)
                .inspect(|it| assert_eq!(Handshake::decode(&it.encode()), Some(*it)))
                .is_some()
        });
    }
}
