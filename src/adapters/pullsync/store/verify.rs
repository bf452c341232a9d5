//! Finds invalid records in the intact pages of a chunk store.

use concord_pullsync::{Address, Real, Space as _, chunk};
use data_encoding::HEXLOWER;
use redb::{ReadTransaction, ReadableTable as _};

use super::{CHUNKS, COUNTERS, FORMAT_PREFIX, INDEX, INTERVALS, PLACES, decode, flaw, owner};
use crate::database::schema::Flaw;
use crate::integrity::Damage;

/// Checks that each chunk matches its address, that the chunks, the pull index, its inverse and the counters agree,
/// and that the interval sets decode. `format` is the store's format record. The results name no file or position.
pub(crate) fn invalid_records(from: &ReadTransaction, format: &str) -> Result<Vec<Damage>, Flaw> {
    let overlay = overlay_of(format)
        .ok_or_else(|| Flaw::Record(format!("invalid overlay in the format {format:?}")))?;
    let chunks = from.open_table(CHUNKS)?;
    let index = from.open_table(INDEX)?;
    let places = from.open_table(PLACES)?;
    let counters = from.open_table(COUNTERS)?;
    let mut damages = Vec::new();
    let mut check = |is_valid: bool, address: Address, cause: &str| {
        if !is_valid {
            damages.push(Damage {
                file: String::new(),
                bytes: 0..0,
                cause: cause.to_owned(),
                records: format!("chunk {address:?}"),
            });
        }
    };
    for entry in chunks.iter()? {
        let (address, body) = entry?;
        let address = Address(*address.value());
        let is_valid = chunk::kind(&address.0, body.value().0) != chunk::Kind::Invalid;
        check(is_valid, address, "the data does not match the address");
    }
    for entry in index.iter()? {
        let (place, address) = entry?;
        let address = Address(*address.value());
        let place @ (bin, id) = place.value();
        let is_held = chunks.get(&address.0)?.is_some();
        check(is_held, address, "an index entry has no chunk");
        let is_placed = places.get(&address.0)?.map(|place| place.value()) == Some(place);
        check(is_placed, address, "an index entry has no matching place");
        let is_in_bin = bin == Real::bin(&overlay, &address);
        check(is_in_bin, address, "an index entry is in the wrong bin");
        let counter = counters.get(bin)?.map_or(0, |counter| counter.value());
        check(id <= counter, address, "a bin ID exceeds its counter");
    }
    for entry in places.iter()? {
        let (address, place) = entry?;
        let address = Address(*address.value());
        let indexed = index.get(place.value())?.map(|indexed| *indexed.value());
        let is_indexed = indexed == Some(address.0);
        check(is_indexed, address, "a place has no matching index entry");
    }
    for entry in from.open_table(INTERVALS)?.iter()? {
        let (key, value) = entry?;
        owner(key.value()).ok_or_else(|| flaw(key.value()))?;
        decode(key.value(), value.value())?;
    }
    Ok(damages)
}

fn overlay_of(format: &str) -> Option<Address> {
    let digits = format.strip_prefix(FORMAT_PREFIX)?.split(',').next()?;
    let overlay = HEXLOWER.decode(digits.as_bytes());
    overlay.ok()?.try_into().ok().map(Address)
}
