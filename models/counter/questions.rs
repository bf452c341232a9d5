//! The models, the faults and the fairness that users' questions have.

use concord_model_harness::questions::{Subject, named};
use concord_model_harness::view::Event;

use crate::reading::Counter;
use crate::world::{observed, observed_walks};

/// Returns the subject of `invariants::counter`.
#[inline]
pub fn subject() -> Subject<Counter> {
    Subject {
        models: |added| named(observed(), observed_walks(), added),
        faults: &[
            (Event::Shutdown, &["closes"]),
            (Event::Crash, &["crashes"]),
            (Event::PowerFailure, &["power_failures"]),
            (Event::DiskLoss, &["data_losses"]),
            (Event::Restore, &["restores", "backups"]),
            (Event::Copy, &["copies"]),
            (Event::Damage, &["damages"]),
            (Event::NetworkFault, &["disconnects", "cuts", "slowdowns"]),
            (Event::Death, &["deaths"]),
        ],
        needs: &[("restores", "backups", 1)],
        fairness: "liveness assumes that calls and faults end, and weak fairness of each start, commit, \
            publication, timeout, connection and message, but not that a cut link heals",
    }
}
