//! The encoding of an annex as a field of an offer or a delivery (spec 6).
//!
//! Peers of an earlier release skip the field. Invalid contents are skipped here too, like an unknown field.

use bytes::Bytes;
use concord_base::proto;

use super::fields::{Fields, numbers_into};
use super::message::{Kind, put_packed};
use crate::space::Real;
use crate::version::Annex;

/// The protobuf field number, chosen to avoid those that upstream has since assigned.
const FIELD: u32 = 15;

pub(super) fn encode(annex: &Annex<Real>) -> Vec<u8> {
    let mut out = Vec::new();
    put_packed(FIELD, &annex.fingerprints, &mut out);
    for stamp in &annex.stamps {
        proto::put_bytes(FIELD, stamp, &mut out);
    }
    out
}

/// Returns the annex in the body of a well-formed message.
pub(super) fn decode(kind: Kind, body: &Bytes) -> Annex<Real> {
    let mut annex = Annex::default();
    let mut fields = Fields::new(body);
    while let Ok(Some(field)) = fields.next() {
        match kind {
            _ if field.number != u64::from(FIELD) => {}
            Kind::Offer if numbers_into(&field, &mut annex.fingerprints).is_err() => {
                return Annex::default();
            }
            Kind::Delivery => annex.stamps.extend(field.bytes().ok()),
            _ => {}
        }
    }
    annex
}
