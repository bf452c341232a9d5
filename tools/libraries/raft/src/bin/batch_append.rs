//! With `batch_append`, a leader commits an entry that no follower has.
//!
//! The leader adds entries to an empty `MsgAppend` that it has not yet sent, without checking that they follow the
//! message's `index`. After a rejection they do not. A follower that has meanwhile received these entries acknowledges
//! an index beyond its log, and the next leader commits another entry there.

use raft::Config;
use raft_findings::{Cluster, FOLLOWER, NEW_LEADER, OLD_LEADER};

/// Returns the terms of the committed entries at the old leader, and at the new one.
fn committed_terms(batch_append: bool) -> [Vec<u64>; 2] {
    let mut cluster = Cluster::new(|id| Config {
        batch_append,
        ..Config::new(id)
    });
    // The first append is delayed, so the empty append that follows a heartbeat overtakes it and is rejected.
    cluster.propose(OLD_LEADER, "first");
    let delayed_append = cluster.withhold();
    cluster.node(OLD_LEADER).ping();
    let rejection = cluster.deliver(|message| message.to != FOLLOWER && !message.reject);
    cluster.node(OLD_LEADER).ping();
    let heartbeat_response = cluster.deliver(|message| message.to == NEW_LEADER);
    cluster.receive(NEW_LEADER, delayed_append);

    // The response queues another empty append, to which the rejection adds the first entry.
    cluster.receive(OLD_LEADER, [heartbeat_response, rejection].concat());
    cluster.propose(OLD_LEADER, "second");
    let appends = cluster.withhold();
    cluster.receive(NEW_LEADER, appends);
    let acknowledgements = cluster.withhold();
    cluster.receive(OLD_LEADER, acknowledgements);

    cluster.elect_new_leader();
    [OLD_LEADER, NEW_LEADER].map(|id| {
        let log = &cluster.node(id).raft.raft_log;
        let indices = 1..=log.committed;
        indices.map(|index| log.term(index).unwrap()).collect()
    })
}

fn main() {
    // Without batching, the old leader's log is a prefix of the new one's. With it, its third entry is wrongly committed.
    assert_eq!(committed_terms(false), [vec![1, 1], vec![1, 1, 2]]);
    assert_eq!(committed_terms(true), [vec![1, 1, 1], vec![1, 1, 2]]);
    println!("reproduced: two leaders have committed different entries at the index 3");
}
