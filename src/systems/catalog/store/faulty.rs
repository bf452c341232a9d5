//! Store defects: losing the last commit timestamp (C4), and skipping a key's newest version if it is deleted or
//! expired.

use super::Memory;
use super::rules::Version;

/// Lowers the last commit timestamp to `to`, as if it had not been durable (C4).
pub fn lose_watermark(store: &mut Memory, to: u64) {
    store.last_commit_ts = store.last_commit_ts.min(to);
    store.forget();
}

/// Returns the newest version that is not a tombstone.
pub(super) fn newest_value(versions: &[Version]) -> Option<&Version> {
    let mut newest_first = versions.iter().rev();
    newest_first.find(|version| version.value.is_some())
}

/// Returns the newest version that has not expired.
pub(super) fn newest_unexpired(versions: &[Version], ts: u64) -> Option<&Version> {
    let mut newest_first = versions.iter().rev();
    newest_first.find(|version| !version.is_expired(ts))
}
