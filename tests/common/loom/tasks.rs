//! Drives futures with loom's primitives, so that it reports a lost wake-up as a deadlock.

use std::future::Future;
use std::mem::ManuallyDrop;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll, Wake, Waker};

use crate::sync::{Condvar, Mutex, lock};

/// Runs a future to completion on this thread, and also returns whether it had to be woken.
pub fn finish<F: Future + Unpin>(future: F) -> (F::Output, bool) {
    // The future is leaked if a deadlock ends the execution, when its destructor must not run.
    let mut future = ManuallyDrop::new(future);
    let mut poll = |context: &mut Context<'_>| Pin::new(&mut *future).poll(context);
    let notice = Notice::new();
    let waker = Waker::from(Arc::clone(&notice));
    let mut context = Context::from_waker(&waker);
    let mut woken = false;
    let output = loop {
        match poll(&mut context) {
            Poll::Ready(output) => break output,
            Poll::Pending => notice.wait(),
        }
        woken = true;
    };
    drop(ManuallyDrop::into_inner(future));
    (output, woken)
}

/// Polls a future once and drops it.
pub fn poll_once<F: Future + Unpin>(mut future: F) -> Option<F::Output> {
    let waker = Waker::from(Notice::new());
    match Pin::new(&mut future).poll(&mut Context::from_waker(&waker)) {
        Poll::Ready(output) => Some(output),
        Poll::Pending => None,
    }
}

struct Notice {
    woken: Mutex<bool>,
    changed: Condvar,
}

impl Notice {
    fn new() -> Arc<Self> {
        Arc::new(Self {
            woken: Mutex::new(false),
            changed: Condvar::new(),
        })
    }

    fn wait(&self) {
        let mut woken = lock(&self.woken);
        while !*woken {
            woken = self.changed.wait(woken);
        }
        *woken = false;
    }
}

impl Wake for Notice {
    fn wake(self: Arc<Self>) {
        *lock(&self.woken) = true;
        self.changed.notify_all();
    }
}
