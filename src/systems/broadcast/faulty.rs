//! The code paths of defective broadcasters, kept separate from the correct code.

use super::call::{Next, NextStep, Progress, Receive};
use super::channel::{Channel, Choices};
use super::machine::{Broadcast, CallId, Output};
use super::message::{Choice, Receipt, Stop};
use super::strategy::{Close, Mutation, Overflow};

/// Handles a full queue defectively: discards the new message (B-H2), or releases the mutex before removing the oldest.
pub(super) fn full<M>(
    receive: &mut Receive<M>,
    channel: &mut Channel<M>,
) -> Option<Progress<M, Receipt>> {
    match channel.strategies.overflow {
        Overflow::Newest => {
            channel.count_dropped();
            receive.discard(Receipt::DroppedNewest);
            return Some(Progress::More);
        }
        Overflow::OldestUnlocked => receive.unlock(channel),
        Overflow::Oldest | Overflow::OldestIfStillFull | Overflow::OldestBlocking => {}
    }
    None
}

/// Returns whether removing the oldest message (R4) blocks because the queue is empty (defect B-H4).
pub(super) fn lacks_message<M>(channel: &Channel<M>) -> bool {
    let waits = channel.strategies.overflow == Overflow::OldestBlocking;
    waits && channel.pending().len() == 0
}

/// Makes a Next call park in a separate step, so that it can miss a wake-up.
pub(super) fn park_later<M, T>(next: &mut Next) -> Progress<M, T> {
    next.at = NextStep::Park;
    Progress::More
}

/// Returns whether a Next call closes the queue without the mutex (defects B-H3, B-H5).
pub(super) fn closes_unlocked<M>(channel: &Channel<M>) -> bool {
    let close = channel.strategies.close;
    matches!(close, Close::Once | Close::Bare | Close::Unlocked)
}

/// Returns whether an already closed queue is closed again (defect B-H3).
pub(super) fn closes_again<M>(channel: &Channel<M>) -> bool {
    matches!(channel.strategies.close, Close::Bare | Close::Repeated)
}

/// Returns whether a Receive call has no flag to tell it that the queue is closed (defects B-H3, B-H5).
pub(super) fn lacks_flag<M>(channel: &Channel<M>) -> bool {
    matches!(channel.strategies.close, Close::Once | Close::Bare)
}

/// Returns a consumer's ready cases on a closed queue, where taking succeeds even without a message (defect B-1).
pub(super) fn offer_of_closed<M>(channel: &Channel<M>) -> Choices {
    let choices = Choices::default().with(Choice::Data, true);
    choices.with(Choice::Parent, channel.is_cancelled())
}

/// Acquires the mutex for a Broadcast call, or reports the call as blocked (defect B-H6).
pub(super) fn lock_broadcast<M>(
    broadcast: &mut Broadcast<M>,
    message: M,
    call: CallId,
    channel: &mut Channel<M>,
) -> Option<Output<M>> {
    if channel.try_lock() {
        *broadcast = Broadcast::Ready(message);
        return None;
    }
    *broadcast = Broadcast::Locking(message);
    Some(Output::Blocked(call))
}

/// Corrupts the channel as the configured [`Mutation`] requires, after a step with these outputs.
pub(super) fn mutate<M: Clone>(channel: &mut Channel<M>, outputs: &[Output<M>]) {
    for output in outputs {
        match (channel.strategies.mutation, output) {
            (Mutation::TakenStays, Output::Taken(_, Ok(taken))) => {
                let message = taken.message.iter().cloned();
                message.for_each(|message| channel.pending.push_front(message));
            }
            (Mutation::RejectionUncounted, Output::Received(_, Receipt::Rejected)) => {
                channel.counts.rejected -= 1;
            }
            (Mutation::Reopened, Output::Taken(_, Err(Stop::Cancelled | Stop::Ended))) => {
                channel.closed = false;
            }
            (Mutation::ParkedCloses, Output::Parked(_)) => channel.closed = true,
            _ => {}
        }
    }
}
