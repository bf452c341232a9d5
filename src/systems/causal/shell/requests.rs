//! The queue of requests for the owner thread.

use std::collections::VecDeque;
use std::num::NonZeroUsize;

use super::monitor::Monitor;

/// A request that was refused because the node is closed.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
#[error("the node is closed: nothing was done")]
pub struct Refused<R>(pub R);

/// A bounded queue, first in, first out.
pub(super) struct RequestQueue<R> {
    limit: NonZeroUsize,
    requests: Monitor<Requests<R>>,
}

struct Requests<R> {
    /// The queued requests, at most `limit`.
    waiting: VecDeque<R>,
    /// Whether new requests are refused.
    closed: bool,
}

impl<R> RequestQueue<R> {
    pub(super) fn new(limit: NonZeroUsize) -> Self {
        let requests = Requests {
            waiting: VecDeque::new(),
            closed: false,
        };
        Self {
            limit,
            requests: Monitor::new(requests),
        }
    }

    /// Queues a request, blocking while the queue is full. Blocked callers proceed in any order.
    pub(super) fn post(&self, request: R) -> Result<(), Refused<R>> {
        let mut request = Some(request);
        let refused = self.requests.wait_for(|requests| {
            if requests.closed {
                return Some(request.take());
            }
            let room = requests.waiting.len() < self.limit.get();
            room.then(|| {
                requests.waiting.extend(request.take());
                None
            })
        });
        refused.map_or(Ok(()), |request| Err(Refused(request)))
    }

    /// Removes the oldest request, blocking until there is one. Returns `None` if the queue is closed and empty.
    pub(super) fn take(&self) -> Option<R> {
        self.requests.wait_for(|requests| {
            let oldest = requests.waiting.pop_front();
            (oldest.is_some() || requests.closed).then_some(oldest)
        })
    }

    /// Closes the queue, which ends all current and future waits.
    pub(super) fn close(&self) {
        self.requests.change(|requests| requests.closed = true);
    }
}
