//! The models, the faults and the fairness that users' questions have.

use concord_model_harness::questions::{Subject, named};
use concord_model_harness::view::Event;

use crate::reading::Causal;
use crate::world::{observed, observed_walks};

/// Returns the subject of `invariants::causal`.
#[inline]
pub fn subject() -> Subject<Causal> {
    const NETWORK: &[&str] = &[
        "losses",
        "disconnects",
        "duplicates",
        "corruptions",
        "one_way_links",
        "weak_links",
    ];
    Subject {
        models: |added| named(observed(), observed_walks(), added),
        faults: &[
            (Event::Shutdown, &["closes", "accepted_losses"]),
            (Event::Crash, &["crashes", "restarts", "store_errors"]),
            (Event::PowerFailure, &["power_failures"]),
            (Event::DiskLoss, &["data_losses"]),
            (Event::Restore, &["restores", "backups"]),
            (Event::Copy, &["copies"]),
            (Event::Damage, &["damages"]),
            (Event::NetworkFault, NETWORK),
            (Event::Death, &["deaths"]),
        ],
        needs: &[
            ("restores", "backups", 1),
            ("backups", "restores", 1),
            ("accepted_losses", "damages", 1),
        ],
        fairness: "liveness assumes that calls and faults end, and weak fairness of each start, exchange and \
            delivery, but not that a cut link heals",
    }
}
