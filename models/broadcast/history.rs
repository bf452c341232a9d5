//! The history variables of the broadcaster's properties: the fate of every message, and the effects of the last step.

use concord_broadcast::call::{NextStep, ReceiveStep};
use concord_broadcast::machine::{Call, CallId, Output, StateLayout as _};
use concord_broadcast::{Dequeued, Receipt, Stop};
use concord_checker::processes::{Part, Parts};
use serde::Serialize;

use super::oracle::{self, Event, Fate};
use super::state::State;

/// The history variables of a run.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
pub(super) struct History {
    /// The events that happened to messages (received, returned, dropped or rejected), in order.
    pub(super) events: Part<Vec<Event>>,
    /// The set of [`Fact`]s that hold for the last step.
    seen: Part<Seen>,
}

/// An observation about one step of the broadcaster, which properties test. The first six are violations.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Fact {
    /// A `Next` call reported the end while the queue was open or held a message.
    EndedEarly,
    /// A `Receive` call ended before cancellation and close, but its message is neither queued nor consumed. Or it
    /// dropped another message than the oldest.
    NewestLost,
    /// A message was dropped although the queue had room.
    DroppedWithRoom,
    /// A message was appended to a closed queue.
    AppendedAfterClose,
    /// A closed queue was reopened.
    Reopened,
    /// A `Next` call reported a wrong number of messages dropped since the previous returned message.
    Mistold,
    /// A blocked `Next` call was woken by a message.
    WokenByMessage,
    /// A blocked `Next` call was woken by the broadcaster's cancellation.
    WokenByCancel,
    /// A blocked `Next` call was woken by its caller's cancellation signal.
    WokenByCaller,
    /// A `Receive` call that had found the queue full appended its message without dropping one.
    AppendRetried,
    /// A `Receive` call rejected its message because the queue was closed.
    RejectedByClosed,
    /// A `Receive` call rejected its message because the broadcaster was cancelled, before the queue was closed.
    RejectedByCancellation,
    /// A `Next` call returned a message after the broadcaster was cancelled.
    DeliveredAfterCancel,
    /// A `Next` call closed the queue, and returned a message that was still in it.
    DeliveredWhileClosing,
    /// A `Next` call reported that messages were dropped.
    ToldOfLosses,
    /// A `Next` call closed a queue that was already closed.
    ClosedAgain,
}

/// A set of [`Fact`]s as a bit mask.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Seen(u32);

impl Seen {
    fn add(&mut self, fact: Fact, holds: bool) {
        self.0 |= u32::from(holds) << fact as u32;
    }
}

impl History {
    pub(super) fn parts(&mut self, parts: &mut Parts<'_>) {
        parts.add(&mut self.events).add(&mut self.seen);
    }

    /// Clears the facts about the previous step.
    pub(super) fn begin_step(&mut self) {
        self.seen.set(Seen::default());
    }

    /// Returns whether `fact` holds for the last step.
    pub(super) fn saw(&self, fact: Fact) -> bool {
        self.seen.0 & 1 << fact as u32 != 0
    }

    /// Records the effects of a step. `message` returns the message of a Receive call.
    pub(super) fn note(
        &mut self,
        last: &State,
        next: &State,
        outputs: &[Output<u8>],
        message: impl Fn(CallId) -> Option<u8>,
    ) {
        for (call, before, after) in last.changed_calls(next) {
            if holds(after)
                && !holds(before)
                && let Some(message) = message(call)
            {
                self.became(message, Fate::Held);
            }
            if is_parked(before) && !is_parked(after) {
                self.note_woken(last, next);
            }
        }
        self.note_queue(last, next);
        self.note_rejected(last, next);
        for output in outputs {
            self.note_output(last, next, output, &message);
        }
    }

    fn became(&mut self, message: u8, fate: Fate) {
        self.events.push(Event { message, fate });
    }

    fn note_queue(&mut self, last: &State, next: &State) {
        let was_closed = last.channel().is_closed();
        let grew = pending(next) > pending(last);
        let removal = |call: &Call<u8>| matches!(call, Call::Receive(receive) if receive.at() == ReceiveStep::Remove);
        let close =
            |call: &Call<u8>| matches!(call, Call::Next(next, _) if next.at() == NextStep::Close);
        let seen = &mut *self.seen;
        seen.add(Fact::AppendedAfterClose, was_closed && grew);
        seen.add(Fact::Reopened, was_closed && !next.channel().is_closed());
        seen.add(Fact::ClosedAgain, was_closed && left(last, next, close));
        seen.add(Fact::AppendRetried, grew && left(last, next, removal));
    }

    fn note_rejected(&mut self, last: &State, next: &State) {
        if next.channel().counts().rejected == last.channel().counts().rejected {
            return;
        }
        let at = |step: ReceiveStep| {
            left(
                last,
                next,
                |call| matches!(call, Call::Receive(receive) if receive.at() == step),
            )
        };
        let is_open = !last.channel().is_closed();
        let seen = &mut *self.seen;
        seen.add(Fact::RejectedByClosed, at(ReceiveStep::TestClosed));
        seen.add(
            Fact::RejectedByCancellation,
            is_open && at(ReceiveStep::Decide),
        );
    }

    fn note_woken(&mut self, last: &State, next: &State) {
        let message = pending(next) > pending(last);
        let cancel = next.channel().is_cancelled() && !last.channel().is_cancelled();
        self.seen.add(Fact::WokenByMessage, message);
        self.seen.add(Fact::WokenByCancel, cancel);
        self.seen.add(Fact::WokenByCaller, !message && !cancel);
    }

    fn note_output(
        &mut self,
        last: &State,
        next: &State,
        output: &Output<u8>,
        message: impl Fn(CallId) -> Option<u8>,
    ) {
        match output {
            Output::Removed(_, message) => {
                self.became(*message, Fate::Dropped);
                let has_room = pending(last) < last.channel().capacity();
                self.seen.add(Fact::DroppedWithRoom, has_room);
                let is_oldest = last.channel().pending().next() == Some(message);
                self.seen.add(Fact::NewestLost, !is_oldest);
            }
            Output::Received(call, receipt) => {
                if let Some(message) = message(*call) {
                    self.note_received(next, message, *receipt);
                }
            }
            Output::Taken(call, Ok(taken)) => {
                let was_closing =
                    matches!(last.call(*call), Some(Call::Next(call, _)) if call.is_closing());
                self.seen.add(Fact::DeliveredWhileClosing, was_closing);
                self.note_taken(next, *taken);
            }
            Output::Taken(_, Err(Stop::Ended)) => {
                let is_early = pending(next) > 0 || !next.channel().is_closed();
                self.seen.add(Fact::EndedEarly, is_early);
            }
            _ => {}
        }
    }

    fn note_received(&mut self, next: &State, message: u8, receipt: Receipt) {
        if receipt == Receipt::Rejected {
            self.became(message, Fate::Rejected);
        }
        let channel = next.channel();
        let is_over = channel.is_cancelled() || channel.is_closed();
        let is_kept = channel.pending().any(|kept| *kept == message)
            || oracle::was_taken(&self.events, message);
        self.seen.add(Fact::NewestLost, !is_over && !is_kept);
    }

    fn note_taken(&mut self, next: &State, taken: Dequeued<u8>) {
        let is_told = taken.missed == oracle::missed(&self.events);
        self.became(taken.message, Fate::Taken);
        let seen = &mut *self.seen;
        seen.add(Fact::Mistold, !is_told);
        seen.add(Fact::ToldOfLosses, taken.missed > 0);
        seen.add(Fact::DeliveredAfterCancel, next.channel().is_cancelled());
    }
}

fn pending(state: &State) -> u64 {
    state.channel().pending().len() as u64
}

fn holds(call: Option<&Call<u8>>) -> bool {
    matches!(call, Some(Call::Receive(receive)) if receive.holds_mutex())
}

fn is_parked(call: Option<&Call<u8>>) -> bool {
    matches!(call, Some(Call::Next(next, _)) if next.is_parked())
}

/// Returns whether some call satisfies `is` in `last` but not in `next`.
fn left(last: &State, next: &State, is: impl Fn(&Call<u8>) -> bool) -> bool {
    let mut calls = last.changed_calls(next);
    calls.any(|(_, before, after)| before.is_some_and(&is) && !after.is_some_and(&is))
}
