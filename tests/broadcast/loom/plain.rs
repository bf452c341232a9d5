//! Two plain loom tests of the broadcaster: its mutex, and its drop-oldest channel.
//!
//! [`Inbox`] is the source of `src/systems/broadcast/shell.rs`, compiled with loom's primitives. `receive` queues a
//! message from the network, and `blocking_take` takes one. Each test also runs with a seeded bug, and must then fail.
//!
//! [`model`] is `loom::model`, repeated so that a message to a full queue takes both the fast path and the slow one.

use std::num::NonZeroU64;

use loom::thread;

use crate::broadcast::Inbox;
use crate::broadcast::call::Bug;
use crate::explore::model;

/// Two producers find the queue full. Each drops a message and appends its own, and the mutex keeps the other producer
/// from taking the free place in between.
fn race_two_producers() {
    model(|| {
        let inbox = full_inbox([1, 2]);

        let producer = thread::spawn({
            let inbox = inbox.clone();
            move || inbox.receive(3)
        });
        inbox.receive(4);
        producer.join().expect("the producer does not panic");

        let queued = queued(&inbox);
        assert!(
            queued == [3, 4] || queued == [4, 3],
            "no order of the two calls leaves {queued:?}"
        );
    });
}

#[test]
fn mutex_serializes_producers() {
    race_two_producers();
}

#[test]
#[should_panic(expected = "no order of the two calls leaves [2, ")]
fn early_unlock_overfills_the_queue() {
    Bug::UnlocksEarly.seeded(race_two_producers);
}

/// A producer brings a message to a full queue while the consumer takes one.
fn race_producer_and_consumer() {
    model(|| {
        let inbox = full_inbox([1, 2]);

        let producer = thread::spawn({
            let inbox = inbox.clone();
            move || inbox.receive(3)
        });
        let taken = inbox.blocking_take().expect("the inbox is open");
        producer.join().expect("the producer does not panic");

        // Either the consumer made room in time, or message 1 was dropped and the consumer learns of one loss.
        let kept = [vec![taken.message], queued(&inbox)].concat();
        assert!(
            kept == [1, 2, 3] || kept == [2, 3],
            "dropped a message other than the oldest, and kept {kept:?}"
        );
        assert_eq!(taken.missed, 3 - kept.len() as u64);
    });
}

#[test]
fn channel_drops_exactly_the_oldest() {
    race_producer_and_consumer();
}

/// Upstream finds the queue full, and drops message 2 although the consumer has taken message 1 meanwhile (B-3).
#[test]
#[should_panic(expected = "other than the oldest, and kept [1, 3]")]
fn upstream_drops_from_a_queue_with_room() {
    Bug::DropsWithRoom.seeded(race_producer_and_consumer);
}

fn full_inbox(messages: [u8; 2]) -> Inbox<u8> {
    let capacity = NonZeroU64::new(2).expect("2 is not zero");
    let inbox = Inbox::with_capacity(capacity);
    for message in messages {
        inbox.receive(message);
    }
    inbox
}

fn queued(inbox: &Inbox<u8>) -> Vec<u8> {
    inbox.inspect(|channel| channel.pending().copied().collect())
}
