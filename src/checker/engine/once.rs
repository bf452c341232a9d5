//! A cell that is written once, and is `Sync` even if its value is not `Send`.
//!
//! `Checked` is `Sync` whenever its states and actions are, so it cannot keep them in a plain `OnceLock`.

use std::mem::forget;
use std::panic::RefUnwindSafe;
use std::sync::OnceLock;
use std::thread::{self, ThreadId};

/// A value with the thread that has created it. Any other thread leaks the value instead of dropping it.
pub(super) struct SharedOnce<T>(OnceLock<(ThreadId, Box<T>)>);

// SAFETY: `OnceLock` also requires `Send`, because its owner can take or drop a value that another thread has created.
// Here the value stays in its box, only its creator drops it, and other threads get nothing but shared references.
#[expect(unsafe_code, reason = "no safe cell is `Sync` without `Send`")]
unsafe impl<T: Sync> Sync for SharedOnce<T> {}

impl<T: RefUnwindSafe> RefUnwindSafe for SharedOnce<T> {}

impl<T> SharedOnce<T> {
    pub(super) fn new() -> Self {
        SharedOnce(OnceLock::new())
    }

    pub(super) fn get_or_init(&self, create: impl FnOnce() -> T) -> &T {
        let create = || (thread::current().id(), Box::new(create()));
        &self.0.get_or_init(create).1
    }
}

impl<T> Drop for SharedOnce<T> {
    fn drop(&mut self) {
        if let Some((creator, value)) = self.0.take()
            && creator != thread::current().id()
        {
            forget(value);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn only_the_creating_thread_drops_the_value() {
        let value = Arc::new(());
        let [own, foreign] = [SharedOnce::new(), SharedOnce::new()];
        own.get_or_init(|| Arc::clone(&value));
        thread::scope(|scope| {
            scope.spawn(|| foreign.get_or_init(|| Arc::clone(&value)));
        });
        drop(foreign);
        assert_eq!(Arc::strong_count(&value), 3);
        drop(own);
        assert_eq!(Arc::strong_count(&value), 2);
    }
}
