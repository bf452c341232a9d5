//! A per-thread writer that increments and decrements a shared counter by key.

use std::fmt;
use std::sync::Arc;

use concord_systems::counter::shell::Writer;
use concord_systems::merkle::driver::Backend;
use concord_systems::merkle::{Disk, Write};

use super::commit::{Commit, CommitError};
use super::network::Ids;

/// A handle with which one thread increments and decrements counters by key.
pub struct SharedWriter<B: Backend<Disk<Ids>, Write<Ids>>> {
    pub(super) writer: Writer,
    /// The commit to wait for; set only with [`Durability::EachIncrement`](super::Durability::EachIncrement).
    pub(super) commit: Option<Arc<Commit<B::Error>>>,
}

impl<B: Backend<Disk<Ids>, Write<Ids>>> fmt::Debug for SharedWriter<B> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_tuple("SharedWriter").field(&self.writer).finish()
    }
}

impl<B: Backend<Disk<Ids>, Write<Ids>>> SharedWriter<B> {
    /// Increments a counter by one (CTR-8).
    ///
    /// # Errors
    /// If the commit fails, under [`Durability::EachIncrement`](super::Durability::EachIncrement). The increment is
    /// still counted, and must not be repeated while the counter is open; see [`CommitError`].
    pub fn increment(&mut self, key: &str) -> Result<(), CommitError<B::Error>> {
        self.writer.increment(key);
        self.wait()
    }

    /// Decrements a counter by one (CTR-8).
    ///
    /// # Errors
    /// As [`SharedWriter::increment`].
    pub fn decrement(&mut self, key: &str) -> Result<(), CommitError<B::Error>> {
        self.writer.decrement(key);
        self.wait()
    }

    fn wait(&self) -> Result<(), CommitError<B::Error>> {
        self.commit.as_ref().map_or(Ok(()), |commit| commit.wait())
    }
}
