//! Transfers over links that break or are slow (CTR-43, CTR-44), and the size of their steps.

use std::time::Duration;

use concord_counter::transfer::{Entries, Lag, Message, Origin, Version};

use crate::protocol::{ENTRY_BYTES, Node};

const SECOND: Duration = Duration::from_secs(1);

fn node(name: &str) -> Node {
    Node::new(name, |config| config.max_pending_bytes = 8 << 20).with_root_digest()
}

fn wire_bytes(message: &Message) -> usize {
    match message {
        Message::Compare(ranges) => ranges
            .iter()
            .map(|range| range.first.len() + range.last.len() + 32)
            .sum(),
        Message::Merge { entries, .. } => entries.iter().map(|(key, _)| key.len() + 20).sum(),
    }
}

/// Returns the bytes that a transfer takes over connections that break after `quota` bytes.
fn catch_up(from: &mut Node, to: &mut Node, quota: usize) -> usize {
    let mut breaks = 0;
    let mut carried = 0;
    from.replica.start_sending_slowly(1);
    while let Ok(Some(message)) = from.replica.next_message(1, &from.table) {
        carried += wire_bytes(&message);
        if carried > quota {
            breaks += 1;
            carried = 0;
            assert!(breaks < 1000, "no progress at a quota of {quota}");
            from.replica.suspend_sending("b", 1, SECOND);
            from.replica.start_sending_slowly(1);
        } else {
            from.replica.replied(1, &to.receive(message).1);
        }
    }
    assert!(from.table.entries == to.table.entries);
    breaks * quota + carried
}

#[test]
fn breaking_connections_at_most_double_the_bytes_of_a_pass_and_of_a_queue() {
    let [unbroken, broken @ ..] = [usize::MAX, 4 << 10, 64 << 10].map(|quota| {
        let [mut a, mut b] = ["a", "b"].map(node);
        [1, 2].map(|step| {
            a.count((0..4000).step_by(step));
            catch_up(&mut a, &mut b, quota)
        })
    });
    for [pass, queue] in broken {
        assert!(
            pass <= 2 * unbroken[0] && queue <= 2 * unbroken[1],
            "{broken:?} against {unbroken:?}"
        );
    }
}

#[test]
fn suspended_transfer_ends_at_its_timeout_or_with_that_of_a_successor() {
    for (seconds, other, continues) in [(1, "c", true), (2, "c", false), (1, "b", false)] {
        let [mut a, mut b] = ["a", "b"].map(node);
        a.drain(&mut b);
        a.replica.suspend_sending("b", 1, 2 * SECOND);
        a.count([0]);
        assert!(
            a.replica.is_drained(),
            "a shutdown waits only for connected peers"
        );
        a.replica.start_sending(2);
        a.replica.suspend_sending(other, 2, SECOND);
        a.replica.elapse(seconds * SECOND);
        assert_eq!(a.drain(&mut b) == [[0, 1]], continues);
    }
}

#[test]
fn late_reply_shrinks_messages_and_ends_the_backpressure() {
    let mut a = Node::new("a", |config| config.max_pending_bytes = 6000 * ENTRY_BYTES);
    let mut b = node("b");
    a.replica.start_sending_slowly(1);
    a.drain(&mut b);
    a.count(0..4000);
    let sizes = a.drain(&mut b);
    let [_, largest] = sizes[sizes.len() - 2];
    assert!(largest > 2 * sizes[0][1], "{sizes:?}");
    a.count(0..4000);
    assert!(a.replica.is_congested());
    a.replica.note_late_reply(1);
    assert!(!a.replica.is_congested());
    assert!(
        a.send(&mut b)
            .is_some_and(|message| message.entry_count() < largest)
    );
}

#[test]
fn large_queue_sends_the_last_version_of_each_key_once() {
    let [mut a, mut b] = ["a", "b"].map(node);
    a.drain(&mut b);
    let padding = "k".repeat(500);
    // The first changes exceed the queue's array, and the others lie between them.
    for (step, total) in [(2, 1), (1, 2), (3, 3)] {
        let keys = (0..9000).step_by(step);
        a.merge(keys.map(|key| (format!("{key:04}{padding}"), [total; 2])));
    }
    let mut sizes = Vec::new();
    while let Some(message) = a.send(&mut b) {
        sizes.push(message.entry_count());
        while a.replica.prepare_message(1, &a.table) == Ok(true) {}
    }
    assert_eq!(sizes, [3972, 3972, 1056]);
    assert!(a.table.entries == b.table.entries);
}

/// A step ends after a slice of about 2,048 entries, because a node's clients wait for it. So fewer than 3,000 visits show
/// that it has not read all 10,000 entries.
#[test]
fn each_step_of_a_comparison_reads_a_slice_of_the_table() {
    let [mut a, mut b] =
        ["a"; 2].map(|name| Node::new(name, |config| config.coarse_len = 100).with_root_digest());
    a.count(0..10_001);
    b.count(0..10_000);
    a.send(&mut b);
    while a.replica.prepare_message(1, &a.table) == Ok(true) {
        assert!(a.table.visits.take() < 3000);
    }
    let Ok(message) = a.replica.next_message(1, &a.table);
    let message = message.expect("coarse ranges follow the root digest");
    assert!(a.table.visits.take() < 3000);
    let mut reply = Vec::new();
    for slice in message.clone().into_slices() {
        reply.extend(b.receive(slice).1);
        assert!(b.table.visits.take() < 3000);
    }
    assert!(reply.len() > 70, "one message has all ranges");
    assert_eq!(reply, b.receive(message).1);
}

#[test]
fn sparse_merge_reads_in_slices_and_sees_the_changes_between_them() {
    let entries = |step, total| {
        (0..8000)
            .step_by(step)
            .map(move |key| (format!("{key:04}"), [total; 2]))
    };
    let mut b = node("b");
    b.merge(entries(1, 1));
    let message = |step, total| Message::Merge {
        entries: entries(step, total)
            .map(|(key, [priority, total])| (key, Version { priority, total }))
            .collect(),
        depth: None,
    };
    let sparse = message(40, 2);
    b.table.scans.take();
    let Message::Merge { entries, .. } = &sparse else {
        unreachable!("it is a merge")
    };
    while b.replica.prefetch(0, entries, &b.table) == Ok(true) {
        assert_eq!(b.table.scans.get(), 64);
        let Ok((update, _)) = b.replica.receive(
            Origin {
                node: "c",
                connection: 1,
                incarnation: 2,
            },
            message(4000, 3),
            &b.table,
        );
        b.store(&update);
        b.table.scans.take();
    }
    assert_eq!(b.receive(sparse).0.changes.entries.len(), 198);
    assert_eq!(b.table.scans.get(), 200 % 64);
}

#[test]
fn only_the_last_slice_of_a_merge_has_its_depth() {
    let merge = |keys: std::ops::Range<u32>, depth| Message::Merge {
        entries: keys
            .map(|key| (format!("{key:04}"), Version::default()))
            .collect(),
        depth,
    };
    assert!(
        merge(0..3000, Some(1)).into_slices() == [merge(0..2048, None), merge(2048..3000, Some(1))]
    );
    assert_eq!(merge(0..0, Some(1)).into_slices(), [merge(0..0, Some(1))]);
}

#[test]
fn lag_is_excessive_only_if_the_link_delays_a_sender_that_had_caught_up() {
    let [last, part] = [Some(1), None].map(|depth| Message::Merge {
        entries: Entries::default(),
        depth,
    });
    let report = Message::Compare(Vec::new());
    let lag_after = |first, repeated, work| {
        let mut lag = Lag::new(5 * SECOND);
        lag.note_message(first);
        for _ in 0..10 {
            lag.note_message(Some(repeated));
            lag.note_work(work);
            lag.note_wait(4 * SECOND);
        }
        lag
    };
    let mut slow = lag_after(Some(&last), &part, Duration::ZERO);
    assert!(slow.is_excessive());
    slow.note_message(None);
    for (case, lag) in [
        ("recovered", slow),
        ("first pass", lag_after(None, &part, Duration::ZERO)),
        ("busy receiver", lag_after(Some(&last), &part, SECOND)),
        ("rare counts", lag_after(Some(&last), &last, Duration::ZERO)),
        (
            "rare reports",
            lag_after(Some(&last), &report, Duration::ZERO),
        ),
    ] {
        assert!(!lag.is_excessive(), "{case}");
    }
}
