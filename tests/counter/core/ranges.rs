//! The cost of a pass with coarse ranges (CTR-39), and its turns with fresh counts (CTR-24).

use common::cases;
use concord_counter::transfer::{Config, Message};
use proptest::prelude::*;

use crate::protocol::{ENTRY_BYTES, Node};

fn pair(adjust: impl Fn(&mut Config)) -> [Node; 2] {
    ["a", "b"].map(|name| Node::new(name, &adjust).with_root_digest())
}

/// Returns the numbers of ranges and of entries that a new connection sends in all.
fn reconnect(from: &mut Node, to: &mut Node) -> [usize; 2] {
    let sizes = from.reconnect(to);
    assert!(from.replica.is_drained());
    [0, 1].map(|index| sizes.iter().map(|size| size[index]).sum())
}

#[test]
fn pass_costs_in_proportion_to_the_difference() {
    const KEYS: usize = 20_000;
    let [mut a, mut b] = pair(|config| {
        config.coarse_len = 100;
        config.range_len = 8;
    });
    a.count(0..KEYS);
    assert_eq!(reconnect(&mut a, &mut b)[1], KEYS);
    for (round, key) in [7, 10_000, 19_999, KEYS + 1].into_iter().enumerate() {
        a.replica.stop_sending(1);
        a.count([key]);
        a.table.visits.take();
        b.table.visits.take();
        let [ranges, entries] = reconnect(&mut a, &mut b);
        assert!(
            (150..350).contains(&ranges) && (1..=8).contains(&entries),
            "{key}: {ranges}, {entries}"
        );
        assert!(a.table.entries == b.table.entries);
        // The receiver computes its digests in the first round.
        let max_visits = [1_500, if round == 0 { 2 * KEYS } else { 2_500 }];
        let visits = [a.table.visits.get(), b.table.visits.get()];
        assert!(
            visits[0] < max_visits[0] && visits[1] < max_visits[1],
            "{key}: {visits:?}"
        );
    }
}

#[test]
fn kept_digests_stay_within_their_memory_and_reuse_it() {
    let [mut a, mut b] = pair(|config| {
        config.coarse_len = 1;
        config.max_digest_bytes = 2500;
    });
    for _ in 0..3 {
        // These counts outdate every digest.
        a.replica.stop_sending(1);
        a.count(0..100);
        reconnect(&mut a, &mut b);
        assert!(a.table.entries == b.table.entries);
        assert_eq!(a.replica.kept_digests().count(), 10);
        assert!(b.replica.kept_digests().count() <= 10);
    }
}

#[test]
fn message_has_a_bounded_number_and_size_of_coarse_ranges() {
    // Each of the 300 keys is a coarse range of its own. With large pages, the limit of 256 ranges ends the first message,
    // and with small pages its size does.
    for (page_bytes, expected) in [(1 << 20, [256, 44]), (1010, [11, 10])] {
        let [mut a, mut b] = pair(|config| {
            config.coarse_len = 1;
            config.page_bytes = page_bytes;
        });
        a.count(0..300);
        let sizes = a.drain(&mut b);
        // The root digest comes first, and a page and its entries follow each message of coarse ranges.
        assert_eq!([sizes[1][0], sizes[4][0]], expected, "{sizes:?}");
    }
}

#[test]
fn coarse_range_ends_at_the_size_of_a_page() {
    let [mut a, mut b] = pair(|config| {
        config.coarse_len = u64::MAX;
        config.page_bytes = 10 * ENTRY_BYTES;
    });
    a.count(0..25);
    a.send(&mut b);
    let Some(Message::Compare(ranges)) = a.send(&mut b) else {
        panic!("coarse ranges follow the root digest");
    };
    assert!(ranges.iter().map(|range| range.len).eq([10, 10, 5]));
    assert_eq!(ranges[0].first, "");
    assert_eq!(ranges[1].first, format!("{}\0", ranges[0].last));
}

#[test]
fn fresh_counts_and_the_pass_take_turns() {
    for has_root_digest in [false, true] {
        let [mut a, mut b] = ["a", "b"].map(|name| {
            let node = Node::new(name, |config| {
                config.coarse_len = 1;
                config.page_bytes = 2 * ENTRY_BYTES;
            });
            if has_root_digest {
                node.with_root_digest()
            } else {
                node
            }
        });
        a.count(100..140);
        a.drain(&mut b);
        a.replica.stop_sending(1);
        a.count([139]);
        a.send(&mut b);
        let mut comparisons = 0;
        while a.table.entries != b.table.entries {
            a.count([0]);
            let first = |node: &Node| node.table.entries.values().next().copied();
            for _ in 0..2 {
                comparisons += usize::from(matches!(a.send(&mut b), Some(Message::Compare(_))));
            }
            assert_eq!(
                first(&a),
                first(&b),
                "a count arrives with one of the next two messages"
            );
            assert!(comparisons < 100);
        }
        assert!(comparisons >= 10, "the pass was long");
    }
}

#[test]
fn counts_after_an_overflow_do_not_wait_for_the_next_pass() {
    let [mut a, mut b] = pair(|config| config.max_pending_bytes = 4 * ENTRY_BYTES);
    a.drain(&mut b);
    for (keys, is_congested) in [(0..2, false), (2..3, true), (3..5, false), (5..8, false)] {
        a.count(keys);
        assert_eq!(a.replica.is_congested(), is_congested);
    }
    assert_eq!(a.drain(&mut b), [[0, 3], [1, 0], [1, 0], [0, 8]]);
}

proptest! {
    #![proptest_config(cases(100))]

    #[test]
    fn cached_digests_never_hide_a_difference(
        rounds in prop::collection::vec((0..2_usize, prop::collection::btree_set(0..30_usize, 0..6), 0..2_usize), 1..12),
        coarse_lens in [1..5_u64, 1..5],
        page in 1..8_usize,
    ) {
        let mut nodes = [0, 1].map(|index| Node::new(["a", "b"][index], |config| {
            config.coarse_len = coarse_lens[index];
            config.range_len = 2;
            config.page_bytes = page * ENTRY_BYTES;
        }).with_root_digest());
        for (writer, keys, sender) in rounds {
            nodes[writer].replica.stop_sending(1);
            nodes[writer].count(keys);
            let [from, to] = nodes.get_disjoint_mut([sender, 1 - sender]).expect("they differ");
            reconnect(from, to);
            for (key, version) in from.table.entries.iter() {
                prop_assert!(to.table.entries.get(key) >= Some(version), "{}", key);
            }
        }
    }
}
