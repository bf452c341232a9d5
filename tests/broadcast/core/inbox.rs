//! Tests the guarantees of the inbox's public API.

use std::num::NonZeroU64;
use std::thread;
use std::time::Duration;

use concord_broadcast::call::Reason;
use concord_broadcast::{Inbox, Receipt, Stop};

/// Returns an inbox with all fixes enabled.
pub(crate) fn inbox_of<M>(capacity: u64) -> Inbox<M> {
    let capacity = NonZeroU64::new(capacity).expect("tests ask for room");
    Inbox::with_capacity(capacity)
}

fn inbox(capacity: u64) -> Inbox<u32> {
    inbox_of(capacity)
}

#[test]
fn full_inbox_drops_the_oldest_message_and_reports_it() {
    let inbox = inbox(2);
    let receipts = [1, 2, 3].map(|message| inbox.receive(message));
    assert_eq!(
        receipts,
        [Receipt::Queued, Receipt::Queued, Receipt::DroppedOldest]
    );
    let taken = inbox.blocking_take().expect("two are pending");
    assert_eq!((taken.message, taken.missed), (2, 1));
    let counts = inbox.counts();
    assert_eq!(
        (counts.received, counts.returned, counts.dropped),
        (3, 1, 1)
    );
}

#[test]
fn losses_of_the_transport_come_with_the_first_message_after_them() {
    let inbox = inbox(2);
    let take = || {
        let taken = inbox.blocking_take().expect("one is pending");
        (taken.message, taken.missed)
    };
    inbox.receive(1);
    inbox.record_loss(2);
    inbox.record_loss(1);
    inbox.receive(5);
    assert_eq!([take(), take()], [(1, 0), (5, 3)]);

    // A dropped message passes on the losses before it.
    for message in [7, 9, 11, 13] {
        inbox.record_loss(1);
        inbox.receive(message);
    }
    assert_eq!([take(), take()], [(11, 5), (13, 1)]);

    // The counts come from peers.
    inbox.record_loss(u64::MAX);
    for message in [1, 2, 3] {
        inbox.record_loss(1);
        inbox.receive(message);
    }
    assert_eq!([take(), take()], [(2, u64::MAX), (3, 1)]);
}

#[test]
fn pending_messages_are_delivered_before_end_of_stream() {
    let inbox = inbox(2);
    inbox.receive(1);
    inbox.cancel();
    assert_eq!(inbox.receive(2), Receipt::Rejected);
    assert_eq!(inbox.blocking_take().expect("one is pending").message, 1);
    assert_eq!(inbox.blocking_take(), Err(Stop::Ended));
    assert_eq!(inbox.blocking_take(), Err(Stop::Ended));
}

#[test]
fn blocked_consumer_wakes_on_message_signal_or_cancellation() {
    for (wake, has_timeout) in (0..3).flat_map(|wake| [(wake, false), (wake, true)]) {
        let inbox = inbox(1);
        let (consumer, signal) = inbox.with_signal();
        let waiting = thread::spawn(move || {
            if has_timeout {
                consumer.blocking_take_timeout(Duration::MAX)
            } else {
                consumer.blocking_take()
            }
        });
        match wake {
            0 => drop(inbox.receive(7)),
            1 => signal.set(Reason::Expired),
            _ => inbox.cancel(),
        }
        let woken = waiting.join().expect("it ends");
        match wake {
            0 => assert_eq!(woken.map(|taken| taken.message), Ok(7)),
            1 => assert_eq!(woken, Err(Stop::Caller(Reason::Expired))),
            _ => assert_eq!(woken, Err(Stop::Ended)),
        }
    }
}

#[test]
fn maximum_capacity_inbox_does_not_preallocate() {
    let inbox = inbox(u64::MAX);
    for message in 0..1000 {
        assert_eq!(inbox.receive(message), Receipt::Queued);
    }
    assert_eq!(inbox.len(), 1000);
    for message in 0..1000 {
        let taken = inbox.try_take().expect("it is open");
        assert_eq!(taken.map(|taken| taken.message), Some(message));
    }
    assert_eq!(inbox.try_take(), Ok(None));
}

#[test]
fn signal_keeps_its_first_reason_across_calls() {
    let inbox = inbox(1);
    let (consumer, signal) = inbox.with_signal();
    assert_eq!(signal.reason(), None);
    signal.clone().set(Reason::Expired);
    signal.set(Reason::Cancelled);
    for _ in 0..2 {
        let given_up = Stop::Caller(Reason::Expired);
        assert_eq!(consumer.blocking_take(), Err(given_up));
        assert_eq!(consumer.clone().try_take(), Err(given_up));
    }
    assert_eq!(inbox.try_take(), Ok(None));
    assert_eq!(consumer.with_signal().0.try_take(), Ok(None));
    inbox.receive(1);
    let taken = consumer.blocking_take().map(|taken| taken.message);
    assert_eq!(taken, Ok(1), "what is pending comes first");
}
