//! Wake-up signals for threads.

use std::fmt;

use super::faulty;
use super::monitor::Monitor;
use super::strategy::{Closing, Waking};

/// A signal that tells one thread that there is work. Repeated wake-ups coalesce, and a thread may set its own signal
/// (D13).
pub struct Wake {
    waking: Waking,
    closing: Closing,
    signal: Monitor<Signal>,
}

#[derive(Default)]
pub(super) struct Signal {
    pub(super) set: bool,
    pub(super) closed: bool,
}

impl Wake {
    pub(super) fn new(waking: Waking, closing: Closing) -> Self {
        Self {
            waking,
            closing,
            signal: Monitor::new(Signal::default()),
        }
    }

    /// Sets the signal without blocking.
    pub fn set(&self) {
        match self.waking {
            Waking::Coalesced => self.signal.change(|signal| signal.set = true),
            Waking::CheckThenSend => faulty::check_then_send(&self.signal),
        }
    }

    /// Blocks until the signal is set, clears it and returns true. Returns false once it is closed, even if set:
    /// pending work is in the logs and resumes after the next recovery.
    #[must_use = "a routine whose wake-up is closed ends"]
    pub fn wait(&self) -> bool {
        self.signal.wait_for(|signal| {
            let ready = signal.set || signal.closed;
            ready.then(|| {
                signal.set = false;
                !signal.closed
            })
        })
    }

    /// Returns whether the signal is closed. For threads that wait elsewhere, for example between retries.
    pub fn is_closed(&self) -> bool {
        self.signal.silently(|signal| signal.closed)
    }

    pub(super) fn close(&self) {
        self.closing
            .close(&self.signal, |signal| signal.closed = true);
    }
}

impl fmt::Debug for Wake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Wake").finish_non_exhaustive()
    }
}
