//! The models, the faults and the fairness that users' questions have.

use concord_model_harness::questions::{Subject, named};
use concord_model_harness::view::Event;

use crate::reading::Catalog;
use crate::{nodes::observed, walks::observed_walks};

/// Returns the subject of `invariants::catalog`.
#[inline]
pub fn subject() -> Subject<Catalog> {
    Subject {
        models: |added| named(observed(), observed_walks(), added),
        faults: &[
            (Event::Register, &["registrations"]),
            (Event::Crash, &["crashes"]),
            (Event::Restore, &["rollbacks"]),
            (Event::Damage, &[]),
            (Event::StoreError, &[]),
        ],
        needs: &[],
        fairness: "liveness assumes that calls and faults end, and weak fairness of each start, each sync of a \
            watcher and each step of a running call, but not that a damaged record is repaired",
    }
}
