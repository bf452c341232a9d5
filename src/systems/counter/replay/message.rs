//! Inputs and outputs of the counter.

use concord_merkle as merkle;
use serde::{Deserialize, Serialize};
use thiserror::Error;

use super::Space;
use crate::Direction;

/// The id of a call in progress. The caller chooses it, unique until the replica restarts.
pub type CallId = u32;

/// An input to a counter replica.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Input<S: Space> {
    /// A caller increments or decrements a counter by one (CTR-8).
    Bump {
        call: CallId,
        /// Whether to increment or decrement.
        direction: Direction,
        key: S::DataKey,
    },
    /// A caller writes an arbitrary value under an arbitrary store key, as a foreign writer could (C-12).
    RawPut {
        call: CallId,
        /// The complete store key to write.
        key: S::Key,
        value: S::Value,
    },
    /// A caller reads the value of a counter (CTR-9).
    Read { call: CallId, key: S::DataKey },
    /// The store query that `Output::Query` requested for a read has finished.
    Queried {
        call: CallId,
        /// Whether the query completed, was cut short or failed.
        end: QueryEnd,
    },
    /// The announcement that `Output::Publish` requested has finished (CTR-17 step 6).
    Published {
        call: CallId,
        /// Whether the network accepted the announcement, which does not imply delivery.
        ok: bool,
    },
    /// An input that is forwarded to the underlying Merkle-CRDT store.
    Store(merkle::Input<S>),
    /// The replica shuts down gracefully (CTR-15).
    Close,
}

/// How the result stream of a query ended.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum QueryEnd {
    /// The query returned all entries.
    Complete,
    /// The query returned only this many entries, because the store was closed.
    Cut(usize),
    /// The query failed with an error.
    Failed,
}

/// An effect that a counter replica requests. Effects must be performed in order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Output<S: Space> {
    /// An effect that the underlying Merkle-CRDT store requests.
    Store(merkle::Output<S>),
    /// A request to announce a block to the peers, and to answer with [`Input::Published`].
    Publish {
        /// The call that waits for the announcement.
        call: CallId,
        /// The block to announce.
        block: S::Address,
    },
    /// A request to run a read's store query now, and to answer with [`Input::Queried`].
    Query {
        /// The read call that waits for the query.
        call: CallId,
    },
    /// A call has ended, with this result for its caller.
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
    /// The query of a read failed.
    #[error("the store could not be queried; nothing was changed")]
    QueryFailed,
    /// The store was closed before the call was done.
    #[error("the store is closed; nothing was applied")]
    Closed,
}
