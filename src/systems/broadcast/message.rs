//! The inputs and outputs of the broadcaster, and the results of its calls.

use std::num::NonZeroU64;

use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The topic for both publishing and subscribing (BRC-1).
pub const TOPIC: &str = "/warpnet/stats/1.0.0";

/// Upstream's queue capacity (BRC-2).
pub const CAPACITY: NonZeroU64 = NonZeroU64::new(100).expect("a hundred is not zero");

/// The id of a call in progress, chosen by the caller.
pub type CallId = u32;

/// An input to a broadcaster. A call begins with one input, and then takes one atomic step per [`Input::Advance`] (spec
/// section 3).
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Input<M> {
    /// A message arrived (BRC-5).
    Receive { call: CallId, message: M },
    /// A consumer wants a message (BRC-6).
    Next { call: CallId },
    /// A caller publishes a message (BRC-4).
    Broadcast { call: CallId, message: M },
    /// The parent is cancelled (step X of the spec). Idempotent.
    Cancel,
    /// The caller's signal of a Next is set.
    Signal { call: CallId, reason: Reason },
    /// The publication of a Broadcast ended.
    Published {
        call: CallId,
        /// Whether the publisher accepted the message.
        ok: bool,
    },
    /// The caller abandons a waiting call, like dropping a future. Ignored once the call has changed any state.
    Withdraw {
        /// The Receive or Next.
        call: CallId,
    },
    /// A call takes its next atomic step.
    Advance {
        call: CallId,
        /// The case to take. Required if more than one is possible.
        choice: Option<Choice>,
    },
}

/// An effect that a broadcaster requests, or an event that it reports.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Output<M> {
    /// Publish this message on [`TOPIC`] and answer with [`Input::Published`].
    Publish {
        /// The Broadcast call that waits for the publication.
        call: CallId,
        message: M,
    },
    /// A Receive found the queue full: it is between R3 and R4.
    Full(CallId),
    /// A Receive removed this oldest message, if there was one (R4).
    Removed(CallId, Option<M>),
    /// A Receive returned.
    Received(CallId, Receipt),
    /// A Next returned.
    Taken(CallId, Result<Taken<M>, Stop>),
    /// A Broadcast returned; the flag says whether it was published.
    Broadcast(CallId, bool),
    /// A Next found no case and waits to be woken.
    Parked(CallId),
    /// The call is blocked; nothing was changed.
    Blocked(CallId),
    /// No case was chosen although several are possible, or an impossible one was chosen; nothing was changed.
    Undecided(CallId),
    /// The process aborted. Every later input is ignored.
    Aborted(Abort),
}

/// A case that a Receive (BRC-5 step 2) or a Next (BRC-6) can select.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Choice {
    /// Receive: the queue has room.
    Queue,
    /// Receive: the parent is cancelled.
    Reject,
    /// Next: a message is pending, or the queue is closed.
    Data,
    /// Next: the caller's signal is set.
    Caller,
    /// Next: the parent is cancelled.
    Parent,
}

/// The outcome of receiving a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub enum Receipt {
    /// The message was queued.
    Queued,
    /// The message was queued, and the oldest one was dropped to make room.
    DroppedOldest,
    /// The message was discarded, because the broadcaster is cancelled or closed.
    Rejected,
    /// The message was discarded, because the queue is full ([`super::Overflow::Newest`] only).
    DroppedNewest,
}

impl Receipt {
    /// Returns whether the message was queued.
    pub const fn is_pending(self) -> bool {
        matches!(self, Self::Queued | Self::DroppedOldest)
    }
}

/// The result of a successful Next.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub struct Taken<M> {
    /// The message. Absent only with [`super::Drained::NoMessage`], on a closed queue without
    /// messages.
    pub message: Option<M>,
    /// The number of messages dropped since the previous one was taken; 0 with [`super::Losses::Silent`].
    pub missed: u64,
}

/// Why a Next returned no message. Nothing was taken.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Error)]
pub enum Stop {
    /// The caller's signal was set.
    #[error("the caller gave up: {0}; no message was taken")]
    Caller(Reason),
    /// The parent is cancelled ([`super::Shutdown::Cancelled`] only).
    #[error("the broadcaster was cancelled; no message was taken")]
    Cancelled,
    /// The parent is cancelled, and no more messages will come.
    #[error("the broadcaster has ended; no message was taken")]
    Ended,
}

/// Why a caller gave up.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, Error,
)]
#[serde(rename_all = "snake_case")]
pub enum Reason {
    /// The call was cancelled.
    #[error("cancelled")]
    Cancelled,
    /// The call's deadline has passed.
    #[error("deadline exceeded")]
    Expired,
}

/// A misuse of the queue on which upstream's runtime aborts the process (BRC-S1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Error)]
pub enum Abort {
    /// A message was appended to a closed queue.
    #[error("append to a closed queue")]
    AppendToClosed,
    /// The queue was closed twice.
    #[error("close of a closed queue")]
    ClosedTwice,
}

/// The number of messages so far, by outcome (BRC-8).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub struct Counts {
    /// Messages passed to a Receive.
    pub received: u64,
    /// Messages returned by a Next.
    pub returned: u64,
    /// Messages removed because the queue was full.
    pub dropped: u64,
    /// Messages discarded because the broadcaster was cancelled or closed.
    pub rejected: u64,
}
