//! Tests futures that are dropped while they wait, or that move between tasks.

use std::num::NonZeroU64;
use std::sync::Arc;

use loom::thread;

use crate::broadcast::{Inbox, Receipt, Stop};
use crate::explore::both_ways;
use crate::tasks::{finish, poll_once};

/// Explores `case` on an empty inbox of capacity 1, and asserts that it returns both true and false.
#[track_caller]
fn assert_both_ways(
    name: &str,
    minimum: u64,
    case: impl Fn(Arc<Inbox<u8>>) -> bool + Send + Sync + 'static,
) {
    both_ways(name, minimum, None, move || {
        case(Arc::new(Inbox::with_capacity(NonZeroU64::MIN)))
    });
}

#[test]
fn dropped_future_consumes_no_message() {
    assert_both_ways("dropped", 5, |inbox| {
        let other = Arc::clone(&inbox);
        let task = thread::spawn(move || poll_once(Box::pin(other.take())));
        assert_eq!(inbox.receive(1), Receipt::Queued);
        let taken = task.join().expect("it ends");
        let left = inbox.try_take().transpose();
        let messages = [taken, left].map(|result| result.map(|taken| taken.map(|t| t.message)));
        let one = Some(Ok(1));
        assert!(
            messages == [one, None] || messages == [None, one],
            "{messages:?}"
        );
        taken.is_some()
    });
}

#[test]
fn dropped_future_does_not_steal_a_wakeup() {
    assert_both_ways("dropped beside another", 7_200, |inbox| {
        let waits = Arc::clone(&inbox);
        let waiting = thread::spawn(move || finish(Box::pin(waits.take())));
        let sends = Arc::clone(&inbox);
        let sender = thread::spawn(move || {
            sends.receive(1);
            sends.cancel();
        });
        let taken = poll_once(Box::pin(inbox.take()));
        sender.join().expect("it ends");
        let (result, waited) = waiting.join().expect("it ends");
        let (one, ended) = (1, Err(Stop::Ended));
        match taken {
            None => assert_eq!(result.map(|taken| taken.message), Ok(one)),
            Some(Err(stop)) => {
                assert_eq!((stop, result.map(|t| t.message)), (Stop::Ended, Ok(one)))
            }
            Some(Ok(taken)) => assert_eq!((taken.message, result), (one, ended)),
        }
        waited
    });
}

#[test]
fn future_polled_by_another_task_wakes_that_task() {
    assert_both_ways("handed on", 7, |inbox| {
        let other = Arc::clone(&inbox);
        let task = thread::spawn(move || {
            let mut next = Box::pin(other.take());
            let first = poll_once(&mut next);
            first.map_or_else(|| finish(next), |result| (result, false))
        });
        inbox.receive(1);
        let (result, waited) = task.join().expect("it ends");
        assert_eq!(result.map(|taken| taken.message), Ok(1));
        waited
    });
}
