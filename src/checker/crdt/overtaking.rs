//! Operations that arrive after a sync has carried them.
//!
//! A network causes this without any fault. But a layer below the type may discard such operations, so a default check
//! explores them in a [`Probe`], whose violation is only a warning.

use concord_search::model;
use concord_search::simulator::{Probe, SEED, Scope};

use super::bounds::{Bounds, DUPLICATES, OPERATIONS, OVERTAKEN};
use crate::restriction;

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
        warning,
    })
}

fn warning(property: &str, steps: &str, bounds: &model::Bounds) -> String {
    // The steps show an overtaken operation as a duplicate, although its message arrives for the first time.
    let late = steps.replace(" again", " late");
    if late == steps {
        return format!("`{property}` is violated in a further walk: {steps}");
    }
    let count = steps.matches(" again").count();
    // With any `--bound`, a check neither raises the number of operations nor takes walks.
    let command = if bounds.contains_key(SEED) {
        format!("simulate --bound {OVERTAKEN}={count}")
    } else {
        format!(
            "check --bound {OVERTAKEN}=1 --bound {OPERATIONS}={}",
            bounds[OPERATIONS]
        )
    };
    format!(
        "`{property}` is violated if a sync overtakes an operation: {late}; ignore operations that the replica \
         already has, or set `duplicates` to 0 if a lower layer discards them; for a counterexample, run \
         `{command}`, or call `duplicates({count})` in Rust"
    )
}
