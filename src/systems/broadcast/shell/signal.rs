//! Cancellation signals for waiting callers.

use std::fmt;

use super::Inbox;
use crate::call::Reason;
use crate::sync::{Arc, AtomicU8, Ordering};

const UNSET: u8 = 0;
const CANCELLED: u8 = 1;
const EXPIRED: u8 = 2;

/// A cancellation signal that ends a caller's wait for a message. Clones share it.
pub struct Signal<M> {
    inbox: Inbox<M>,
    reason: Arc<AtomicU8>,
}

impl<M> Clone for Signal<M> {
    fn clone(&self) -> Self {
        Self {
            inbox: self.inbox.clone(),
            reason: Arc::clone(&self.reason),
        }
    }
}

impl<M> fmt::Debug for Signal<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Signal").field(&self.reason()).finish()
    }
}

impl<M> Signal<M> {
    /// Creates an unset signal.
    pub(super) fn new(inbox: Inbox<M>) -> Self {
        let reason = Arc::new(AtomicU8::new(UNSET));
        Self { inbox, reason }
    }

    /// Sets the signal. If it is already set, the first reason is kept.
    pub fn set(&self, reason: Reason) {
        let inner = self.inbox.lock();
        if self.reason().is_none() {
            let code = match reason {
                Reason::Cancelled => CANCELLED,
                Reason::Expired => EXPIRED,
            };
            // Read and written under the lock only.
            self.reason.store(code, Ordering::Relaxed);
        }
        self.inbox.finish(inner, true);
    }

    /// Returns the reason, if the signal is set.
    pub fn reason(&self) -> Option<Reason> {
        match self.reason.load(Ordering::Relaxed) {
            CANCELLED => Some(Reason::Cancelled),
            EXPIRED => Some(Reason::Expired),
            _ => None,
        }
    }
}
