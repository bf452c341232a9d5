//! The model `pullsync/network`: a server and a puller on the real network.
//!
//! Streams are reliable, so a message is missing only if a node stops or its stream is cut. The bound `damages`
//! counts the cuts.

use concord_systems::pullsync::Mode;

use super::forgery::Forgery;
use super::properties::Cluster;
use super::{Chain, X, Z, bounds, chain, cluster, declared, upload, variants};
use crate::check::Check;
use crate::cluster::{Links, Timers};
use crate::registry::{Budget, Precompiled};

pub(super) fn model() -> Precompiled<Cluster> {
    Precompiled::new("pullsync/network", check, variants::network())
}

fn check(budget: Budget) -> Check<Cluster> {
    let mut bounds = bounds(&[(0, &[upload(Z)])]);
    bounds.replicas = 2;
    bounds.links = Links::Concurrent;
    bounds.timers = Timers::Anytime;
    bounds.never = &["idle", "crash_after_delete"];
    bounds.faults.data_losses = 1;
    if budget == Budget::Full {
        bounds.faults.damages = 1;
        bounds.faults.partitions = 1;
    }
    let chain = Chain {
        epochs: true,
        forgeries: &[Forgery::Cut],
        ..chain(2, 1, &[(0, Mode::Upload, X)], &variants::network())
    };
    declared(cluster(chain, bounds).with_timer_messages(1))
        .restriction("messages other than cancels are lost only with their stream")
}
