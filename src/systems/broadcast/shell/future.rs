//! Asynchronous waiting for a message.

use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};

use super::{Inbox, NextOutcome, OFFER, preferred};
use crate::call::Next;
use crate::sync::on_drop;
use crate::{Dequeued, Stop};

/// The Next call of a task.
pub(super) struct NextMessage<'a, M> {
    inbox: &'a Inbox<M>,
    next: Next,
    /// The task's key among the waiting ones, from a poll that returns `Pending` until the next.
    key: Option<usize>,
}

impl<'a, M> NextMessage<'a, M> {
    pub(super) const fn new(inbox: &'a Inbox<M>) -> Self {
        Self {
            inbox,
            next: Next::new(),
            key: None,
        }
    }
}

impl<M> Future for NextMessage<'_, M> {
    type Output = Result<Dequeued<M>, Stop>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        let inbox = self.inbox;
        self.next.wake();
        // Cloning and dropping a waker run user code, which may call the inbox. So both wakers outlive the lock.
        let waker = context.waker().clone();
        let mut inner = inbox.lock();
        let _replaced = self.key.take().and_then(|key| inner.tasks.remove(key));
        match inbox.go_on(&mut self.next, preferred(&OFFER), inner) {
            NextOutcome::Returns(result) => Poll::Ready(result),
            NextOutcome::Waits(mut inner, _) => {
                self.key = Some(inner.tasks.push(waker, inbox.signal_id()));
                Poll::Pending
            }
        }
    }
}

impl<M> Drop for NextMessage<'_, M> {
    fn drop(&mut self) {
        let Some(key) = self.key else { return };
        on_drop(|| {
            let mut inner = self.inbox.lock();
            match inner.tasks.remove(key) {
                Some(_waker) => self.inbox.release(inner),
                None => self.inbox.hand_on(inner),
            }
        });
    }
}
