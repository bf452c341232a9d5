//! The state shared by the threads of a running node: callers, acceptors, one sender per peer, and the owner
//! of the core.
//!
//! Guarantee: no thread waits forever for another (`progress` in spec 8). Requests posted before the close are
//! answered, waiters are notified when the owner exits, and no wake-up is lost. Assumption: the owner keeps taking
//! requests until it sees the close, and waits for no other thread. See spec 6.7 and 10. The tests of interleavings compile these files directly.
//!
//! Only the [`Owner`] thread accesses the core, so the core needs no lock. All other threads use the [`Shell`]:
//!
//! - Callers and acceptors send a request through [`Shell::ask`], and wait for its answer.
//! - The sender of a peer waits for its wake-up, and asks for the updates to exchange.
//! - The owner takes one request at a time, steps the core, writes the result and answers. It wakes the senders after a
//!   submit.
//!
//! To stop, close the shell and join all threads. Closing ends every wait in the shell. Waits on sockets must be ended
//! by the code that opened them.

mod answer;
mod monitor;
mod requests;
mod wake;

use std::fmt;
use std::num::NonZeroUsize;

pub use answer::{Abandoned, Answer, Ticket, answer};
pub use requests::Refused;
use requests::RequestQueue;
pub use wake::Wake;

use crate::sync::{Arc, on_drop};

/// The handle through which other threads send requests to a node and wait for wake-ups. Dropping it closes the node.
pub struct Shell<R>(Arc<Shared<R>>);

/// The receiving end of a [`Shell`], for the thread that owns the node's state machine. Dropping it, even in a panic,
/// wakes all waiters.
pub struct Owner<R>(Arc<Shared<R>>);

struct Shared<R> {
    requests: RequestQueue<R>,
    senders: Box<[Wake]>,
}

/// Why a request got no answer.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum Unanswered {
    /// The node was closed, so the request was not queued.
    #[error("the node is closed: nothing was done")]
    Refused,
    /// The request was queued, but the node stopped before answering. It may have taken effect.
    #[error("the node stopped before it answered: the request may or may not have taken effect")]
    Abandoned,
}

impl<R> From<Refused<R>> for Unanswered {
    fn from(_: Refused<R>) -> Self {
        Self::Refused
    }
}

impl From<Abandoned> for Unanswered {
    fn from(_: Abandoned) -> Self {
        Self::Abandoned
    }
}

impl<R> Shell<R> {
    /// Creates a shell with a queue of at most `limit` requests, and wake-up signals for `senders` sender threads,
    /// numbered from 0.
    pub fn new(limit: NonZeroUsize, senders: usize) -> (Self, Owner<R>) {
        let shared = Arc::new(Shared {
            requests: RequestQueue::new(limit),
            senders: (0..senders).map(|_| Wake::new()).collect(),
        });
        (Self(Arc::clone(&shared)), Owner(shared))
    }

    /// Queues a request. Blocks while the queue is full.
    ///
    /// # Errors
    /// Returns the request if the node is closed.
    pub fn post(&self, request: R) -> Result<(), Refused<R>> {
        self.0.requests.post(request)
    }

    /// Queues the request that `build` returns, and waits for its answer.
    ///
    /// # Errors
    /// If the node is closed, or stops before answering.
    pub fn ask<T>(&self, build: impl FnOnce(Answer<T>) -> R) -> Result<T, Unanswered> {
        let (answer, ticket) = answer();
        self.post(build(answer))?;
        Ok(ticket.wait()?)
    }

    /// Returns the wake-up signal of a sender thread.
    ///
    /// # Panics
    /// If there is no sender with that number.
    pub fn sender(&self, number: usize) -> &Wake {
        &self.0.senders[number]
    }

    /// Refuses further requests, and ends all waits for a wake-up or for queue space. Queued requests are still
    /// answered. Idempotent.
    pub fn close(&self) {
        self.0.close();
    }
}

impl<R> Owner<R> {
    /// Passes requests to `step` in FIFO order, until the node is closed and the queue is empty. `step` must not wait
    /// for a thread that posts requests.
    ///
    /// # Errors
    /// The first error of `step`. Remaining and future requests then get no answer.
    pub fn serve<E>(self, mut step: impl FnMut(R) -> Result<(), E>) -> Result<(), E> {
        while let Some(request) = self.0.requests.take() {
            step(request)?;
        }
        Ok(())
    }
}

impl<R> Shared<R> {
    fn close(&self) {
        self.requests.close();
        self.senders.iter().for_each(Wake::close);
    }
}

impl<R> Drop for Shell<R> {
    fn drop(&mut self) {
        on_drop(|| self.0.close());
    }
}

impl<R> Drop for Owner<R> {
    fn drop(&mut self) {
        on_drop(|| {
            self.0.close();
            // Dropping a request drops its answer, which wakes the caller.
            while let Some(request) = self.0.requests.take() {
                drop(request);
            }
        });
    }
}

impl<R> fmt::Debug for Shell<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Shell").finish_non_exhaustive()
    }
}

impl<R> fmt::Debug for Owner<R> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Owner").finish_non_exhaustive()
    }
}
