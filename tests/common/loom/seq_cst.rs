//! Loom's atomics with sequentially consistent accesses, on which the real atomic numbers of the shells are compiled.
//!
//! Loom itself lets a `SeqCst` load return values that no machine would. A fence beside each access would rule them
//! out, but would also order the thread's other accesses, and so hide a missing fence. This type adds no fence. It
//! restricts only the values of the atomic that is loaded: a `SeqCst` load returns none that is older than
//!
//! 1. the last `SeqCst` write, or
//! 2. a write that a `SeqCst` load has returned to another thread than its writer.

use std::sync::{Mutex, MutexGuard};

use loom::cell::Cell;
use loom::sync::atomic;
pub(crate) use loom::sync::atomic::Ordering;
use loom::thread::{self, ThreadId};

use crate::sync::{MODE, Mode};

/// An atomic number. Its `Relaxed` loads are reserved for a single writer.
#[derive(Debug)]
pub(crate) struct AtomicU64 {
    number: atomic::AtomicU64,
    /// Makes loom fail the case if a `Relaxed` load races with a write or with another such load.
    exclusive: Cell<()>,
    history: Mutex<History>,
}

#[derive(Debug)]
struct History {
    /// Every value so far, with its writer.
    writes: Vec<(u64, Option<ThreadId>)>,
    /// The index of the oldest write that rule 2 allows.
    oldest: usize,
}

impl Default for AtomicU64 {
    fn default() -> Self {
        Self::new(0)
    }
}

impl AtomicU64 {
    pub(crate) fn new(value: u64) -> Self {
        let number = atomic::AtomicU64::new(value);
        // Loom applies rule 1 only between `SeqCst` writes, and the initial value is none.
        number.store(value, Ordering::SeqCst);
        let history = History {
            writes: vec![(value, None)],
            oldest: 0,
        };
        Self {
            number,
            exclusive: Cell::new(()),
            history: Mutex::new(history),
        }
    }

    pub(crate) fn load(&self, order: Ordering) -> u64 {
        match effective(order, Ordering::Acquire) {
            Ordering::Relaxed => self.load_as_writer(),
            Ordering::SeqCst => self.load_in_total_order(),
            order => self.number.load(order),
        }
    }

    /// Returns the last value without a load. Loom compares a store only with the previous access, so the writer's own
    /// load would hide the loads of other threads from the search.
    fn load_as_writer(&self) -> u64 {
        self.exclusive.set(());
        self.history().writes.last().expect("it has a value").0
    }

    fn load_in_total_order(&self) -> u64 {
        let mut value = self.number.load(Ordering::SeqCst);
        if self.history().is_outdated(value) {
            // This fails, and so reads the latest value without a write.
            let (Ok(latest) | Err(latest)) =
                self.number
                    .compare_exchange(value, value, Ordering::Acquire, Ordering::Acquire);
            value = latest;
        }
        self.history().note_load(value);
        value
    }

    pub(crate) fn store(&self, value: u64, order: Ordering) {
        self.number
            .store(value, effective(order, Ordering::Release));
        self.note_write(value);
    }

    pub(crate) fn fetch_add(&self, number: u64, order: Ordering) -> u64 {
        if MODE.get() == Mode::WithoutAtomicAdds {
            let before = self.load(Ordering::Acquire);
            self.store(before.wrapping_add(number), Ordering::Release);
            return before;
        }
        let before = self
            .number
            .fetch_add(number, effective(order, Ordering::AcqRel));
        self.note_write(before.wrapping_add(number));
        before
    }

    fn note_write(&self, value: u64) {
        self.exclusive.get();
        let writer = thread::current().id();
        self.history().writes.push((value, Some(writer)));
    }

    fn history(&self) -> MutexGuard<'_, History> {
        self.history.lock().expect("nobody panics with it")
    }
}

impl History {
    fn is_outdated(&self, value: u64) -> bool {
        let allowed = &self.writes[self.oldest..];
        allowed.iter().all(|(written, _)| *written != value)
    }

    fn note_load(&mut self, value: u64) {
        let allowed = &self.writes[self.oldest..];
        let at = allowed.iter().position(|(written, _)| *written == value);
        let at = at.expect("the value is not outdated");
        // A processor reads its own store from its buffer, before any other can see it.
        if allowed[at].1 != Some(thread::current().id()) {
            self.oldest += at;
        }
    }
}

/// Returns `order`, or `weaker` in place of `SeqCst` if the case is [weakened](crate::sync::weakened).
fn effective(order: Ordering, weaker: Ordering) -> Ordering {
    match (order, MODE.get()) {
        (Ordering::SeqCst, Mode::Weakened) => weaker,
        _ => order,
    }
}

pub(crate) fn fence(order: Ordering) {
    if !matches!(MODE.get(), Mode::Weakened | Mode::WithoutFences) {
        atomic::fence(order);
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::rc::Rc;
    use std::sync::Arc;

    use super::Ordering::{Release, SeqCst};
    use super::*;
    use crate::explore::model;

    /// Returns all pairs of results of `call` on two threads, which get two atomics in opposite order.
    fn outcomes(call: fn(&AtomicU64, &AtomicU64) -> u64) -> BTreeSet<[u64; 2]> {
        let outcomes = Arc::new(Mutex::new(BTreeSet::new()));
        let noted = Arc::clone(&outcomes);
        model(move || {
            let here = Rc::new([AtomicU64::new(0), AtomicU64::new(0)]);
            let there = Rc::clone(&here);
            let there = thread::spawn(move || call(&there[1], &there[0]));
            let results = [call(&here[0], &here[1]), there.join().expect("it ends")];
            noted.lock().expect("nobody panics with it").insert(results);
        });
        outcomes.lock().expect("nobody panics with it").clone()
    }

    #[test]
    fn seq_cst_stores_cannot_both_be_missed() {
        let outcomes = outcomes(|mine, theirs| {
            mine.store(1, SeqCst);
            theirs.load(SeqCst)
        });
        assert_eq!(outcomes, [[0, 1], [1, 0], [1, 1]].into());
    }

    #[test]
    fn seq_cst_load_does_not_publish_the_threads_own_store() {
        let outcomes = outcomes(|mine, theirs| {
            mine.store(1, Release);
            mine.load(SeqCst);
            theirs.load(SeqCst)
        });
        assert!(outcomes.contains(&[0, 0]), "{outcomes:?}");
    }
}
