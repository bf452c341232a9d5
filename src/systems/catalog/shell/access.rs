//! The per-thread handle for counting accesses.

use std::ops::Deref;

use super::engine::SharedEngine;
use super::found::{Found, Seen};
use super::reader::Reader;
use super::routing::Routing;
use super::stripes::Stripe;
use crate::sync::{lock, on_drop};

/// A per-thread handle that looks up routes and counts accesses to them. It counts in its own *stripe* (an array of
/// counters) if one is free, and caches the table like a [`Reader`].
#[derive(Debug)]
pub struct Accessor {
    engine: SharedEngine,
    reader: Reader,
    stripe: Stripe,
}

impl Accessor {
    pub(super) fn new(engine: SharedEngine) -> Self {
        let stripe = lock(&engine.shared().free).pop().unwrap_or(Stripe::SHARED);
        let reader = engine.reader();
        Self {
            engine,
            reader,
            stripe,
        }
    }

    /// Counts an access to the route that owns `key`, splits it at `key` if its load reaches the threshold, and returns
    /// the route from before the split (spec 8). Usually writes one uncontended counter, and never allocates.
    ///
    /// The access that reaches the threshold splits the route if only one thread counts, or if the threshold is below
    /// 16 per stripe (including the shared one). Otherwise the split can be late by less than an eighth of the
    /// threshold, and the excess counts are lost with it. A route cannot be split at its start: it then waits for
    /// another key for a sixteenth of the threshold, and else begins to count anew.
    #[inline]
    pub fn record(&mut self, key: &[u8]) -> Option<Seen<'_>> {
        let found = self.reader.lookup(key)?;
        if found.count(self.stripe, key) {
            self.engine.access_finish(key);
        }
        Some(found)
    }

    /// Like [`Self::record`], but reuses a route that this engine just found for `key`. If the table was replaced
    /// meanwhile, the access is ordered before the replacement, and is counted if the route is still in the table.
    ///
    /// # Panics
    ///
    /// If `found` came from another engine.
    #[inline]
    pub fn record_found<R>(&mut self, found: &Found<R>, key: &[u8])
    where
        R: Deref<Target = Routing>,
    {
        assert!(found.is_of(self.engine.identity()), "found by its engine");
        if found.count(self.stripe, key) {
            self.engine.access_finish(key);
        }
    }

    /// Returns the shared engine whose routes this accessor uses.
    pub fn engine(&self) -> &SharedEngine {
        &self.engine
    }
}

impl Clone for Accessor {
    fn clone(&self) -> Self {
        self.engine.accessor()
    }
}

impl Drop for Accessor {
    fn drop(&mut self) {
        if self.stripe != Stripe::SHARED {
            on_drop(|| lock(&self.engine.shared().free).push(self.stripe));
        }
    }
}
