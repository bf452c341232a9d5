//! Tests the calls that meet a Receive in progress, which the scenarios of the specification leave out.

use std::num::NonZeroU64;
use std::time::Duration;

use crate::broadcast::{Inbox, Stop};
use crate::explore::{both_ways, explore};
use crate::sync::waking_spuriously;

use super::setting::Drive;
use super::wakes::{join, spawn, take};

/// Returns an inbox whose next Receive may yield the lock while it holds the mutex.
fn full_inbox() -> Inbox<u8> {
    let inbox = Inbox::with_capacity(NonZeroU64::MIN);
    inbox.receive(1);
    inbox
}

#[test]
fn all_calls_that_wait_for_the_mutex_return() {
    fn case() {
        let inbox = full_inbox();
        let producers = [2, 3].map(|it| spawn(&inbox, move |inbox| inbox.receive_displacing(it).1));
        let mut seen = Vec::from_iter(inbox.receive_batch(&mut vec![4]).1);
        seen.extend(producers.into_iter().filter_map(join));
        let last = inbox.blocking_take().expect("it is open");
        seen.push(last.message);
        seen.sort_unstable();
        assert_eq!((seen, last.missed), (vec![1, 2, 3, 4], 3));
    }
    explore("two wait for the mutex", 370, Some(2), case);
    explore("woken while the mutex is held", 370, Some(2), || {
        waking_spuriously(case)
    });
}

/// The consumer can empty the queue and fall asleep after the Receive has found it full.
#[test]
fn receive_that_yields_wakes_the_consumer() {
    for drive in [Drive::Thread, Drive::Task] {
        both_ways("asleep during a receive", 60, None, move || {
            let inbox = full_inbox();
            let producer = spawn(&inbox, |inbox| inbox.receive(2));
            let has_made_room = take(&inbox, drive) == Ok(1);
            if has_made_room {
                assert_eq!(take(&inbox, drive), Ok(2));
            }
            join(producer);
            has_made_room
        });
    }
}

/// The queue is empty between R4 and R5, but the stream has not ended (BRC-S11).
#[test]
fn take_that_awaits_no_message_still_gets_the_last_one() {
    for has_timeout in [false, true] {
        both_ways("last message", 56, None, move || {
            let inbox = full_inbox();
            let producer = spawn(&inbox, |inbox| inbox.receive(2));
            inbox.cancel();
            let mut last = None;
            let end = loop {
                let result = if has_timeout {
                    inbox.blocking_take_timeout(Duration::MAX).map(Some)
                } else {
                    inbox.try_take()
                };
                match result {
                    Ok(Some(taken)) => last = Some(taken.message),
                    end => break end,
                }
            };
            let is_queued = join(producer).is_pending();
            assert_eq!(end, Err(Stop::Ended));
            assert_eq!(last, Some(if is_queued { 2 } else { 1 }));
            is_queued
        });
    }
}

#[test]
fn loss_during_a_receive_is_reported_once() {
    both_ways("loss", 9, None, || {
        let inbox = full_inbox();
        let producer = spawn(&inbox, |inbox| inbox.receive(2));
        inbox.record_loss(5);
        join(producer);
        let missed = || inbox.blocking_take().expect("it is open").missed;
        let first = missed();
        inbox.receive(3);
        assert!(matches!([first, missed()], [6, 0] | [1, 5]));
        first == 6
    });
}

#[test]
fn no_call_splits_a_large_batch() {
    both_ways("large batches", 17, None, || {
        let inbox = Inbox::with_capacity(300.try_into().expect("300 is not zero"));
        let other = spawn(&inbox, |inbox| {
            inbox.receive(0);
            inbox.try_take()
        });
        inbox.receive_batch(&mut Vec::from_iter(1..=255));
        let mut batch = Vec::new();
        inbox.try_take_batch(&mut batch, usize::MAX);
        let stolen = join(other).expect("it is open").map(|taken| taken.message);
        assert!(matches!(stolen, None | Some(0 | 1)), "{stolen:?}");
        let place = batch.iter().position(|taken| taken.message == 0);
        assert!(place.is_none_or(|place| place == 0 || place == batch.len() - 1));
        place.is_some()
    });
}
