//! Counts accesses to routes, and splits a route whose count (its *load*) reaches a threshold (spec 8).
//!
//! Phase 1 of an access counts it; phase 2 splits the route if it is *hot*. Level 2 has neither (spec 13).

use std::sync::Arc;

use bytes::Bytes;

use super::{Engine, EngineRoute, table};
use crate::derived::Derived;
use crate::strategy::{HalfLoads, Halves, Level, SecondLook, Strategies};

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

    /// Completes an access (phase 2): looks `key` up again, and splits its route if the load is still at or above the
    /// threshold. Returns whether it split. O(n).
    pub fn access_finish(&mut self, key: &[u8]) -> bool {
        let found = table::owner(&self.routes, key);
        found.is_some_and(|at| self.access_finish_at(at, self.routes[at].load))
    }

    /// Like `access_finish`, for a caller that counts accesses itself. `at` is the current index of the key's route,
    /// and `load` its current access count.
    ///
    /// # Panics
    ///
    /// If `at` is out of bounds.
    pub fn access_finish_at(&mut self, at: usize, load: u64) -> bool {
        let is_due =
            self.is_hot(load) || self.settings.strategies.second_look == SecondLook::Skipped;
        is_due && self.split(at)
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

    /// Splits the route at index `at` after its first key, and returns `true`. If it cannot be split, only resets its
    /// load.
    fn split(&mut self, at: usize) -> bool {
        match halves(&self.routes[at], &self.settings.strategies) {
            Some(halves) => {
                self.origin = Derived::NONE;
                Arc::make_mut(&mut self.routes).splice(at..=at, halves);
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

/// Returns the halves of a route, or `None` if it is unbounded or holds only one key.
fn halves(route: &EngineRoute, how: &Strategies) -> Option<[EngineRoute; 2]> {
    let middle: Bytes = [&route.start[..], &[0]].concat().into();
    let end = route.end.clone().filter(|end| middle < *end)?;
    let of = |start: &Bytes, end: Bytes| EngineRoute {
        state: match how.halves {
            Halves::Inherit => route.state,
            Halves::Active => 0,
        },
        load: match how.half_loads {
            HalfLoads::Zero => 0,
            HalfLoads::Kept => route.load,
        },
        ..EngineRoute::registered(start.clone(), Some(end), route.group)
    };
    Some([of(&route.start, middle.clone()), of(&middle, end)])
}
