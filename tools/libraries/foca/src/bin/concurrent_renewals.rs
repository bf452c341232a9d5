//! Members that renew their identities at the same time stop forever.
//!
//! A member that receives `TurnUndead` renews its identity, and its timers lapse until it accepts another packet. If
//! its peers renew too, each addresses the others by their old identities, and all packets are ignored.

use foca::Member;
use foca_findings::{Id, Node};

/// Returns whether two members stop, after a third has told the first `renewing` of them that they are down.
fn members_stop(renewing: usize) -> bool {
    let [a, b, c] = [0, 1, 2].map(Id::first);
    let mut third = Node::new(c, [a, b].map(Member::down));
    let mut nodes = [
        Node::new(a, [b, c].map(Member::alive)),
        Node::new(b, [a, c].map(Member::alive)),
    ];
    // The third member answers gossip with `TurnUndead`, and is silent from then on.
    for node in &mut nodes[..renewing] {
        node.foca.gossip(&mut node.runtime).unwrap();
        node.send(&mut third);
        third.send(node);
    }
    let [first, second] = &mut nodes;
    // A few round trips give the two members the chance to learn of a new identity.
    for _ in 0..3 {
        first.send(second);
        second.send(first);
    }
    let renewed = first.foca.identity();
    let is_known = second.foca.iter_members().any(|it| it.id() == renewed);

    // The periodic timers of a running member set themselves again.
    let mut has_timers = false;
    for node in &mut nodes {
        for timer in node.take_timers() {
            node.fire(timer);
        }
        has_timers |= !node.take_timers().is_empty();
    }
    !is_known && !has_timers
}

fn main() {
    // A single renewal is harmless. Two at once should be too, but stop both members.
    assert!(!members_stop(1));
    assert!(members_stop(2));
    println!("reproduced: two members have no timers left, and a new identity stays unknown");
}
