//! Tests that a message wakes one consumer, and that no wake-up is lost.

use std::num::NonZeroU64;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Wake, Waker};
use std::time::Duration;

use loom::thread::{self, JoinHandle};

use crate::broadcast::call::{Choice, Reason};
use crate::broadcast::{Inbox, Stop};
use crate::explore::{both_ways, explore};
use crate::sync::waking_spuriously;
use crate::tasks::finish;

use super::setting::Drive;

fn inbox() -> Inbox<u8> {
    Inbox::with_capacity(2.try_into().expect("2 is not zero"))
}

/// Runs `call` in a new thread, on a clone of the inbox.
pub(super) fn spawn<T: 'static>(
    inbox: &Inbox<u8>,
    call: impl FnOnce(&Inbox<u8>) -> T + 'static,
) -> JoinHandle<T> {
    let inbox = inbox.clone();
    thread::spawn(move || call(&inbox))
}

pub(super) fn join<T>(thread: JoinHandle<T>) -> T {
    thread.join().expect("it ends")
}

pub(super) fn take(inbox: &Inbox<u8>, drive: Drive) -> Result<u8, Stop> {
    let taken = match drive {
        Drive::Thread => inbox.blocking_take(),
        Drive::Task => finish(Box::pin(inbox.take())).0,
    };
    taken.map(|taken| taken.message)
}

/// A waker that counts its wake-ups, and calls a function in each.
struct Probe {
    wakes: AtomicUsize,
    on_wake: Box<dyn Fn() + Send + Sync>,
}

impl Wake for Probe {
    fn wake(self: Arc<Self>) {
        self.wakes.fetch_add(1, Ordering::Relaxed);
        (self.on_wake)();
    }
}

/// A task that has been polled once, and waits.
struct Waiting<'a> {
    _future: Pin<Box<dyn Future<Output = ()> + 'a>>,
    probe: Arc<Probe>,
}

impl<'a> Waiting<'a> {
    fn on(inbox: &'a Inbox<u8>) -> Self {
        Self::calling(inbox, || {})
    }

    fn calling(inbox: &'a Inbox<u8>, on_wake: impl Fn() + Send + Sync + 'static) -> Self {
        Self::unless_ready(inbox, on_wake).expect("the inbox is empty and open")
    }

    fn unless_ready(
        inbox: &'a Inbox<u8>,
        on_wake: impl Fn() + Send + Sync + 'static,
    ) -> Option<Self> {
        let probe = Arc::new(Probe {
            wakes: AtomicUsize::new(0),
            on_wake: Box::new(on_wake),
        });
        let waker = Waker::from(Arc::clone(&probe));
        let mut future = Box::pin(async { _ = inbox.take().await });
        let poll = future.as_mut().poll(&mut Context::from_waker(&waker));
        poll.is_pending().then_some(Self {
            _future: future,
            probe,
        })
    }

    fn wakes(&self) -> usize {
        self.probe.wakes.load(Ordering::Relaxed)
    }
}

#[test]
fn two_messages_wake_two_of_three_tasks() {
    explore("two of three", 18, None, || {
        let inbox = inbox();
        let tasks = [(); 3].map(|()| Waiting::on(&inbox));
        let producer = spawn(&inbox, |inbox| inbox.receive(1));
        inbox.receive(2);
        assert!((1..=2).contains(&inbox.len()));
        join(producer);
        assert_eq!(tasks.each_ref().map(Waiting::wakes), [1, 1, 0]);
        assert_eq!(inbox.len(), 2);
    });
}

#[test]
fn batch_wakes_a_thread_or_a_task_for_each_message() {
    explore("batch", 1_300, Some(3), || {
        let inbox = Inbox::with_capacity(3.try_into().expect("3 is not zero"));
        let task = Waiting::on(&inbox);
        let threads = [(); 2].map(|()| spawn(&inbox, |inbox| take(inbox, Drive::Thread)));
        inbox.receive_batch(&mut vec![1, 2, 3]);
        assert!(threads.map(join).iter().all(Result::is_ok));
        assert_eq!(task.wakes(), 1);
    });
}

#[test]
fn batch_wakes_several_threads() {
    explore("batch for threads", 120, Some(2), || {
        let inbox = inbox();
        let threads = [(); 2].map(|()| spawn(&inbox, |inbox| take(inbox, Drive::Thread)));
        inbox.receive_batch(&mut vec![1, 2]);
        assert!(threads.map(join).iter().all(Result::is_ok));
    });
}

/// The single message may yield the lock while it holds the mutex, and the batch must not take the place it has freed.
#[test]
fn each_message_is_displaced_or_taken_once_and_batches_stay_whole() {
    both_ways("displaced", 34, None, || {
        let inbox = inbox();
        inbox.receive_batch(&mut vec![1, 2]);
        let producer = spawn(&inbox, |inbox| inbox.receive_displacing(3).1);
        let mut seen = Vec::from_iter(inbox.receive_batch(&mut vec![4, 5]).1);
        let mut taken = Vec::new();
        assert!(inbox.try_take_batch(&mut taken, 3) <= 2, "it is too full");
        seen.extend(join(producer));
        inbox.try_take_batch(&mut taken, 3);
        assert!(inbox.is_empty());
        let taken = Vec::from_iter(taken.iter().map(|taken| taken.message));
        assert!(
            matches!(taken[..], [4, 5] | [5, 3] | [4, 5, 3]),
            "{taken:?}"
        );
        seen.extend(&taken);
        seen.sort_unstable();
        assert_eq!(seen, [1, 2, 3, 4, 5]);
        taken.contains(&3)
    });
}

#[test]
fn thread_whose_time_runs_out_takes_its_message_or_leaves_the_wake_up_to_a_task() {
    both_ways("timeout", 11, None, || {
        let inbox = inbox();
        let task = Waiting::on(&inbox);
        let consumer = spawn(&inbox, |inbox| inbox.blocking_take_timeout(Duration::MAX));
        inbox.receive(1);
        let result = join(consumer);
        if let Err(stop) = result {
            assert_eq!(stop, Stop::Caller(Reason::Expired));
            assert_eq!((task.wakes(), inbox.len()), (1, 1));
        }
        result.is_ok()
    });
}

/// Nothing polls the task, so the case ends only if the message wakes a waiting thread instead.
#[test]
fn message_wakes_a_thread_before_a_task() {
    both_ways("thread before task", 14, None, || {
        let inbox = inbox();
        let task = Waiting::on(&inbox);
        let producer = spawn(&inbox, |inbox| inbox.receive(1));
        assert_eq!(take(&inbox, Drive::Thread), Ok(1));
        join(producer);
        task.wakes() == 0
    });
}

#[test]
fn second_message_passes_over_a_woken_thread() {
    fn case() {
        let inbox = inbox();
        let task = Waiting::on(&inbox);
        let consumer = spawn(&inbox, |inbox| take(inbox, Drive::Thread));
        inbox.receive(1);
        inbox.receive(2);
        assert_eq!(join(consumer), Ok(1));
        assert_eq!(task.wakes(), 1);
    }
    explore("woken thread", 17, None, case);
    explore("spuriously woken thread", 17, None, || {
        waking_spuriously(case)
    });
}

#[test]
fn dropped_future_hands_its_wake_up_on() {
    explore("dropped after its wake-up", 5, None, || {
        let inbox = inbox();
        let [first, second, third, last] = [(); 4].map(|()| Waiting::on(&inbox));
        let producer = spawn(&inbox, |inbox| inbox.receive(1));
        drop(first);
        join(producer);
        // This one has no wake-up to hand on.
        drop(last);
        assert_eq!([second.wakes(), third.wakes()], [1, 0]);
    });
}

/// `blocking_take` prefers the message to the deadline. The specification also allows the other order.
#[test]
fn thread_whose_deadline_passes_takes_the_message_or_hands_it_on() {
    for preferred in [Choice::Data, Choice::Caller] {
        both_ways("deadline", 3_200, None, move || {
            let inbox = inbox();
            let task = Waiting::on(&inbox);
            let (consumer, signal) = inbox.with_signal();
            let consumer =
                thread::spawn(move || consumer.blocking_next(&[preferred], consumer.lock()));
            let timer = thread::spawn(move || signal.set(Reason::Expired));
            inbox.receive(1);
            join(timer);
            let has_taken = join(consumer).is_ok();
            assert!(has_taken || task.wakes() == 1, "the message woke nobody");
            has_taken
        });
    }
}

#[test]
fn signal_wakes_only_its_own_tasks() {
    explore("signal", 27, None, || {
        let inbox = inbox();
        let (consumer, signal) = inbox.with_signal();
        let (other, _) = inbox.with_signal();
        let others = [&inbox, &other].map(Waiting::on);
        let timer = thread::spawn(move || signal.set(Reason::Expired));
        assert_eq!(
            take(&consumer, Drive::Task),
            Err(Stop::Caller(Reason::Expired))
        );
        join(timer);
        assert_eq!(others.each_ref().map(Waiting::wakes), [0, 0]);
    });
}

/// The thread that has slept longest has no signal, and must go on waiting for its message.
#[test]
fn signal_wakes_its_thread_among_others() {
    explore("signal among threads", 125, Some(2), || {
        let inbox = inbox();
        let (consumer, signal) = inbox.with_signal();
        let task = Waiting::on(&consumer);
        let [other, signalled] =
            [&inbox, &consumer].map(|it| spawn(it, |inbox| take(inbox, Drive::Thread)));
        signal.set(Reason::Cancelled);
        assert_eq!(join(signalled), Err(Stop::Caller(Reason::Cancelled)));
        assert_eq!(task.wakes(), 1);
        inbox.receive(1);
        assert_eq!(join(other), Ok(1));
        assert_no_thread_is_counted(&inbox);
    });
}

/// Without a preemption, the other thread runs only once this one sleeps. A sleeper must then report why it was woken.
#[test]
fn cancellation_or_signal_ends_a_wait_with_a_timeout() {
    for stop in [Stop::Ended, Stop::Caller(Reason::Cancelled)] {
        for (minimum, preemptions) in [(27, None), (2, Some(0))] {
            both_ways(
                "stopped before the timeout",
                minimum,
                preemptions,
                move || {
                    let (inbox, signal) = inbox().with_signal();
                    let other = spawn(&inbox, move |inbox| match stop {
                        Stop::Ended => inbox.cancel(),
                        Stop::Caller(reason) => signal.set(reason),
                    });
                    let result = inbox.blocking_take_timeout(Duration::MAX);
                    join(other);
                    assert!(result == Err(stop) || result == Err(Stop::Caller(Reason::Expired)));
                    result == Err(stop)
                },
            );
        }
    }
}

/// Asserts that a message wakes a task. A thread that has left but still counts as waiting would absorb the wake-up.
fn assert_no_thread_is_counted(inbox: &Inbox<u8>) {
    inbox.try_take_batch(&mut Vec::new(), usize::MAX);
    let task = Waiting::on(inbox);
    inbox.receive(0);
    assert_eq!(task.wakes(), 1, "the message woke nobody");
}

#[test]
fn thread_that_has_waited_twice_leaves_the_next_message_to_a_task() {
    explore("waited twice", 55, Some(4), || {
        let inbox = inbox();
        let producer = spawn(&inbox, |inbox| [1, 2].map(|message| inbox.receive(message)));
        let taken = [(); 2].map(|()| take(&inbox, Drive::Thread));
        assert_eq!(taken, [Ok(1), Ok(2)]);
        join(producer);
        assert_no_thread_is_counted(&inbox);
    });
}

#[test]
fn consumer_whose_message_is_stolen_is_woken_by_the_next() {
    for drive in [Drive::Thread, Drive::Task] {
        both_ways("stolen", 29, None, move || {
            let inbox = inbox();
            let consumer = spawn(&inbox, move |inbox| take(inbox, drive));
            inbox.receive(1);
            let is_stolen = inbox.try_take().expect("it is open").is_some();
            inbox.receive(2);
            assert_eq!(join(consumer), Ok(if is_stolen { 2 } else { 1 }));
            is_stolen
        });
    }
}

#[test]
fn thread_with_a_timeout_sleeps_again_if_its_message_is_stolen() {
    both_ways("stolen before the timeout", 140, None, || {
        let inbox = inbox();
        let consumer = spawn(&inbox, |inbox| inbox.blocking_take_timeout(Duration::MAX));
        inbox.receive(1);
        let stolen = inbox.try_take_batch(&mut Vec::new(), 1);
        inbox.receive(2);
        let taken = join(consumer).ok().map(|taken| taken.message);
        assert!(taken.is_none_or(|message| usize::from(message) == 1 + stolen));
        assert_no_thread_is_counted(&inbox);
        taken == Some(2)
    });
}

#[test]
fn cancelling_wakes_all_threads_and_tasks() {
    explore("cancelled", 400, Some(3), || {
        let inbox = inbox();
        let tasks = [(); 2].map(|()| Waiting::on(&inbox));
        let threads = [(); 2].map(|()| spawn(&inbox, |inbox| take(inbox, Drive::Thread)));
        inbox.cancel();
        assert_eq!(tasks.each_ref().map(Waiting::wakes), [1, 1]);
        assert_eq!(threads.map(join), [Err(Stop::Ended); 2]);
    });
}

/// A task waits on a cancelled inbox only while a Receive holds the mutex, which closing needs.
#[test]
fn receive_wakes_all_tasks_that_wait_to_close() {
    both_ways("two wait to close", 90, None, || {
        let inbox = Inbox::with_capacity(NonZeroU64::MIN);
        inbox.receive(1);
        let producer = spawn(&inbox, |inbox| inbox.receive(2));
        inbox.cancel();
        let tasks = [(); 2].map(|()| Waiting::unless_ready(&inbox, || {}));
        join(producer);
        assert!(tasks.iter().flatten().all(|task| task.wakes() == 1));
        tasks.iter().all(Option::is_some)
    });
}

#[test]
fn panicking_wakers_keep_no_consumer_waiting() {
    // A message would wake a thread before any task.
    for (cancels, drive) in [
        (false, Drive::Task),
        (true, Drive::Task),
        (true, Drive::Thread),
    ] {
        explore("panicking wakers", 5, None, move || {
            let inbox = inbox();
            // Unlike `panic!`, this prints nothing.
            let panic: fn() = || resume_unwind(Box::new("a waker panics"));
            let _broken = [(); 2].map(|()| Waiting::calling(&inbox, panic));
            let consumer = spawn(&inbox, move |inbox| take(inbox, drive));
            let call = || match cancels {
                true => inbox.cancel(),
                false => _ = inbox.receive(1),
            };
            assert!(catch_unwind(AssertUnwindSafe(call)).is_err());
            assert_eq!(
                join(consumer),
                if cancels { Err(Stop::Ended) } else { Ok(1) }
            );
        });
    }
}

#[test]
fn waker_can_call_the_inbox() {
    explore("waker that calls", 65, None, || {
        let inbox = inbox();
        let [first, second] = [inbox.clone(), inbox.clone()];
        let _receives = Waiting::calling(&inbox, move || _ = first.receive(2));
        let _cancels = Waiting::calling(&inbox, move || second.cancel());
        let _counts = Waiting::calling(&inbox, {
            let inbox = inbox.clone();
            move || assert!(inbox.len() <= 2)
        });
        let consumer = spawn(&inbox, |inbox| take(inbox, Drive::Task));
        inbox.receive(1);
        assert_eq!(join(consumer), Ok(1));
        assert_eq!(take(&inbox, Drive::Thread), Ok(2));
        assert_eq!(take(&inbox, Drive::Thread), Err(Stop::Ended));
    });
}
