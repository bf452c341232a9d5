//! Checks a PN-counter on the cluster model, with the same properties as `concord check --node`. Use it as a baseline
//! for a node written in another language.
//!
//! `cargo run --release --example counter check` checks three nodes with a crash, a loss and a duplicate.

use std::process::ExitCode;

use concord::Check;
use concord::models::cluster::{
    ActionOf, ClientProgram, Cluster, ClusterBounds, Faults, Outbox, Replica, Replicas, State,
    replicas,
};
use serde::Serialize;

/// The increments and decrements of each node.
type Totals = [[i8; 2]; 3];

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(crate) struct Counter {
    node: usize,
    totals: Totals,
}

impl Replica for Counter {
    type Call = i8;
    type Message = Totals;
    const TIMER: Option<&'static str> = Some("timer");

    fn new(node: usize) -> Self {
        let totals = Totals::default();
        Counter { node, totals }
    }

    fn call(&mut self, amount: i8, _: &mut Outbox<Totals>) {
        self.totals[self.node][usize::from(amount < 0)] += amount.abs();
    }

    fn receive(&mut self, _from: usize, theirs: Totals, _: &mut Outbox<Totals>) {
        let own = self.totals.as_flattened_mut();
        for (own, theirs) in own.iter_mut().zip(theirs.as_flattened()) {
            *own = (*own).max(*theirs);
        }
    }

    fn timer(&mut self, outbox: &mut Outbox<Totals>) {
        outbox.broadcast(self.totals);
    }
}

/// Returns the counter's value if all nodes are running and agree on it.
fn agreed(state: &State<Replicas<Counter>>) -> Option<i8> {
    let value = |node| {
        Some(
            state
                .machine(node)?
                .totals
                .iter()
                .map(|[up, down]| up - down)
                .sum(),
        )
    };
    value(0).filter(|first| (1..state.hosts.len()).all(|node| value(node) == Some(*first)))
}

/// Returns the check of a cluster of up to three nodes. `calls` has one list of increments and decrements per node.
pub(crate) fn check(calls: &[&[i8]]) -> Check<Cluster<Replicas<Counter>>> {
    let expected = calls.concat().iter().sum();
    let cluster = replicas(ClusterBounds {
        replicas: calls.len(),
        started: true,
        clients: ClientProgram::of(&Vec::from_iter(calls.iter().copied().enumerate())),
        faults: Faults {
            crashes: 1,
            losses: 1,
            duplicates: 1,
            ..Faults::default()
        },
        ..ClusterBounds::default()
    });
    Check::new(cluster.with_real_network())
        .eventually_always("converges", |_, state| agreed(state).is_some())
        .eventually_always("expected_value", move |_, state| {
            agreed(state) == Some(expected)
        })
        .eventually("calls_return", Cluster::clients_done)
        .may_stop()
        .weakly_fair(|action| matches!(action, ActionOf::Start { .. }))
        .strongly_fair(|action| {
            matches!(
                action,
                ActionOf::Call { .. } | ActionOf::Deliver { .. } | ActionOf::Tick { .. }
            )
        })
}

fn main() -> ExitCode {
    concord::command([concord::model("counter", check(&[&[2, -1], &[1], &[1]]))])
}
