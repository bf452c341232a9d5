//! Handles that count one direction of a shared counter without looking up its key.

use std::sync::Arc;

use concord_counter::shell::{Handle, LocalHandle};

use super::commit::Committer;

/// A handle that counts either the increments or the decrements of one counter. Each clone counts in a separate cache
/// line, so give every thread its own.
///
/// ```
/// # mod concord { pub use concord_adapters as adapters; pub mod systems { pub use concord_counter as counter; } }
/// use concord::adapters::{Durability, Offline, SharedCounter};
/// use concord::systems::counter::Direction;
///
/// let folder = tempfile::tempdir()?;
/// let counter = SharedCounter::open(folder.path().join("a"), "a", Offline, Durability::EachIncrement)?;
/// let likes = counter.handle("likes", Direction::Incr);
/// likes.add_one();
/// assert_eq!(likes.value(), 1);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
#[derive(Clone, Debug)]
pub struct SharedHandle {
    pub(super) handle: Handle,
    pub(super) committer: Arc<Committer>,
}

impl SharedHandle {
    /// Counts one increment or decrement with an atomic addition. With
    /// [`Durability::EachIncrement`](super::Durability::EachIncrement), it returns once the count is durable.
    ///
    /// # Panics
    /// If the counter is closed, or the commit for which it waits fails. A [`SharedWriter`](super::SharedWriter) returns
    /// these errors instead.
    #[inline]
    pub fn add_one(&self) {
        self.handle.add_one();
        commit_or_panic(&self.committer);
    }

    /// Returns the value of the counter, including uncommitted counts.
    #[inline]
    pub fn value(&self) -> u64 {
        self.handle.value()
    }
}

/// Like a [`SharedHandle`], but for one thread, and several times faster.
#[derive(Debug)]
pub struct SharedLocalHandle {
    pub(super) handle: LocalHandle,
    pub(super) committer: Arc<Committer>,
}

impl SharedLocalHandle {
    /// Like [`SharedHandle::add_one`], with a load and a store instead of the atomic addition.
    ///
    /// # Panics
    /// As [`SharedHandle::add_one`].
    #[inline]
    pub fn add_one(&mut self) {
        self.handle.add_one();
        commit_or_panic(&self.committer);
    }

    /// Returns the value of the counter, including uncommitted counts.
    #[inline]
    pub fn value(&self) -> u64 {
        self.handle.value()
    }
}

#[inline]
fn commit_or_panic(committer: &Committer) {
    if let Err(error) = committer.commit_if_due() {
        panic!("{error}");
    }
}
