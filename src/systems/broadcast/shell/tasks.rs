//! The queue of waiting tasks.

use std::task::Waker;

use slab::Slab;

use super::signal::SignalId;

/// A doubly linked list in a slab, so that a task joins and leaves it in constant time, from any position.
///
/// A task that is woken leaves the list, but keeps its key until it calls [`Tasks::remove`].
#[derive(Default)]
pub(super) struct Tasks {
    slots: Slab<Slot>,
    first: Option<usize>,
    last: Option<usize>,
}

struct Slot {
    /// Present exactly while the task is in the list.
    waker: Option<Waker>,
    signal: Option<SignalId>,
    previous: Option<usize>,
    next: Option<usize>,
}

impl Tasks {
    /// Returns whether no task waits to be woken.
    #[inline]
    pub(super) fn is_empty(&self) -> bool {
        self.first.is_none()
    }

    /// Appends a task, and returns its key.
    pub(super) fn push(&mut self, waker: Waker, signal: Option<SignalId>) -> usize {
        let key = self.slots.insert(Slot {
            waker: Some(waker),
            signal,
            previous: self.last,
            next: None,
        });
        match self.last.replace(key) {
            Some(previous) => self.slots[previous].next = Some(key),
            None => self.first = Some(key),
        }
        key
    }

    /// Takes the waker of the task that has waited longest.
    pub(super) fn pop(&mut self) -> Option<Waker> {
        self.unlink(self.first?)
    }

    /// Takes the wakers of all tasks whose signal satisfies `is_selected`.
    pub(super) fn extract(&mut self, is_selected: impl Fn(Option<SignalId>) -> bool) -> Vec<Waker> {
        let mut wakers = Vec::new();
        let mut cursor = self.first;
        while let Some(key) = cursor {
            cursor = self.slots[key].next;
            if is_selected(self.slots[key].signal) {
                wakers.extend(self.unlink(key));
            }
        }
        wakers
    }

    /// Frees a task's key. Returns its waker, or `None` if the task has been woken.
    pub(super) fn remove(&mut self, key: usize) -> Option<Waker> {
        let waker = self.unlink(key);
        self.slots.remove(key);
        waker
    }

    fn unlink(&mut self, key: usize) -> Option<Waker> {
        let slot = &mut self.slots[key];
        let waker = slot.waker.take()?;
        let (previous, next) = (slot.previous, slot.next);
        match previous {
            Some(previous) => self.slots[previous].next = next,
            None => self.first = next,
        }
        match next {
            Some(next) => self.slots[next].previous = previous,
            None => self.last = previous,
        }
        Some(waker)
    }
}
