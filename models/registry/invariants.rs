//! Checks your own invariants on the full models of the five subjects.
//!
//! Can two catalog engines name different owners of one key? This program finds out:
//!
//! ```no_run
//! use concord::models::invariants;
//!
//! fn main() -> std::process::ExitCode {
//!     let catalog = invariants::catalog().always("one_owner", |view| {
//!         let owners = Vec::from_iter(view.running().filter_map(|node| node.owner(b"a")));
//!         owners.iter().all(|owner| *owner == owners[0])
//!     });
//!     concord::command(catalog.models())
//! }
//! ```
//!
//! Its subcommand `check` runs two models. `catalog/search` visits every state of a small cluster with faults.
//! `catalog/walks` takes random walks of larger clusters, with all calls and faults. An invariant gets a [`View`] of
//! each state.

use std::sync::Arc;

use concord_checker::registry::{Named, Precompiled};

use crate::definitions::view::model::{self, Properties};
use crate::definitions::view::{Observable, Reading};
use crate::definitions::world::walks::Sample;
use crate::definitions::{broadcast, catalog, causal, counter, pullsync};

#[doc(inline)]
pub use crate::definitions::view::{
    Broadcast, Catalog, Causal, Counter, Event, Node, Pullsync, View,
};

// The constructors are `#[inline]`, so that only a program that calls one compiles its two models.

/// Returns the models of counter nodes, without any property.
///
/// In the search, `a` increments one counter and `b` decrements it, twice in all. `a` can crash once, and lose its
/// disk once.
#[inline]
pub fn counter() -> Invariants<Counter> {
    Invariants::new(|added| named(counter::world::observed(), counter::world::model(), added))
}

/// Returns the models of causal nodes, without any property.
///
/// In the search, two of three nodes broadcast two messages in all, which add or delete one element, and the network can lose one packet.
#[inline]
pub fn causal() -> Invariants<Causal> {
    Invariants::new(|added| named(causal::world::observed(), causal::world::model(), added))
}

/// Returns the models of pullsync nodes, without any property.
///
/// In the search, `a` makes three uploads or deletions while `b` pulls from it, with one crash that may lose the disk.
#[inline]
pub fn pullsync() -> Invariants<Pullsync> {
    Invariants::new(|added| {
        named(
            pullsync::world::presets::observed(),
            pullsync::world::model(),
            added,
        )
    })
}

/// Returns the models of catalog nodes, without any property.
///
/// In the search, `a` moves the route of the key `a` to another group while `b` splits it, with one crash.
#[inline]
pub fn catalog() -> Invariants<Catalog> {
    Invariants::new(|added| named(catalog::nodes::observed(), catalog::walks::model(), added))
}

/// Returns the models of the broadcaster, without any property.
///
/// In the search, two threads add to a full queue of two messages while two take from it, with one cancellation.
#[inline]
pub fn broadcast() -> Invariants<Broadcast> {
    Invariants::new(|added| named(broadcast::observed(), broadcast::walks::model(), added))
}

/// Your properties of one subject, whose nodes have the reading `R`.
///
/// A predicate must depend on its view alone, because the checker evaluates it on several threads and in any order.
#[derive(Clone)]
#[must_use]
pub struct Invariants<R> {
    properties: Properties<R>,
    models: fn(&Properties<R>) -> [Named; 2],
}

impl<R: Reading> Invariants<R> {
    fn new(models: fn(&Properties<R>) -> [Named; 2]) -> Self {
        Invariants {
            properties: Properties::default(),
            models,
        }
    }

    /// Adds an invariant: `holds` is true of every view.
    pub fn always(
        mut self,
        name: &'static str,
        holds: impl Fn(&View<R>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.properties.always.push((name, Arc::new(holds)));
        self
    }

    /// Adds a reachability property: `holds` is true of some view. Use it to show that an invariant's premise occurs.
    pub fn sometimes(
        mut self,
        name: &'static str,
        holds: impl Fn(&View<R>) -> bool + Send + Sync + 'static,
    ) -> Self {
        self.properties.sometimes.push((name, Arc::new(holds)));
        self
    }

    /// Rules out a call or a fault. The verdict lists this among its restrictions.
    ///
    /// [`Event::DiskLoss`] and [`Event::Restore`] usually occur only while a node is down. Ruling out [`Event::Crash`]
    /// and [`Event::Shutdown`] can therefore rule them out too, and a search then warns.
    ///
    /// Prefer this to a premise such as `view.count(event) == 0`, which most walks would falsify within a few steps.
    pub fn without(mut self, event: Event) -> Self {
        self.properties.excluded.push(event);
        self
    }

    /// Rules out all faults. Messages can still be delayed for any time.
    pub fn without_faults(mut self) -> Self {
        self.properties.excludes_faults = true;
        self
    }

    /// Returns the models `SUBJECT/search` and `SUBJECT/walks` with these properties, for `concord::command`.
    #[must_use]
    pub fn models(&self) -> [Named; 2] {
        (self.models)(&self.properties)
    }
}

fn named<R: Reading>(
    search: Precompiled<impl Observable<Reading = R>>,
    Sample { model, walks }: Sample<impl Observable<Reading = R>>,
    properties: &Properties<R>,
) -> [Named; 2] {
    [
        observed(search, properties.clone())
            .with_summary("Searches a small cluster of the current core with faults."),
        observed(model, properties.clone())
            .with_summary(crate::WALKS)
            .sampled(walks),
    ]
}

fn observed<M: Observable>(model: Precompiled<M>, properties: Properties<M::Reading>) -> Named {
    Named::from(model.map(move |check| model::check(check, properties.clone())))
}
