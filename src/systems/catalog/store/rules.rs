//! The rules for versions and batches that all store implementations share (spec 5).

use bytes::Bytes;
use serde::Serialize;

use super::{Mutation, Op};
use crate::error::Error;

/// One version of a key (spec 5.1).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Version {
    /// The commit timestamp.
    pub ts: u64,
    /// The value, or `None` for a tombstone.
    pub value: Option<Bytes>,
    /// The timestamp at which the value expires; 0 means never.
    pub expire_at: u64,
}

impl Version {
    /// Creates a version with a value. An `expire_at` of 0 means never.
    pub const fn put(ts: u64, value: Bytes, expire_at: u64) -> Self {
        Self {
            ts,
            value: Some(value),
            expire_at,
        }
    }

    /// Creates a version that marks a deletion.
    pub const fn tombstone(ts: u64) -> Self {
        Self {
            ts,
            value: None,
            expire_at: 0,
        }
    }

    /// Returns whether the version has expired at `ts` (spec 5.2).
    pub const fn is_expired(&self, ts: u64) -> bool {
        self.expire_at != 0 && self.expire_at <= ts
    }

    /// Returns the value visible at `ts`, given that this is the newest version at or below `ts` (spec 5.2).
    pub fn value_at(&self, ts: u64) -> Option<&Bytes> {
        self.value.as_ref().filter(|_| !self.is_expired(ts))
    }
}

/// Checks that a read at `ts` is not below the oldest timestamp that compaction retained (spec 5.2).
///
/// # Errors
/// `ReadTsCompacted`. Timestamps 0 and 2^64-1 are never refused.
pub const fn check_read(ts: u64, min_retained_ts: u64) -> Result<(), Error> {
    if min_retained_ts != 0 && ts != 0 && ts != u64::MAX && ts < min_retained_ts {
        return Err(Error::ReadTsCompacted {
            ts,
            retained: min_retained_ts,
        });
    }
    Ok(())
}

/// Checks that no mutation's key was written after `start_ts` (spec 5.3). `latest` returns the timestamp of a key's
/// newest version.
///
/// # Errors
/// `WriteConflict` for the first such mutation, or the error of `latest`.
pub fn check_conflicts<E: From<Error>>(
    mutations: &[Mutation],
    start_ts: u64,
    mut latest: impl FnMut(&[u8]) -> Result<Option<u64>, E>,
) -> Result<(), E> {
    for (index, mutation) in mutations.iter().enumerate() {
        if let Some(latest) = latest(&mutation.key)?.filter(|latest| *latest > start_ts) {
            let conflict = Error::WriteConflict {
                index,
                latest,
                start: start_ts,
            };
            return Err(conflict.into());
        }
    }
    Ok(())
}

/// Returns the version that a mutation writes (spec 5.3). `index` is its position in the batch.
///
/// # Errors
/// `UnknownOp`.
pub fn version(index: usize, mutation: &Mutation, commit_ts: u64) -> Result<Version, Error> {
    match &mutation.op {
        Op::Put { value, expire_at } => Ok(Version::put(commit_ts, value.clone(), *expire_at)),
        Op::Delete => Ok(Version::tombstone(commit_ts)),
        Op::Unknown => Err(Error::UnknownOp { index }),
    }
}
