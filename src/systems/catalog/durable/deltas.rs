//! Reads and writes the delta log, which stores the route changes of the most recent catalog versions (spec 13.3,
//! 13.4).

use serde::Serialize;

use super::Snapshot;
use super::read::{Reading, record_at, version_at};
use crate::codec::{decode_delta, decode_delta_floor, encode_delta, encode_number};
use crate::delta::Delta;
use crate::error::Error;
use crate::keys;
use crate::limits::{DELTA_WINDOW, MOST_DELETED};
use crate::settings::Settings;
use crate::store::{Mutation, Store};

/// The result of reading the delta log (spec 13.4).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Changes {
    /// The deltas after the reader's version, in order; empty if the reader is up to date.
    Deltas(Vec<Delta>),
    /// A full snapshot, because the log no longer reaches back to the reader's version.
    Reset(Snapshot),
}

/// Returns the oldest version retained in the delta log at `ts`, or 0 if the log was never written (spec 13.3).
///
/// # Errors
/// `InvalidDeltaRecord` if the record is malformed or holds 0, or a read error.
pub fn delta_floor<S: Store>(store: &S, ts: u64) -> Result<u64, Error> {
    record_at(store, keys::DELTA_FLOOR, ts)?.map_or(Ok(0), |raw| decode_delta_floor(&raw))
}

/// Returns the mutations that add a delta to the log: its record, the new oldest retained version, and the deletion of
/// up to 1024 older deltas (spec 13.3). All reads are at `ts`.
///
/// # Errors
/// In this order: a validation error of the delta, `DeltaBaseMismatch`, an error of [`delta_floor`].
pub fn delta_mutations<S: Store>(
    store: &S,
    ts: u64,
    delta: &Delta,
    settings: &Settings,
) -> Result<Vec<Mutation>, Error> {
    delta.validate()?;
    let durable = version_at(store, ts)?;
    let previous = delta.previous;
    if durable != previous {
        return Err(Error::DeltaBaseMismatch { previous, durable });
    }
    let old = delta_floor(store, ts)?;
    let new = raised_floor(old, delta);

    let record = encode_delta(delta, settings)?;
    let mut mutations = vec![
        Mutation::put(keys::delta(delta.version), record),
        Mutation::put(keys::DELTA_FLOOR.into(), encode_number(new)),
    ];
    if old != 0 {
        let left = (old..new).map(|version| Mutation::delete(keys::delta(version)));
        mutations.extend(left.take(MOST_DELETED));
    }
    Ok(mutations)
}

/// Returns up to `limit` deltas after version `cursor`, or a snapshot if the cursor is older than the log (spec 13.4).
/// All reads are at one timestamp.
///
/// # Errors
/// In this order: `DeltaLimitInvalid`; an error reading the version; `DeltaVersionFuture`; an error of [`delta_floor`];
/// `InvalidDeltaRecord` if the log begins after the catalog's version; an error reading the snapshot, or for the first
/// delta that is missing (`DeltaVersionGap`) or invalid.
pub fn changes_since<S: Store>(
    store: &S,
    cursor: u64,
    limit: i64,
    settings: &Settings,
) -> Result<Changes, Error> {
    let limit = u64::try_from(limit).unwrap_or(0);
    if limit == 0 {
        return Err(Error::DeltaLimitInvalid);
    }
    changes_at(store, Reading::begin(store)?, cursor, limit, settings)
}

/// Like [`changes_since`], after the catalog's version was read.
pub(super) fn changes_at<S: Store>(
    store: &S,
    reading: Reading,
    cursor: u64,
    limit: u64,
    settings: &Settings,
) -> Result<Changes, Error> {
    let (ts, durable) = (reading.read_ts, reading.version);
    if cursor > durable {
        return Err(Error::DeltaVersionFuture { cursor, durable });
    }
    if cursor == durable {
        return Ok(Changes::Deltas(Vec::new()));
    }
    let floor = delta_floor(store, ts)?;
    if floor > durable {
        return Err(Error::InvalidDeltaRecord {
            at: 1,
            expected: "a floor that is not above the version of the catalog",
        });
    }
    if floor == 0 || cursor + 1 < floor {
        return reading.finish(store, settings).map(Changes::Reset);
    }
    let last = durable.min(cursor.saturating_add(limit));
    let deltas = (cursor + 1..=last).map(|version| delta_at(store, version, ts, settings));
    let deltas = deltas.collect::<Result<_, _>>()?;
    Ok(Changes::Deltas(deltas))
}

fn delta_at<S: Store>(
    store: &S,
    version: u64,
    ts: u64,
    settings: &Settings,
) -> Result<Delta, Error> {
    let gap = Error::DeltaVersionGap { version };
    let Some(raw) = record_at(store, &keys::delta(version), ts)? else {
        return Err(gap);
    };
    let delta = decode_delta(&raw, settings)?;
    // Decoding has compared the delta's two versions with each other.
    if delta.version == version {
        Ok(delta)
    } else {
        Err(gap)
    }
}

/// Returns the oldest version that the log retains once `delta` is appended. `old` is the current one, or 0.
fn raised_floor(old: u64, delta: &Delta) -> u64 {
    let first = match (old, delta.previous) {
        (0, 0) => 1,
        (0, _) => delta.version,
        (old, _) => old,
    };
    first.max(delta.version.saturating_sub(DELTA_WINDOW - 1))
}
