//! How threads wait, and whom a call wakes when it releases the lock.
//!
//! No wake-up is lost, because of this invariant: while a consumer waits, at least as many others have been woken as
//! messages are pending. A consumer starts to wait only on an empty queue, and each message wakes one. A woken consumer
//! takes a message, finds the queue empty, or hands its wake-up on.

use std::any::Any;
use std::mem;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::task::Waker;
use std::time::Duration;

use super::signal::SignalId;
use super::{Guard, Inbox, Inner, Shared};
use crate::call::Next;
use crate::sync::Ordering;

/// The threads that wait in one way. They are interchangeable, so they are only counted.
#[derive(Default)]
pub(super) struct Threads {
    waiting: usize,
    /// On busy cores, a woken thread may not run for milliseconds. It is counted apart, so that the messages of that
    /// time wake other consumers, and cost no system call if there are none.
    woken: usize,
}

impl Threads {
    /// Counts one waiting thread as woken, and returns whether there was any.
    fn wake_one(&mut self) -> bool {
        if self.waiting == 0 {
            return false;
        }
        self.waiting -= 1;
        self.woken += 1;
        true
    }

    /// Counts all threads as woken, and returns whether there are any. That includes the ones that already count as
    /// woken: their notification may still be on its way, and then reach a thread that starts to wait later.
    fn wake_all(&mut self) -> bool {
        self.woken += mem::take(&mut self.waiting);
        self.woken > 0
    }

    /// Removes a thread that runs again. If it was not the one notified, it still looks for the message in its place.
    fn leave(&mut self) {
        if self.woken > 0 {
            self.woken -= 1;
        } else {
            self.waiting -= 1;
        }
    }
}

impl<M> Inner<M> {
    #[inline(always)]
    fn has_waiters(&self) -> bool {
        self.spinning.waiting + self.sleeping.waiting > 0 || !self.tasks.is_empty()
    }
}

impl<M> Inbox<M> {
    pub(super) fn wait_for_mutex<'a>(&'a self, mut inner: Guard<'a, M>) -> Guard<'a, M> {
        inner.contended = true;
        self.shared.unlocked.wait(inner)
    }

    /// Spins briefly, so that a message that arrives meanwhile needs no system call. The caller must check again before
    /// it sleeps.
    pub(super) fn spin<'a>(&'a self, mut inner: Guard<'a, M>) -> Guard<'a, M> {
        inner.spinning.waiting += 1;
        let mut inner = self.shared.hint.wait(&self.shared.inner, inner);
        inner.spinning.leave();
        inner
    }

    pub(super) fn sleep<'a>(&'a self, mut inner: Guard<'a, M>) -> Guard<'a, M> {
        inner.sleeping.waiting += 1;
        let mut inner = self.shared.ready.wait(inner);
        inner.sleeping.leave();
        inner
    }

    /// Takes the lock, and sleeps until a Next call has a ready case or `timeout` has passed.
    ///
    /// The loop is inside the primitive, because only that knows how much time remains after a needless wake-up.
    pub(super) fn sleep_at_most(&self, timeout: Duration) -> Guard<'_, M> {
        let Shared { inner, ready, .. } = &*self.shared;
        let mut is_sleeping = false;
        let mut inner = ready.wait_timeout_while(inner, timeout, |inner| {
            if is_sleeping {
                inner.sleeping.leave();
            }
            let cases = Next::new().choices(&inner.channel, self.reason());
            is_sleeping = cases.is_empty();
            inner.sleeping.waiting += usize::from(is_sleeping);
            is_sleeping
        });
        if is_sleeping {
            inner.sleeping.leave();
        }
        inner
    }

    /// Releases the lock at the end of a call, and wakes the threads that wait for the mutex.
    #[inline(always)]
    pub(super) fn release(&self, mut inner: Guard<'_, M>) {
        let length = inner.channel.len() as u64;
        self.shared.length.store(length, Ordering::Relaxed);
        if inner.contended {
            inner.contended = false;
            drop(inner);
            self.shared.unlocked.notify_all();
        }
    }

    /// Releases the lock, and wakes one consumer if any waits.
    #[inline(always)]
    pub(super) fn wake_one(&self, inner: Guard<'_, M>) {
        if inner.has_waiters() {
            self.wake_first(inner);
        } else {
            self.release(inner);
        }
    }

    /// Releases the lock, and wakes a consumer for each of `count` new messages that is still pending.
    pub(super) fn wake_up_to<'a>(&'a self, count: usize, mut inner: Guard<'a, M>) {
        for _ in 0..count.min(inner.channel.len()) {
            if !inner.has_waiters() || inner.channel.is_empty() {
                break;
            }
            self.wake_first(inner);
            inner = self.lock();
        }
        self.release(inner);
    }

    /// A spinning thread is the cheapest to wake. Tasks come last, because a sleeping thread may be the one that would
    /// have to poll them.
    #[cold]
    fn wake_first(&self, mut inner: Guard<'_, M>) {
        // Each branch releases the lock first: a woken thread needs it, and a waker may call the inbox.
        if inner.spinning.wake_one() {
            self.release(inner);
            self.shared.hint.give();
        } else if inner.sleeping.wake_one() {
            self.release(inner);
            self.shared.ready.notify_one();
        } else {
            let waker = inner.tasks.pop();
            self.release(inner);
            if let Err(panic) = wake_tasks(waker) {
                // That task may never run. The first panic is the one to report.
                let _ = catch_unwind(AssertUnwindSafe(|| self.wake_all(self.lock())));
                resume_unwind(panic);
            }
        }
    }

    /// Releases the lock for a consumer that may have been woken for a message, but leaves without one.
    pub(super) fn hand_on(&self, inner: Guard<'_, M>) {
        if inner.channel.is_empty() {
            self.release(inner);
        } else {
            self.wake_one(inner);
        }
    }

    /// Releases the lock, and wakes every consumer.
    pub(super) fn wake_all(&self, inner: Guard<'_, M>) {
        self.wake_threads_and(inner, |_| true);
    }

    /// Releases the lock, and wakes all threads and the tasks whose signal satisfies `is_selected`.
    #[cold]
    pub(super) fn wake_threads_and(
        &self,
        mut inner: Guard<'_, M>,
        is_selected: impl Fn(Option<SignalId>) -> bool,
    ) {
        let spins = inner.spinning.wake_all();
        let sleeps = inner.sleeping.wake_all();
        let wakers = inner.tasks.extract(is_selected);
        self.release(inner);
        if spins {
            self.shared.hint.give();
        }
        if sleeps {
            self.shared.ready.notify_all();
        }
        if let Err(panic) = wake_tasks(wakers) {
            resume_unwind(panic);
        }
    }
}

/// Calls every waker, even if some panic, and returns the first panic.
fn wake_tasks(wakers: impl IntoIterator<Item = Waker>) -> Result<(), Box<dyn Any + Send>> {
    let mut result = Ok(());
    for waker in wakers {
        result = result.and(catch_unwind(|| waker.wake()));
    }
    result
}
