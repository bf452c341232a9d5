//! The broadcaster's constants, and the choices and results of its calls.

use std::num::NonZeroU64;

use concord_base::wide;
use serde::{Deserialize, Serialize};
use thiserror::Error;

/// The topic for both publishing and subscribing (BRC-1).
pub const TOPIC: &str = "/warpnet/stats/1.0.0";

/// Upstream's queue capacity (BRC-2).
pub const CAPACITY: NonZeroU64 = NonZeroU64::new(100).expect("a hundred is not zero");

/// A `select` case that a Receive call (BRC-5 step 2) or a Next call (BRC-6) can take.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Choice {
    /// A Receive call queues its message. Ready if the queue has room.
    Queue,
    /// A Receive call rejects its message. Ready if the parent context is cancelled.
    Reject,
    /// A Next call takes from the queue. Ready if a message is pending.
    Data,
    /// A Next call returns because its caller gave up. Ready if the caller's signal is set.
    Caller,
    /// A Next call closes the queue and returns. Ready if the parent context is cancelled.
    Parent,
}

/// The outcome of receiving a message.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub enum Receipt {
    /// The message was queued.
    Queued,
    /// The message was queued, and the oldest one was dropped to make room.
    DroppedOldest,
    /// The message was discarded, because the broadcaster is cancelled or closed.
    Rejected,
}

impl Receipt {
    /// Returns whether the message was queued.
    pub const fn is_pending(self) -> bool {
        matches!(self, Self::Queued | Self::DroppedOldest)
    }
}

/// A message from an [`Inbox`](crate::Inbox), and the number of messages that were dropped or lost before it.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
pub struct Dequeued<M> {
    /// The oldest message of the queue.
    pub message: M,
    /// The number of messages that the inbox dropped, or the transport lost, between the previous message that any
    /// consumer took and this one.
    #[serde(with = "wide")]
    pub missed: u64,
}

/// Why a consumer's Next call returned without taking a message.
#[derive(
    Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize, Error,
)]
pub enum Stop {
    /// The caller gave up, because it was cancelled or its deadline passed.
    #[error("the caller gave up: {0}; no message was taken")]
    Caller(Reason),
    /// The broadcaster's parent context is cancelled, the queue is empty, and no more messages will come.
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

/// An append to a closed queue, on which upstream's runtime aborts the process. The mutex prevents it (BRC-S1).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Error)]
#[error("append to a closed queue")]
pub struct Abort;

/// The number of messages so far, by outcome (BRC-8).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(try_from = "UncheckedCounts")]
pub struct Counts {
    /// The number of messages that arrived from the network.
    #[serde(with = "wide")]
    pub received: u64,
    /// The number of messages returned to consumers.
    #[serde(with = "wide")]
    pub returned: u64,
    /// Messages removed because the queue was full.
    #[serde(with = "wide")]
    pub dropped: u64,
    /// Messages discarded because the broadcaster was cancelled or closed.
    #[serde(with = "wide")]
    pub rejected: u64,
}

#[derive(Deserialize)]
#[serde(rename = "Counts")]
struct UncheckedCounts {
    #[serde(with = "wide")]
    received: u64,
    #[serde(with = "wide")]
    returned: u64,
    #[serde(with = "wide")]
    dropped: u64,
    #[serde(with = "wide")]
    rejected: u64,
}

impl TryFrom<UncheckedCounts> for Counts {
    type Error = String;

    fn try_from(counts: UncheckedCounts) -> Result<Self, String> {
        let UncheckedCounts {
            received,
            returned,
            dropped,
            rejected,
        } = counts;
        let gone = u128::from(returned) + u128::from(dropped) + u128::from(rejected);
        if gone > u128::from(received) {
            return Err(format!(
                "{gone} messages were returned, dropped or rejected, but only {received} were received"
            ));
        }
        Ok(Self {
            received,
            returned,
            dropped,
            rejected,
        })
    }
}
