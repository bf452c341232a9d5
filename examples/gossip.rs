//! A gossip protocol on the cluster model, with crashes and lost messages, wrapped in concord's command line.
//!
//! `cargo run --example gossip check` checks the protocol and its buggy variant. The subcommands `list`, `explore`,
//! `graph` and `rerun` also work.

use std::process::ExitCode;

use concord::Check;
use concord::models::cluster::{
    ActionOf, ClientProgram, Cluster, ClusterBounds, Faults, Outbox, Replica, Replicas, replicas,
};
use serde::Serialize;

/// A replica that keeps the highest number it has seen. With `REPEATS` it announces that number periodically. Without,
/// it announces it only once, which is the bug.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Highest<const REPEATS: bool>(u8);

impl<const REPEATS: bool> Replica for Highest<REPEATS> {
    type Call = u8;
    type Message = u8;
    const TIMER: Option<&'static str> = if REPEATS { Some("announce") } else { None };

    fn new(_node: usize) -> Self {
        Highest(0)
    }

    fn call(&mut self, number: u8, outbox: &mut Outbox<u8>) {
        self.0 = self.0.max(number);
        outbox.broadcast(self.0);
    }

    fn receive(&mut self, _from: usize, number: u8, _: &mut Outbox<u8>) {
        self.0 = self.0.max(number);
    }

    fn timer(&mut self, outbox: &mut Outbox<u8>) {
        outbox.broadcast(self.0);
    }
}

/// Returns the check that two nodes, each with one client, eventually agree.
fn check<const REPEATS: bool>() -> Check<Cluster<Replicas<Highest<REPEATS>>>> {
    let cluster = replicas(ClusterBounds {
        clients: ClientProgram::of(&[(0, &[1]), (1, &[2])]),
        faults: Faults {
            crashes: 1,
            losses: 1,
            ..Faults::default()
        },
        ..ClusterBounds::default()
    });
    Check::new(cluster.with_real_network())
        .eventually_always("agree", |cluster, state| {
            let mut images = cluster.images(state);
            let first = images.next();
            images.all(|image| Some(image) == first)
        })
        .weakly_fair(|action| {
            matches!(
                action,
                ActionOf::Start { .. } | ActionOf::Call { .. } | ActionOf::Tick { .. }
            )
        })
        .strongly_fair(|action| matches!(action, ActionOf::Deliver { .. }))
}

fn main() -> ExitCode {
    concord::command([concord::model("highest", check::<true>()).variant(
        "once",
        &["agree"],
        check::<false>(),
    )])
}

#[test]
fn replicas_converge_only_with_retransmission() {
    check::<true>().run().assert_holds();
    let once = check::<false>().run();
    assert_eq!(once.verdict("agree"), concord::Verdict::Violated);
}
