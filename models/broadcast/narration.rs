//! The words and the events of the broadcaster's steps, which all of its models share.

use std::fmt::Display;

use concord_broadcast::call::{Choice, NextStep, ReceiveStep};
use concord_broadcast::machine::{Broadcast, Call, Output};
use concord_broadcast::{Channel, Counts, Dequeued, Receipt, Stop};
use concord_model_harness::story;
use concord_model_harness::violation::joined;
use concord_search::model::MarkKind;
use concord_search::readable::counted;

use super::QUEUE;

/// Returns the view of a queue, such as `[1, 2], full`.
pub(super) fn queue_view<M: Display>(channel: &Channel<M>) -> (String, String) {
    let mut text = format!("[{}]", joined(channel.pending(), ", "));
    if !channel.has_room() {
        text += ", full";
    }
    if channel.is_closed() {
        text += ", closed";
    } else if channel.is_cancelled() {
        text += ", cancelled";
    }
    (QUEUE.to_owned(), text)
}

pub(super) fn receive_text(step: ReceiveStep, choice: Option<Choice>) -> &'static str {
    match (step, choice) {
        (ReceiveStep::Lock, _) => "locks the mutex",
        (ReceiveStep::TestClosed, _) => "checks whether the queue is closed",
        (ReceiveStep::Decide, Some(Choice::Reject)) => "sees the cancellation",
        (ReceiveStep::Decide, Some(_)) => "finds room in the queue",
        (ReceiveStep::Decide, None) => "finds the queue full",
        (ReceiveStep::Remove, _) => "goes on to make room",
        (ReceiveStep::Append, _) => "uses the room",
        (ReceiveStep::Unlock, _) => "unlocks the mutex and returns",
    }
}

pub(super) fn next_text(step: NextStep, choice: Option<Choice>) -> &'static str {
    match (step, choice) {
        (NextStep::Choose, Some(Choice::Data)) => "reads the queue",
        (NextStep::Choose, Some(Choice::Caller)) => "sees its signal and gives up",
        (NextStep::Choose, Some(_)) => "sees the cancellation",
        (NextStep::Choose, None) => "finds the queue empty and waits",
        (NextStep::Parked, _) => "goes on waiting",
        (NextStep::Lock, _) => "locks the mutex",
        (NextStep::Close, _) => "closes the queue",
        (NextStep::Unlock, _) => "unlocks the mutex",
    }
}

/// Returns the next step of a call, as an infinitive.
pub(super) fn intention<M>(call: &Call<M>) -> &'static str {
    match call {
        Call::Receive(receive) => match receive.at() {
            ReceiveStep::Lock => "lock the mutex",
            ReceiveStep::TestClosed => "check whether the queue is closed",
            ReceiveStep::Decide => "look for room",
            ReceiveStep::Remove => "make room",
            ReceiveStep::Append => "append its message",
            ReceiveStep::Unlock => "unlock the mutex",
        },
        Call::Next(next, _) => match next.at() {
            NextStep::Choose => "read the queue",
            NextStep::Parked => "wake up",
            NextStep::Lock => "lock the mutex",
            NextStep::Close => "close the queue",
            NextStep::Unlock => "unlock the mutex",
        },
        Call::Broadcast(_) => "publish",
    }
}

/// Describes a thread by its call, such as `in Receive, about to make room`.
pub(super) fn position<M>(call: Option<&Call<M>>) -> String {
    match call {
        None => "between calls".to_owned(),
        Some(call @ Call::Receive(_)) => format!("in Receive, about to {}", intention(call)),
        Some(Call::Next(next, _)) if next.is_parked() => "in Next, waiting".to_owned(),
        Some(call @ Call::Next(..)) => format!("in Next, about to {}", intention(call)),
        Some(Call::Broadcast(Broadcast::Ready(_))) => "in Broadcast, about to publish".to_owned(),
        Some(Call::Broadcast(Broadcast::Publishing)) => "in Broadcast, publishing".to_owned(),
    }
}

/// Names the event that a select case waits for.
pub(super) fn case_text(choice: Choice) -> &'static str {
    match choice {
        Choice::Queue => "room in the queue",
        Choice::Data => "a queued message",
        Choice::Caller => "its signal",
        Choice::Reject | Choice::Parent => "the cancellation",
    }
}

pub(super) fn receipt_text(receipt: Receipt) -> &'static str {
    match receipt {
        Receipt::Queued => "queued",
        Receipt::DroppedOldest => "queued after a drop",
        Receipt::Rejected => "rejected",
    }
}

pub(super) fn counts_text(counts: &Counts) -> String {
    format!(
        "{} received, {} taken, {} dropped and {} rejected",
        counts.received, counts.returned, counts.dropped, counts.rejected
    )
}

/// Formats a message that a consumer gets, such as `message 3 (2 missed before it)`.
pub(super) fn taken_text<M: Display>(Dequeued { message, missed }: &Dequeued<M>) -> String {
    match missed {
        0 => format!("message {message}"),
        _ => format!("message {message} ({missed} missed before it)"),
    }
}

pub(super) fn output_text<M: Display>(output: &Output<M>) -> String {
    match output {
        Output::Publish { message, .. } => format!("publishes message {message}"),
        Output::Full(_) => "finds the queue full".to_owned(),
        Output::Removed(_, message) => format!("drops message {message}"),
        Output::Received(_, receipt) => {
            format!("reports its message as {}", receipt_text(*receipt))
        }
        Output::Taken(_, Ok(Dequeued { message, missed })) => {
            let missed = counted(*missed as usize, "missed message");
            format!("takes message {message} and reports {missed}")
        }
        Output::Taken(_, Err(stop)) => format!("fails because {stop}"),
        Output::Broadcast(_, true) => "has published".to_owned(),
        Output::Broadcast(_, false) => "fails to publish".to_owned(),
        Output::Parked(_) => "waits to be woken".to_owned(),
        Output::Blocked(_) => "is blocked".to_owned(),
        Output::Undecided(_) => "names no ready case".to_owned(),
        Output::Aborted(abort) => format!("panics: {abort}"),
    }
}

/// Reports the events and the outcomes of a thread's step.
pub(super) fn report<M: Display>(
    thread: &str,
    [before, after]: [&Channel<M>; 2],
    outputs: &[Output<M>],
) {
    let mut arrows = Vec::new();
    let mut remaining = before.pending().len();
    for output in outputs {
        match output {
            Output::Removed(_, message) => {
                story::outcome(&format_args!("and drops message {message}"));
                arrows.push((MarkKind::Message, thread, QUEUE, format!("drop {message}")));
                remaining = remaining.saturating_sub(1);
            }
            Output::Taken(_, Ok(taken)) => {
                story::outcome(&format_args!("and takes {}", taken_text(taken)));
                arrows.push((MarkKind::Message, QUEUE, thread, taken_text(taken)));
            }
            Output::Taken(_, Err(Stop::Ended)) => {
                story::outcome(&"and reports the end");
                arrows.push((MarkKind::Message, QUEUE, thread, "end".to_owned()));
            }
            Output::Blocked(_) | Output::Undecided(_) | Output::Aborted(_) => {
                story::outcome(&format_args!("but {}", output_text(output)));
            }
            _ => {}
        }
    }
    // These effects have no output.
    let mut to_queue = |kind, label: &str| arrows.push((kind, thread, QUEUE, label.to_owned()));
    if let Some(message) = after.pending().nth(remaining) {
        story::outcome(&format_args!("and appends message {message}"));
        to_queue(MarkKind::Message, &format!("append {message}"));
    }
    if after.counts().rejected > before.counts().rejected {
        story::outcome(&"and rejects its message");
        to_queue(MarkKind::Lost, "rejected message");
    }
    if after.is_cancelled() != before.is_cancelled() {
        to_queue(MarkKind::Message, "cancel");
    }
    if after.is_closed() != before.is_closed() {
        to_queue(MarkKind::Message, "close");
    }
    if arrows.is_empty() {
        story::event(MarkKind::Local, &thread);
    }
    for (kind, from, to, label) in arrows {
        story::at_once(kind, &from, &to, &label);
    }
}
