//! The limits and defaults that the catalog's specification fixes.

use std::time::Duration;

/// The number of deltas that the log retains (spec 13.3).
pub const DELTA_WINDOW: u64 = 1024;

/// The maximum number of deltas that one save or split deletes (spec 13.3, D11).
pub const MOST_DELETED: usize = 1024;

/// The number of tables in an engine's history (spec 13.6).
pub const HISTORY: usize = 32;

/// The default maximum number of deltas per sync (spec 13.5).
pub const DEFAULT_BATCH: usize = 128;

/// The default interval between a watcher's syncs (spec 10).
pub const DEFAULT_INTERVAL: Duration = Duration::from_millis(100);

/// The replication group that owns the default route (spec 8).
pub const DEFAULT_GROUP: u64 = 1;
