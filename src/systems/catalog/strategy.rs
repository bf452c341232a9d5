//! The catalog's settings, and the switches between correct and defective behaviour: one for each of upstream's known
//! defects (spec 14), and one for each seeded bug.

use concord_base::{choices, strategies};
use serde::Serialize;

/// The settings of a catalog, its nodes and its store. Use [`Settings::strict`] in production.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Settings {
    /// The feature level: the base catalog, or the catalog with deltas and history.
    pub level: Level,
    /// How strictly a save validates the route table.
    pub admission: Admission,
    /// The enabled defects, if any.
    pub strategies: Strategies,
}

/// The catalog's feature level: the base catalog, or the catalog with deltas and history.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Level {
    /// The base catalog (spec sections 2 to 12).
    One,
    /// The catalog with a delta log, a history of recent tables and ownership checks on commit (spec section 13).
    Two,
}

/// How strictly a save validates the route table (spec 6).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Admission {
    /// Saves reject overlapping routes and the reuse of old route ids.
    Strict,
    /// Saves accept overlapping routes and reused route ids, as upstream does.
    Permissive,
}

impl Settings {
    /// Returns settings without defects, with strict admission.
    pub const fn strict(level: Level) -> Self {
        let admission = Admission::Strict;
        Self::correct(level, admission)
    }

    /// Returns settings without defects.
    pub const fn correct(level: Level, admission: Admission) -> Self {
        Self {
            level,
            admission,
            strategies: Strategies::CORRECT,
        }
    }
}

/// The corrections that revision 2 of the specification makes to an engine (spec 14.4). Only earlier traces, models of
/// revision 1 and seeded bugs turn any off.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
#[non_exhaustive]
pub struct Fixes {
    /// Whether the engine is compared with the store, and reloaded if it differs.
    pub reloads: bool,
    /// Whether `update_route` replaces the routes within its range, instead of adding one beside them.
    pub replaces_ranges: bool,
    /// Whether a hot route is split at an accessed key, instead of after its first key.
    pub splits_at_access: bool,
    /// Whether a bootstrap without routes leaves an unwritten catalog to other nodes.
    pub skips_empty_seed: bool,
}

impl Fixes {
    /// Revision 2, which `Engine::new` follows.
    pub const ALL: Self = Self::uniform(true);
    /// Revision 1, which keeps upstream's hazards.
    pub const NONE: Self = Self::uniform(false);

    const fn uniform(is_fixed: bool) -> Self {
        Self {
            reloads: is_fixed,
            replaces_ranges: is_fixed,
            splits_at_access: is_fixed,
            skips_empty_seed: is_fixed,
        }
    }
}

strategies! {
    /// The choice between correct and defective behaviour, for each defect. [`Strategies::CORRECT`] follows the spec.
    pub struct Strategies {
        /// The error for a truncated route record (D1).
        pub truncation: Truncation,
        /// When a save chooses its commit timestamp (D2).
        pub timestamp: Timestamp,
        /// How a bootstrap reacts when another node writes the initial table first (D3).
        pub late_bootstrap: LateBootstrap,
        /// Whether a save rejects overlapping routes (D4).
        pub neighbours: Neighbours,
        /// Whether a save rejects the reuse of old route ids (D5).
        pub retired: Retired,
        /// Whether a batch with an unknown mutation is written in part (D6).
        pub batch: Batch,
        /// Whether a forward scan includes its end key (D7).
        pub scan_end: ScanEnd,
        /// Whether the halves of a route that is split for its load inherit its state (D8).
        pub halves: Halves,
        /// Whether a split fails if the node's engine already has a newer table (D9).
        pub stale_after_split: StaleAfterSplit,
        /// The order in which an engine lists routes with equal start keys (D10).
        pub equal_starts: EqualStarts,
        /// Whether the number of old deltas that one save deletes is bounded (D11).
        pub clean_up: CleanUp,
        /// When a save checks for conflicts (C3).
        pub conflict_check: ConflictCheck,
        /// When the last commit timestamp is raised (C4).
        pub watermark: Watermark,
        /// Whether an engine rejects older snapshots (seeded bug).
        pub stale: Stale,
        /// Whether a save can lower the stored next route id (seeded bug).
        pub counter: Counter,
        /// Whether splits write complete deltas (seeded bug).
        pub split_delta: SplitDelta,
        /// Whether an engine rejects a delta that does not apply to its version (seeded bug).
        pub delta_base: DeltaBase,
        /// Whether the children of a durable split inherit the parent route's state (seeded bug).
        pub children: Children,
        /// The timestamp at which a sync reads the routes (seeded bug).
        pub sync_read: SyncRead,
        /// Whether a read of the delta log returns all missed deltas, or only the newest (seeded bug).
        pub log_read: LogRead,
        /// Whether an engine's history records the new or the replaced table for a version (seeded bug).
        pub ring: Ring,
        /// The catalog versions at which `verify_commit` checks key ownership (seeded bug).
        pub guard: Guard,
        /// Whether an engine checks a route's load again just before splitting it (seeded bug).
        pub second_look: SecondLook,
        /// Whether a route record without an end key decodes as unbounded (seeded bug).
        pub open_end: OpenEnd,
        /// Whether bytes after a route record are rejected (seeded bug).
        pub surplus: Surplus,
        /// Whether routes and deltas are validated before they are written (seeded bug).
        pub validation: Validation,
        /// Whether the halves of a route that is split for its load start with load 0 (seeded bug).
        pub half_loads: HalfLoads,
        /// Whether an engine rejects snapshots with overlapping routes (seeded bug).
        pub overlapping: Overlapping,
        /// Whether installing a snapshot checks the version again (seeded bug).
        pub recheck: Recheck,
        /// The versions of a key that compaction drops (seeded bug).
        pub compaction: Compaction,
        /// Whether a newer tombstone counts as a write conflict (seeded bug).
        pub conflicts: Conflicts,
        /// Whether reads at compacted timestamps are rejected (seeded bug).
        pub read_guard: ReadGuard,
        /// Whether an expired version hides older ones (seeded bug).
        pub expiry: Expiry,
        /// Whether a put or deletion can lower the store's last commit timestamp (seeded bug).
        pub last_commit: LastCommit,
        /// Whether a rollback also restores the store's global timestamps (seeded bug).
        pub rollback: Rollback,
    }
}

choices! {
    /// The error for a route record that ends within a field.
    Truncation {
        /// A truncated route record is reported as invalid (spec 3.2).
        InvalidRecord,
        /// A truncated route record is reported as "end of input" (D1).
        EndOfInput,
    }
    /// When a save chooses its commit timestamp.
    Timestamp {
        /// A save chooses its commit timestamp atomically with the write (spec 6.2 step 13).
        WithWrite,
        /// A save chooses its commit timestamp in a separate step before the write (D2).
        BeforeWrite,
    }
    /// How a bootstrap reacts when another node writes the initial table first.
    LateBootstrap {
        /// The bootstrap loads the table that a competing node wrote first (spec 9).
        Adopts,
        /// The bootstrap fails if a competing node wrote the initial table first (D3).
        Fails,
    }
    /// Whether a save rejects overlapping routes under strict admission.
    Neighbours {
        /// Overlapping routes are rejected (spec 6.2 step 2).
        Checked,
        /// Overlapping routes are saved (D4).
        Unchecked,
    }
    /// Whether a save under strict admission rejects retired route ids: those of new routes below the next route id.
    Retired {
        /// A save rejects new routes that reuse an old id (spec 6.2 step 10).
        Refused,
        /// A save accepts new routes that reuse an old id (D5).
        Accepted,
    }
    /// How a store handles a batch with a mutation of unknown kind.
    Batch {
        /// A batch with an unknown mutation is rejected as a whole (spec 5.3).
        Whole,
        /// A batch with an unknown mutation is written up to that mutation (D6).
        Half,
    }
    /// Whether a forward scan includes its end key.
    ScanEnd {
        /// A forward scan excludes its end key (spec 5.2).
        Excluded,
        /// A forward scan includes its end key (D7).
        Included,
    }
    /// The state of the two halves when an engine splits a route for its load.
    Halves {
        /// Both halves inherit the state of the route that was split (spec 8).
        Inherit,
        /// Both halves of a split route become active, even if it was write-fenced or migrating (D8).
        Active,
    }
    /// The result of a committed split if the node's engine already has a newer table.
    StaleAfterSplit {
        /// A committed split succeeds even if the engine already has a newer table (spec 7).
        Ignored,
        /// A committed split is reported as failed if the engine already has a newer table (D9).
        Reported,
    }
    /// The order in which an engine lists routes with equal start keys.
    EqualStarts {
        /// Routes with equal start keys are listed in the order in which they were added (spec 8).
        Stable,
        /// Routes with equal start keys are listed newest first, which upstream's unstable sort can produce (D10).
        Reversed,
    }
    /// The number of old deltas that one save deletes.
    CleanUp {
        /// A save deletes at most 1024 old deltas (spec 13.3).
        Bounded,
        /// A save deletes the delta of every version that leaves the log, without limit (D11).
        Unbounded,
    }
    /// When a save looks for conflicts.
    ConflictCheck {
        /// A save checks for conflicts atomically with the write (spec 11).
        WithWrite,
        /// A save checks for conflicts in a separate step before the write (C3).
        BeforeWrite,
    }
    /// When the last commit timestamp is raised.
    Watermark {
        /// The last commit timestamp is raised atomically with the write (spec 5.1).
        WithWrite,
        /// The last commit timestamp is raised in a separate step before the write, and not durably (C4).
        BeforeWrite,
    }
    /// How an engine handles a snapshot older than its table.
    Stale {
        /// An engine rejects a snapshot that is older than its table (spec 8).
        Refused,
        Installed,
    }
    /// How a save computes the next route id that it stores.
    Counter {
        /// The stored next route id never decreases (spec 6.2).
        Raised,
        /// The stored next route id is the saved table's largest id plus one, so it can decrease.
        Recomputed,
    }
    /// Whether a split writes its delta.
    SplitDelta {
        /// A split writes its complete delta (spec 13.8).
        Written,
        Omitted,
        /// A split writes its delta without the deletion of the parent route.
        WithoutParent,
    }
    /// The state of the two child routes of a durable split.
    Children {
        /// Both child routes inherit the parent route's state (spec 7).
        Inherit,
        Active,
    }
    /// The deltas that a read of the delta log returns.
    LogRead {
        /// A read of the log returns all deltas after the reader's version, up to the limit (spec 13.4).
        All,
        /// A read of the log returns only the newest of the requested deltas.
        Newest,
    }
    /// The timestamp at which a sync reads the routes.
    SyncRead {
        /// A sync reads the routes at the timestamp at which it read the version (spec 10).
        OneTimestamp,
        /// A sync reads the routes at the newest timestamp, so they may not match the version that it read.
        Newest,
    }
    /// How an engine handles a delta that does not apply to its current version.
    DeltaBase {
        /// An engine rejects a delta that does not apply to its current version (spec 13.5).
        Checked,
        Unchecked,
    }
    /// The route table that an engine's history records for a new version.
    Ring {
        /// The history records the newly installed table (spec 13.6).
        Installed,
        /// The history records the previous table under the new version.
        Replaced,
    }
    /// The catalog versions at which `verify_commit` checks that a group owns the keys that it writes.
    Guard {
        /// Key ownership is checked at the version that the transaction observed, and at the current one (spec 13.7).
        Both,
        /// Key ownership is checked only at the version that the transaction observed.
        Observed,
        /// Key ownership is checked only at the engine's current version.
        Current,
    }
    /// The versions of a key that compaction drops.
    Compaction {
        /// Compaction drops the versions older than a key's newest one at or below `min_ts` (spec 5.3).
        Shadowed,
        /// Compaction drops all versions at or below `min_ts`, even one that is still visible.
        Older,
    }
    /// The versions of a key that can cause a write conflict.
    Conflicts {
        /// The conflict check uses a key's newest version, even if it is a tombstone (spec 5.3).
        Any,
        /// The conflict check ignores tombstones, so it misses concurrent deletions.
        Values,
    }
    /// How a store handles a read at a timestamp that was compacted.
    ReadGuard {
        /// A read at a compacted timestamp is rejected (spec 5.2).
        Refuses,
        /// A read at a compacted timestamp is answered from the remaining versions.
        Answers,
    }
    /// The effect of an expired version on older ones.
    Expiry {
        /// An expired version hides older ones (spec 5.2).
        Hides,
        /// Reads skip expired versions, so an older value becomes visible again.
        Uncovers,
    }
    /// How a put or deletion updates the store's last commit timestamp.
    LastCommit {
        /// A write never lowers the last commit timestamp (spec 5.3).
        Raised,
        /// A write sets the last commit timestamp to its own, even if that is lower.
        Replaced,
    }
    /// The parts of a store that a rollback restores.
    Rollback {
        /// A rollback restores the versions, the last commit timestamp and the oldest readable timestamp (spec 5.3).
        Whole,
        Versions,
    }
    /// Whether an engine checks a route's load again just before splitting it.
    SecondLook {
        /// A route is split only if its load is still at or above the threshold (spec 8).
        Taken,
        /// The route that now owns the key is split without checking its load again.
        Skipped,
    }
    /// How a route record without an end key is decoded.
    OpenEnd {
        /// A route record without an end key decodes as unbounded (spec 3.2).
        Unbounded,
        /// A route record without an end key decodes with an empty end, which is below every key.
        Empty,
    }
    /// How decoding handles bytes after a route record.
    Surplus {
        /// A route record with trailing bytes is rejected (spec 3.2).
        Refused,
        /// Trailing bytes are ignored in every route record, although only later codec versions allow them (spec 13.1).
        Ignored,
    }
    /// When routes and deltas are validated.
    Validation {
        /// Routes and deltas are validated both when encoded and when decoded (spec 3.2, 13.2).
        Both,
        /// Routes and deltas are validated only when decoded, so invalid ones can be written.
        OnReading,
    }
    /// The initial access counts of the two halves when an engine splits a route for its load.
    HalfLoads {
        /// Both halves of a split route start with an access count of 0 (spec 8).
        Zero,
        /// Both halves of a split route inherit its access count.
        Kept,
    }
    /// How an engine handles a snapshot with overlapping routes.
    Overlapping {
        /// An engine rejects a snapshot with overlapping routes (spec 8).
        Refused,
        Installed,
    }
    /// Whether installing a snapshot checks the engine's version again.
    Recheck {
        /// Installing a prepared snapshot checks the engine's version again (spec 8).
        Taken,
        /// Installing a prepared snapshot assumes that the engine's version has not changed.
        Skipped,
    }
}

impl Strategies {
    /// The behaviour that the spec requires.
    pub const CORRECT: Self = Self {
        truncation: Truncation::InvalidRecord,
        timestamp: Timestamp::WithWrite,
        late_bootstrap: LateBootstrap::Adopts,
        neighbours: Neighbours::Checked,
        retired: Retired::Refused,
        batch: Batch::Whole,
        scan_end: ScanEnd::Excluded,
        halves: Halves::Inherit,
        stale_after_split: StaleAfterSplit::Ignored,
        equal_starts: EqualStarts::Stable,
        clean_up: CleanUp::Bounded,
        conflict_check: ConflictCheck::WithWrite,
        watermark: Watermark::WithWrite,
        stale: Stale::Refused,
        counter: Counter::Raised,
        split_delta: SplitDelta::Written,
        delta_base: DeltaBase::Checked,
        children: Children::Inherit,
        sync_read: SyncRead::OneTimestamp,
        log_read: LogRead::All,
        ring: Ring::Installed,
        guard: Guard::Both,
        second_look: SecondLook::Taken,
        open_end: OpenEnd::Unbounded,
        surplus: Surplus::Refused,
        validation: Validation::Both,
        half_loads: HalfLoads::Zero,
        overlapping: Overlapping::Refused,
        recheck: Recheck::Taken,
        compaction: Compaction::Shadowed,
        conflicts: Conflicts::Any,
        read_guard: ReadGuard::Refuses,
        expiry: Expiry::Hides,
        last_commit: LastCommit::Raised,
        rollback: Rollback::Whole,
    };

    /// Upstream's behaviour, with every known defect except C3 and C4, which upstream has fixed.
    pub const UPSTREAM: Self = Self {
        truncation: Truncation::EndOfInput,
        timestamp: Timestamp::BeforeWrite,
        late_bootstrap: LateBootstrap::Fails,
        neighbours: Neighbours::Unchecked,
        retired: Retired::Accepted,
        batch: Batch::Half,
        scan_end: ScanEnd::Included,
        halves: Halves::Active,
        stale_after_split: StaleAfterSplit::Reported,
        equal_starts: EqualStarts::Reversed,
        clean_up: CleanUp::Unbounded,
        ..Self::CORRECT
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
