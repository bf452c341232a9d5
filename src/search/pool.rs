//! The thread pool of a search.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Mutex, PoisonError};
use std::thread;
use std::time::Duration;

use rayon_core::{ThreadBuilder, ThreadPoolBuilder, Yield};

use super::containment::{halt_if_abandoned, inherit};
use super::limits::{Notice, Observer, Progress};
use super::progress::Estimate;

/// A handle to the threads of a search, which runs work on them in parallel.
#[derive(Clone, Copy)]
pub struct ThreadPool {
    threads: usize,
}

impl ThreadPool {
    /// A pool of only the calling thread.
    pub const ALONE: ThreadPool = ThreadPool { threads: 1 };

    /// Runs `work` with a pool of `threads` threads, or on the calling thread alone if no threads can be spawned.
    /// `observer` is called on the calling thread.
    ///
    /// One thread leads, and the others poll for its tasks. If they slept between tasks, some schedulers would wake
    /// them on the leader's core and serialize them.
    pub fn run<R: Send>(
        threads: usize,
        observer: &dyn Observer,
        work: impl FnOnce(ThreadPool, &dyn Observer) -> R + Send,
    ) -> R {
        let mut found = None;
        let mut work = Some(work);
        let mut lead = |pool: ThreadPool, observer: &dyn Observer| {
            found = work.take().map(|work| work(pool, observer));
        };
        run(threads, observer, &mut lead);
        found.expect("a run ends after its work, or with its panic")
    }

    /// Returns the number of threads.
    pub fn threads(self) -> usize {
        self.threads
    }

    /// Runs `work` on every item in parallel, and returns the results in item order.
    pub fn share<T: Send, R: Send>(
        self,
        items: Vec<T>,
        work: impl Fn(T) -> R + Sync + Send,
    ) -> Vec<R> {
        self.hand_out(items, work, to_any_thread)
    }

    /// Runs `work` on item `i` on thread `i`, and returns the results in item order. There must be no more items than
    /// threads.
    pub(crate) fn each<T: Send, R: Send>(
        self,
        items: Vec<T>,
        work: impl Fn(T) -> R + Sync + Send,
    ) -> Vec<R> {
        assert!(items.len() <= self.threads, "an item has a thread");
        self.hand_out(items, work, to_each_thread)
    }

    /// Splits the items into one contiguous chunk per worker, and calls `work` with each chunk on that worker's thread.
    pub(crate) fn in_runs<W: Send, T: Send, R: Send>(
        self,
        workers: &mut [W],
        mut items: impl ExactSizeIterator<Item = T>,
        work: impl Fn(&mut W, Vec<T>) -> R + Sync + Send,
    ) -> Vec<R> {
        let runs = (1..=workers.len()).rev().map(|left| {
            let count = items.len().div_ceil(left);
            Vec::from_iter(items.by_ref().take(count))
        });
        let runs = workers.iter_mut().zip(runs).collect();
        self.each(runs, |(worker, run)| work(worker, run))
    }

    /// Runs `work` on every item, and returns the results in item order. Each worker takes the next item when it is
    /// free, so it sees its items in ascending order.
    pub(crate) fn in_turn<W: Send, T, R: Send>(
        self,
        workers: &mut [W],
        items: impl ExactSizeIterator<Item = T> + Send,
        work: impl Fn(&mut W, T) -> R + Sync + Send,
    ) -> Vec<R> {
        let count = items.len();
        let workers = workers.iter_mut().take(count).collect();
        let items = Mutex::new(items.enumerate());
        let next = || items.lock().unwrap_or_else(PoisonError::into_inner).next();
        let results = self.each(workers, |worker| {
            Vec::from_iter(std::iter::from_fn(next).map(|(at, item)| (at, work(worker, item))))
        });
        let mut ordered = Vec::from_iter(std::iter::repeat_with(|| None).take(count));
        for (at, result) in results.into_iter().flatten() {
            ordered[at] = Some(result);
        }
        ordered.into_iter().flatten().collect()
    }

    /// Runs `work` on every item, on the threads that `schedule` chooses.
    fn hand_out<T: Send, R: Send>(
        self,
        items: Vec<T>,
        work: impl Fn(T) -> R + Sync + Send,
        schedule: fn(usize, Work<'_>),
    ) -> Vec<R> {
        if self.threads == 1 || items.len() < 2 {
            return items.into_iter().map(work).collect();
        }
        let slots = items.into_iter().map(|item| Mutex::new(Slot::Given(item)));
        let slots: Vec<_> = slots.collect();
        schedule(slots.len(), &|at| {
            let mut slot = slots[at].lock().unwrap_or_else(PoisonError::into_inner);
            if let Slot::Given(item) = std::mem::replace(&mut *slot, Slot::Taken) {
                *slot = Slot::Done(work(item));
            }
        });
        let done = slots.into_iter().map(|slot| match slot.into_inner() {
            Ok(Slot::Done(result)) => result,
            _ => unreachable!("a panic ends the whole run"),
        });
        done.collect()
    }
}

/// A task that processes the item with a given index. Like [`run`], it is type-erased, so that rayon's code is compiled
/// once rather than per model.
type Work<'a> = &'a (dyn Fn(usize) + Sync);

fn to_any_thread(count: usize, work: Work<'_>) {
    fn split(first: usize, end: usize, work: Work<'_>) {
        let middle = first.midpoint(end);
        if middle == first {
            return work(first);
        }
        rayon_core::join(|| split(first, middle, work), || split(middle, end, work));
    }
    split(0, count, work);
}

fn to_each_thread(count: usize, work: Work<'_>) {
    rayon_core::broadcast(|thread| {
        if thread.index() < count {
            work(thread.index());
        }
    });
}

/// A work item, or its result.
enum Slot<T, R> {
    Given(T),
    Taken,
    Done(R),
}

/// Runs `work` on a new pool, or on the calling thread.
fn run(
    threads: usize,
    observer: &dyn Observer,
    work: &mut (dyn FnMut(ThreadPool, &dyn Observer) + Send),
) {
    let spawn = |worker: ThreadBuilder| {
        let thread = thread::Builder::new().spawn(inherit(|| worker.run()));
        thread.map(drop)
    };
    let builder = ThreadPoolBuilder::new().num_threads(threads);
    let workers = (threads > 1).then(|| builder.spawn_handler(spawn).build());
    let Some(Ok(workers)) = workers else {
        return work(ThreadPool::ALONE, observer);
    };
    let (reporter, reports) = channel();
    let lead = Mutex::new(Some((work, Reporter(reporter))));
    let has_ended = AtomicBool::new(false);
    workers.in_place_scope(|scope| {
        scope.spawn_broadcast(|_, thread| {
            if thread.index() > 0 {
                return help(&has_ended);
            }
            let _ended = Ended(&has_ended);
            let lead = lead.lock().ok().and_then(|mut lead| lead.take());
            if let Some((work, reporter)) = lead {
                work(ThreadPool { threads }, &reporter);
            }
        });
        for report in reports {
            report(observer);
        }
    });
}

/// The number of times that an idle thread polls before it starts sleeping between polls. This takes a few
/// milliseconds, longer than the leading thread's serial work per batch.
const LOOKS: usize = 10_000;
const REST: Duration = Duration::from_micros(50);

/// Executes the pool's tasks until the run has ended.
fn help(has_ended: &AtomicBool) {
    let mut looks = 0;
    while !has_ended.load(Ordering::Acquire) {
        match rayon_core::yield_now() {
            Some(Yield::Executed) => looks = 0,
            _ if looks < LOOKS => {
                looks += 1;
                // With more threads than free cores, spinning would take time from the leader.
                thread::yield_now();
            }
            _ => {
                halt_if_abandoned();
                thread::sleep(REST);
            }
        }
    }
}

/// A guard that signals the end of a run, even after a panic.
struct Ended<'a>(&'a AtomicBool);

impl Drop for Ended<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::Release);
    }
}

/// An observer that forwards reports to the thread that started the run.
struct Reporter(Sender<Report>);

type Report = Box<dyn FnOnce(&dyn Observer) + Send>;

impl Reporter {
    fn send(&self, report: impl FnOnce(&dyn Observer) + Send + 'static) {
        // The receiver exists until the run has ended.
        let _ = self.0.send(Box::new(report));
    }
}

impl Observer for Reporter {
    fn progress(&self, &progress: &Progress) {
        self.send(move |observer| observer.progress(&progress));
    }

    fn estimated(&self, &progress: &Progress, estimate: &Estimate) {
        let estimate = estimate.clone();
        self.send(move |observer| observer.estimated(&progress, &estimate));
    }

    fn notice(&self, notice: &Notice) {
        let notice = notice.clone();
        self.send(move |observer| observer.notice(&notice));
    }

    fn violated(&self, property: &str, steps: &[String]) {
        let (property, steps) = (property.to_owned(), steps.to_vec());
        self.send(move |observer| observer.violated(&property, &steps));
    }
}
