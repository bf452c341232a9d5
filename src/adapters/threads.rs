//! Helpers for blocking threads: spawning, locking and a shutdown signal.

use std::io;
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::Duration;

/// Spawns a named thread.
pub(crate) fn spawn<T: Send + 'static>(
    name: &str,
    run: impl FnOnce() -> T + Send + 'static,
) -> io::Result<JoinHandle<T>> {
    // Boxing compiles std's spawn code once per result type instead of once per closure.
    let run: Box<dyn FnOnce() -> T + Send> = Box::new(run);
    thread::Builder::new().name(name.to_owned()).spawn(run)
}

/// Joins and removes every thread in the list. A panic in one of them does not interrupt shutdown.
pub(crate) fn join_all(threads: &Mutex<Vec<JoinHandle<()>>>) {
    let threads = std::mem::take(&mut *locked(threads));
    for thread in threads {
        let _ = thread.join();
    }
}

/// Locks a mutex, ignoring poisoning. Use it only for data that a panic cannot leave inconsistent.
pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A shutdown signal that also wakes paused threads.
#[derive(Debug, Default)]
pub(crate) struct Stop {
    stopped: Mutex<bool>,
    changed: Condvar,
}

impl Stop {
    pub(crate) fn set(&self) {
        *locked(&self.stopped) = true;
        self.changed.notify_all();
    }

    pub(crate) fn is_set(&self) -> bool {
        *locked(&self.stopped)
    }

    /// Sleeps for `duration` and returns `true`, or returns `false` as soon as the signal is set.
    pub(crate) fn pause(&self, duration: Duration) -> bool {
        let (stopped, _) = self
            .changed
            .wait_timeout_while(locked(&self.stopped), duration, |stopped| !*stopped)
            .unwrap_or_else(PoisonError::into_inner);
        !*stopped
    }
}
