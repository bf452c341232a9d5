//! Compares an inbox with its reference.

use std::num::NonZeroU64;

use concord_broadcast::shell::Signal;
use concord_broadcast::{Broadcaster, Counts, Receipt};
use concord_model_harness::comparisons::comparison;
use concord_model_harness::lockstep::{Comparison, compare};
use concord_model_harness::story;
use concord_model_harness::violation::joined;
use concord_model_harness::world::{Requirement, Violation};
use concord_search::readable::cut;
use serde_json::json;

use super::action::{Action, Answer};
use super::callers::Callers;
use super::reference::Reference;
use super::transport::{Echo, Lossless};
use crate::narration::counts_text;

/// The specification allows further wake-ups in any order (section 3), and does not limit memory.
const ECONOMY: Requirement = Requirement {
    name: "economy",
    ids: "",
    statement: comparison!(
        "A call wakes only the tasks that it needs, longest waiting first, and losses take bounded memory."
    ),
};

fn uneconomical(text: String) -> Comparison {
    if ECONOMY.is_ignored() {
        return Ok(());
    }
    Err(Violation::new(&ECONOMY, text).text)
}

/// Makes a call on both sides, and checks its result and its wake-ups.
pub(super) fn call(callers: &mut Callers, reference: &mut Reference, action: Action) -> Comparison {
    let answer = if story::is_told() {
        callers.apply_told(action)
    } else {
        callers.apply(action)
    };
    let expected = reference.apply(callers.setup, action);
    if answer != Answer::Panic {
        let text = |answer: &Answer| cut(answer.to_string(), 300);
        compare!("the result of the call", answer, expected, text);
    }
    if let Answer::Received(Some(receipt), _) = answer {
        compare!(receipt.is_pending(), receipt != Receipt::Rejected);
    }
    compare!(
        "the length of the queue, and whether it is empty",
        (callers.inbox.len(), callers.inbox.is_empty()),
        (reference.queue.len(), reference.queue.is_empty())
    );
    wake_ups(callers, reference)
}

/// Checks that no wake-up is lost (BRC-L2).
fn wake_ups(callers: &Callers, reference: &Reference) -> Comparison {
    // A task whose waker has panicked may never run.
    let will_run = |task: &usize| callers.is_woken(*task) && !callers.setup.broken.contains(task);
    let takers = reference.waiting().filter(will_run).count();
    let mut asleep = 0;
    for task in reference.waiting().filter(|task| !callers.is_woken(*task)) {
        asleep += 1;
        let cause = if reference.is_cancelled {
            "the queue is cancelled"
        } else if reference.tasks[task].reason.is_some() {
            "its signal is set"
        } else if takers < reference.queue.len() {
            "the queue holds a message that no woken task will take"
        } else {
            continue;
        };
        return Err(format!(
            "task {task} still waits, but must be woken because {cause}"
        ));
    }
    let expected = &reference.asleep;
    if asleep != expected.len() || expected.iter().any(|task| callers.is_woken(*task)) {
        let text = format!("exactly the tasks {expected:?} should go on waiting");
        return uneconomical(text);
    }
    Ok(())
}

/// Compares everything that can be read between two calls.
pub(super) fn state(callers: &Callers, reference: &Reference) -> Comparison {
    let inbox = &callers.inbox;
    compare!("the counts", inbox.counts(), reference.counts, counts_text);
    compare!("the messages left in a batch", callers.batch.len(), 0);
    for (task, expected) in callers.tasks.iter().zip(&reference.tasks) {
        let reason = task.signal.as_ref().and_then(Signal::reason);
        compare!("the reason of a signal", reason, expected.reason);
    }
    inbox.inspect(|channel| {
        compare!(
            "the queue",
            Vec::from_iter(channel.pending()),
            Vec::from_iter(reference.messages())
        );
        compare!(
            "the capacity, and the flags locked and cancelled",
            (
                channel.capacity(),
                channel.is_locked(),
                channel.is_cancelled()
            ),
            (callers.setup.capacity, false, reference.is_cancelled)
        );
        Ok(())
    })
}

/// Serves every waiting task, takes every message, and sends at least one more.
///
/// A wrong link between tasks or a misplaced loss shows only several calls later. The next step builds a new inbox
/// anyway, so these calls add no state to the search.
pub(super) fn drain(mut callers: Callers, mut reference: Reference) -> Comparison {
    let received = reference.counts.received;
    let mut calls = Vec::new();
    // The limit ends the loop if polls wake tasks.
    for _ in 0..3 * (reference.tasks.len() + reference.queue.len() + 1) {
        let woken = reference.waiting().find(|task| callers.is_woken(*task));
        let is_served = reference.waiting().next().is_none();
        let action = match woken {
            Some(task) => Action::Poll(task),
            None if !reference.queue.is_empty() => Action::TryTake,
            None if is_served && reference.counts.received > received => break,
            None => Action::Receive,
        };
        calls.push(action);
        call(&mut callers, &mut reference, action).map_err(|error| {
            let calls = cut(joined(&calls, "; "), 300);
            format!("{error} (if these steps follow: {calls})")
        })?;
    }
    state(&callers, &reference)
}

/// Checks the calls that leave the inbox unchanged.
pub(super) fn inspect(callers: &Callers, reference: &Reference) -> Comparison {
    for task in &callers.tasks {
        compare!("a new signal", task.inbox.with_signal().1.reason(), None);
    }

    // The counts are valid with any number of pending messages, but not with fewer received than have left.
    let counts = callers.inbox.counts();
    let load = |counts: Counts| serde_json::from_value::<Counts>(json!(counts)).ok();
    compare!("the reloaded counts", load(counts), Some(reference.counts));
    let returned = counts.returned + reference.queue.len() as u64 + 1;
    compare!(
        "impossible counts",
        load(Counts { returned, ..counts }),
        None
    );

    let subscribe = |echo| Broadcaster::subscribe(Lossless(echo), NonZeroU64::MIN);
    let refusal = subscribe(callers.broadcaster.publisher()).err();
    compare!("a subscription", refusal, Some("a second subscriber"));
    let echo = Echo::default();
    let published = Broadcaster::new(Lossless(&echo), callers.inbox.clone()).broadcast(0);
    compare!("a publication", published, Err("no subscriber"));
    let other = subscribe(&echo)?;
    other.broadcast(0)?;
    compare!(
        "the messages from a lossless transport",
        other.inbox().len(),
        1
    );

    let channel = callers.inbox.inspect(|channel| json!(channel));
    let gaps = channel["gaps"].as_array().map_or(0, Vec::len);
    if gaps as u64 > callers.setup.capacity + 1 {
        return uneconomical(format!("the channel keeps {gaps} separate losses"));
    }
    Ok(())
}
