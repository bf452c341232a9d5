//! The models, the faults and the fairness that users' questions have.

use concord_model_harness::questions::{Subject, named};
use concord_model_harness::view::Event;

use crate::reading::Broadcast;
use crate::{observed, walks::observed_walks};

/// Returns the subject of `invariants::broadcast`.
#[inline]
pub fn subject() -> Subject<Broadcast> {
    Subject {
        models: |added| named(observed(), observed_walks(), added),
        faults: &[(Event::Cancel, &["cancellations"])],
        needs: &[],
        fairness: "liveness assumes weak fairness of each step of a running call, but not that a thread begins \
            another call or that a publication ends",
    }
}
