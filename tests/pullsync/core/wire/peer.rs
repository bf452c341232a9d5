//! The pullsync messages as prost decodes them, for comparison.
//!
//! Prost is stricter than spec 6 in four ways: tags have 32 bits, the tenth byte of a varint is at most 1, a group must
//! end with the number that it began with, and at most a hundred groups may be open.

use bytes::Bytes;
use concord_pullsync::wire::{Kind, Message};
use prost::{DecodeError, Message as _};

#[derive(Clone, PartialEq, prost::Message)]
struct Syn {}

#[derive(Clone, PartialEq, prost::Message)]
struct Ack {
    #[prost(uint64, repeated, tag = "1")]
    cursors: Vec<u64>,
}

/// The body of both `Ruid` and `Cancel`.
#[derive(Clone, PartialEq, prost::Message)]
struct Ruid {
    #[prost(uint32, tag = "1")]
    ruid: u32,
}

#[derive(Clone, PartialEq, prost::Message)]
struct GetRange {
    #[prost(int32, tag = "1")]
    bin: i32,
    #[prost(uint64, tag = "2")]
    from: u64,
    #[prost(uint64, tag = "3")]
    to: u64,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Offer {
    #[prost(uint64, tag = "1")]
    topmost: u64,
    #[prost(bytes = "bytes", tag = "2")]
    hashes: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Want {
    #[prost(bytes = "bytes", tag = "1")]
    bit_vector: Bytes,
}

#[derive(Clone, PartialEq, prost::Message)]
struct Delivery {
    #[prost(bytes = "bytes", tag = "1")]
    address: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    data: Bytes,
    #[prost(bytes = "bytes", tag = "3")]
    stamp: Bytes,
}

/// Decodes a message with prost.
pub(crate) fn decode(kind: Kind, body: &[u8]) -> Result<Message, DecodeError> {
    Ok(match kind {
        Kind::Syn => Syn::decode(body).map(|_| Message::Syn)?,
        Kind::Ack => Message::Ack {
            cursors: Ack::decode(body)?.cursors,
        },
        Kind::Ruid => Message::Ruid {
            ruid: Ruid::decode(body)?.ruid,
        },
        Kind::Cancel => Message::Cancel {
            ruid: Ruid::decode(body)?.ruid,
        },
        Kind::GetRange => {
            let GetRange { bin, from, to } = GetRange::decode(body)?;
            Message::GetRange { bin, from, to }
        }
        Kind::Offer => {
            let Offer { topmost, hashes } = Offer::decode(body)?;
            Message::Offer {
                topmost,
                hashes,
                fingerprints: Vec::new(),
            }
        }
        Kind::Want => Message::Want {
            bit_vector: Want::decode(body)?.bit_vector,
        },
        Kind::Delivery => {
            let delivery = Delivery::decode(body)?;
            Message::Delivery {
                address: delivery.address,
                data: delivery.data,
                stamp: delivery.stamp,
                stamps: Vec::new(),
            }
        }
    })
}

/// Returns a message without field 15, which these definitions lack, as upstream's do.
pub(crate) fn understood(mut message: Message) -> Message {
    match &mut message {
        Message::AckWithEpochs { cursors, .. } => {
            return Message::Ack {
                cursors: cursors.clone(),
            };
        }
        Message::Offer { fingerprints, .. } => fingerprints.clear(),
        Message::Delivery { stamps, .. } => stamps.clear(),
        _ => {}
    }
    message
}

/// Returns whether prost's error comes from a rule that spec 6 does not have.
pub(crate) fn is_stricter(error: &DecodeError) -> bool {
    let text = error.to_string();
    let rules = [
        "invalid key value",
        "invalid varint",
        "unexpected end group tag",
        "recursion limit reached",
    ];
    rules.iter().any(|rule| text.contains(rule))
}
