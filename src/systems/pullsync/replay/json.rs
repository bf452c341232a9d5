//! The JSON forms of addresses, chunks, messages and ranges in traces (spec 12).

use bytes::Bytes;
pub(super) use concord_base::hex::{bytes, hex};
use concord_trace::{Args, Flaw};
use serde_json::{Value, json};

use crate::epoch::Epoch;
use crate::interval::IntervalSet;
use crate::limits::BINS;
use crate::message;
use crate::puller::{Range, Start, Worker};
use crate::space::{Address, Chunk, Real};
use crate::store::Timer;
use crate::wire::{self, InconsistentHashLength, Kind};

pub(super) const MESSAGES: &[(&str, Kind)] = &[
    ("syn", Kind::Syn),
    ("ack", Kind::Ack),
    ("ruid", Kind::Ruid),
    ("cancel", Kind::Cancel),
    ("get_range", Kind::GetRange),
    ("offer", Kind::Offer),
    ("want", Kind::Want),
    ("delivery", Kind::Delivery),
];

/// Converts a count to `usize`. Saturating is safe, because no collection can be larger.
pub(super) fn size(number: u64) -> usize {
    usize::try_from(number).unwrap_or(usize::MAX)
}

pub(super) fn address(args: &Args<'_>, field: &str) -> Result<Address, Flaw> {
    args.array(field).map(Address)
}

pub(super) fn addresses(args: &Args<'_>, field: &str) -> Result<Vec<Address>, Flaw> {
    let addresses = args.arrays(field)?.into_iter();
    Ok(addresses.map(Address).collect())
}

/// Parses `bin` without a range check, for messages and for operations that check it themselves.
pub(super) fn any_bin(args: &Args<'_>) -> Result<i32, Flaw> {
    args.integer("bin", i32::MIN..=i32::MAX)
}

/// Parses `bin`, which must be from 0 to 31.
pub(super) fn bin(args: &Args<'_>) -> Result<u8, Flaw> {
    args.integer("bin", 0..=BINS - 1)
}

pub(super) fn ruid(args: &Args<'_>) -> Result<u32, Flaw> {
    args.integer("ruid", 0..=u32::MAX)
}

/// Parses a nonzero epoch ID.
pub(super) fn epoch_id(args: &Args<'_>) -> Result<u64, Flaw> {
    args.integer("epoch", 1..=u64::MAX)
}

/// Parses the optional list `epochs` (spec 12.5).
pub(super) fn epochs(args: &Args<'_>) -> Result<Vec<Epoch>, Flaw> {
    let read = |args: &Args<'_>| {
        Ok(Epoch {
            id: epoch_id(args)?,
            cursors: args.integers("cursors", 0..=u64::MAX)?,
        })
    };
    let epochs = args.optional("epochs", Args::objects)?;
    epochs.unwrap_or_default().iter().map(read).collect()
}

pub(super) fn epoch_list(epochs: &[Epoch]) -> Value {
    let epoch = |epoch: &Epoch| json!({"epoch": epoch.id, "cursors": epoch.cursors});
    epochs.iter().map(epoch).collect()
}

/// Parses a list of chunk objects (spec 12.5).
pub(super) fn chunks(args: &Args<'_>, field: &str) -> Result<Vec<Chunk<Real>>, Flaw> {
    let read = |args: &Args<'_>| {
        Ok(Chunk {
            address: address(args, "address")?,
            data: bytes(args, "data")?,
            stamp: bytes(args, "stamp")?,
        })
    };
    args.objects(field)?.iter().map(read).collect()
}

pub(super) fn chunk(chunk: &Chunk<Real>) -> Value {
    json!({"address": chunk.address, "data": hex(&chunk.data), "stamp": hex(&chunk.stamp)})
}

pub(super) fn chunk_list(chunks: &[Chunk<Real>]) -> Value {
    chunks.iter().map(chunk).collect()
}

/// Returns the addresses concatenated in hex, as in an offer.
pub(super) fn concatenated(addresses: &[Address]) -> Value {
    let bytes: Vec<[u8; 32]> = addresses.iter().map(|address| address.0).collect();
    hex(bytes.as_flattened())
}

/// Parses the argument `idle`, which says whether a handler's idle timer fires.
pub(super) fn timer(args: &Args<'_>) -> Result<Timer, Flaw> {
    Ok(match args.bool("idle")? {
        true => Timer::Fired,
        false => Timer::Pending,
    })
}

/// Splits an offer's bytes into addresses (spec 7, rule 4a).
pub(super) fn split(hashes: Bytes) -> Result<Vec<Address>, InconsistentHashLength> {
    let offer = wire::Message::Offer {
        topmost: 0,
        hashes,
        fingerprints: Vec::new(),
    };
    match offer.typed()? {
        message::Message::Offer { hashes, .. } => Ok(hashes),
        _ => Ok(Vec::new()),
    }
}

pub(super) fn ranges(set: &IntervalSet) -> Value {
    set.ranges().map(|(from, to)| json!([from, to])).collect()
}

pub(super) fn set(set: &IntervalSet) -> Value {
    json!({"start": set.start(), "ranges": ranges(set)})
}

pub(super) fn range(range: Option<Range>) -> Value {
    range.map_or(
        Value::Null,
        |Range { from, to }| json!({"from": from, "to": to}),
    )
}

pub(super) fn starts(starts: &[Start<Real>]) -> Value {
    let start = |start: &Start<Real>| {
        let worker = match start.worker {
            Worker::Hist => "hist",
            Worker::Live => "live",
        };
        let Range { from, to } = start.range;
        json!({"peer": start.peer, "bin": start.bin, "worker": worker, "from": from, "to": to})
    };
    starts.iter().map(start).collect()
}

/// Parses a message from the arguments `message` and `fields` (spec 12.3).
pub(super) fn read_message(args: &Args<'_>) -> Result<wire::Message, Flaw> {
    let kind = args.choice("message", MESSAGES)?;
    let fields = &args.object("fields")?;
    Ok(match kind {
        Kind::Syn => wire::Message::Syn,
        Kind::Ack => {
            let cursors = fields.integers("cursors", 0..=u64::MAX)?;
            wire::Message::untyped(message::Message::ack(cursors, epochs(fields)?))
        }
        Kind::Ruid => wire::Message::Ruid {
            ruid: ruid(fields)?,
        },
        Kind::GetRange => wire::Message::GetRange {
            bin: any_bin(fields)?,
            from: fields.u64("from")?,
            to: fields.u64("to")?,
        },
        Kind::Offer => wire::Message::Offer {
            topmost: fields.u64("topmost")?,
            hashes: bytes(fields, "hashes")?,
            fingerprints: Vec::new(),
        },
        Kind::Want => wire::Message::Want {
            bit_vector: bytes(fields, "bit_vector")?,
        },
        Kind::Delivery => wire::Message::Delivery {
            address: bytes(fields, "address")?,
            data: bytes(fields, "data")?,
            stamp: bytes(fields, "stamp")?,
            stamps: Vec::new(),
        },
        Kind::Cancel => wire::Message::Cancel {
            ruid: ruid(fields)?,
        },
    })
}

/// Converts a message to the JSON fields that [`read_message`] parses.
pub(super) fn fields(message: &wire::Message) -> Value {
    match message {
        wire::Message::Syn => json!({}),
        wire::Message::Ack { cursors } => json!({ "cursors": cursors }),
        wire::Message::AckWithEpochs { cursors, epochs } => {
            json!({"cursors": cursors, "epochs": epoch_list(epochs)})
        }
        wire::Message::Ruid { ruid } | wire::Message::Cancel { ruid } => json!({ "ruid": ruid }),
        wire::Message::GetRange { bin, from, to } => json!({"bin": bin, "from": from, "to": to}),
        wire::Message::Offer {
            topmost, hashes, ..
        } => {
            json!({"topmost": topmost, "hashes": hex(hashes)})
        }
        wire::Message::Want { bit_vector } => json!({"bit_vector": hex(bit_vector)}),
        wire::Message::Delivery {
            address,
            data,
            stamp,
            ..
        } => json!({"address": hex(address), "data": hex(data), "stamp": hex(stamp)}),
    }
}
