//! The broadcaster's properties (spec section 4), and the witnesses that must be reachable.

use std::num::NonZeroU64;

use concord_broadcast::Stop;
use concord_broadcast::call::{Next, NextStep, ReceiveStep};
use concord_broadcast::machine::{Call, CallId, StateLayout as _};
use concord_model_harness::predicates::invariant;
use concord_search::model::{Fairness, Stated};

use super::causes;
use super::history::Fact;
use super::oracle::{self, Account};
use super::threads::{End, Process, Threads};

/// The indices of the consumer threads in every model.
const CONSUMERS: [CallId; 2] = [0, 1];

type Claim = concord_search::model::Claim<Threads>;

/// Declares the invariant that the history never records a fact.
macro_rules! never {
    ($name:literal, $fact:ident) => {
        Claim::always($name, |_, process| !process.history.saw(Fact::$fact))
    };
}

/// Declares the `sometimes` property that the history records a fact.
macro_rules! saw {
    ($name:literal, $fact:ident) => {
        Claim::sometimes($name, |_, process| process.history.saw(Fact::$fact))
    };
}

/// Returns the properties of a model.
pub(super) fn properties(threads: &Threads) -> Vec<Stated<Threads>> {
    let weak = |weak| Fairness {
        weak: if threads.fair { weak } else { &[] },
        strong: &[],
    };
    vec![
        Claim::always("no_panic", |_, process| process.core.aborted().is_none())
            .stated("No interleaving appends to a closed queue.")
            .explains_path(causes::panic)
            .id("BRC-S1")
            .witness("rejected_by_closed"),
        Claim::always("bounded", bounded)
            .stated("The number of queued messages never exceeds the capacity.")
            .explains(causes::overfull)
            .id("BRC-S2")
            .witness("overflowed"),
        never!("newest_kept", NewestLost)
            .stated(
                "If a Receive call ends before cancellation and close, its message is queued or \
                 already consumed. A full queue drops only its oldest message.",
            )
            .explains_path(causes::newest_lost)
            .id("BRC-S3")
            .witness("overflowed"),
        Claim::always("fifo", |_, process| {
            oracle::in_order(&process.history.events)
        })
        .stated(
            "Messages are returned in the order in which their Receive calls held the mutex. Gaps \
             are allowed.",
        )
        .explains(causes::wrong_output)
        .id("BRC-S4")
        .witness("several_returned"),
        Claim::always("exactly_once_out", |_, process| {
            oracle::once(&process.history.events)
        })
        .stated("Next returns only received messages, and each at most once.")
        .explains(causes::wrong_output)
        .id("BRC-S5 BRC-S9")
        .witness("several_returned"),
        invariant!(
            "accounting",
            wrong_account,
            "While no Receive call is in progress, the counters and the queue match the history of \
             received, returned, dropped and rejected messages."
        )
        .id("BRC-S6")
        .witness("every_fate"),
        never!("drop_only_when_full", DroppedWithRoom)
            .stated("A message is dropped only while the queue is full.")
            .explains_path(causes::dropped_with_room)
            .id("BRC-S7")
            .witness("append_retried")
            .when(can_fill_again(threads.capacity)),
        Claim::always("close_final", |_, process| {
            !process.history.saw(Fact::AppendedAfterClose) && !process.history.saw(Fact::Reopened)
        })
        .stated("A closed queue stays closed and accepts no message.")
        .explains_path(causes::changed_after_close)
        .id("BRC-S8")
        .witness("rejected_by_closed"),
        Claim::always("close_needs_cancel", |_, process| {
            let channel = process.core.channel();
            !channel.is_closed() || channel.is_cancelled()
        })
        .stated("The queue is closed only after the broadcaster is cancelled.")
        .explains(causes::closed_early)
        .id("BRC-S10")
        .witness("woken_by_cancel"),
        never!("end_comes_last", EndedEarly)
            .stated("A Next call reports the end only if the queue is closed and empty.")
            .explains_path(causes::ended_early)
            .id("BRC-S11")
            .witness("delivered_while_closing"),
        never!("losses_told", Mistold)
            .stated(
                "A Next call that returns a message reports how many messages were dropped since \
                 the previous returned message.",
            )
            .explains_path(causes::wrong_loss_count)
            .witness("told_of_losses"),
        Claim::leads_to(
            "receive_returns",
            receive_holds,
            |threads, process| !receive_holds(threads, process),
            weak(&["receive"]),
        )
        .stated(
            "A Receive call that holds the mutex eventually returns, regardless of other threads.",
        )
        .explains(|threads, process| {
            causes::stuck(threads, process, |_, call| call.is_some_and(holds_mutex))
        })
        .id("BRC-L1")
        .witness("drained_before_removal"),
        Claim::leads_to(
            "consumer_wakes",
            |_, process| is_ready(process, CONSUMERS[0]),
            |_, process| !is_ready(process, CONSUMERS[0]),
            weak(&["next"]),
        )
        .stated(
            "The first consumer's Next call eventually proceeds once one of its select cases is \
             ready.",
        )
        .explains(|threads, process| {
            causes::stuck(threads, process, |thread, _| thread == CONSUMERS[0])
        })
        .id("BRC-L2")
        .witness("woken_by_message"),
        Claim::leads_to(
            "other_consumer_wakes",
            |_, process| is_ready(process, CONSUMERS[1]),
            |_, process| !is_ready(process, CONSUMERS[1]),
            weak(&["next"]),
        )
        .stated(
            "The second consumer's Next call eventually proceeds once one of its select cases is \
             ready.",
        )
        .explains(|threads, process| {
            causes::stuck(threads, process, |thread, _| thread == CONSUMERS[1])
        })
        .id("BRC-L2")
        .witness("woken_by_message"),
        // No cycle remains once the only publication is stuck, so no fairness is needed.
        Claim::leads_to(
            "publication_delays_nobody",
            |_, process| publishes_for_ever(process) && is_busy(process),
            |_, process| !is_busy(process),
            Fairness::default(),
        )
        .stated(
            "A publication that blocks forever delays no other call: Receive calls return, Next \
             calls with a ready select case proceed, and Next calls that close the queue return.",
        )
        .explains(|threads, process| {
            let stuck = causes::stuck(threads, process, |thread, call| {
                call.is_some_and(|call| is_busy_call(process, thread, call))
            });
            format!("a publication never ends, and there is {stuck}")
        })
        .id("BRC-L3")
        .witness("stuck_publication_outlived"),
        Claim::leads_to(
            "shutdown_ends",
            |_, process| process.core.channel().is_cancelled(),
            |_, process| consumers(process).all(|end| end.is_some()),
            weak(&["receive", "begin_next", "next"]),
        )
        .stated(
            "After cancellation, every consumer that keeps calling Next eventually learns that the \
             broadcaster has ended, whichever select cases are chosen.",
        )
        .explains(|threads, process| {
            causes::stuck(threads, process, |thread, _| {
                CONSUMERS.contains(&thread) && process.threads[thread as usize].end.is_none()
            })
        })
        .id("BRC-L4")
        .witness("called_after_close"),
        Claim::sometimes("overflowed", |_, process| account(process).dropped > 0)
            .stated("A message was dropped because the queue was full."),
        Claim::sometimes("several_returned", |_, process| {
            account(process).returned > 1
        })
        .stated("More than one message was returned."),
        Claim::sometimes("every_fate", |_, process| {
            let account = account(process);
            account.returned > 0 && account.dropped > 0 && account.rejected > 0
        })
        .stated("Messages were returned, dropped and rejected."),
        saw!("told_of_losses", ToldOfLosses).stated("A Next call reported dropped messages."),
        Claim::sometimes("drained_before_removal", drained_before_removal).stated(
            "The queue was emptied before a Receive call that found it full could drop a message.",
        ),
        saw!("append_retried", AppendRetried).stated(
            "A Receive call that had found the queue full appended its message without dropping \
             one.",
        ),
        Claim::sometimes("receive_waited_for_mutex", receive_waits_for_mutex)
            .stated("A Receive call waits for the mutex."),
        Claim::sometimes("next_waited_to_close", next_waits_to_close)
            .stated("A Next call waits for the mutex in order to close the queue."),
        saw!("two_nexts_closed", ClosedAgain).stated("Two Next calls closed the queue."),
        Claim::sometimes("called_after_close", called_after_close)
            .stated("A Next call is about to select on a closed, empty queue."),
        saw!("rejected_by_closed", RejectedByClosed)
            .stated("A Receive call rejected its message because the queue was closed."),
        saw!("rejected_by_cancellation", RejectedByCancellation).stated(
            "A Receive call rejected its message after cancellation, before the queue was closed.",
        ),
        saw!("woken_by_message", WokenByMessage).stated("A message woke a blocked Next call."),
        saw!("woken_by_cancel", WokenByCancel)
            .stated("The broadcaster's cancellation woke a blocked Next call."),
        saw!("woken_by_caller", WokenByCaller)
            .stated("A caller's cancellation signal woke its blocked Next call.")
            .when(threads.has_signals()),
        Claim::sometimes("caller_gave_up", |_, process| {
            let gave_up = |end| matches!(end, Some(End::Stopped(Stop::Caller(_))));
            consumers(process).any(gave_up)
        })
        .stated("A Next call returned because its caller cancelled it.")
        .when(threads.has_signals()),
        Claim::sometimes("stuck_publication_outlived", |_, process| {
            publishes_for_ever(process) && process.threads.iter().all(|thread| thread.end.is_some())
        })
        .stated("One thread's publication blocks forever, and all other threads have ended."),
        saw!("pending_delivered_after_cancel", DeliveredAfterCancel)
            .stated("A message was returned after the broadcaster was cancelled."),
        saw!("delivered_while_closing", DeliveredWhileClosing)
            .stated("A Next call closed the queue, and returned a message that was still in it."),
    ]
}

/// Returns whether a queue can hold a message and still have room. Otherwise no message can be dropped while there is
/// room.
fn can_fill_again(capacity: NonZeroU64) -> bool {
    capacity > NonZeroU64::MIN
}

fn account(process: &Process) -> Account {
    oracle::account(&process.history.events)
}

/// Returns how each consumer ended, or `None` for one that still runs.
fn consumers(process: &Process) -> impl Iterator<Item = Option<End>> {
    CONSUMERS
        .into_iter()
        .map(|thread| process.threads[thread as usize].end)
}

fn bounded(_: &Threads, process: &Process) -> bool {
    let channel = process.core.channel();
    channel.pending().len() as u64 <= channel.capacity()
}

fn wrong_account(threads: &Threads, process: &Process) -> Option<String> {
    let begun = |call| {
        let is_held = |message| oracle::was_held(&process.history.events, message);
        matches!(process.core.call(call), Some(Call::Receive(_)))
            && threads.message(process, call).is_some_and(is_held)
    };
    if threads.senders().any(begun) {
        return None;
    }
    let channel = process.core.channel();
    let counts = channel.counts();
    let mut pending: Vec<u8> = channel.pending().copied().collect();
    pending.sort_unstable();
    let is = Account {
        received: counts.received,
        returned: counts.returned,
        dropped: counts.dropped,
        rejected: counts.rejected,
        pending,
    };
    let expected = account(process);
    (is != expected).then(|| format!("the broadcaster has {is}; expected {expected}"))
}

fn nexts(process: &Process) -> impl Iterator<Item = &Next> {
    process.core.calls().filter_map(|(_, call)| match call {
        Call::Next(next, _) => Some(next),
        Call::Receive(_) | Call::Broadcast(_) => None,
    })
}

fn holds_mutex(call: &Call<u8>) -> bool {
    matches!(call, Call::Receive(receive) if receive.holds_mutex())
}

fn receive_holds(_: &Threads, process: &Process) -> bool {
    process.core.calls().any(|(_, call)| holds_mutex(call))
}

/// Returns whether a thread is in a Next that waits or is about to choose, and one of its select cases is ready.
fn is_ready(process: &Process, thread: CallId) -> bool {
    let Some(Call::Next(next, caller)) = process.core.call(thread) else {
        return false;
    };
    let mut woken = *next;
    woken.wake();
    !woken.choices(process.core.channel(), *caller).is_empty()
}

fn publishes_for_ever(process: &Process) -> bool {
    let mut ends = process.threads.iter().map(|thread| thread.end);
    ends.any(|end| end == Some(End::Stuck))
}

fn is_busy(process: &Process) -> bool {
    let mut calls = process.core.calls();
    calls.any(|(thread, call)| is_busy_call(process, thread, call))
}

/// Returns whether a call is a Receive, or a Next that has a ready case or closes the queue.
fn is_busy_call(process: &Process, thread: CallId, call: &Call<u8>) -> bool {
    match call {
        Call::Receive(_) => true,
        Call::Next(next, _) => {
            CONSUMERS.contains(&thread) && is_ready(process, thread)
                || next.at() == NextStep::Lock
                || next.is_closing()
        }
        Call::Broadcast(_) => false,
    }
}

fn drained_before_removal(_: &Threads, process: &Process) -> bool {
    let mut calls = process.core.calls();
    let decided = |call: &Call<u8>| matches!(call, Call::Receive(receive) if receive.at() == ReceiveStep::Remove);
    process.core.channel().pending().len() == 0 && calls.any(|(_, call)| decided(call))
}

fn receive_waits_for_mutex(_: &Threads, process: &Process) -> bool {
    let mut calls = process.core.calls();
    let channel = process.core.channel();
    calls.any(|(_, call)| matches!(call, Call::Receive(receive) if receive.is_blocked(channel)))
}

fn next_waits_to_close(_: &Threads, process: &Process) -> bool {
    let channel = process.core.channel();
    nexts(process).any(|next| next.at() == NextStep::Lock && next.is_blocked(channel))
}

fn called_after_close(_: &Threads, process: &Process) -> bool {
    let channel = process.core.channel();
    let is_drained = channel.is_closed() && channel.pending().len() == 0;
    is_drained && nexts(process).any(|next| next.at() == NextStep::Choose)
}
