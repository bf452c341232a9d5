//! The choices in which the correct store differs from upstream.

use concord_base::{choices, strategies};

strategies! {
    /// A store's choice between correct and defective behavior, for each defect.
    /// [`Strategies::UPSTREAM`] reproduces upstream.
    pub struct Strategies {
        /// Whether a local write reaches the disk atomically (upstream defect C-2).
        pub local_write: LocalWrite,
        /// When an announced block becomes a head, relative to the traversal of its ancestors (upstream defect C-4).
        pub walk_root: WalkRoot,
        /// Whether a crash while merging announced blocks leaves the dirty flag set (upstream defect C-5).
        pub interruption: Interruption,
        /// Whether the first fetch of an empty replica can time out (upstream defect C-14).
        pub first_fetch: FirstFetch,
        /// The handling of a fetched parent block that cannot be decoded (upstream defect C-15).
        pub unreadable: Unreadable,
    }
}

choices! {
    /// How a local write reaches the disk (CTR-17 steps 3 to 5).
    LocalWrite {
        /// A local write updates entry, processed mark and heads separately, so a crash in between orphans its block
        /// (upstream defect C-2).
        Stepwise,
        /// A local write updates entry, processed mark and heads in one atomic write.
        Atomic,
    }
    /// When an announced block becomes a head, relative to the traversal of its ancestors.
    WalkRoot {
        /// An announced block becomes a head when the traversal of its ancestors reaches a known block. That never
        /// happens if an ancestor is missing (upstream defect C-4).
        OnContact,
        /// An announced block becomes a head before its ancestors are traversed, so that a repair finds missing ones.
        First,
    }
    /// Whether a crash while merging announced blocks leaves the dirty flag set, which triggers a repair.
    Interruption {
        /// The dirty flag is set only at the end of a DAG traversal, so a crash during it triggers no repair (upstream
        /// defect C-5).
        Unmarked,
        /// The dirty flag is set before the first write of an announcement or repair, and cleared at its end.
        MarkedDirty,
    }
    /// Whether a replica without heads gives up fetching an announced block.
    FirstFetch {
        /// A replica without heads waits forever for an announced block, which blocks all later work (upstream defect
        /// C-14).
        Endless,
        /// A replica without heads times out when fetching an announced block, as in any other fetch.
        Limited,
    }
    /// The handling of a fetched parent block that cannot be decoded.
    Unreadable {
        /// An undecodable block stays marked as requested, so it is not fetched again until a restart (upstream defect
        /// C-15).
        Reserved,
        /// An undecodable block counts as missing, so a repair fetches it again.
        Missing,
    }
}

impl Strategies {
    /// The correct behavior, without any defect.
    pub const CORRECT: Self = Self {
        local_write: LocalWrite::Atomic,
        walk_root: WalkRoot::First,
        interruption: Interruption::MarkedDirty,
        first_fetch: FirstFetch::Limited,
        unreadable: Unreadable::Missing,
    };

    /// Upstream's behavior, with its known defects.
    pub const UPSTREAM: Self = Self {
        local_write: LocalWrite::Stepwise,
        walk_root: WalkRoot::OnContact,
        interruption: Interruption::Unmarked,
        first_fetch: FirstFetch::Endless,
        unreadable: Unreadable::Reserved,
    };
}

impl Default for Strategies {
    fn default() -> Self {
        Self::CORRECT
    }
}
