//! Operations that arrive after a sync has carried them.
//!
//! A network causes this without any fault, so a default check explores them in a [`Probe`]. A layer below the type may
//! discard such operations, which the user states by setting `duplicates` to 0.

use concord_search::restriction::Restriction;
use concord_search::simulator::{Probe, Scope};

use super::bounds::{Bounds, DUPLICATES, OPERATIONS, OVERTAKEN};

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
        step: "overtaken operation",
        restriction: &Restriction::NoOvertaking,
        remaining: |up_to| Restriction::OneOvertaking { up_to },
        is_relevant: has_messages,
    })
}
