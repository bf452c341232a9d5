//! The model `causal/network`: two replicas on the real network.
//!
//! A replica keeps no state for a connection, so a broken connection is a lost request or reply.

use super::protocol::Bug;
use super::{Cluster, checked, cluster, create, unfair};
use crate::check::Check;
use crate::cluster::{Faults, Timers};
use crate::registry::{Budget, Precompiled, VariantOf};

pub(super) fn model() -> Precompiled<Cluster> {
    let reused_incarnation = VariantOf::mutant(
        "reused_incarnation",
        &["convergence", "causal_exactly_once"],
        "Every start uses the same incarnation id, so a node that lost its disk reuses a message \
         id.",
        |cluster: &mut Cluster| {
            cluster.protocol.bug = Some(Bug::ReusedIncarnation);
            cluster.bounds.faults = Faults {
                data_losses: 1,
                ..Faults::default()
            };
        },
    );
    Precompiled::new("causal/network", check, vec![reused_incarnation, unfair()])
}

fn check(budget: Budget) -> Check<Cluster> {
    let mut cluster = cluster(2, &[&[create("A", "1"), create("B", "2")]], 0, 1);
    cluster.bounds.timers = Timers::Anytime;
    if budget == Budget::Full {
        cluster.bounds.faults.crashes = 1;
        cluster.bounds.faults.partitions = 1;
    }
    checked(cluster.with_timer_messages(1))
}
