//! Where the store as it was built upstream and its remedies differ.

use serde::Serialize;

use crate::choices::choices;

/// The choices of one replica. [`Strategies::UPSTREAM`] is upstream, [`Strategies::CORRECT`] what
/// users should run.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Strategies {
    /// C-2.
    pub local_write: LocalWrite,
    /// C-4.
    pub walk_root: WalkRoot,
    /// C-5.
    pub interruption: Interruption,
    /// C-14.
    pub first_fetch: FirstFetch,
    /// C-15.
    pub unreadable: Unreadable,
    /// Which of two writes to one key wins.
    pub merge: Merge,
    /// How high a local write stands.
    pub height: Height,
}

choices! {
    /// How steps 3 to 5 of a local write reach the disk.
    LocalWrite {
        /// One after the other: a crash between them orphans the block (C-2).
        Stepwise,
        /// As one atomic write.
        Atomic,
        /// Likewise, but the heads on which it stands stay heads. A defect of our own.
        BesideHeads,
    }
    /// When the root of a walk becomes a head.
    WalkRoot {
        /// Once a path down from it meets something known: never, if an ancestor is missing (C-4).
        OnContact,
        /// Before the walk, so that repair finds what is missing below it.
        First,
        /// Likewise, but the heads that the walk meets stay heads. A defect of our own.
        BesideHeads,
    }
    /// What a crash in the middle of an exchange leaves behind.
    Interruption {
        /// Nothing: dirty is set only at the end of a walk (C-5).
        Unmarked,
        /// The dirty flag, set before the first write of the exchange and cleared at its end.
        MarkedDirty,
    }
    /// Whether a replica without heads gives up fetching an announced block.
    FirstFetch {
        /// It waits without limit, and everything behind it waits as well (C-14).
        Endless,
        /// As any other fetch.
        Limited,
    }
    /// What becomes of a parent that arrives unreadable.
    Unreadable {
        /// It stays reserved until restart and is never asked for again (C-15).
        Reserved,
        /// It counts as missing.
        Missing,
    }
    /// How two writes to one key are merged.
    Merge {
        /// The higher block wins, at equal height the greater value (CTR-16).
        HighestWins,
        /// The block that arrives last wins. A defect of our own: not a function of the set of blocks.
        LatestWins,
    }
    /// The height of a local write.
    Height {
        /// One above the highest head (CTR-17 step 1).
        AboveHighest,
        /// One above the lowest head. A defect of our own: an older write may then win over a newer one.
        AboveLowest,
    }
}

impl Strategies {
    /// With every remedy.
    pub const CORRECT: Self = Self {
        local_write: LocalWrite::Atomic,
        walk_root: WalkRoot::First,
        interruption: Interruption::MarkedDirty,
        first_fetch: FirstFetch::Limited,
        unreadable: Unreadable::Missing,
        merge: Merge::HighestWins,
        height: Height::AboveHighest,
    };

    /// As upstream.
    pub const UPSTREAM: Self = Self {
        local_write: LocalWrite::Stepwise,
        walk_root: WalkRoot::OnContact,
        interruption: Interruption::Unmarked,
        first_fetch: FirstFetch::Endless,
        unreadable: Unreadable::Reserved,
        merge: Merge::HighestWins,
        height: Height::AboveHighest,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
