//! Runs a proof on a thread of its own, so that a timeout or an interrupt ends it even if the user's code never returns.

use std::cell::RefCell;
use std::io;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{self, RecvTimeoutError};
use std::thread;
use std::time::Duration;

use concord_search::invalid::abort_check;
use concord_search::limits::{Clock, Limits, Stop};

/// The stack sizes to try. Terms are traversed recursively, but a limit on memory may rule out a large stack.
const STACK_BYTES: [usize; 3] = [256 << 20, 32 << 20, 8 << 20];

/// The time between two checks of the limits.
pub(crate) const TICK: Duration = Duration::from_millis(10);

/// The time in which a proof that was told to stop can still report a violation.
const GRACE: Duration = Duration::from_millis(500);

thread_local!(static SHOULD_STOP: RefCell<Arc<AtomicBool>> = RefCell::default());

/// Returns the result of `run` unless it had to be abandoned, and the reason why it was told to stop.
///
/// The new thread also frees the terms of the proof at its end.
pub(crate) fn supervise<T: Send + 'static>(
    limits: &Limits,
    run: impl Fn() -> T + Clone + Send + 'static,
) -> io::Result<(Option<T>, Option<Stop>)> {
    let clock = Clock::start(limits);
    let should_stop = Arc::new(AtomicBool::new(false));
    let (sender, receiver) = mpsc::channel();
    let flag = Arc::clone(&should_stop);
    let work = move || {
        SHOULD_STOP.set(flag);
        // Nobody waits for an abandoned proof.
        _ = sender.send(run());
    };
    let spawn = |bytes| thread::Builder::new().stack_size(bytes).spawn(work.clone());
    let [large, medium, small] = STACK_BYTES;
    let thread = spawn(large)
        .or_else(|_| spawn(medium))
        .or_else(|_| spawn(small))?;
    // The channel closes only once this copy of the sender is gone too.
    drop(work);
    loop {
        let stop = clock.stop();
        should_stop.store(stop.is_some(), Ordering::Relaxed);
        match receiver.recv_timeout(if stop.is_some() { GRACE } else { TICK }) {
            Ok(result) => return Ok((Some(result), stop)),
            Err(RecvTimeoutError::Timeout) if stop.is_some() => return Ok((None, stop)),
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => {
                resume_unwind(thread.join().expect_err("only a panic sends no result"))
            }
        }
    }
}

/// Returns the flag that tells the proof on this thread to stop.
pub(crate) fn flag() -> Arc<AtomicBool> {
    SHOULD_STOP.with_borrow(Arc::clone)
}

/// Aborts the proof on this thread if it was told to stop.
pub(crate) fn poll() {
    if SHOULD_STOP.with_borrow(|flag| flag.load(Ordering::Relaxed)) {
        abort_check("stopped");
    }
}
