//! The choices in which the correct code and its variants differ: one for each of upstream's known defects (spec 14),
//! and one for each seeded bug.

use serde::Serialize;

use crate::choices::choices;

/// The settings of a catalog, its nodes and its store. Use [`Settings::strict`] in production.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Settings {
    /// The feature level of the spec.
    pub level: Level,
    /// The validation of saved tables.
    pub admission: Admission,
    /// The enabled defects, if any.
    pub strategies: Strategies,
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

/// The choice between correct and defective behaviour, for each defect. [`Strategies::CORRECT`] follows the spec.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// The error for a truncated route record (D1).
    pub truncation: Truncation,
    /// When a save chooses its commit timestamp (D2).
    pub timestamp: Timestamp,
    /// How a bootstrap handles losing the race to seed the catalog (D3).
    pub late_bootstrap: LateBootstrap,
    /// Whether a save rejects overlapping routes (D4).
    pub neighbours: Neighbours,
    /// Whether a save rejects retired route ids (D5).
    pub retired: Retired,
    /// Whether a batch with an unknown mutation is written in part (D6).
    pub batch: Batch,
    /// Whether a forward scan includes its end key (D7).
    pub scan_end: ScanEnd,
    /// The state of the halves of a hotspot split (D8).
    pub halves: Halves,
    /// Whether a split fails if the engine is already ahead of it (D9).
    pub stale_after_split: StaleAfterSplit,
    /// The order of routes with the same start (D10).
    pub equal_starts: EqualStarts,
    /// The number of deltas that one save deletes (D11).
    pub clean_up: CleanUp,
    /// When a save checks for conflicts (C3).
    pub conflict_check: ConflictCheck,
    /// When the last commit timestamp is raised (C4).
    pub watermark: Watermark,
    /// Whether an engine rejects older snapshots (seeded bug).
    pub stale: Stale,
    /// The next route id that a save writes (seeded bug).
    pub counter: Counter,
    /// Whether splits write complete deltas (seeded bug).
    pub split_delta: SplitDelta,
    /// Whether a delta must follow the engine's version (seeded bug).
    pub delta_base: DeltaBase,
    /// The state of the children of a split (seeded bug).
    pub children: Children,
    /// The timestamp at which a sync reads the routes (seeded bug).
    pub sync_read: SyncRead,
    /// The deltas that a reader of the log gets (seeded bug).
    pub log_read: LogRead,
    /// The table that the history ring records (seeded bug).
    pub ring: Ring,
    /// The versions that the commit guard checks (seeded bug).
    pub guard: Guard,
    /// Whether phase 2 of an access checks the load again (seeded bug).
    pub second_look: SecondLook,
    /// The decoding of a route record without an end (seeded bug).
    pub open_end: OpenEnd,
    /// Whether bytes after a route record are rejected (seeded bug).
    pub surplus: Surplus,
    /// Whether routes and deltas are validated before they are written (seeded bug).
    pub validation: Validation,
    /// The loads of the halves of a hotspot split (seeded bug).
    pub half_loads: HalfLoads,
    /// Whether an engine rejects snapshots with overlapping routes (seeded bug).
    pub overlapping: Overlapping,
    /// Whether installing a snapshot checks the version again (seeded bug).
    pub recheck: Recheck,
    /// The versions that compaction drops (seeded bug).
    pub compaction: Compaction,
    /// The versions that conflict with a batch (seeded bug).
    pub conflicts: Conflicts,
    /// Whether reads below the retained versions are rejected (seeded bug).
    pub read_guard: ReadGuard,
    /// Whether an expired version hides older ones (seeded bug).
    pub expiry: Expiry,
    /// The last commit timestamp after a put or a deletion (seeded bug).
    pub last_commit: LastCommit,
    /// The state that a rollback restores (seeded bug).
    pub rollback: Rollback,
}

choices! {
    /// The feature level of the spec.
    Level {
        /// The base catalog (spec sections 2 to 12).
        One,
        /// Adds deltas, the history and the commit guard (spec section 13).
        Two,
    }
    /// The validation of saved tables (spec 6).
    Admission {
        /// Saves reject overlapping routes and retired ids.
        Strict,
        /// Saves accept every table that upstream accepts.
        Permissive,
    }
    /// The error for a route record that ends within a field.
    Truncation {
        /// The record is reported as invalid (spec 3.2).
        InvalidRecord,
        /// The error is "end of input" (D1).
        EndOfInput,
    }
    /// When a save chooses its commit timestamp.
    Timestamp {
        /// Atomically with the write (spec 6.2 step 13).
        WithWrite,
        /// In a separate step before the write (D2).
        BeforeWrite,
    }
    /// How a bootstrap handles losing the race to seed the catalog.
    LateBootstrap {
        /// The bootstrap adopts the other node's table (spec 9).
        Adopts,
        /// The bootstrap fails (D3).
        Fails,
    }
    /// Whether a save rejects overlapping routes under strict admission.
    Neighbours {
        /// Overlapping routes are rejected (spec 6.2 step 2).
        Checked,
        /// Overlapping routes are saved (D4).
        Unchecked,
    }
    /// Whether a save rejects new routes with retired ids under strict admission.
    Retired {
        /// Retired ids are rejected (spec 6.2 step 10).
        Refused,
        /// Retired ids are saved (D5).
        Accepted,
    }
    /// How a store handles a batch with a mutation of unknown kind.
    Batch {
        /// No mutation of the batch is written (spec 5.3).
        Whole,
        /// The mutations before the unknown one are written (D6).
        Half,
    }
    /// Whether a forward scan includes its end key.
    ScanEnd {
        /// The end key is excluded (spec 5.2).
        Excluded,
        /// The end key is included (D7).
        Included,
    }
    /// State of the halves of a hotspot split.
    Halves {
        /// The halves inherit the route's state (spec 8).
        Inherit,
        /// The halves are always active (D8).
        Active,
    }
    /// How a split handles an engine that is already ahead of it.
    StaleAfterSplit {
        /// The split succeeds (spec 7).
        Ignored,
        /// The split is reported as failed (D9).
        Reported,
    }
    /// The order of routes with the same start.
    EqualStarts {
        /// The order of registration (spec 8).
        Stable,
        /// The reverse order of registration, which upstream can produce (D10).
        Reversed,
    }
    /// The number of old deltas that one save deletes.
    CleanUp {
        /// At most a fixed number (spec 13.3).
        Bounded,
        /// One for each version that leaves the window (D11).
        Unbounded,
    }
    /// When a save looks for conflicts.
    ConflictCheck {
        /// Atomically with the write (spec 11).
        WithWrite,
        /// In a separate step before the write (C3).
        BeforeWrite,
    }
    /// When the last commit timestamp is raised.
    Watermark {
        /// Atomically with the write (spec 5.1).
        WithWrite,
        /// In a separate step before the write, and not durably (C4).
        BeforeWrite,
    }
    /// How an engine handles a snapshot older than its table.
    Stale {
        /// The older snapshot is rejected (spec 8).
        Refused,
        Installed,
    }
    /// The next id that a save writes.
    Counter {
        /// The next id never decreases (spec 6.2).
        Raised,
        /// The next id is the saved table's largest id plus one.
        Recomputed,
    }
    /// Whether a split writes its delta.
    SplitDelta {
        /// The complete delta is written (spec 13.8).
        Written,
        Omitted,
        /// Written without the deletion of the parent.
        WithoutParent,
    }
    /// State of the children of a split.
    Children {
        /// The children inherit the parent's state (spec 7).
        Inherit,
        Active,
    }
    /// The deltas that a reader of the log gets.
    LogRead {
        /// All deltas after the cursor, up to the limit (spec 13.4).
        All,
        /// Only the newest delta.
        Newest,
    }
    /// The timestamp at which a sync reads the routes.
    SyncRead {
        /// The timestamp at which it read the version (spec 10).
        OneTimestamp,
        /// The newest timestamp.
        Newest,
    }
    /// How an engine handles a delta that does not follow its version.
    DeltaBase {
        /// The delta is rejected (spec 13.5).
        Checked,
        Unchecked,
    }
    /// The table that the history ring records for a version.
    Ring {
        /// The table that was installed (spec 13.6).
        Installed,
        /// The table that was replaced.
        Replaced,
    }
    /// The versions that the commit guard checks.
    Guard {
        /// The observed and the current version (spec 13.7).
        Both,
        /// Only the observed version.
        Observed,
        /// Only the current version.
        Current,
    }
    /// Versions that compaction drops.
    Compaction {
        /// The versions older than the newest one at or below the bound (spec 5.3).
        Shadowed,
        /// All versions at or below the bound.
        Older,
    }
    /// Versions that conflict with a batch.
    Conflicts {
        /// A key's newest version, even a tombstone (spec 5.3).
        Any,
        /// A key's newest version that is not a tombstone.
        Values,
    }
    /// How a store handles reads below the retained versions.
    ReadGuard {
        /// The read is rejected (spec 5.2).
        Refuses,
        /// The read is answered from the remaining versions.
        Answers,
    }
    /// The effect of an expired version on older ones.
    Expiry {
        /// An expired version hides older ones (spec 5.2).
        Hides,
        /// The newest unexpired version is visible.
        Uncovers,
    }
    /// The last commit timestamp after a put or deletion.
    LastCommit {
        /// The maximum of its old value and the write's timestamp (spec 5.3).
        Raised,
        /// The write's timestamp, even if it is lower.
        Replaced,
    }
    /// The state that a rollback restores.
    Rollback {
        /// The versions and both global timestamps (spec 5.3).
        Whole,
        Versions,
    }
    /// Whether phase 2 of an access checks the load again.
    SecondLook {
        /// The route is split only if it is still hot (spec 8).
        Taken,
        /// The route is split regardless of its load.
        Skipped,
    }
    /// The end that a route record without one decodes to.
    OpenEnd {
        /// No end: the route is unbounded (spec 3.2).
        Unbounded,
        /// An empty end, which is below every key.
        Empty,
    }
    /// How decoding handles bytes after a route record.
    Surplus {
        /// The record is invalid (spec 3.2).
        Refused,
        /// Extra bytes are ignored, which only later codec versions allow (spec 13.1).
        Ignored,
    }
    /// When routes and deltas are validated.
    Validation {
        /// Before they are written and after they were read (spec 3.2, 13.2).
        Both,
        /// Only after they are read.
        OnReading,
    }
    /// Loads of the halves of a hotspot split.
    HalfLoads {
        /// Both halves start at 0 (spec 8).
        Zero,
        /// Both halves keep the route's load.
        Kept,
    }
    /// How an engine handles a snapshot with overlapping routes.
    Overlapping {
        /// The snapshot is rejected (spec 8).
        Refused,
        Installed,
    }
    /// Whether installing a snapshot checks the engine's version again.
    Recheck {
        /// The version is checked again (spec 8).
        Taken,
        /// The version is assumed to be unchanged.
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

    /// Upstream's behaviour, with every known defect.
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
