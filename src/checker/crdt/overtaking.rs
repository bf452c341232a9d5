//! Operations that arrive after a sync has carried them.
//!
//! A network causes this without any fault, so a default check explores them in a [`Probe`]. A layer below the type may
//! discard such operations, which the user states by setting `duplicates` to 0.

use concord_search::simulator::{Probe, Scope};

use super::bounds::{Bounds, DUPLICATES, OPERATIONS, OVERTAKEN};
use crate::restriction;

/// The line that ends a counterexample with an overtaken operation.
pub(super) const REMEDY: &str = "a sync has overtaken an operation, whose own message arrives later: ignore operations \
    that the replica already has, or set `duplicates` to 0 if a lower layer discards them";

/// Returns the probe of a check, unless its bounds rule out overtaken operations or already allow them.
pub(super) fn probe(bounds: &Bounds, scope: &Scope, has_messages: bool) -> Option<Probe> {
    let is_chosen =
        scope.is_fixed(DUPLICATES) && !bounds.only_repeats_syncs() || scope.is_fixed(OVERTAKEN);
    (bounds.may_overtake() && bounds.has_sync() && !is_chosen).then_some(Probe {
        bound: OVERTAKEN,
        workload: OPERATIONS,
        step: restriction::ONE_OVERTAKING,
        restriction: restriction::NO_OVERTAKING,
        is_relevant: has_messages,
    })
}
