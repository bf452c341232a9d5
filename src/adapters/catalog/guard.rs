//! Refuses the writes that would disable the catalog of a store (spec 5.4).

use concord_catalog::codec::encode_number;
use concord_catalog::durable::{delta_floor, next_route_id, snapshot, version};
use concord_catalog::route::floor;
use concord_catalog::store::Mutation;
use concord_catalog::{Error, Level, Settings, Store, keys};

/// The largest timestamp to which a write may skip. A million commits per second need eight years to use up the rest.
const LARGEST_SKIP: u64 = u64::MAX - (1 << 48);

/// Checks that a commit at `ts` leaves timestamps for later ones.
pub(super) fn check_timestamp(ts: u64, last_commit_ts: u64) -> Result<(), Error> {
    let largest = LARGEST_SKIP.max(last_commit_ts.saturating_add(1));
    if ts > largest {
        return Err(Error::TimestampTooLarge { ts, largest });
    }
    Ok(())
}

/// Checks that a batch writes the catalog's keys only as a save or a split does: with the next version, and after the
/// last commit.
pub(super) fn check_batch(store: &impl Store, batch: &[Mutation], ts: u64) -> Result<(), Error> {
    let is_reserved = |mutation: &Mutation| mutation.key.starts_with(keys::PREFIX);
    let Some(index) = batch.iter().position(is_reserved) else {
        return Ok(());
    };
    let next = version(store).ok().and_then(|now| now.checked_add(1));
    let raise = next.map(|next| Mutation::put(keys::VERSION.into(), encode_number(next)));
    if ts > store.last_commit_ts()? && raise.is_some_and(|raise| batch.contains(&raise)) {
        return Ok(());
    }
    check_key(store, &batch[index].key, index)
}

/// Checks that a raw write leaves the catalog's keys alone. An unreadable catalog is not protected, because only raw
/// writes can mend it.
pub(super) fn check_key(store: &impl Store, key: &[u8], index: usize) -> Result<(), Error> {
    if key.starts_with(keys::PREFIX) && read_catalog(store).is_ok() {
        return Err(Error::ReservedKey { index });
    }
    Ok(())
}

/// Reads all records that a save needs.
fn read_catalog(store: &impl Store) -> Result<(), Error> {
    // Level two reads the records of both levels.
    let settings = Settings::strict(Level::Two);
    let now = snapshot(store, &settings)?;
    floor(&now.routes)?;
    next_route_id(store, &settings)?;
    delta_floor(store, now.read_ts).map(drop)
}
