//! Signals, with which a consumer gives up waiting.

use std::{fmt, ptr};

use super::Inbox;
use crate::call::Reason;
use crate::sync::{Arc, AtomicU8, Ordering};

const UNSET: u8 = 0;
const CANCELLED: u8 = 1;
const EXPIRED: u8 = 2;

/// Ends the waits of one consumer, for example at a deadline, and leaves the inbox open. Clones share the signal.
///
/// ```
/// use std::{thread, time::Duration};
///
/// use concord_broadcast::{Inbox, Stop, call::Reason};
///
/// let inbox = Inbox::<u8>::with_capacity(100.try_into()?);
/// let (consumer, signal) = inbox.with_signal();
/// thread::spawn(move || {
///     thread::sleep(Duration::from_millis(10));
///     signal.set(Reason::Expired);
/// });
/// assert_eq!(consumer.blocking_take(), Err(Stop::Caller(Reason::Expired)));
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
///
/// For the timeout of one call, use [`Inbox::blocking_take_timeout`]. A task needs no signal, because
/// it can drop the future of [`Inbox::take`], as a timeout does.
pub struct Signal<M> {
    consumer: Inbox<M>,
}

/// The address of a signal's reason, which is unique while a task waits with that signal.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct SignalId(usize);

impl<M> Inbox<M> {
    /// Returns a clone of this inbox with a new, unset [`Signal`], in place of any that this one has.
    ///
    /// Once the signal is set, that clone and its own clones return [`Stop::Caller`](crate::Stop::Caller) whenever no
    /// message is pending.
    pub fn with_signal(&self) -> (Self, Signal<M>) {
        let consumer = Self {
            shared: Arc::clone(&self.shared),
            signal: Some(Arc::new(AtomicU8::new(UNSET))),
        };
        (consumer.clone(), Signal { consumer })
    }

    /// Returns the reason, if this clone has a signal and it is set.
    #[inline]
    pub(super) fn reason(&self) -> Option<Reason> {
        match self.signal.as_deref()?.load(Ordering::Relaxed) {
            CANCELLED => Some(Reason::Cancelled),
            EXPIRED => Some(Reason::Expired),
            _ => None,
        }
    }

    pub(super) fn signal_id(&self) -> Option<SignalId> {
        Some(SignalId(ptr::from_ref(self.signal.as_deref()?).addr()))
    }
}

impl<M> Clone for Signal<M> {
    fn clone(&self) -> Self {
        let consumer = self.consumer.clone();
        Self { consumer }
    }
}

impl<M> fmt::Debug for Signal<M> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("Signal").field(&self.reason()).finish()
    }
}

impl<M> Signal<M> {
    /// Sets the signal. If it is already set, the first reason is kept.
    ///
    /// This takes time linear in the number of waiting consumers.
    pub fn set(&self, reason: Reason) {
        let consumer = &self.consumer;
        let inner = consumer.lock();
        if self.reason().is_none() {
            let code = match reason {
                Reason::Cancelled => CANCELLED,
                Reason::Expired => EXPIRED,
            };
            let stored = consumer.signal.as_deref();
            let stored = stored.expect("`with_signal` gave the consumer a signal");
            // The lock orders this store with the loads of waiting consumers.
            stored.store(code, Ordering::Relaxed);
        }
        consumer.wake_threads_and(inner, |signal| signal == consumer.signal_id());
    }

    /// Returns the reason, if the signal is set.
    pub fn reason(&self) -> Option<Reason> {
        self.consumer.reason()
    }
}
