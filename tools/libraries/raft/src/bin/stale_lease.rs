//! A lease-based read is stale although no clock drifts.
//!
//! A leader checks its quorum once per election timeout, so it can serve reads for up to two timeouts after its last
//! contact. The followers may elect a successor after one.

use raft::{Config, ReadOnlyOption};
use raft_findings::{Cluster, FOLLOWER, NEW_LEADER, OLD_LEADER};

/// Isolates the leader, and ticks all nodes in lockstep until another one leads.
fn serves_stale_read(read_only_option: ReadOnlyOption) -> bool {
    let mut cluster = Cluster::new(|id| {
        let mut config = Config::new(id);
        config.read_only_option = read_only_option;
        config.check_quorum = true;
        // Instead of a random timeout, each node has a fixed one from the default range. A lower id times out earlier.
        config.min_election_tick = config.election_tick + 2 * (id as usize - 1);
        config.max_election_tick = config.min_election_tick + 1;
        config
    });
    while cluster.node(NEW_LEADER).raft.leader_id != NEW_LEADER {
        for id in [OLD_LEADER, NEW_LEADER, FOLLOWER] {
            cluster.node(id).tick();
        }
        cluster.deliver_without_old_leader();
    }
    cluster.serves_stale_read(Vec::new())
}

fn main() {
    assert!(!serves_stale_read(ReadOnlyOption::Safe));
    assert!(serves_stale_read(ReadOnlyOption::LeaseBased));
    println!("reproduced: the old leader serves a read after its successor has committed a write");
}
