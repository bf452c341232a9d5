//! Wake-up signals for threads.

use std::fmt;

use super::monitor::Monitor;

/// A signal that tells one thread that there is work. Repeated wake-ups coalesce, so that a waker never blocks.
pub struct Wake {
    signal: Monitor<Signal>,
}

#[derive(Default)]
struct Signal {
    set: bool,
    closed: bool,
}

impl Wake {
    pub(super) fn new() -> Self {
        Self {
            signal: Monitor::new(Signal::default()),
        }
    }

    /// Sets the signal without blocking.
    pub fn set(&self) {
        self.signal.change(|signal| signal.set = true);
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
        self.signal.change(|signal| signal.closed = true);
    }
}

impl fmt::Debug for Wake {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Wake").finish_non_exhaustive()
    }
}
