//! The models, the faults and the fairness that users' questions have.

use concord_model_harness::questions::{Subject, named};
use concord_model_harness::view::Event;

use crate::reading::Pullsync;
use crate::world::{observed_walks, presets::observed};

/// Returns the subject of `invariants::pullsync`.
#[inline]
pub fn subject() -> Subject<Pullsync> {
    Subject {
        models: |added| named(observed(), observed_walks(), added),
        faults: &[
            (Event::Shutdown, &["closes"]),
            (Event::Crash, &["crashes"]),
            (Event::PowerFailure, &["power_failures"]),
            (Event::DiskLoss, &["data_losses"]),
            (Event::Restore, &["restores", "backups"]),
            (Event::Damage, &["damages"]),
            (Event::StoreError, &["store_errors"]),
            (
                Event::NetworkFault,
                &["disconnects", "forgeries", "losses", "stalls"],
            ),
            (Event::Death, &["deaths"]),
        ],
        needs: &[("restores", "backups", 1), ("stalls", "replicas", 3)],
        fairness: "liveness assumes that calls and faults end, and weak fairness of each start, connection, \
            delivery, timer and retry, but not that a partition or a stall ends",
    }
}
