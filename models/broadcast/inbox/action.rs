//! The calls of `broadcast/inbox`, and their results.

use std::fmt::{self, Display};

use concord_broadcast::call::Reason;
use concord_broadcast::{Dequeued, Receipt, Stop};
use concord_model_harness::violation::joined;
use serde::{Deserialize, Serialize};

use crate::narration::{receipt_text, taken_text};

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    /// The broadcaster publishes a message, and its transport brings it back.
    Receive,
    ReceiveDirectly,
    ReceiveDisplacing,
    ReceiveBatch(u32),
    Lose,
    LoseMany(u64),
    TryTake,
    BlockingTake,
    /// The caller takes a message with a timeout of zero.
    TimedTake,
    TakeBatch(usize),
    /// A task polls its future, which it first creates if it has none.
    Poll(usize),
    Drop(usize),
    Signal(usize),
    Cancel,
    /// The calls that change nothing.
    Inspect,
}

/// Returns the reason with which [`Action::Signal`] sets a task's signal.
pub(super) fn reason_of(task: usize) -> Reason {
    [Reason::Expired, Reason::Cancelled][task % 2]
}

impl Action {
    pub(super) fn kind(self) -> &'static str {
        match self {
            Self::Receive | Self::ReceiveDirectly => "receive",
            Self::ReceiveDisplacing | Self::ReceiveBatch(_) => "receive",
            Self::Lose | Self::LoseMany(_) => "lose",
            Self::TryTake | Self::BlockingTake | Self::TimedTake | Self::TakeBatch(_) => "take",
            Self::Poll(_) => "poll",
            Self::Drop(_) => "drop",
            Self::Signal(_) => "signal",
            Self::Cancel => "cancel",
            Self::Inspect => "inspect",
        }
    }

    /// Returns the lane of the participant that takes this action.
    pub(super) fn actor(self) -> String {
        match self {
            Self::Poll(task) | Self::Drop(task) | Self::Signal(task) => format!("task {task}"),
            _ if matches!(self.kind(), "receive" | "lose") => "transport".to_owned(),
            _ => "caller".to_owned(),
        }
    }
}

impl Display for Action {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let text = match self {
            Self::Receive => "brings a message",
            Self::ReceiveDirectly => "calls receive",
            Self::ReceiveDisplacing => "calls receive_displacing",
            Self::ReceiveBatch(count) => &format!("brings a batch of {count}"),
            Self::Lose => "reports a lost message",
            Self::LoseMany(count) => &format!("reports {count} lost messages"),
            Self::TryTake => "calls try_take",
            Self::BlockingTake => "calls blocking_take",
            Self::TimedTake => "calls blocking_take_timeout",
            Self::TakeBatch(limit) => &format!("takes a batch of at most {limit}"),
            Self::Poll(_) => "polls",
            Self::Drop(_) => "stops waiting",
            Self::Signal(_) => "gets the signal to give up",
            Self::Cancel => "cancels the queue",
            Self::Inspect => "inspects the queue",
        };
        write!(f, "{} {text}", self.actor())
    }
}

/// The result of a call.
#[derive(PartialEq, Eq, Debug)]
pub(super) enum Answer {
    /// The call has no result, or has to wait.
    Nothing,
    /// The receipt of the last message, which an empty batch lacks, and the messages that are handed back.
    Received(Option<Receipt>, Vec<u32>),
    Taken(Result<Dequeued<u32>, Stop>),
    /// The number that the call returns, and its vector.
    Batch(usize, Vec<Dequeued<u32>>),
    /// A waker has panicked, and the panic has continued in the call.
    Panic,
    /// A waker has panicked, but the call has returned.
    SwallowedPanic,
}

/// The entry that a vector has before [`Action::TakeBatch`] appends to it.
pub(super) const EARLIER: Dequeued<u32> = Dequeued {
    message: 0,
    missed: 0,
};

impl Display for Answer {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Nothing => "nothing",
            Self::Received(receipt, displaced) => {
                let receipt = receipt.map_or("none", receipt_text);
                return write!(f, "the receipt `{receipt}` and the messages {displaced:?}");
            }
            Self::Taken(Ok(taken)) => return f.write_str(&taken_text(taken)),
            Self::Taken(Err(Stop::Ended)) => "the end",
            Self::Taken(Err(Stop::Caller(reason))) => return write!(f, "the error `{reason}`"),
            Self::Batch(count, batch) => {
                let batch = joined(batch.iter().map(taken_text), ", ");
                return write!(f, "the number {count} and the vector [{batch}]");
            }
            Self::Panic => "the panic of a waker",
            Self::SwallowedPanic => "a return although a waker has panicked",
        })
    }
}
