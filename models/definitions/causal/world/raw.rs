//! Reads and alters the fields of encoded updates that the core keeps private (spec 6.9 and 6.12).

use std::iter;
use std::ops::Range;

use bytes::Bytes;
use concord_systems::causal::Group;

/// The key of a length-delimited field that no message has, and that decoders therefore skip.
const UNKNOWN_KEY: u8 = 14 << 3 | 2;

/// A field of a valid protobuf message.
struct Field {
    /// The offset of the key.
    start: usize,
    /// The value of a varint.
    value: u64,
    /// The position of any other value.
    bytes: Range<usize>,
}

/// Returns the length of the piece in a packet.
pub(crate) fn piece_len(packet: &[u8]) -> usize {
    let mut pieces = fields(packet, 0..packet.len(), 11);
    pieces.next().map_or(0, |piece| piece.bytes.len())
}

/// Returns an update whose messages name no cause of another member beyond `clock`, and so do not wait for it.
pub(crate) fn without_causes(update: &[u8], group: &Group, clock: &[u64]) -> Bytes {
    let first = |parent: &Field, number| {
        let found = fields(update, parent.bytes.clone(), number).next();
        found.expect("a replica writes this field")
    };
    let member = |parent: &Field| {
        let name = String::from_utf8_lossy(&update[first(parent, 1).bytes]);
        group.node(&name).expect("the update is from this group")
    };
    let mut altered = update.to_vec();
    for message in fields(update, 0..update.len(), 3) {
        for cause in fields(update, first(&message, 15).bytes, 2) {
            let is_missing = first(&cause, 3).value > clock[member(&cause).index()];
            if is_missing && member(&cause) != member(&message) {
                altered[cause.start] = UNKNOWN_KEY;
            }
        }
    }
    altered.into()
}

/// Returns the fields with this number of the message at `within`.
fn fields(wire: &[u8], mut within: Range<usize>, number: u64) -> impl Iterator<Item = Field> {
    iter::from_fn(move || {
        while !within.is_empty() {
            let start = within.start;
            let key = varint(wire, &mut within.start);
            let (value, len) = match key & 7 {
                0 => (varint(wire, &mut within.start), 0),
                1 => (0, 8),
                _ => (0, varint(wire, &mut within.start) as usize),
            };
            let bytes = within.start..within.start + len;
            within.start = bytes.end;
            if key >> 3 == number {
                return Some(Field {
                    start,
                    value,
                    bytes,
                });
            }
        }
        None
    })
}

fn varint(wire: &[u8], offset: &mut usize) -> u64 {
    let mut value = 0;
    for shift in (0..64).step_by(7) {
        let byte = wire[*offset];
        *offset += 1;
        value |= u64::from(byte & 0x7f) << shift;
        if byte < 0x80 {
            break;
        }
    }
    value
}
