//! Explains violations of the broadcaster's properties, with the offending values.

use concord_broadcast::machine::{Call, CallId, Input, Output, StateLayout as _};
use concord_model_harness::predicates::last_step;
use concord_model_harness::violation::joined;

use super::oracle::{self, Fate};
use super::text::{queue_text, thread_text};
use super::threads::{Action, Process, Threads};

fn messages(process: &Process, fate: Fate) -> Vec<u8> {
    oracle::all(&process.history.events, fate)
}

/// Returns the name of the thread that takes the last step.
fn actor(threads: &Threads, actions: &[Action]) -> &'static str {
    actions
        .last()
        .map_or("setup", |action| threads.name(action.thread()))
}

pub(super) fn panic(threads: &Threads, states: &[Process], actions: &[Action]) -> String {
    let abort = last_step(states).1.core.aborted();
    abort.map_or(String::new(), |abort| {
        format!("the {} panics: {abort}", actor(threads, actions))
    })
}

pub(super) fn overfull(_: &Threads, process: &Process) -> String {
    let channel = process.core.channel();
    format!(
        "{}, but its capacity is {}",
        queue_text(process),
        channel.capacity()
    )
}

pub(super) fn newest_lost(threads: &Threads, states: &[Process], actions: &[Action]) -> String {
    let (before, after) = last_step(states);
    if after.core.channel().pending().len() < before.core.channel().pending().len() {
        return format!(
            "a newer message than the oldest is dropped: {}, and then {}",
            queue_text(before),
            queue_text(after)
        );
    }
    let message = actions
        .last()
        .and_then(|action| threads.message(before, action.thread().into()));
    message.map_or(String::new(), |message| {
        format!(
            "the Receive of message {message} ended, so that message must be queued or taken, but nobody took it and {}",
            queue_text(after)
        )
    })
}

pub(super) fn wrong_output(_: &Threads, process: &Process) -> String {
    format!(
        "the consumers took the messages {:?}, but must take each at most once and in the order of arrival, {:?}",
        messages(process, Fate::Taken),
        messages(process, Fate::Held)
    )
}

pub(super) fn dropped_with_room(_: &Threads, states: &[Process], _: &[Action]) -> String {
    let (before, after) = last_step(states);
    let channel = before.core.channel();
    messages(after, Fate::Dropped)
        .last()
        .map_or(String::new(), |message| {
            format!(
                "message {message} was dropped while the queue held only {} of {} messages, but only a full queue may drop one",
                channel.pending().len(),
                channel.capacity()
            )
        })
}

pub(super) fn changed_after_close(
    threads: &Threads,
    states: &[Process],
    actions: &[Action],
) -> String {
    let (before, after) = last_step(states);
    format!(
        "{}, and must stay closed and accept nothing, but after the next step of the {}, {}",
        queue_text(before),
        actor(threads, actions),
        queue_text(after)
    )
}

pub(super) fn ended_early(threads: &Threads, states: &[Process], actions: &[Action]) -> String {
    format!(
        "the {}'s Next reports the end, but {}",
        actor(threads, actions),
        queue_text(last_step(states).1)
    )
}

pub(super) fn closed_early(_: &Threads, process: &Process) -> String {
    format!(
        "the queue was closed although the broadcaster was not cancelled; {}",
        queue_text(process)
    )
}

/// Explains a wrong count of dropped messages. Replays the last step, because states do not keep call results.
pub(super) fn wrong_loss_count(_: &Threads, states: &[Process], actions: &[Action]) -> String {
    let (before, _) = last_step(states);
    let mut outputs = Vec::new();
    if let Some(&Action::Next(thread, _, choice)) = actions.last() {
        before.core.clone().apply(
            Input::Advance {
                call: thread.into(),
                choice,
            },
            &mut outputs,
        );
    }
    let cause = outputs.into_iter().find_map(|output| match output {
        Output::Taken(_, Ok(taken)) => Some(format!(
            "Next takes message {} and reports {} missed before it, but {} were dropped",
            taken.message,
            taken.missed,
            oracle::missed(&before.history.events)
        )),
        _ => None,
    });
    cause.unwrap_or_default()
}

/// Describes a liveness violation by the positions of the threads that `is_stuck` selects.
pub(super) fn stuck(
    threads: &Threads,
    process: &Process,
    is_stuck: impl Fn(CallId, Option<&Call<u8>>) -> bool,
) -> String {
    let stuck = (0..)
        .zip(&threads.programs)
        .filter(|(thread, _)| is_stuck(*thread, process.core.call(*thread)));
    let stuck = stuck.map(|(thread, program)| {
        format!("the {} ({})", program.name, thread_text(process, thread))
    });
    let cancelled = if process.core.channel().is_cancelled() {
        " after the cancellation"
    } else {
        ""
    };
    format!(
        "no progress ever for {}{cancelled}, while {}",
        joined(stuck, " and "),
        queue_text(process)
    )
}
