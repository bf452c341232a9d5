//! Seeded bugs: syncs that read at two timestamps, and splits with an incomplete delta.

use super::Reading;
use crate::delta::Delta;
use crate::error::Error;
use crate::store::Store;
use crate::strategy::{Settings, SplitDelta, SyncRead};

/// Moves a sync's read of the routes to the last commit timestamp, if the seeded bug `SyncRead::Newest` is enabled.
pub(super) fn move_on<S: Store>(
    reading: Reading,
    store: &S,
    settings: &Settings,
) -> Result<Reading, Error> {
    match settings.strategies.sync_read {
        SyncRead::OneTimestamp => Ok(reading),
        SyncRead::Newest => Ok(Reading {
            read_ts: store.last_commit_ts()?,
            ..reading
        }),
    }
}

/// Returns a split's delta as it is written: whole, or under a seeded bug not at all or without its first change, which
/// deletes the parent route.
pub(super) fn written(mut delta: Delta, settings: &Settings) -> Option<Delta> {
    match settings.strategies.split_delta {
        SplitDelta::Written => {}
        SplitDelta::Omitted => return None,
        SplitDelta::WithoutParent => drop(delta.changes.remove(0)),
    }
    Some(delta)
}
