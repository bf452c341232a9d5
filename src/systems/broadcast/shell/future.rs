//! Asynchronous waiting for a message.

use std::future::Future;
use std::mem;
use std::pin::Pin;
use std::task::{Context, Poll, Waker};

use super::{Inbox, Inner, NextOutcome, OFFER, Signal, Wait, preferred};
use crate::Stop;
use crate::call::{Next, Taken};

/// The future returned by [`Inbox::next`].
#[derive(Debug)]
#[must_use = "futures do nothing unless polled"]
pub struct NextMessage<'a, M> {
    inbox: &'a Inbox<M>,
    caller: Option<&'a Signal<M>>,
    next: Next,
    /// The task's ID in the list of waiters, once registered.
    number: Option<u64>,
}

impl<'a, M> NextMessage<'a, M> {
    pub(super) const fn new(inbox: &'a Inbox<M>, caller: Option<&'a Signal<M>>) -> Self {
        Self {
            inbox,
            caller,
            next: Next::new(),
            number: None,
        }
    }
}

impl<M> Future for NextMessage<'_, M> {
    type Output = Result<Taken<M>, Stop>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let this = &mut *self;
        this.next.wake();
        let inner = this.inbox.lock();
        let choose = preferred(&OFFER);
        match this.inbox.go_on(&mut this.next, this.caller, choose, inner) {
            NextOutcome::Returns(result) => {
                // A later poll starts a new call.
                this.next = Next::new();
                Poll::Ready(result)
            }
            NextOutcome::Waits(mut inner, wait) => {
                inner.contended |= matches!(wait, Wait::Mutex);
                let (number, replaced) = inner.enlist(this.number, context.waker());
                this.number = Some(number);
                // Dropping a waker may drop its task, and with it other calls on this inbox.
                drop(inner);
                drop(replaced);
                Poll::Pending
            }
        }
    }
}

impl<M> Inner<M> {
    /// Registers a waiting task, or updates its waker. Returns the task's ID and the replaced waker.
    fn enlist(&mut self, number: Option<u64>, waker: &Waker) -> (u64, Option<Waker>) {
        let mut tasks = self.tasks.iter_mut();
        if let Some((number, known)) = tasks.find(|(known, _)| Some(*known) == number) {
            let changed = !known.will_wake(waker);
            return (*number, changed.then(|| mem::replace(known, waker.clone())));
        }
        let number = self.numbers;
        self.numbers += 1;
        self.tasks.push((number, waker.clone()));
        self.waiting += 1;
        (number, None)
    }

    /// Removes a task from the list of waiters.
    fn dismiss(&mut self, number: u64) -> Option<Waker> {
        let at = self.tasks.iter().position(|(task, _)| *task == number)?;
        self.waiting -= 1;
        Some(self.tasks.swap_remove(at).1)
    }
}

impl<M> Drop for NextMessage<'_, M> {
    fn drop(&mut self) {
        if let Some(number) = self.number {
            let dismissed = self.inbox.lock().dismiss(number);
            drop(dismissed);
        }
    }
}
