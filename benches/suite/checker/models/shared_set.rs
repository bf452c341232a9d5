//! A two-phase set whose replicas broadcast their state after each call, with a crash and a lost message.

use std::collections::BTreeSet;

use concord::Check;
use concord_checker::cluster::{
    ClientProgram, Cluster, ClusterBounds, Faults, Outbox, Replica, Replicas, replicas,
};
use serde::{Deserialize, Serialize};

#[derive(Clone, Debug, PartialEq, Eq, Hash, Serialize, Deserialize)]
pub(crate) enum Call {
    Add(usize),
    /// Removes every element that the replica has seen.
    Clear,
}

#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct SharedSet {
    added: BTreeSet<usize>,
    removed: BTreeSet<usize>,
}

impl Replica for SharedSet {
    type Call = Call;
    type Message = SharedSet;

    fn new(_: usize) -> Self {
        SharedSet::default()
    }

    fn call(&mut self, call: Call, outbox: &mut Outbox<SharedSet>) {
        match call {
            Call::Add(element) => self.added.extend([element]),
            Call::Clear => self.removed.extend(&self.added),
        }
        outbox.broadcast(self.clone());
    }

    fn receive(&mut self, _: usize, other: SharedSet, _: &mut Outbox<SharedSet>) {
        self.added.extend(other.added);
        self.removed.extend(other.removed);
    }
}

/// Returns the check of three replicas. Each has a client that adds and clears in turn, `calls[node]` times in all.
pub(crate) fn check(calls: [usize; 3]) -> Check<Cluster<Replicas<SharedSet>>> {
    let clients = calls.into_iter().enumerate().map(|(node, calls)| {
        let call = |index| match index % 2 {
            0 => Call::Add(10 * node + index),
            _ => Call::Clear,
        };
        let calls = (0..calls).map(call).collect();
        ClientProgram { node, calls }
    });
    let cluster = replicas::<SharedSet>(ClusterBounds {
        replicas: calls.len(),
        clients: clients.collect(),
        faults: Faults {
            crashes: 1,
            losses: 1,
            ..Faults::default()
        },
        ..ClusterBounds::default()
    });
    Check::cluster(cluster)
        .always("removed_were_added", |cluster, state| {
            let mut sets = cluster.images(state);
            sets.all(|set| set.removed.is_subset(&set.added))
        })
        .sometimes("removal_spreads", |cluster, state| {
            cluster.images(state).all(|set| !set.removed.is_empty())
        })
}
