//! Tests the ways to queue and to take messages against a queue, and the law of the counts.

use std::collections::VecDeque;
use std::pin::pin;
use std::task::{Context, Poll, Waker};
use std::time::Duration;

use common::{cases, check_law};
use concord_broadcast::{Dequeued, Inbox, Receipt, Stop, call::Reason};
use proptest::prelude::*;

use super::inbox::inbox_of;

type Answer = Result<Option<Dequeued<usize>>, Stop>;

#[derive(Clone, Copy, Debug)]
enum Step {
    Receive,
    ReceiveBatch(usize),
    TakeBatch(usize),
    TakeTimeout,
    TryTake,
    PollTake,
    BlockingTake,
    Cancel,
}

fn step() -> impl Strategy<Value = Step> {
    let takes = prop::sample::select(vec![
        Step::TryTake,
        Step::PollTake,
        Step::BlockingTake,
        Step::TakeTimeout,
    ]);
    let batches = prop_oneof![
        (0..7_usize).prop_map(Step::ReceiveBatch),
        (0..5_usize).prop_map(Step::TakeBatch)
    ];
    prop_oneof![20 => Just(Step::Receive), 15 => takes, 15 => batches, 1 => Just(Step::Cancel)]
}

/// Polls once, and then drops the future.
fn poll_take(inbox: &Inbox<usize>) -> Answer {
    match pin!(inbox.take()).poll(&mut Context::from_waker(Waker::noop())) {
        Poll::Ready(result) => result.map(Some),
        Poll::Pending => Ok(None),
    }
}

#[derive(Default)]
struct Twin {
    queue: VecDeque<usize>,
    missed: u64,
    is_cancelled: bool,
}

impl Twin {
    fn receive(&mut self, message: usize, capacity: usize) -> (Receipt, Option<usize>) {
        if self.is_cancelled {
            return (Receipt::Rejected, None);
        }
        self.queue.push_back(message);
        if self.queue.len() <= capacity {
            return (Receipt::Queued, None);
        }
        self.missed += 1;
        (Receipt::DroppedOldest, self.queue.pop_front())
    }

    fn take(&mut self) -> Answer {
        match self.queue.pop_front() {
            Some(message) => {
                let missed = std::mem::take(&mut self.missed);
                Ok(Some(Dequeued { message, missed }))
            }
            None if self.is_cancelled => Err(Stop::Ended),
            None => Ok(None),
        }
    }
}

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn inbox_answers_like_a_queue(capacity in 1..5_usize, steps in prop::collection::vec(step(), 0..60)) {
        let inbox = inbox_of(capacity as u64);
        let mut twin = Twin::default();
        for (message, step) in steps.into_iter().enumerate() {
            match step {
                Step::Receive => prop_assert_eq!(inbox.receive_displacing(message), twin.receive(message, capacity)),
                Step::ReceiveBatch(count) => {
                    let mut batch = Vec::from_iter((1..=count).map(|at| 100 * at + message));
                    let singles = Vec::from_iter(batch.iter().map(|message| twin.receive(*message, capacity)));
                    let (receipt, displaced) = inbox.receive_batch(&mut batch);
                    prop_assert!(singles.last().is_none_or(|last| last.0 == receipt));
                    prop_assert!(displaced.eq(singles.iter().filter_map(|single| single.1)));
                }
                Step::TakeBatch(limit) => {
                    let mut batch = Vec::new();
                    prop_assert_eq!(inbox.try_take_batch(&mut batch, limit), batch.len());
                    prop_assert_eq!(batch, Vec::from_iter((0..limit).map_while(|_| twin.take().ok()?)));
                }
                Step::TakeTimeout => {
                    let expected = twin.take().transpose().unwrap_or(Err(Stop::Caller(Reason::Expired)));
                    prop_assert_eq!(inbox.blocking_take_timeout(Duration::from_micros(10)), expected);
                }
                Step::TryTake => prop_assert_eq!(inbox.try_take(), twin.take()),
                Step::PollTake => prop_assert_eq!(poll_take(&inbox), twin.take()),
                Step::BlockingTake => match twin.take() {
                    // The call would wait forever.
                    Ok(None) => {}
                    expected => prop_assert_eq!(inbox.blocking_take().map(Some), expected),
                },
                Step::Cancel => {
                    inbox.cancel();
                    twin.is_cancelled = true;
                }
            }
            prop_assert_eq!(inbox.len(), twin.queue.len());
            prop_assert_eq!(inbox.is_empty(), twin.queue.is_empty());
        }
    }
}

#[test]
fn each_message_is_taken_or_missed() {
    check_law(|(capacity, bursts): (u8, Vec<u8>)| {
        let inbox = inbox_of(u64::from(capacity % 8) + 1);
        let mut numbers = 0..;
        let mut next = 0;
        bursts.into_iter().all(|burst| {
            let burst = numbers.by_ref().take(usize::from(burst % 12) + 1);
            burst.for_each(|number| _ = inbox.receive(number));
            let taken = inbox.blocking_take().expect("a message is pending");
            next += taken.missed + 1;
            taken.message + 1 == next
        })
    });
}
