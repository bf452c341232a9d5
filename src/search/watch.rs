//! The signs of life by which the command notices checked code that does not return.
//!
//! A search gives one whenever it asks whether to stop, so that its steps cost nothing more. They are shared by the
//! whole process, because the threads of a pool do not know their run.

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread::{self, ThreadId};

static HAS_BEATEN: AtomicBool = AtomicBool::new(false);
static WORKING: Mutex<Vec<(ThreadId, String)>> = Mutex::new(Vec::new());

fn working() -> MutexGuard<'static, Vec<(ThreadId, String)>> {
    WORKING.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Gives a sign of life.
#[inline]
pub(crate) fn beat() {
    // Threads that only read the flag do not contend for it.
    if !HAS_BEATEN.load(Ordering::Relaxed) {
        HAS_BEATEN.store(true, Ordering::Relaxed);
    }
}

/// Returns whether there was a sign of life since the last call.
pub fn take_beat() -> bool {
    HAS_BEATEN.swap(false, Ordering::Relaxed)
}

/// Returns the sorted names of the models and runs that some thread works on.
pub fn names() -> Vec<String> {
    let mut names = Vec::from_iter(working().iter().map(|(_, name)| name.clone()));
    names.sort();
    names
}

/// Names the model or the run that this thread works on, until it is dropped. Only a thread's outermost name counts.
#[must_use]
pub struct Working(Option<ThreadId>);

impl Working {
    /// Begins the work on a model or a run.
    pub fn on(name: &str) -> Self {
        beat();
        let thread = thread::current().id();
        let mut working = working();
        if working.iter().any(|(other, _)| *other == thread) {
            return Working(None);
        }
        working.push((thread, name.to_owned()));
        Working(Some(thread))
    }
}

impl Drop for Working {
    fn drop(&mut self) {
        beat();
        if let Some(thread) = self.0 {
            working().retain(|(other, _)| *other != thread);
        }
    }
}
