//! The catalog's errors, one variant per error code (spec 15.8).

use serde::Serialize;
use smol_str::SmolStr;

macro_rules! errors {
    ($($(#[$doc:meta])* $name:ident $({ $($(#[$fdoc:meta])* $field:ident: $kind:ty),+ $(,)? })? => ($code:literal, $text:literal),)+) => {
        /// An error of a catalog operation. Unless a variant says otherwise, nothing was changed.
        #[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, thiserror::Error)]
        #[serde(rename_all = "snake_case")]
        pub enum Error {
            $($(#[$doc])* #[error($text)] $name $({ $($(#[$fdoc])* $field: $kind),+ })?,)+
        }

        impl Error {
            /// Every code that [`Error::code`] returns, in the order of the variants.
            pub const CODES: &[&str] = &[$($code),+];

            /// Returns the error code (spec 15.8). Errors that cannot occur in traces have their own codes.
            pub const fn code(&self) -> &'static str {
                match self {
                    $(Self::$name $({ $($field: _),+ })? => $code,)+
                }
            }
        }
    };
}

errors! {
    /// The catalog is not at the version that a save expected (spec 6.2 steps 4, 14).
    VersionMismatch {
        /// The catalog version that the save expected.
        expected: u64,
    } => ("catalog_version_mismatch", "the catalog is not at version {expected}"),
    /// A version or timestamp would exceed 2^64-1 (spec 6.2).
    VersionOverflow => ("catalog_version_overflow", "there is no version or timestamp after 2^64-1"),
    /// A route id would exceed 2^64-1 (spec 4).
    RouteIdOverflow => ("catalog_route_id_overflow", "there is no route id after 2^64-1"),
    /// A route has id 0 (spec 4).
    RouteIdRequired => ("catalog_route_id_required", "route id 0, expected at least 1"),
    /// A route has group 0 (spec 4).
    GroupIdRequired {
        route_id: u64,
    } => ("catalog_group_id_required", "route {route_id} has group 0, expected at least 1"),
    /// A route id occurs twice in a list (spec 4).
    DuplicateRouteId {
        route_id: u64,
    } => ("catalog_duplicate_route_id", "route id {route_id} occurs twice"),
    /// A route's range is empty (spec 4).
    InvalidRouteRange {
        route_id: u64,
    } => ("catalog_invalid_route_range", "route {route_id} ends at or before its start"),
    /// The record of the catalog version is malformed (spec 3.1).
    InvalidVersionRecord {
        /// The length of the record, in bytes.
        length: usize,
    } => ("catalog_invalid_version_record", "version record of {length} bytes, expected 9 beginning with 1"),
    /// The record of the next route id is malformed or holds 0 (spec 3.1).
    InvalidNextRouteId {
        /// The length of the record, in bytes.
        length: usize,
    } => ("catalog_invalid_next_route_id", "next-id record of {length} bytes, expected 9 beginning with 1, with a number above 0"),
    /// A route record is malformed (spec 3.2).
    InvalidRouteRecord {
        /// The byte offset of the error.
        at: usize,
        /// A description of the expected field.
        expected: &'static str,
    } => ("catalog_invalid_route_record", "route record: byte {at}, expected {expected}"),
    /// A route has an unknown state (spec 4).
    InvalidRouteState {
        route_id: u64,
        state: u8,
    } => ("catalog_invalid_route_state", "route {route_id} has state {state}, expected 0 to 3"),
    /// A key has the route prefix but is not a valid route key (spec 6.1).
    InvalidRouteKey {
        /// The number of bytes after the prefix.
        suffix: usize,
    } => ("catalog_invalid_route_key", "a key below the route prefix has {suffix} bytes after it, expected 8"),
    /// A record is stored under the key of another route (spec 6.1).
    RouteKeyIdMismatch {
        /// The route id in the store key.
        key: u64,
        /// The route id in the stored record.
        record: u64,
    } => ("catalog_route_key_id_mismatch", "the record under the key of route {key} is of route {record}"),
    /// Two adjacent routes of a saved table overlap (spec 6.2 step 2).
    RouteOverlap {
        /// The id of the overlapping route that sorts first.
        left: u64,
        /// The id of the overlapping route that sorts second.
        right: u64,
    } => ("catalog_route_overlap", "route {left} reaches into route {right}"),
    /// A new route has an id below the next route id (spec 6.2 step 10).
    RouteIdRetired {
        route_id: u64,
        next: u64,
    } => ("catalog_route_id_retired", "route id {route_id} is new and below {next}, the next id"),
    /// A snapshot or delta is older than the engine's table (spec 8).
    SnapshotVersionStale {
        /// The version of the rejected snapshot or delta.
        version: u64,
        engine: u64,
    } => ("engine_snapshot_version_stale", "version {version}, but the engine is at {engine}"),
    /// A route id occurs twice in a snapshot (spec 8).
    SnapshotDuplicateId {
        route_id: u64,
    } => ("engine_snapshot_duplicate_id", "route id {route_id} occurs twice in the snapshot"),
    /// Two adjacent routes of a snapshot overlap (spec 8).
    SnapshotRouteOverlap {
        /// The id of the overlapping route that sorts first.
        left: u64,
        /// The id of the overlapping route that sorts second.
        right: u64,
    } => ("engine_snapshot_route_overlap", "route {left} reaches into route {right}"),
    /// Two adjacent routes of a snapshot have the same start, or the first is unbounded (spec 8).
    SnapshotRouteOrder {
        /// The id of the conflicting route that sorts first.
        left: u64,
        /// The id of the conflicting route that sorts second.
        right: u64,
    } => ("engine_snapshot_route_order", "route {left} leaves no room for route {right}"),
    /// The catalog is not at the version that a split expected, or a concurrent change committed first (spec 7).
    CatalogConflict {
        /// The catalog version that the split expected.
        expected: u64,
    } => ("distribution_catalog_conflict", "the catalog is not at version {expected}"),
    /// The route to split is not in the catalog (spec 7).
    UnknownRoute {
        route_id: u64,
    } => ("distribution_unknown_route", "there is no route {route_id}"),
    /// The split key is outside the route (spec 7).
    InvalidSplitKey {
        route_id: u64,
    } => ("distribution_invalid_split_key", "the split key is outside route {route_id}"),
    /// The split key is the start or the end of the route (spec 7).
    SplitKeyAtBoundary {
        route_id: u64,
    } => ("distribution_split_key_at_boundary", "the split key is a boundary of route {route_id}"),
    /// No route ids are left for the two children of a split (spec 7).
    SplitRouteIdOverflow => ("distribution_route_id_overflow", "two route ids and the next one would exceed 2^64-1"),
    /// The key has no visible value (spec 5.2).
    KeyNotFound => ("key_not_found", "the key is absent"),
    /// A key in a batch was written after the batch's start timestamp (spec 5.3).
    WriteConflict {
        /// The index of the mutation in the batch.
        index: usize,
        /// The key's newest commit timestamp.
        latest: u64,
        /// The batch's start timestamp.
        start: u64,
    } => ("write_conflict", "mutation {index}: its key was written at {latest}, after {start}"),
    /// A mutation is neither a put nor a delete (spec 5.3).
    UnknownOp {
        /// The index of the mutation in the batch.
        index: usize,
    } => ("unknown_op", "mutation {index} is neither a put nor a delete"),
    /// The read timestamp is older than the versions that compaction retained (spec 5.2).
    ReadTsCompacted {
        /// The timestamp of the rejected read.
        ts: u64,
        /// The oldest readable timestamp.
        retained: u64,
    } => ("read_ts_compacted", "timestamp {ts} is below {retained}, the oldest retained"),
    /// A record of the delta log is malformed (spec 13.2).
    InvalidDeltaRecord {
        /// The byte offset of the error.
        at: usize,
        /// A description of the expected field.
        expected: &'static str,
    } => ("catalog_invalid_delta_record", "delta record: byte {at}, expected {expected}"),
    /// A change in a delta is invalid, such as an upsert without a route (spec 13.2).
    InvalidDeltaMutation {
        /// The index of the change in the delta.
        index: usize,
        /// A description of the problem.
        flaw: &'static str,
    } => ("catalog_invalid_delta_mutation", "change {index} of the delta: {flaw}"),
    /// A delta's two versions are not consecutive, or a delta is missing from the log (spec 13.2, 13.4).
    DeltaVersionGap {
        version: u64,
    } => ("catalog_delta_version_gap", "the delta of version {version} is missing or does not follow the one before"),
    /// A delta does not apply to the catalog's stored version (spec 13.3).
    DeltaBaseMismatch {
        /// The version that the delta applies to.
        previous: u64,
        /// The catalog version in the store.
        durable: u64,
    } => ("catalog_delta_base_mismatch", "the delta follows version {previous}, but the catalog is at {durable}"),
    /// Deltas were requested after a version that is newer than the catalog's (spec 13.4).
    DeltaVersionFuture {
        cursor: u64,
        /// The catalog version in the store.
        durable: u64,
    } => ("catalog_delta_version_future", "the cursor {cursor} is ahead of the catalog, which is at {durable}"),
    /// The requested number of deltas is below 1 (spec 13.4).
    DeltaLimitInvalid => ("catalog_delta_limit_invalid", "a limit below 1"),
    /// A delta does not apply to the engine's current version (spec 13.5).
    EngineDeltaVersionGap {
        /// The version that the delta applies to.
        previous: u64,
        engine: u64,
    } => ("engine_delta_version_gap", "the delta follows version {previous}, but the engine is at {engine}"),
    /// A transaction writes a key that the committing group does not own (spec 13.7).
    Composed1Violation {
        /// The index of the offending key among the transaction's keys.
        index: usize,
        /// The replication group that tried to commit.
        group: u64,
        /// The catalog version at which the group does not own the key.
        version: u64,
    } => ("composed1_violation", "key {index} does not belong to group {group} at version {version}"),
    /// The catalog version that a transaction observed is no longer in the engine's history (spec 13.7).
    Composed1VersionGcd {
        version: u64,
    } => ("composed1_version_gcd", "version {version} is not remembered any more"),
    /// A write other than a save or a split has a key of the catalog (spec 5.4).
    ReservedKey {
        /// The index of the mutation in the batch.
        index: usize,
    } => ("reserved_key", "mutation {index}: only saves and splits may write the keys that begin with !dist|"),
    /// A write would leave too few timestamps for later ones (spec 5.4).
    TimestampTooLarge {
        /// The write's commit timestamp.
        ts: u64,
        /// The largest timestamp that the store accepts now.
        largest: u64,
    } => ("timestamp_too_large", "timestamp {ts} leaves too few for later commits, expected at most {largest}"),
    /// The store itself failed. Whether a write was carried out is unknown.
    Backend {
        /// The store's error message.
        reason: SmolStr,
    } => ("backend", "the store failed: {reason}"),
}
