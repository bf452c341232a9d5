//! A duplicate of a forwarded read lets a later read be stale.
//!
//! A leader matches responses to its heartbeats by the context of a read, and a quorum for one read also confirms all
//! reads before it in the queue. A late duplicate of `MsgReadIndex` puts an old context behind a new read. A delayed
//! response for the old context then confirms both, although another leader has been elected.

use raft::Config;
use raft::prelude::MessageType;
use raft_findings::{Cluster, FOLLOWER, OLD_LEADER};

/// Delays the follower's response to the heartbeat for its own read until after an election.
fn serves_stale_read(duplicates_request: bool) -> bool {
    let mut cluster = Cluster::new(Config::new);
    let context = b"before the election";
    cluster.node(FOLLOWER).read_index(context.into());
    let request = cluster.withhold();
    cluster.receive(OLD_LEADER, request.clone());
    let response = cluster.deliver(|message| {
        message.from != FOLLOWER || message.msg_type != MessageType::MsgHeartbeatResponse
    });
    cluster.elect_new_leader();
    let late = if duplicates_request {
        [request, response].concat()
    } else {
        response
    };
    cluster.serves_stale_read(late)
}

fn main() {
    assert!(!serves_stale_read(false));
    assert!(serves_stale_read(true));
    println!("reproduced: after a duplicate, the old leader serves a stale read");
}
