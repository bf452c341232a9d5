//! Tests the three ways to take a message against a queue, and the law of the counts.

use std::collections::VecDeque;
use std::pin::pin;
use std::task::{Context, Poll, Waker};

use common::{cases, check_law};
use concord_broadcast::{Dequeued, Inbox, Stop};
use proptest::prelude::*;

use super::inbox::inbox_of;

type Answer = Result<Option<Dequeued<usize>>, Stop>;

#[derive(Clone, Copy, Debug)]
enum Step {
    Receive,
    TryTake,
    PollTake,
    BlockingTake,
    Cancel,
}

fn step() -> impl Strategy<Value = Step> {
    let takes = prop::sample::select(vec![Step::TryTake, Step::PollTake, Step::BlockingTake]);
    prop_oneof![20 => Just(Step::Receive), 15 => takes, 1 => Just(Step::Cancel)]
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
    fn receive(&mut self, message: usize, capacity: usize) {
        self.queue.extend((!self.is_cancelled).then_some(message));
        if self.queue.len() > capacity {
            self.queue.pop_front();
            self.missed += 1;
        }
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
                Step::Receive => {
                    inbox.receive(message);
                    twin.receive(message, capacity);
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
