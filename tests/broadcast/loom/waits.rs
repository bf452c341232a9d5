//! Tests what ends a wait: the first reason of a signal does, and a spurious wake-up does not.

use std::num::NonZeroU64;

use loom::thread;

use crate::broadcast::Inbox;
use crate::broadcast::call::Reason;
use crate::explore::{both_ways, explore};
use crate::sync::waking_spuriously;

#[test]
fn signal_keeps_the_first_of_two_concurrent_reasons() {
    both_ways("two reasons", 5, None, || {
        let (_, signal) = Inbox::<u8>::with_capacity(NonZeroU64::MIN).with_signal();
        let other = signal.clone();
        let there = thread::spawn(move || {
            other.set(Reason::Expired);
            other.reason()
        });
        signal.set(Reason::Cancelled);
        let reason = signal.reason();
        assert_eq!(there.join().expect("it ends"), reason, "the reason changed");
        reason == Some(Reason::Expired)
    });
}

#[test]
fn spurious_wake_up_ends_no_wait() {
    explore("spurious wake-ups", 14, None, || {
        waking_spuriously(|| {
            let inbox = Inbox::with_capacity(NonZeroU64::MIN);
            let other = inbox.clone();
            let producer = thread::spawn(move || other.receive(1));
            assert_eq!(inbox.blocking_take().map(|taken| taken.message), Ok(1));
            producer.join().expect("it ends");
        });
    });
}
