//! Tests which tasks an inbox wakes, against a list that is searched.

use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use common::cases;
use concord_broadcast::call::Reason;
use concord_broadcast::shell::Signal;
use concord_broadcast::{Dequeued, Inbox, Stop};
use proptest::prelude::*;

use super::inbox::inbox_of;

/// A waker that counts its wake-ups.
#[derive(Default)]
struct Wakes(AtomicUsize);

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

type Answer<M> = Result<Dequeued<M>, Stop>;

/// One call of `take`, with a signal of its own.
struct Task<M> {
    future: Pin<Box<dyn Future<Output = Answer<M>>>>,
    signal: Signal<M>,
    wakes: Arc<Wakes>,
}

impl<M: 'static> Task<M> {
    fn new(inbox: &Inbox<M>) -> Self {
        let (consumer, signal) = inbox.with_signal();
        Self {
            future: Box::pin(async move { consumer.take().await }),
            signal,
            wakes: Arc::default(),
        }
    }

    /// Polls the future with a new waker.
    fn poll(&mut self) -> Option<Answer<M>> {
        self.wakes = Arc::default();
        let waker = Waker::from(Arc::clone(&self.wakes));
        match self.future.as_mut().poll(&mut Context::from_waker(&waker)) {
            Poll::Ready(answer) => Some(answer),
            Poll::Pending => None,
        }
    }

    /// Returns the number of wake-ups since the last poll.
    fn wakes(&self) -> usize {
        self.wakes.0.load(Ordering::Relaxed)
    }
}

const TASKS: usize = 6;

#[derive(Clone, Copy, Debug)]
enum Step {
    Receive,
    Steal,
    Poll(usize),
    Drop(usize),
    Expire(usize),
    Cancel,
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        20 => Just(Step::Receive),
        10 => Just(Step::Steal),
        80 => (0..TASKS).prop_map(Step::Poll),
        20 => (0..TASKS).prop_map(Step::Drop),
        5 => (0..TASKS).prop_map(Step::Expire),
        1 => Just(Step::Cancel),
    ]
}

#[derive(Default)]
struct Twin {
    waiting: Vec<usize>,
    woken: Vec<usize>,
}

impl Twin {
    fn wake_first(&mut self) {
        if !self.waiting.is_empty() {
            self.woken.push(self.waiting.remove(0));
        }
    }

    fn forget(&mut self, task: usize) {
        self.waiting.retain(|other| *other != task);
        self.woken.retain(|other| *other != task);
    }
}

proptest! {
    #![proptest_config(cases(300))]

    #[test]
    fn tasks_are_woken_one_at_a_time_in_order(capacity in 1..4_u64, steps in prop::collection::vec(step(), 0..100)) {
        let inbox = inbox_of(capacity);
        let mut tasks = [(); TASKS].map(|()| Task::new(&inbox));
        let mut twin = Twin::default();
        for step in steps {
            match step {
                Step::Receive => {
                    inbox.receive(());
                    twin.wake_first();
                }
                Step::Steal => _ = inbox.try_take(),
                Step::Poll(at) => {
                    twin.forget(at);
                    match tasks[at].poll() {
                        Some(_) => tasks[at] = Task::new(&inbox),
                        None => twin.waiting.push(at),
                    }
                }
                Step::Drop(at) => {
                    tasks[at] = Task::new(&inbox);
                    if twin.woken.contains(&at) && !inbox.is_empty() {
                        twin.wake_first();
                    }
                    twin.forget(at);
                }
                Step::Expire(at) => {
                    tasks[at].signal.set(Reason::Expired);
                    twin.woken.extend(twin.waiting.extract_if(.., |task| *task == at));
                }
                Step::Cancel => {
                    inbox.cancel();
                    twin.woken.append(&mut twin.waiting);
                }
            }
            for (at, task) in tasks.iter().enumerate() {
                prop_assert_eq!(task.wakes(), usize::from(twin.woken.contains(&at)), "task {}", at);
            }
            prop_assert!(twin.waiting.is_empty() || twin.woken.len() >= inbox.len(), "a wake-up was lost");
        }
    }
}

#[test]
fn each_message_wakes_one_task_of_a_large_pool() {
    let inbox = inbox_of(4);
    let mut tasks = Vec::from_iter((0..2_000).map(|_| Task::new(&inbox)));
    assert!(tasks.iter_mut().all(|task| task.poll().is_none()));
    for message in 0..100 {
        inbox.receive(message);
        let woken = Vec::from_iter(tasks.extract_if(.., |task| task.wakes() > 0));
        let taken = Vec::from_iter(woken.into_iter().map(|mut task| task.poll()));
        assert_eq!(taken, [Some(Ok(Dequeued { message, missed: 0 }))]);
    }
    inbox.cancel();
    assert!(tasks.iter().all(|task| task.wakes() == 1));
}
