//! Inputs and outputs of the counter.

use serde::{Deserialize, Serialize};
use thiserror::Error;

use crate::merkle;

use super::space::Space;

/// The id of a call in progress. The caller chooses it, unique within an incarnation.
pub type CallId = u32;

/// The maximum amount of one increment or decrement on a node. It keeps a few mistaken requests from wrapping a sum
/// (CTR-7).
pub const MAX_AMOUNT: u64 = 1 << 40;

/// The direction of a bump (an increment or a decrement), which selects one of a counter's two sums.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Direction {
    /// An increment; key segment `incr`.
    Incr,
    /// A decrement; key segment `decr`.
    Decr,
}

impl Direction {
    /// Returns the direction's segment in a full key (CTR-3).
    pub const fn segment(self) -> &'static str {
        match self {
            Self::Incr => "incr",
            Self::Decr => "decr",
        }
    }
}

/// An input to a counter replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Input<S: Space> {
    /// A caller increments or decrements (CTR-8). With grouped commits it is counted in memory, and
    /// [`super::Acknowledged`] determines when the call returns.
    Bump {
        call: CallId,
        /// Whether to increment or decrement.
        direction: Direction,
        key: S::DataKey,
        /// Whether reading this generation's total back would fail. Used only by [`super::TotalSource::ReadBack`].
        unreadable: bool,
    },
    /// A driver that counts externally reports this generation's total. Ignored after closing, or if it is not ahead of
    /// the known total, since reports may arrive late. For grouped commits only.
    Count {
        /// The sum that the total belongs to.
        direction: Direction,
        key: S::DataKey,
        /// This generation's total, modulo 2^64 (CTR-7). It is ahead if it exceeds the known total by at most 2^63 - 1.
        total: u64,
    },
    /// Make all counts so far durable. The call returns once they are, whichever flush wrote them. Flushes that wait
    /// for the mutex together are coalesced.
    Flush { call: CallId },
    /// A caller writes any value under any full key: a foreign writer (C-12).
    RawPut {
        call: CallId,
        /// Full key.
        key: S::Key,
        value: S::Value,
    },
    /// A caller reads (CTR-9).
    Read { call: CallId, key: S::DataKey },
    /// A read's query has run.
    Queried {
        call: CallId,
        /// How its result stream ended.
        end: QueryEnd,
    },
    /// The publication of a write ended (CTR-17 step 6).
    Published {
        call: CallId,
        /// Whether the network accepted the announcement, which does not imply delivery.
        ok: bool,
    },
    /// An input to the replicated store.
    Store(merkle::Input<S>),
    /// A graceful shutdown (CTR-15). A flush in progress continues. Counts that it does not cover are never written,
    /// and their calls fail; flush first to keep them.
    Close,
}

/// How the result stream of a query ended.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum QueryEnd {
    /// The stream ended after the last entry.
    Complete,
    /// The stream ended after this many entries, because the store was closed.
    Cut(usize),
    /// The stream ended with an error.
    Failed,
}

/// An effect that a counter replica requests. Effects must be performed in order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Output<S: Space> {
    /// An output of the replicated store.
    Store(merkle::Output<S>),
    /// Announce this block and answer with [`Input::Published`].
    Publish {
        /// The waiting call; for a flush, the call that requested it.
        call: CallId,
        /// The block to announce; for a flush, the last one, which descends from the others.
        block: S::Address,
    },
    /// Run a query now and answer with [`Input::Queried`].
    Query {
        /// The read call that waits for the query.
        call: CallId,
    },
    /// A call returns.
    Returned {
        call: CallId,
        /// The counter's value for a read, or `None` for a write.
        result: Result<Option<u64>, Failure>,
    },
}

impl<S: Space> Output<S> {
    /// Returns the input that answers this output, assuming that queries complete and that `published` says whether the
    /// network accepts announcements. Returns `None` for other outputs.
    pub fn answer(self, published: bool) -> Option<Input<S>> {
        match self {
            Self::Publish { call, .. } => Some(Input::Published {
                call,
                ok: published,
            }),
            Self::Query { call } => Some(Input::Queried {
                call,
                end: QueryEnd::Complete,
            }),
            Self::Store(_) | Self::Returned { .. } => None,
        }
    }
}

impl<S: Space> From<merkle::Output<S>> for Output<S> {
    fn from(output: merkle::Output<S>) -> Self {
        Self::Store(output)
    }
}

/// The reason why a call failed, which also says whether it changed anything.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize, Error)]
#[serde(rename_all = "snake_case")]
pub enum Failure {
    /// The block could not be stored (CTR-17 step 2).
    #[error("the block could not be stored; nothing was applied, the call may be repeated")]
    WriteFailed,
    /// The block could not be announced (CTR-17 step 6).
    #[error("applied here but not announced; peers learn of it by re-announcement, do not repeat")]
    PublishFailed,
    /// A block of the flush that this call waited for could not be stored (CTR-17 step 2).
    #[error(
        "counted but not stored: a block of the flush could not be stored; the count is kept and the next flush writes it, do not repeat"
    )]
    FlushFailed,
    /// The query of a read failed.
    #[error("the store could not be queried; nothing was changed")]
    QueryFailed,
    /// The store was closed before the call was done.
    #[error("the store is closed; nothing was applied")]
    Closed,
    /// The key has no entries ([`super::EmptyRead::Error`] only).
    #[error("the key has no entries; nothing was changed")]
    NotFound,
}
