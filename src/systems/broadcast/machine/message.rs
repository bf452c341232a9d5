//! The inputs and outputs of the broadcaster's state machine.

use serde::Serialize;

use crate::message::{Abort, Choice, Dequeued, Reason, Receipt, Stop};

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
    /// The transport has lost this number of messages (BRC-10).
    Lost { count: u64 },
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
    /// Publish this message on [`TOPIC`](crate::TOPIC) and answer with [`Input::Published`].
    Publish {
        /// The Broadcast call that waits for the publication.
        call: CallId,
        message: M,
    },
    /// A Receive call found the queue full (R3), and has not yet removed the oldest message (R4).
    Full(CallId),
    /// A Receive call removed the oldest message to make room (R4).
    Removed(CallId, M),
    /// A Receive call returned, having queued or discarded its message.
    Received(CallId, Receipt),
    /// A Next call returned a message, or the reason why it took none.
    Taken(CallId, Result<Dequeued<M>, Stop>),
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
