//! Maps the routes of a table to their access counts.

use std::ops::Range;

use super::stripes::{Stripe, Stripes, Threshold};
use crate::sync::{Arc, Identity};

/// The access counts of a table's routes. Each route has a counter slot, which successive tables share.
#[derive(Clone, Debug)]
pub(super) struct Loads {
    /// The counter slot of each route; empty if every route's slot is its index.
    slots: Vec<usize>,
    routes: usize,
    /// The counter array that was allocated with the table, for the lowest slots.
    first: Arc<Stripes>,
    /// The counter arrays added later, each with its first slot. Each doubles the capacity, so there are few.
    more: Vec<(usize, Arc<Stripes>)>,
    /// The number of counter slots assigned so far, including those of removed routes.
    given: usize,
    stripes: usize,
    /// The identity of the engine that these counts belong to.
    engine: Identity,
}

impl Loads {
    /// Creates counters at 0 for `routes` routes. `stripes` includes the shared stripe; 0 disables counting.
    pub(super) fn new(stripes: usize, routes: usize, engine: Identity) -> Self {
        Self {
            slots: Vec::new(),
            routes,
            first: Arc::new(Stripes::new(stripes, routes)),
            more: Vec::new(),
            given: routes,
            stripes,
            engine,
        }
    }

    /// Counts an access to a route, and returns its load if a threshold check is due: see [`Stripes::count`].
    #[inline]
    pub(super) fn count(&self, stripe: Stripe, route: usize, threshold: Threshold) -> Option<u64> {
        let (stripes, slot) = self.slot(route);
        stripes.count(stripe, slot, threshold)
    }

    /// Returns the access count of the route at this index.
    pub(super) fn load(&self, route: usize) -> u64 {
        let (stripes, slot) = self.slot(route);
        stripes.load(slot)
    }

    /// Subtracts `load` from a route's load. Only one thread at a time may call this.
    pub(super) fn take(&self, route: usize, load: u64) {
        let (stripes, slot) = self.slot(route);
        stripes.take(slot, load);
    }

    /// Returns fresh counters with this configuration, for a new table of `routes` routes.
    pub(super) fn anew(&self, routes: usize) -> Self {
        Self::new(self.stripes, routes, self.engine.clone())
    }

    #[inline]
    pub(super) fn is_of(&self, engine: &Identity) -> bool {
        self.engine == *engine
    }

    /// Returns the counts after `by` new routes replace `routes`. All other routes keep their counts. O(n).
    pub(super) fn replace(&self, routes: Range<usize>, by: usize) -> Self {
        let mut next = self.clone();
        if next.slots.is_empty() {
            next.slots = (0..self.routes).collect();
        }
        let fresh = self.given..self.given + by;
        next.routes = self.routes - routes.len() + by;
        next.slots.splice(routes, fresh.clone());
        next.given = fresh.end;
        let room = next.room();
        if room < fresh.end {
            let slots = room.max(fresh.end - room);
            let stripes = Stripes::new(self.stripes, slots);
            next.more.push((room, Arc::new(stripes)));
        }
        next
    }

    /// Returns the number of allocated counter slots.
    fn room(&self) -> usize {
        let more = self.more.iter().map(|(_, stripes)| stripes.slots());
        self.first.slots() + more.sum::<usize>()
    }

    #[inline]
    fn slot(&self, route: usize) -> (&Stripes, usize) {
        match self.slots.get(route) {
            None => (&self.first, route),
            Some(slot) => self.moved(*slot),
        }
    }

    fn moved(&self, slot: usize) -> (&Stripes, usize) {
        let mut latest_first = self.more.iter().rev();
        match latest_first.find(|(from, _)| *from <= slot) {
            Some((from, stripes)) => (stripes, slot - from),
            None => (&self.first, slot),
        }
    }
}
