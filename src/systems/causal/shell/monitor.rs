//! A mutex paired with a condition variable.

use crate::sync::{Condvar, Mutex, MutexGuard, lock};

/// A locked value whose changes threads can wait for. Only this module's nonblocking code runs under the lock.
pub(super) struct Monitor<T> {
    inner: Mutex<Inner<T>>,
    changed: Condvar,
}

struct Inner<T> {
    value: T,
    /// The number of waiting threads. Saves a system call when there are none.
    waiting: usize,
}

impl<T> Monitor<T> {
    pub(super) fn new(value: T) -> Self {
        Self {
            inner: Mutex::new(Inner { value, waiting: 0 }),
            changed: Condvar::new(),
        }
    }

    /// Changes the value and wakes the waiting threads.
    pub(super) fn change<O>(&self, change: impl FnOnce(&mut T) -> O) -> O {
        let mut inner = lock(&self.inner);
        let output = change(&mut inner.value);
        self.wake(inner);
        output
    }

    /// Accesses the value without waking any thread.
    pub(super) fn silently<O>(&self, using: impl FnOnce(&mut T) -> O) -> O {
        using(&mut lock(&self.inner).value)
    }

    /// Blocks until `ready` returns `Some`. In that call, `ready` may change the value.
    pub(super) fn wait_for<O>(&self, mut ready: impl FnMut(&mut T) -> Option<O>) -> O {
        let mut inner = lock(&self.inner);
        loop {
            if let Some(output) = ready(&mut inner.value) {
                self.wake(inner);
                return output;
            }
            inner.waiting += 1;
            inner = self.changed.wait(inner);
            inner.waiting -= 1;
        }
    }

    fn wake(&self, inner: MutexGuard<'_, Inner<T>>) {
        let anyone = inner.waiting > 0;
        drop(inner);
        if anyone {
            self.changed.notify_all();
        }
    }
}
