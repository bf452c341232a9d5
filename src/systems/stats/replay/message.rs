//! Inputs and outputs of the reference core.

use concord_merkle as merkle;
use serde::Serialize;

use crate::disk::Change;
use crate::message::{Failure, Op, Query, Returns, Stat};
use crate::space::Space;

/// The id of a call in progress. The caller chooses it, unique within an incarnation.
pub type CallId = u32;

/// An input to a node.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Input<S: Space> {
    /// Begins a user's action. This step commits the local transaction, but does not write to the replicated store.
    Call {
        call: CallId,
        /// The user's action.
        op: Op<S::Id>,
        /// Whether store queries of this call fail.
        read_fails: bool,
    },
    /// Sends a committed call's pending counter write to the replicated store. Ignored if the call has none.
    Flush { call: CallId },
    /// Writes an arbitrary value to this node's entry of a counter in the replicated store (STA-4).
    Put {
        call: CallId,
        tweet: S::Id,
        stat: Stat,
        value: u64,
    },
    Query {
        call: CallId,
        query: Query<S::Id>,
        /// Whether store queries of this call fail.
        read_fails: bool,
    },
    /// The network finished announcing the block that a call wrote to the replicated store.
    Published {
        call: CallId,
        /// Whether the network accepted the announcement, which does not imply delivery.
        ok: bool,
    },
    /// An input to the replicated store. Ignored by a node without one.
    Store(merkle::Input<S>),
}

/// An effect that a node requests. Effects must be performed in order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Output<S: Space> {
    /// Make this transaction durable, atomically, before anything after the next
    /// [`merkle::Output::Sync`] happens (STA-8).
    Commit(Vec<Change<S::Id>>),
    /// An output of the replicated store.
    Store(merkle::Output<S>),
    /// A call's local change is durable. Its write to the replicated store waits for [`Input::Flush`].
    Committed {
        call: CallId,
        /// The result for a caller that does not wait for the write to the replicated store.
        result: Result<Returns<S::Id>, Failure>,
    },
    /// Announce this block and answer with [`Input::Published`].
    Publish {
        /// The call that waits for the announcement.
        call: CallId,
        block: S::Address,
    },
    /// A call returns.
    Returned {
        call: CallId,
        result: Result<Returns<S::Id>, Failure>,
    },
}

impl<S: Space> Output<S> {
    /// Returns the input with which a driver answers this output immediately, or `None` if it needs no such answer.
    /// `published` says whether the network accepts announcements.
    pub fn answer(self, published: bool) -> Option<Input<S>> {
        match self {
            Self::Committed { call, .. } => Some(Input::Flush { call }),
            Self::Publish { call, .. } => Some(Input::Published {
                call,
                ok: published,
            }),
            Self::Commit(_) | Self::Store(_) | Self::Returned { .. } => None,
        }
    }
}

impl<S: Space> From<merkle::Output<S>> for Output<S> {
    fn from(output: merkle::Output<S>) -> Self {
        Self::Store(output)
    }
}
