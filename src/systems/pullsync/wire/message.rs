//! The protocol's messages and their proto3 encoding (spec 6).

use bytes::Bytes;
use concord_base::proto;
use prost::encoding;
use serde::{Deserialize, Serialize};

use super::epoch;
use super::fields::{Fields, numbers_into};
use crate::epoch::Epoch;
#[cfg(feature = "crypto")]
use crate::{Address, Real, limits::HASH_SIZE, message, space::Delivery};

/// The field of an offer's fingerprints, and of a delivery's further stamps. Its number avoids those that upstream has
/// since assigned. Upstream's nodes skip it, so invalid contents are skipped here too, like an unknown field.
const VERSIONS: u32 = 15;

/// The type of a message. It is not encoded, but follows from the stream and the position in it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Kind {
    /// A request for cursors: [`Message::Syn`].
    Syn,
    /// A reply with cursors: [`Message::Ack`] or [`Message::AckWithEpochs`].
    Ack,
    /// An exchange's request ID: [`Message::Ruid`].
    Ruid,
    /// A range request: [`Message::GetRange`].
    GetRange,
    /// An offer of hashes: [`Message::Offer`].
    Offer,
    /// A selection of offered chunks: [`Message::Want`].
    Want,
    /// A delivered chunk: [`Message::Delivery`].
    Delivery,
    /// A cancellation of an exchange: [`Message::Cancel`].
    Cancel,
}

/// A message with its raw wire fields. Absent fields are 0 or empty.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Message {
    /// Requests the peer's cursors, the highest ID in each of its bins.
    Syn,
    Ack {
        /// Field 1: the highest ID assigned in each bin.
        cursors: Vec<u64>,
    },
    /// Replies with the cursors of a store that keeps epochs.
    AckWithEpochs {
        /// Field 1: the highest ID assigned in each bin.
        cursors: Vec<u64>,
        /// Field 15: the latest epochs, oldest first. Never empty.
        epochs: Vec<Epoch>,
    },
    /// Begins an exchange by announcing its request ID.
    Ruid {
        /// Field 1: the exchange's random request ID.
        ruid: u32,
    },
    /// Requests the chunks in a range of bin IDs.
    GetRange {
        /// Field 1: the requested bin of the server's store, not validated.
        bin: i32,
        /// Field 2: the first requested bin ID.
        from: u64,
        /// Field 3: the last requested bin ID.
        to: u64,
    },
    /// Offers the addresses of one page of chunks in the requested range.
    Offer {
        /// Field 1: the highest bin ID that the page covers.
        topmost: u64,
        /// Field 2: the concatenated addresses. The length is not validated.
        hashes: Bytes,
        /// Field 15: the fingerprint of each offered version.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        fingerprints: Vec<u64>,
    },
    /// Selects the offered chunks to deliver.
    Want {
        /// Field 1: one bit per offered address, set if the chunk is wanted (spec 5).
        bit_vector: Bytes,
    },
    /// Delivers a chunk.
    Delivery {
        /// Field 1: the chunk's address. The length is not validated.
        address: Bytes,
        /// Field 2: the chunk's data.
        data: Bytes,
        /// Field 3: the chunk's stamp.
        stamp: Bytes,
        /// Field 15: the stamps of the other batches.
        #[serde(skip_serializing_if = "Vec::is_empty")]
        stamps: Vec<Bytes>,
    },
    /// Cancels an exchange.
    Cancel {
        /// Field 1: the exchange's request ID.
        ruid: u32,
    },
}

/// The error for a body that is not a message of the expected kind (spec 6).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, thiserror::Error)]
#[error("byte {at} of the body: {what}")]
pub struct Malformed {
    /// The offset of the error, at most the length of the body.
    pub at: usize,
    /// A description of the error and of the expected input.
    pub what: &'static str,
}

/// The error for an offer whose length is not a multiple of the hash size (spec 7, rule 4a).
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("{0} bytes of hashes, expected a multiple of 32")]
pub struct InconsistentHashLength(pub usize);

impl Malformed {
    /// Returns the error code `malformed`.
    pub const fn code(&self) -> &'static str {
        "malformed"
    }
}

impl InconsistentHashLength {
    /// Returns the error code `inconsistent_hash_length`.
    pub const fn code(&self) -> &'static str {
        "inconsistent_hash_length"
    }
}

impl Kind {
    /// All message kinds.
    pub const ALL: [Self; 8] = [
        Self::Syn,
        Self::Ack,
        Self::Ruid,
        Self::GetRange,
        Self::Offer,
        Self::Want,
        Self::Delivery,
        Self::Cancel,
    ];
}

impl Message {
    /// Returns the message's kind.
    pub const fn kind(&self) -> Kind {
        match self {
            Self::Syn => Kind::Syn,
            Self::Ack { .. } | Self::AckWithEpochs { .. } => Kind::Ack,
            Self::Ruid { .. } => Kind::Ruid,
            Self::GetRange { .. } => Kind::GetRange,
            Self::Offer { .. } => Kind::Offer,
            Self::Want { .. } => Kind::Want,
            Self::Delivery { .. } => Kind::Delivery,
            Self::Cancel { .. } => Kind::Cancel,
        }
    }

    /// Encodes the body: fields in ascending order, without zero or empty ones, and with packed cursors. The result may
    /// exceed the frame size limit.
    pub fn encode(&self) -> Bytes {
        let mut out = Vec::with_capacity(self.encoded_len());
        self.encode_into(&mut out);
        out.into()
    }

    /// Returns the encoded length of the body. O(1), except for lists.
    pub fn encoded_len(&self) -> usize {
        match self {
            Self::Syn => 0,
            Self::Ack { cursors } => numbers_len(1, cursors),
            Self::AckWithEpochs { cursors, epochs } => {
                numbers_len(1, cursors) + epochs.iter().map(epoch::encoded_len).sum::<usize>()
            }
            Self::Ruid { ruid } | Self::Cancel { ruid } => number_len(1, (*ruid).into()),
            Self::GetRange { bin, from, to } => {
                number_len(1, int32(*bin)) + number_len(2, *from) + number_len(3, *to)
            }
            Self::Offer {
                topmost,
                hashes,
                fingerprints,
            } => {
                number_len(1, *topmost) + bytes_len(2, hashes) + numbers_len(VERSIONS, fingerprints)
            }
            Self::Want { bit_vector } => bytes_len(1, bit_vector),
            Self::Delivery {
                address,
                data,
                stamp,
                stamps,
            } => {
                let others = stamps
                    .iter()
                    .map(|stamp| proto::bytes_len(VERSIONS, stamp.len()));
                bytes_len(1, address)
                    + bytes_len(2, data)
                    + bytes_len(3, stamp)
                    + others.sum::<usize>()
            }
        }
    }

    /// Decodes any body that spec 6 allows. Byte fields are slices of `body`. O(length).
    ///
    /// # Errors
    /// `malformed`.
    pub fn decode(kind: Kind, body: Bytes) -> Result<Self, Malformed> {
        let mut message = Self::empty(kind);
        let mut epochs = Vec::new();
        let mut has_valid_fingerprints = true;
        let mut fields = Fields::new(&body);
        while let Some(field) = fields.next()? {
            let is_versions = field.number == u64::from(VERSIONS);
            match (&mut message, field.number) {
                (Self::Ack { cursors }, 1) => numbers_into(&field, cursors)?,
                (Self::Ack { .. }, epoch::FIELD) => epochs.extend(epoch::read(&field)),
                // 32-bit fields take the low 32 bits of the varint.
                (Self::Ruid { ruid } | Self::Cancel { ruid }, 1) => *ruid = field.uint32()?,
                (Self::GetRange { bin, .. }, 1) => *bin = field.uint64()? as i32,
                (Self::GetRange { from, .. }, 2) => *from = field.uint64()?,
                (Self::GetRange { to, .. }, 3) => *to = field.uint64()?,
                (Self::Offer { topmost, .. }, 1) => *topmost = field.uint64()?,
                (Self::Offer { hashes, .. }, 2) => *hashes = field.bytes()?,
                (Self::Want { bit_vector }, 1) => *bit_vector = field.bytes()?,
                (Self::Delivery { address, .. }, 1) => *address = field.bytes()?,
                (Self::Delivery { data, .. }, 2) => *data = field.bytes()?,
                (Self::Delivery { stamp, .. }, 3) => *stamp = field.bytes()?,
                (Self::Offer { fingerprints, .. }, _) if is_versions => {
                    has_valid_fingerprints &= numbers_into(&field, fingerprints).is_ok();
                    if !has_valid_fingerprints {
                        fingerprints.clear();
                    }
                }
                (Self::Delivery { stamps, .. }, _) if is_versions => {
                    stamps.extend(field.bytes().ok());
                }
                _ => {}
            }
        }
        Ok(match message {
            Self::Ack { cursors } if !epochs.is_empty() => Self::AckWithEpochs { cursors, epochs },
            message => message,
        })
    }

    /// Converts to a message with typed addresses.
    ///
    /// # Errors
    /// `inconsistent_hash_length` for an offer.
    #[cfg(feature = "crypto")]
    pub fn typed(self) -> Result<message::Message<Real>, InconsistentHashLength> {
        Ok(match self {
            Self::Syn => message::Message::Syn,
            Self::Ack { cursors } => message::Message::Ack { cursors },
            Self::AckWithEpochs { cursors, epochs } => message::Message::ack(cursors, epochs),
            Self::Ruid { ruid } => message::Message::Ruid { ruid },
            Self::GetRange { bin, from, to } => message::Message::GetRange { bin, from, to },
            Self::Offer {
                topmost,
                hashes,
                fingerprints,
            } => match hashes.as_chunks() {
                (hashes, []) => message::Message::Offer {
                    topmost,
                    hashes: hashes.iter().copied().map(Address).collect(),
                    fingerprints,
                },
                _ => return Err(InconsistentHashLength(hashes.len())),
            },
            Self::Want { bit_vector } => message::Message::Want { bit_vector },
            Self::Delivery {
                address,
                data,
                stamp,
                stamps,
            } => message::Message::Delivery(Delivery {
                address: <[u8; HASH_SIZE]>::try_from(&address[..]).ok().map(Address),
                data,
                stamp,
                stamps,
            }),
            Self::Cancel { ruid } => message::Message::Cancel { ruid },
        })
    }

    /// Converts from a message with typed addresses. A missing address becomes empty bytes.
    #[cfg(feature = "crypto")]
    pub fn untyped(message: message::Message<Real>) -> Self {
        match message {
            message::Message::Syn => Self::Syn,
            message::Message::Ack { cursors } => Self::Ack { cursors },
            message::Message::AckWithEpochs { cursors, epochs } => {
                Self::AckWithEpochs { cursors, epochs }
            }
            message::Message::Ruid { ruid } => Self::Ruid { ruid },
            message::Message::GetRange { bin, from, to } => Self::GetRange { bin, from, to },
            message::Message::Offer {
                topmost,
                hashes,
                fingerprints,
            } => Self::Offer {
                topmost,
                hashes: hashes.iter().flat_map(|address| address.0).collect(),
                fingerprints,
            },
            message::Message::Want { bit_vector } => Self::Want { bit_vector },
            message::Message::Delivery(delivery) => Self::Delivery {
                address: match delivery.address {
                    Some(address) => Bytes::copy_from_slice(&address.0),
                    None => Bytes::new(),
                },
                data: delivery.data,
                stamp: delivery.stamp,
                stamps: delivery.stamps,
            },
            message::Message::Cancel { ruid } => Self::Cancel { ruid },
        }
    }

    pub(super) fn encode_into(&self, out: &mut Vec<u8>) {
        match self {
            Self::Syn => {}
            Self::Ack { cursors } => put_packed(1, cursors, out),
            Self::AckWithEpochs { cursors, epochs } => {
                put_packed(1, cursors, out);
                epochs.iter().for_each(|epoch| epoch::put(epoch, out));
            }
            Self::Ruid { ruid } | Self::Cancel { ruid } => put_number(1, (*ruid).into(), out),
            Self::GetRange { bin, from, to } => {
                put_number(1, int32(*bin), out);
                put_number(2, *from, out);
                put_number(3, *to, out);
            }
            Self::Offer {
                topmost,
                hashes,
                fingerprints,
            } => {
                put_number(1, *topmost, out);
                put_bytes(2, hashes, out);
                put_packed(VERSIONS, fingerprints, out);
            }
            Self::Want { bit_vector } => put_bytes(1, bit_vector, out),
            Self::Delivery {
                address,
                data,
                stamp,
                stamps,
            } => {
                put_bytes(1, address, out);
                put_bytes(2, data, out);
                put_bytes(3, stamp, out);
                for stamp in stamps {
                    proto::put_bytes(VERSIONS, stamp, out);
                }
            }
        }
    }

    /// Returns the message of this kind whose body is empty.
    const fn empty(kind: Kind) -> Self {
        match kind {
            Kind::Syn => Self::Syn,
            Kind::Ack => Self::Ack {
                cursors: Vec::new(),
            },
            Kind::Ruid => Self::Ruid { ruid: 0 },
            Kind::GetRange => Self::GetRange {
                bin: 0,
                from: 0,
                to: 0,
            },
            Kind::Offer => Self::Offer {
                topmost: 0,
                hashes: Bytes::new(),
                fingerprints: Vec::new(),
            },
            Kind::Want => Self::Want {
                bit_vector: Bytes::new(),
            },
            Kind::Delivery => Self::Delivery {
                address: Bytes::new(),
                data: Bytes::new(),
                stamp: Bytes::new(),
                stamps: Vec::new(),
            },
            Kind::Cancel => Self::Cancel { ruid: 0 },
        }
    }
}

/// Sign-extends an int32 to 64 bits for its varint encoding.
const fn int32(value: i32) -> u64 {
    value as i64 as u64
}

pub(super) fn put_number(number: u32, value: u64, out: &mut Vec<u8>) {
    if value != 0 {
        proto::put_varint(number, value, out);
    }
}

fn put_bytes(number: u32, bytes: &[u8], out: &mut Vec<u8>) {
    if !bytes.is_empty() {
        proto::put_bytes(number, bytes, out);
    }
}

pub(super) fn put_packed(number: u32, values: &[u64], out: &mut Vec<u8>) {
    if !values.is_empty() {
        encoding::encode_key(number, encoding::WireType::LengthDelimited, out);
        encoding::encode_varint(packed_len(values) as u64, out);
        for value in values {
            encoding::encode_varint(*value, out);
        }
    }
}

pub(super) const fn number_len(number: u32, value: u64) -> usize {
    match value {
        0 => 0,
        value => proto::varint_len(number, value),
    }
}

const fn bytes_len(number: u32, bytes: &Bytes) -> usize {
    match bytes.len() {
        0 => 0,
        length => proto::bytes_len(number, length),
    }
}

/// Returns the encoded length of a field of packed varints.
pub(super) fn numbers_len(number: u32, values: &[u64]) -> usize {
    match packed_len(values) {
        0 => 0,
        length => proto::bytes_len(number, length),
    }
}

/// Returns the total encoded length of the varints.
fn packed_len(values: &[u64]) -> usize {
    let values = values.iter();
    values
        .map(|value| encoding::encoded_len_varint(*value))
        .sum()
}
