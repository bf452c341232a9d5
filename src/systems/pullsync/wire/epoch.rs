//! The encoding of an epoch as a field of an ack (spec 6).
//!
//! Upstream's nodes skip the field. Invalid contents are skipped here too, like an unknown field, because an
//! ack is valid without epochs.

use bytes::Bytes;
use concord_base::proto;

use super::fields::{Field, Fields, numbers_into};
use super::message::{number_len, numbers_len, put_number, put_packed};
use crate::epoch::Epoch;

/// The protobuf field number of an epoch in an `Ack`, chosen to avoid those that upstream has since assigned.
pub(super) const FIELD: u64 = 15;

/// Decodes an epoch, or returns `None` if the field holds anything else.
pub(super) fn read(field: &Field<'_>) -> Option<Epoch> {
    let epoch = decode(&field.bytes().ok()?)?;
    (epoch.id != 0 && !epoch.cursors.is_empty()).then_some(epoch)
}

pub(super) fn put(epoch: &Epoch, out: &mut Vec<u8>) {
    let mut body = Vec::with_capacity(body_len(epoch));
    put_number(1, epoch.id, &mut body);
    put_packed(2, &epoch.cursors, &mut body);
    proto::put_bytes(FIELD as u32, &body, out);
}

/// Returns the encoded length of an epoch's protobuf field, including its key and length prefix.
pub(super) fn encoded_len(epoch: &Epoch) -> usize {
    proto::bytes_len(FIELD as u32, body_len(epoch))
}

fn body_len(epoch: &Epoch) -> usize {
    number_len(1, epoch.id) + numbers_len(2, &epoch.cursors)
}

fn decode(body: &Bytes) -> Option<Epoch> {
    let mut epoch = Epoch {
        id: 0,
        cursors: Vec::new(),
    };
    let mut fields = Fields::new(body);
    while let Some(field) = fields.next().ok()? {
        match field.number {
            1 => epoch.id = field.uint64().ok()?,
            2 => numbers_into(&field, &mut epoch.cursors).ok()?,
            _ => {}
        }
    }
    Some(epoch)
}
