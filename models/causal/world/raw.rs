//! Reads and alters the fields of encoded updates that the core keeps private (spec 6.9 and 6.12).

use std::iter;

use bytes::Bytes;
use concord_base::proto;
use concord_causal::Group;

type Reader<'a> = proto::Reader<'a, true>;
type Field<'a> = proto::Field<'a, true>;

/// The key of a length-delimited field that no message has, and that decoders therefore skip.
const UNKNOWN_KEY: u8 = 14 << 3 | 2;

/// Returns the length of the piece in a packet.
pub(super) fn piece_len(packet: &Bytes) -> usize {
    let piece = fields(Reader::new(packet), 11).next();
    piece.map_or(0, |piece| valid(piece.slice()).len())
}

/// Returns an update whose messages name no cause of another member beyond `clock`, and so do not wait for it.
pub(super) fn without_causes(update: &Bytes, group: &Group, clock: &[u64]) -> Bytes {
    let member = |parent: &Field<'_>| {
        let name = String::from_utf8_lossy(valid(first(parent, 1).slice()));
        group.node(&name).expect("the update is from this group")
    };
    let mut altered = update.to_vec();
    for message in fields(Reader::new(update), 3) {
        for cause in fields(valid(first(&message, 15).reader()), 2) {
            let is_missing = valid(first(&cause, 3).uint64()) > clock[member(&cause).index()];
            if is_missing && member(&cause) != member(&message) {
                altered[cause.offset - 1] = UNKNOWN_KEY;
            }
        }
    }
    altered.into()
}

fn fields(mut message: Reader<'_>, number: u64) -> impl Iterator<Item = Field<'_>> {
    iter::from_fn(move || valid(message.next())).filter(move |field| field.number == number)
}

fn first<'a>(parent: &Field<'a>, number: u64) -> Field<'a> {
    let found = fields(valid(parent.reader()), number).next();
    found.expect("a replica writes this field")
}

fn valid<T>(read: Result<T, proto::DecodeError>) -> T {
    read.ok().expect("a replica writes valid protobuf")
}
