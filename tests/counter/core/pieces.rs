//! A sender keeps a message that no connection can carry, so that it can send it in pieces (CTR-45).

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::time::Duration;

use concord_counter::transfer::Message;

use crate::protocol::Node;

fn reconnect(node: &mut Node) {
    node.replica.suspend_sending("b", 1, Duration::MAX);
    node.replica.start_sending_slowly(1);
}

/// Loses the next message as if it were long, and returns it as the next connection gets it.
fn lose_and_keep(node: &mut Node) -> Message {
    let lost = node.replica.next_message(1, &node.table).unwrap().unwrap();
    node.replica.keep_if_oversized(1, &lost, 1 << 20);
    reconnect(node);
    node.replica.take_kept_message(1).unwrap()
}

#[test]
fn kept_entries_have_no_depth_and_are_repeated_only_for_an_older_peer() {
    for knows_pieces in [true, false] {
        let [mut a, mut b] = ["a", "b"].map(|name| Node::new(name, |_| ()));
        a.replica.start_sending_slowly(1);
        a.drain(&mut b);
        a.count([0]);
        let kept = lose_and_keep(&mut a);
        assert!(matches!(kept, Message::Merge { depth: None, .. }));
        a.count([1]);
        if knows_pieces {
            a.replica.replied(1, &b.receive(kept).1);
        } else {
            reconnect(&mut a);
        }
        let sent: usize = a.drain(&mut b).iter().map(|[_, entries]| entries).sum();
        assert_eq!(sent, if knows_pieces { 1 } else { 2 });
        assert!(a.table.entries == b.table.entries);
    }
}

#[test]
fn kept_report_is_not_repeated_on_the_connection_that_completes_it() {
    let [mut a, mut b] = ["a", "b"].map(|name| Node::new(name, |_| ()).with_root_digest());
    for peer in [1, 2] {
        a.replica.start_sending_slowly(peer);
    }
    let report = lose_and_keep(&mut a);
    a.replica.replied(1, &b.receive(report.clone()).1);
    assert_ne!(a.send(&mut b).unwrap(), report);
}
