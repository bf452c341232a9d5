//! Times awaited takes, on an executor that polls only the tasks that were woken.

use std::cell::Cell;
use std::hint::black_box;
use std::pin::{Pin, pin};
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll, Wake, Waker};

use support::rounds::{Rounds, timed};
use support::survey::{CONCORD, Survey};

use crate::baselines::{Concord, Message, message};
use crate::queues::{AsyncChannel, Flume, Queue};
use crate::{ASYNC_CHANNEL, FLUME, TOKIO};

/// A queue on which many tasks can wait.
trait Awaited: Queue {
    /// Returns `None` once the queue is closed.
    async fn take(&self) -> Option<Message>;
}

impl Awaited for Concord {
    async fn take(&self) -> Option<Message> {
        Some(self.0.take().await.ok()?.message)
    }
}

impl Awaited for Flume {
    async fn take(&self) -> Option<Message> {
        self.1.recv_async().await.ok()
    }
}

impl Awaited for AsyncChannel {
    async fn take(&self) -> Option<Message> {
        self.1.recv().await.ok()
    }
}

pub(crate) fn survey(survey: &mut Survey) {
    survey.row("receive and take, one message", |rounds| {
        ready::<Concord>(rounds, CONCORD);
        ready::<Flume>(rounds, FLUME);
        ready::<AsyncChannel>(rounds, ASYNC_CHANNEL);
        let (sender, mut receiver) = tokio::sync::broadcast::channel(128);
        rounds.add(TOKIO, move || {
            sender
                .send(black_box(message(1)))
                .expect("it has a receiver");
            assert!(poll_once(receiver.recv(), Waker::noop()).is_ready());
        });
    });
    for tasks in [1, 50, 2_000] {
        survey.row(
            &format!("receive and take, {tasks} waiting tasks"),
            |rounds| {
                woken::<Concord>(rounds, CONCORD, tasks);
                woken::<Flume>(rounds, FLUME, tasks);
                woken::<AsyncChannel>(rounds, ASYNC_CHANNEL, tasks);
            },
        );
        survey.row(
            &format!("take that is dropped, {tasks} waiting tasks"),
            |rounds| {
                dropped::<Concord>(rounds, CONCORD, tasks);
                dropped::<Flume>(rounds, FLUME, tasks);
                dropped::<AsyncChannel>(rounds, ASYNC_CHANNEL, tasks);
            },
        );
        survey.row(&format!("cancel, {tasks} waiting tasks"), |rounds| {
            closed(rounds, CONCORD, tasks, |inbox: &Concord| inbox.0.cancel());
            closed(rounds, ASYNC_CHANNEL, tasks, |channel: &AsyncChannel| {
                _ = channel.1.close()
            });
        });
    }
}

fn poll_once<F: Future>(future: F, waker: &Waker) -> Poll<F::Output> {
    pin!(future).poll(&mut Context::from_waker(waker))
}

fn ready<Q: Awaited>(rounds: &mut Rounds<'_>, name: &'static str) {
    let queue = Q::new(128);
    rounds.add(name, move || {
        queue.send(black_box(message(1)));
        assert!(poll_once(queue.take(), Waker::noop()).is_ready());
    });
}

fn woken<Q: Awaited>(rounds: &mut Rounds<'_>, name: &'static str, tasks: usize) {
    rounds.add_timed(name, move |calls| {
        let queue = Q::new(128);
        let taken = Cell::new(0);
        let mut pool = Pool::waiting(&queue, tasks, &taken);
        let time = timed(|| {
            for number in 0..calls {
                queue.send(message(number));
                pool.run();
            }
        });
        assert_eq!(taken.get(), calls, "{name}");
        time
    });
}

/// Times a take that waits and is dropped, as by a timeout.
fn dropped<Q: Awaited>(rounds: &mut Rounds<'_>, name: &'static str, tasks: usize) {
    rounds.add_timed(name, move |calls| {
        let queue = Q::new(128);
        let taken = Cell::new(0);
        let pool = Pool::waiting(&queue, tasks, &taken);
        let waker = &pool.tasks[0].1;
        timed(|| (0..calls).for_each(|_| assert!(poll_once(queue.take(), waker).is_pending())))
    });
}

/// Times the whole life of a pool, whose tasks wait and then learn of the end.
fn closed<Q: Awaited>(rounds: &mut Rounds<'_>, name: &'static str, tasks: usize, close: fn(&Q)) {
    rounds.add(name, move || {
        let queue = Q::new(128);
        let taken = Cell::new(0);
        let mut pool = Pool::waiting(&queue, tasks, &taken);
        close(&queue);
        assert_eq!(pool.run(), tasks, "{name}");
    });
}

type Task<'a> = Pin<Box<dyn Future<Output = ()> + 'a>>;

struct Pool<'a> {
    tasks: Vec<(Task<'a>, Waker)>,
    woken: Arc<Mutex<Vec<usize>>>,
}

/// The waker of the task with this index.
struct Schedule(usize, Arc<Mutex<Vec<usize>>>);

impl Wake for Schedule {
    fn wake(self: Arc<Self>) {
        self.1.lock().expect("no task panics").push(self.0);
    }
}

impl<'a> Pool<'a> {
    /// Starts tasks that take messages and count them, until the queue is closed.
    fn waiting(queue: &'a impl Awaited, count: usize, taken: &'a Cell<u64>) -> Self {
        let woken = Arc::new(Mutex::new(Vec::from_iter(0..count)));
        let tasks = (0..count).map(|index| {
            let task: Task<'a> = Box::pin(async move {
                while queue.take().await.is_some() {
                    taken.set(taken.get() + 1);
                }
            });
            (task, Arc::new(Schedule(index, Arc::clone(&woken))).into())
        });
        let tasks = tasks.collect();
        let mut pool = Self { tasks, woken };
        pool.run();
        pool
    }

    /// Polls the woken tasks, and returns how many have ended.
    fn run(&mut self) -> usize {
        let next = || self.woken.lock().expect("no task panics").pop();
        let mut ended = 0;
        while let Some(index) = next() {
            let (task, waker) = &mut self.tasks[index];
            let poll = task.as_mut().poll(&mut Context::from_waker(waker));
            ended += usize::from(poll.is_ready());
        }
        ended
    }
}
