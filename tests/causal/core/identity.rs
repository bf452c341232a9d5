//! `==` and `Hash` of the types that implement them by hand.

use std::sync::Arc;

use common::assert_distinct;
use concord_causal::replay::{Entry, Input, Log, Message, Pending, Profile, Scan, Strategies};

use crate::driver::{abc, create};

/// Returns the entries of a node's first two messages.
fn entries() -> Vec<Entry> {
    let mut node = abc(Profile::Text).remove(0);
    for mailbox in ["one", "two"] {
        node.submit(create(Profile::Text, mailbox, "t"))
            .expect("it is new");
    }
    node.state.unconfirmed().cloned().collect()
}

#[test]
fn logs_differ_by_records_and_tail() {
    let files = ["", "a", "b", "a\n", "b\n", "a\nb", "a\nb\n"];
    assert_distinct(&files.map(|file| Log::read(Profile::Text, file.into())));
}

#[test]
fn indexes_differ_by_their_messages_and_their_order() {
    let entries = entries();
    assert_distinct(&entries);
    let how = Strategies::CORRECT;
    let index = |places: &[usize]| {
        let mut pending = Pending::<Arc<Message>>::new(Scan::Sweep, how.duplicates);
        for (id, at) in (0..).zip(places) {
            pending.push(id, Arc::clone(&entries[*at].message));
        }
        pending
    };
    assert_distinct(&[&[][..], &[0], &[1], &[0, 1], &[1, 0]].map(index));
}

#[test]
fn nodes_differ_by_disk_and_by_whether_they_run() {
    let mut nodes = vec![abc(Profile::Text).remove(0); 3];
    nodes[1]
        .submit(create(Profile::Text, "one", "t"))
        .expect("it is new");
    nodes[2].step(Input::Shutdown);
    assert_distinct(&Vec::from_iter(nodes.into_iter().map(|node| node.state)));
}
