//! The order of the fresh ids in walks.

use concord_search::restriction::Restriction;
use concord_search::simulator::{SEED, Scope};

use super::LiveRuntime;
use crate::table::Table;

/// The bound that marks the counterexample of a walk whose seed has ordered the fresh ids.
const RANDOM_IDS: &str = "random_ids";

/// The way in which the fresh ids of a walk compare.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IdOrder {
    /// As in a search.
    Fixed,
    /// As the seed of the walk decides.
    Random,
}

impl IdOrder {
    /// Returns the order of the walks in a scope. A saved counterexample keeps the order in which it was found.
    pub(crate) fn of(scope: &Scope, runtime: &dyn LiveRuntime) -> Self {
        let is_saved_with_fixed = scope.is_fixed(SEED) && scope.bound(RANDOM_IDS).is_none();
        if is_saved_with_fixed || !runtime.takes_id_seed() {
            IdOrder::Fixed
        } else {
            IdOrder::Random
        }
    }

    /// Returns the seed of the ids in the walk with this seed.
    #[must_use]
    pub(crate) fn seed(self, walk: u32) -> Option<u32> {
        (self == IdOrder::Random).then_some(walk)
    }

    /// Returns the bound that a counterexample needs for its replay.
    #[must_use]
    pub(crate) fn recorded_bound(self) -> Option<(&'static str, u64)> {
        (self == IdOrder::Random).then_some((RANDOM_IDS, 1))
    }

    /// Returns the restriction of the walks, if any node has drawn an id.
    pub(crate) fn restriction(self, table: &Table) -> Option<Restriction> {
        let has_live_ids = table.memo().has_live_ids;
        let restriction = match self {
            IdOrder::Fixed => Restriction::OneIdOrder,
            IdOrder::Random => Restriction::RandomIdOrder,
        };
        (has_live_ids || table.id_restriction().is_some()).then_some(restriction)
    }
}
