//! Keeps the process alive when a destructor of the checked code panics during another panic.
//!
//! A check holds many values, so after one destructor has panicked, the unwinding soon reaches a second one. Nothing can
//! catch that panic: Rust calls the panic hook, and aborts once it returns. So a check runs on a thread of its own. The
//! hook tells the caller, and the thread then stops for good instead of aborting. The threads and the memory of such a
//! check are leaked. Only Unix lets a thread intercept its abort.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::panic::{AssertUnwindSafe, PanicHookInfo, catch_unwind, resume_unwind};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{Sender, channel};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;

use super::defects;
use super::panics::{install_hook, is_fatal_drop};

/// The stack of a thread that runs the checked code, which may need as much as a main thread has.
pub const STACK_BYTES: usize = 16 << 20;

type Value = Box<dyn Any + Send>;

/// The result or the panic of a check, or else the description of its fatal panic.
type Outcome = Result<thread::Result<Value>, String>;

thread_local! {
    /// The number of the check that this thread works for.
    static CHECK: Cell<Option<u64>> = const { Cell::new(None) };
    /// Whether this thread is dropping its thread-local values, where even a first panic is fatal.
    static IS_EXITING: Cell<bool> = const { Cell::new(false) };
    /// Whether this thread is about to abort after a panic that its caller has been told of.
    static IS_DOOMED: Cell<bool> = const { Cell::new(false) };
    static LAST_PANIC: RefCell<String> = const { RefCell::new(String::new()) };
}

/// Returns the channel to the caller of each check that has no outcome yet.
fn callers() -> MutexGuard<'static, BTreeMap<u64, Sender<Outcome>>> {
    static CALLERS: Mutex<BTreeMap<u64, Sender<Outcome>>> = Mutex::new(BTreeMap::new());
    CALLERS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Runs a check on a new thread, and returns its result.
///
/// # Panics
///
/// If the check panics, on Unix even in a way that would abort the process.
pub fn contain<T: Send + 'static>(check: impl FnOnce() -> T + Send + 'static) -> T {
    let result = contain_erased(Box::new(|| -> Value { Box::new(check()) }));
    *result
        .downcast::<T>()
        .expect("the check has returned this type")
}

fn contain_erased(check: Box<dyn FnOnce() -> Value + Send>) -> Value {
    static NEXT: AtomicU64 = AtomicU64::new(0);
    install_hook();
    let number = NEXT.fetch_add(1, Ordering::Relaxed);
    let (sender, outcome) = channel();
    callers().insert(number, sender);
    let work = for_check(Some(number), defects::inherit(check));
    let worker = thread::Builder::new().stack_size(STACK_BYTES).spawn(work);
    let worker = worker.expect("cannot start the thread of a check");
    // The worker may never end, so the caller must not be the one that waits for it.
    thread::spawn(move || report(number, Ok(worker.join())));
    match outcome.recv().expect("a sender is dropped only after use") {
        Ok(result) => result.unwrap_or_else(|panic| resume_unwind(panic)),
        Err(panic) => panic!(
            "a destructor {panic}\n  a check drops values in any state, so `Drop` must not panic"
        ),
    }
}

fn report(check: u64, outcome: Outcome) {
    let caller = callers().remove(&check);
    if let Some(caller) = caller {
        // The caller waits until it has received this.
        let _ = caller.send(outcome);
    }
}

/// Makes the body of a new thread work for the check of the current thread.
pub fn inherit<T>(work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    for_check(CHECK.get(), work)
}

fn for_check<T>(check: Option<u64>, work: impl FnOnce() -> T) -> impl FnOnce() -> T {
    move || {
        CHECK.set(check);
        let result = catch_unwind(AssertUnwindSafe(work));
        IS_EXITING.set(true);
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }
}

/// Never returns if the caller of this thread's check has stopped waiting. For loops that would otherwise poll forever.
pub fn halt_if_abandoned() {
    while (CHECK.get()).is_some_and(|check| !callers().contains_key(&check)) {
        thread::park();
    }
}

/// Ends the check of this thread if a panic would abort the process, and returns whether the process will survive. The
/// panic hook calls this.
pub(crate) fn intercept(panic: &PanicHookInfo<'_>) -> bool {
    let Some(check) = CHECK.get() else {
        return false;
    };
    if IS_EXITING.get() {
        report(check, Err(panic.to_string()));
    } else if is_fatal_drop(panic) {
        // This panic is Rust's own. The destructor's was the one before it.
        report(check, Err(LAST_PANIC.take()));
    } else {
        LAST_PANIC.set(panic.to_string());
        return false;
    }
    IS_DOOMED.set(true);
    #[cfg(unix)]
    halt_on_abort();
    cfg!(unix)
}

/// Makes each doomed thread stop when it aborts. It cannot wait in the panic hook instead, because it would keep the
/// hook locked, and the test harness replaces the hook before it exits.
#[cfg(unix)]
fn halt_on_abort() {
    extern "C" fn handle(_signal: libc::c_int) {
        // Any other abort goes on once this returns.
        while IS_DOOMED.get() {
            thread::sleep(std::time::Duration::MAX);
        }
    }
    let handler: extern "C" fn(libc::c_int) = handle;
    // SAFETY: The handler only reads a constant-initialized thread-local flag and sleeps, which is safe in any signal.
    #[expect(
        unsafe_code,
        reason = "no safe interface runs code in a signal handler"
    )]
    unsafe {
        libc::signal(libc::SIGABRT, handler as libc::sighandler_t);
    }
}
