//! The per-thread handle for route lookups.

use super::found::{Found, Seen};
use super::routing::Routing;
use crate::sync::Cached;

/// A per-thread handle that caches the table between lookups, so a lookup writes no memory while the table is current.
/// An idle reader keeps an old table alive.
#[derive(Debug)]
pub struct Reader {
    routing: Cached<Routing>,
}

impl Reader {
    pub(super) fn new(routing: Cached<Routing>) -> Self {
        Self { routing }
    }

    /// Returns the route that owns `key` in the current table (spec 8), without locking, copying or allocating. O(log
    /// n).
    #[inline]
    pub fn lookup(&mut self, key: &[u8]) -> Option<Seen<'_>> {
        Found::new(self.routing.load(), key)
    }
}
