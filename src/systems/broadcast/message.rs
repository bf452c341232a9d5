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
    /// Begins a call that queues an incoming message (BRC-5).
    Receive { call: CallId, message: M },
    /// Begins a call that takes the next message for a consumer (BRC-6).
    Next { call: CallId },
    /// Begins a call that publishes a message (BRC-4).
    Broadcast { call: CallId, message: M },
    /// Cancels the broadcaster's parent context (step X of the spec). Idempotent.
    Cancel,
    /// The caller of a Next call gives up, because it was cancelled or its deadline passed.
    Signal { call: CallId, reason: Reason },
    /// The transport finished publishing the message of a Broadcast call.
    Published {
        call: CallId,
        /// Whether the publisher accepted the message.
        ok: bool,
    },
    /// The caller abandons a waiting call, like dropping a future. Ignored once the call has changed any state.
    Withdraw {
        /// The Receive or Next call to abandon.
        call: CallId,
    },
    /// A call takes its next atomic step.
    Advance {
        call: CallId,
        /// The `select` case that the step takes. Required if more than one is ready.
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
    /// A Receive call found the queue full (R3), and has not yet removed the oldest message (R4).
    Full(CallId),
    /// A Receive call removed the oldest message to make room (R4). `None` if the queue was empty by then.
    Removed(CallId, Option<M>),
    /// A Receive call returned, having queued or discarded its message.
    Received(CallId, Receipt),
    /// A Next call returned a message, or the reason why it took none.
    Taken(CallId, Result<Taken<M>, Stop>),
    /// A Broadcast call returned. The flag says whether its message was published.
    Broadcast(CallId, bool),
    /// A Next call found nothing to do, and waits to be woken.
    Parked(CallId),
    /// The call is blocked; nothing was changed.
    Blocked(CallId),
    /// A step named no `select` case although several are ready, or named one that is not ready. Nothing was changed.
    Undecided(CallId),
    /// The process aborted. Every later input is ignored.
    Aborted(Abort),
}

/// A `select` case that a Receive call (BRC-5 step 2) or a Next call (BRC-6) can take.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Choice {
    /// A Receive call queues its message. Ready if the queue has room.
    Queue,
    /// A Receive call rejects its message. Ready if the parent context is cancelled.
    Reject,
    /// A Next call takes from the queue. Ready if a message is pending, or the queue is closed.
    Data,
    /// A Next call returns because its caller gave up. Ready if the caller's signal is set.
    Caller,
    /// A Next call closes the queue and returns. Ready if the parent context is cancelled.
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
    /// The message was discarded, because the queue is full (`Overflow::Newest` only).
    DroppedNewest,
}

impl Receipt {
    /// Returns whether the message was queued.
    pub const fn is_pending(self) -> bool {
        matches!(self, Self::Queued | Self::DroppedOldest)
    }
}

/// A message from an [`Inbox`](crate::Inbox), and the number of messages that were dropped before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Dequeued<M> {
    /// The oldest message of the queue.
    pub message: M,
    /// The number of messages dropped since any consumer took the previous one.
    pub missed: u64,
}

/// Like [`Dequeued`], for a channel that may have a seeded bug.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
pub struct Taken<M> {
    /// The message. Absent only with `Drained::NoMessage`, on a closed queue without
    /// messages.
    pub message: Option<M>,
    /// The number of messages dropped since the previous one was taken; 0 with `Losses::Silent`.
    pub missed: u64,
}

impl<M> Taken<M> {
    /// Returns the message itself, and the number missed.
    ///
    /// # Errors
    /// [`Stop::Ended`] if there is no message, which happens only with a seeded bug.
    pub fn dequeued(self) -> Result<Dequeued<M>, Stop> {
        Ok(Dequeued {
            message: self.message.ok_or(Stop::Ended)?,
            missed: self.missed,
        })
    }
}

/// Why a consumer's Next call returned without taking a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Error)]
pub enum Stop {
    /// The caller gave up, because it was cancelled or its deadline passed.
    #[error("the caller gave up: {0}; no message was taken")]
    Caller(Reason),
    /// The broadcaster's parent context is cancelled (`Shutdown::Cancelled` only).
    #[error("the broadcaster was cancelled; no message was taken")]
    Cancelled,
    /// The broadcaster's parent context is cancelled, and no more messages will come.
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
    /// The number of messages that arrived from the network.
    pub received: u64,
    /// The number of messages returned to consumers.
    pub returned: u64,
    /// Messages removed because the queue was full.
    pub dropped: u64,
    /// Messages discarded because the broadcaster was cancelled or closed.
    pub rejected: u64,
}
