//! Counts accesses to routes, and splits a route whose count (its *load*) reaches a threshold (spec 8).
//!
//! Phase 1 of an access counts it; phase 2 splits the route if it is *hot*. Level 2 has neither (spec 13).
//!
//! The route is split at the accessed key. That key is a sample of the route's load, so it divides the load as a random
//! pivot divides a list, and the engine needs no statistics of keys (spec 14.4).

use std::sync::Arc;

use bytes::Bytes;

use super::{Engine, table};
use crate::derived::Derived;
use crate::settings::Level;

/// The divisor of the threshold that gives the further accesses for which a hot route waits for a key to split at.
const WAIT: u64 = 16;

/// The result of counting an access to a route.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Access {
    /// The route's access count, including this access.
    pub load: u64,
    /// Whether the count has reached the split threshold, so that `access_finish` must be called.
    pub hot: bool,
}

impl Engine {
    /// Counts an access to the route that owns `key` (phase 1). Returns `None` if there is no such route. O(log n),
    /// unless the route list is shared and must be copied.
    pub fn access_begin(&mut self, key: &[u8]) -> Option<Access> {
        let at = match self.settings.level {
            Level::One => table::owner(&self.routes, key)?,
            Level::Two => return None,
        };
        self.loads_change();
        let route = &mut Arc::make_mut(&mut self.routes)[at];
        route.load = route.load.wrapping_add(1);
        let load = route.load;
        let hot = self.is_hot(load);
        Some(Access { load, hot })
    }

    /// Completes an access (phase 2): looks `key` up again, and splits its route at `key` if the load is still at or
    /// above the threshold. Returns whether it split. O(n).
    pub fn access_finish(&mut self, key: &[u8]) -> bool {
        let found = table::owner(&self.routes, key);
        found.is_some_and(|at| self.split_if_due(at, self.routes[at].load, key))
    }

    /// Like [`Self::access_finish`], for a caller that counts accesses itself. The route of `key` has the index `at` and
    /// this load.
    ///
    /// # Panics
    ///
    /// If `at` is out of bounds.
    pub fn split_if_due(&mut self, at: usize, load: u64, key: &[u8]) -> bool {
        if !self.is_due(at, load, key) {
            return false;
        }
        let middle = (self.routes[at].start != key).then(|| Bytes::copy_from_slice(key));
        self.split(at, middle)
    }

    /// Returns whether an access to `key` splits the route at index `at`, or else resets its load.
    #[inline]
    pub fn is_due(&self, at: usize, load: u64, key: &[u8]) -> bool {
        if !self.is_hot(load) {
            return false;
        }
        // No route can be split at its start. If the load were reset at once, periodic accesses could meet the
        // threshold at the start every time.
        let waits = self.routes[at].start == key;
        !waits || load - self.threshold >= self.threshold / WAIT
    }

    /// Counts an access to `key`, and splits its route if the load reaches the threshold.
    pub fn record_access(&mut self, key: &[u8]) {
        if self.access_begin(key).is_some_and(|access| access.hot) {
            self.access_finish(key);
        }
    }

    /// Returns whether this access count has reached the threshold for splitting a route.
    pub const fn is_hot(&self, load: u64) -> bool {
        self.threshold != 0 && load >= self.threshold
    }

    /// Sets the routes' access counts in list order, for a caller that counts accesses itself. Routes beyond the end of
    /// `loads` are unchanged. O(n).
    pub fn set_loads(&mut self, loads: impl IntoIterator<Item = u64>) {
        self.loads_change();
        let routes = Arc::make_mut(&mut self.routes);
        for (route, load) in routes.iter_mut().zip(loads) {
            route.load = load;
        }
    }

    /// Splits the route at index `at` at the key `middle`, and returns `true`. Without a key, only resets its load.
    pub(crate) fn split(&mut self, at: usize, middle: Option<Bytes>) -> bool {
        match middle {
            Some(middle) => {
                let route = &self.routes[at];
                let left = route.part(route.start.clone(), Some(middle.clone()));
                let right = route.part(middle, route.end.clone());
                self.origin = Derived::NONE;
                Arc::make_mut(&mut self.routes).splice(at..=at, [left, right]);
                true
            }
            None => {
                // With external counting the load is 0 already, so a shared list need not be copied.
                if self.routes[at].load != 0 {
                    Arc::make_mut(&mut self.routes)[at].load = 0;
                }
                false
            }
        }
    }
}
