//! A leader that has become a learner serves stale reads if one voter remains.
//!
//! A leader keeps its role after it has applied its own demotion. If the configuration has a single voter, it answers
//! `read_index` at once, without checking that it is that voter. The voter can meanwhile elect itself and commit writes.

use raft::prelude::{ConfChange, ConfChangeType, Config};
use raft_findings::{Cluster, FOLLOWER, OLD_LEADER};

/// Turns these voters into learners, one at a time, and then elects the new leader.
fn serves_stale_read(learners: &[u64]) -> bool {
    let mut cluster = Cluster::new(Config::new);
    for &node_id in learners {
        let change = ConfChange {
            change_type: ConfChangeType::AddLearnerNode,
            node_id,
            ..ConfChange::default()
        };
        let leader = cluster.node(OLD_LEADER);
        leader.propose_conf_change(Vec::new(), change).unwrap();
        cluster.deliver(|_| true);
    }
    cluster.elect_new_leader();
    cluster.serves_stale_read(Vec::new())
}

fn main() {
    // With two voters left, the read is safe. The bug needs a single voter.
    assert!(!serves_stale_read(&[OLD_LEADER]));
    assert!(serves_stale_read(&[FOLLOWER, OLD_LEADER]));
    println!("reproduced: a leader that is a learner serves a stale read");
}
