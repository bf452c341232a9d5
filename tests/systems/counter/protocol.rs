//! Properties of state transfer that the models are too small for: its cost, its limits and its statistics.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::cell::Cell;
use std::convert::Infallible;
use std::sync::Arc;

use common::cases;
use concord_systems::counter::transfer::{
    Config, Entries, Message, Replica, Summary, Table, Update, Version, Visitor,
};
use concord_systems::counter::{DataKey, Direction, Generation, Text};
use concord_systems::merkle::driver::mixed;
use concord_systems::merkle::{Block, Disk, Entry, SortedMap, Write, value};
use proptest::prelude::*;

/// The size of an entry of [`Node::count`] in a message.
const ENTRY_BYTES: usize = 50 + 24;

/// A table that counts its scans and the entries that they visit.
#[derive(Default)]
struct Metered {
    entries: SortedMap<Arc<str>, Version>,
    scans: Cell<usize>,
    visits: Cell<usize>,
}

impl Table for Metered {
    type Error = Infallible;

    fn scan(&self, first: &str, visit: &mut Visitor<'_>) -> Result<(), Infallible> {
        self.scans.set(self.scans.get() + 1);
        self.entries.scan(first, &mut |key, version| {
            self.visits.set(self.visits.get() + 1);
            visit(key, version)
        })
    }
}

fn address(block: &Block<Text<u64>>) -> u64 {
    let bytes = block.key.bytes().chain(block.value.iter().copied());
    let numbers = bytes.map(u64::from).chain([block.height]);
    mixed(numbers.chain(block.parents.iter().copied()))
}

struct Node {
    replica: Replica<u64>,
    table: Metered,
}

impl Node {
    fn new(name: &str, adjust: impl FnOnce(&mut Config)) -> Self {
        let mut config = Config::new(name, Generation([0; 16]));
        adjust(&mut config);
        let table = Metered::default();
        let Ok(mut replica) = Replica::open(config, Disk::default(), &table);
        replica.pruned();
        Self { replica, table }
    }

    fn with_summary(mut self) -> Self {
        self.replica.set_summary(Summary::default());
        self
    }

    fn store(&mut self, update: &Update<u64>) {
        for (key, version) in update.changes.entries.iter() {
            self.table.entries.insert(key.into(), version);
        }
    }

    fn count(&mut self, keys: impl IntoIterator<Item = usize>) {
        let increase = |key| ((Direction::Incr, DataKey::new(&format!("{key:03}"))), 1);
        let increases = keys.into_iter().map(increase).collect();
        let Ok(update) = self.replica.commit(increases, &self.table, address);
        self.store(&update);
    }

    fn receive(&mut self, message: Message) -> (Update<u64>, Vec<bool>) {
        let Ok(received) = self
            .replica
            .receive(("a", 0, 0), message, &self.table, address);
        self.store(&received.0);
        received
    }

    fn merge(&mut self, entries: impl IntoIterator<Item = (String, [u64; 2])>) -> Update<u64> {
        let entries = entries.into_iter();
        let entries = entries.map(|(key, [priority, total])| (key, Version { priority, total }));
        let message = Message::Merge {
            entries: entries.collect(),
            depth: None,
        };
        self.receive(message).0
    }

    /// Delivers the next message, if any, and its reply.
    fn send(&mut self, peer: &mut Node) -> Option<Message> {
        self.replica.start_sending(1);
        let Ok(message) = self.replica.next_message(1, &self.table);
        let (_, reply) = peer.receive(message.clone()?);
        assert!(!self.replica.is_drained());
        assert_eq!(self.replica.next_message(1, &self.table), Ok(None));
        self.replica.replied(1, &reply);
        message
    }

    /// Delivers all messages. Returns the number of ranges and of entries in each.
    fn drain(&mut self, peer: &mut Node) -> Vec<[usize; 2]> {
        let messages = std::iter::from_fn(|| self.send(peer)).take(1000);
        let sizes = messages.map(|message| match &message {
            Message::Compare(ranges) => [ranges.len(), message.entry_count()],
            Message::Merge { .. } => [0, message.entry_count()],
        });
        sizes.collect()
    }

    fn reconnect(&mut self, peer: &mut Node) -> Vec<[usize; 2]> {
        self.replica.stop_sending(1);
        self.drain(peer)
    }
}

#[derive(Clone, Debug)]
enum Step {
    Count(std::collections::BTreeSet<usize>),
    Send,
    Reconnect,
}

proptest! {
    #![proptest_config(cases(100))]

    #[test]
    fn drained_sender_has_delivered_everything_in_bounded_messages(
        steps in prop::collection::vec(prop_oneof![
            2 => prop::collection::btree_set(0..12_usize, 1..6).prop_map(Step::Count),
            5 => Just(Step::Send),
            1 => Just(Step::Reconnect),
        ], 0..40),
        limits in [1..6_usize, 1..4, 1..9, 1..4],
        has_summaries: [bool; 2],
    ) {
        let [page, range, pending, part] = limits;
        let [mut a, mut b] = [0, 1].map(|index| {
            let node = Node::new(["a", "b"][index], |config| {
                config.page_bytes = page * ENTRY_BYTES;
                config.range_len = range;
                config.max_pending_bytes = pending * ENTRY_BYTES;
                config.message_bytes = part * ENTRY_BYTES;
            });
            if has_summaries[index] { node.with_summary() } else { node }
        });
        a.replica.start_sending(1);
        for step in steps {
            match step {
                Step::Count(keys) => a.count(keys),
                Step::Send => prop_assert!(a.send(&mut b).is_none_or(|message| message.entry_count() <= part)),
                Step::Reconnect => {
                    a.replica.stop_sending(1);
                    prop_assert!(a.replica.start_sending(1) && !a.replica.start_sending(1));
                }
            }
            prop_assert!(!a.replica.is_drained() || a.table.entries == b.table.entries);
        }
        a.drain(&mut b);
        prop_assert!(a.replica.is_drained() && a.table.entries == b.table.entries);
    }

    #[test]
    fn merge_counts_the_commits_that_it_catches_up_on(batches in prop::collection::vec(1..5_u64, 1..6)) {
        let mut a = Node::new("a", |_| ());
        let mut b = Node::new("b", |_| ());
        for commits in batches {
            (0..commits).for_each(|_| a.count([0, 1]));
            let entries = a.table.entries.iter();
            let entries = Vec::from_iter(entries.map(|(key, new)| (key.to_string(), [new.priority, new.total])));
            prop_assert_eq!(b.merge(entries.clone()).merged, 2 * commits);
            prop_assert_eq!(b.merge(entries).merged, 0);
        }
    }
}

#[test]
fn merged_commits_are_bounded_by_priority_and_total() {
    let mut node = Node::new("b", |_| ());
    for (version, commits) in [
        ([2, 50], 2),
        ([9, 53], 3),
        ([10, 53], 1),
        ([10, 60], 1),
        ([3, 99], 0),
    ] {
        assert_eq!(
            node.merge([("k".to_owned(), version)]).merged,
            commits,
            "{version:?}"
        );
    }
}

#[test]
fn merge_lists_one_increase_for_adjacent_sub_counters() {
    let generations = ["0".repeat(32), "1".to_owned()];
    let writers = ["a", "b"].map(|node| {
        generations
            .clone()
            .map(|generation| format!("{node}/{generation}"))
    });
    let keys = writers
        .as_flattened()
        .iter()
        .map(|writer| format!("/STATS/incr/k/{writer}"));
    let update = Node::new("b", |_| ()).merge(keys.map(|key| (key, [1, 5])));
    assert_eq!(
        update.changes.increases,
        [((Direction::Incr, DataKey::new("k")), 20)]
    );
}

#[test]
fn pass_sends_only_the_ranges_that_differ() {
    let mut a = Node::new("a", |config| config.page_bytes = 130 * ENTRY_BYTES);
    let mut b = Node::new("b", |_| ());
    a.count(0..200);
    assert_eq!(a.drain(&mut b), [[3, 0], [0, 130], [2, 0], [0, 70]]);
    assert_eq!(a.reconnect(&mut b), [[3, 0], [2, 0], [0, 0]]);
    a.replica.stop_sending(1);
    a.count([64, 199]);
    assert_eq!(a.drain(&mut b), [[3, 0], [0, 64], [2, 0], [0, 6]]);
    a.count([7]);
    assert_eq!(a.drain(&mut b), [[0, 1]]);
}

#[test]
fn equal_summaries_replace_the_pass() {
    let [mut a, mut b] = ["a", "b"].map(|name| Node::new(name, |_| ()).with_summary());
    a.count(0..100);
    assert_eq!(a.drain(&mut b), [[1, 0], [2, 0], [0, 100]]);
    a.count(50..150);
    a.drain(&mut b);
    // A version that b already has must leave its summary unchanged.
    b.merge([(a.table.entries.keys().nth(60).unwrap().to_string(), [1, 1])]);
    a.table.scans.take();
    b.table.scans.take();
    assert_eq!(a.reconnect(&mut b), [[1, 0], [0, 0]]);
    assert_eq!([a.table.scans.get(), b.table.scans.get()], [0, 0]);
    let mut old = Node::new("old", |_| ());
    assert_eq!(a.reconnect(&mut old), [[1, 0], [3, 0], [0, 150]]);
    assert_eq!(a.reconnect(&mut old), [[1, 0], [3, 0], [0, 0]]);
}

#[test]
fn queue_is_split_up_to_its_limit_and_then_replaced_by_a_pass() {
    let mut a = Node::new("a", |config| {
        config.max_pending_bytes = 5 * ENTRY_BYTES;
        config.message_bytes = 2 * ENTRY_BYTES;
    });
    let mut b = Node::new("b", |_| ());
    a.drain(&mut b);
    a.count(0..5);
    let depths = std::iter::from_fn(|| a.send(&mut b)).map(|message| match message {
        Message::Merge { entries, depth } => (entries.len(), depth),
        Message::Compare(_) => panic!("the queue has room"),
    });
    assert!(depths.eq([(2, None), (2, None), (1, Some(16))]));
    a.count(0..6);
    assert_eq!(a.drain(&mut b), [[1, 0], [0, 2], [0, 2], [0, 2]]);
}

#[test]
fn default_messages_fit_the_frames_of_every_release() {
    let config = Config::new("a", Generation([0; 16]));
    let sizes = [
        config.page_bytes,
        config.max_pending_bytes,
        config.message_bytes,
    ];
    assert_eq!(sizes, [512 << 10, 1 << 20, 2 << 20]);
    assert_eq!(
        (config.range_len, config.max_depth, config.is_resumed),
        (64, 16, false)
    );
}

#[test]
fn comparison_and_merge_read_only_nearby_entries() {
    let mut a = Node::new("a", |_| ());
    a.count(0..1000);
    let keys = Vec::from_iter(a.table.entries.keys().map(|key| key.to_string()));
    // A lookup skips up to 32 entries before it begins another scan.
    for (wanted, scans, visits) in [
        (&[500][..], 1, 1),
        (&[10, 43, 76], 1, 67),
        (&[10, 44], 2, 35),
        (&[10, 500, 999], 3, 69),
    ] {
        a.table.scans.take();
        a.table.visits.take();
        let update = a.merge(wanted.iter().map(|index| (keys[*index].clone(), [1, 1])));
        assert_eq!(update.changes.entries, Entries::default());
        assert_eq!(
            [a.table.scans.get(), a.table.visits.get()],
            [scans, visits],
            "{wanted:?}"
        );
    }
    // The range of two entries spans all of a's.
    let mut sparse = Node::new("a", |_| ());
    sparse.count([0, 999]);
    a.table.visits.take();
    sparse.send(&mut a);
    assert_eq!(a.table.visits.get(), 4);
}

#[test]
fn only_a_resumed_replica_takes_its_own_entries_for_a_fork() {
    let own = format!("/STATS/incr/k/a/{}", "0".repeat(32));
    for (is_resumed, key, is_forked) in [
        (true, &*own, true),
        (false, &*own, false),
        (true, &own.replace("/a/", "/aa/"), false),
    ] {
        let node = Node::new("a", |config| config.is_resumed = is_resumed);
        let entries = Entries::from_iter([(key, Version::default())]);
        assert_eq!(node.replica.is_forked(&entries), is_forked, "{key}");
    }
}

#[test]
fn entry_of_a_block_peer_is_withheld_until_it_is_old_or_its_block_arrives() {
    let key = |name: &str| format!("/STATS/incr/{name}/old/0");
    let mut node = Node::new("a", |_| ());
    node.replica.require("old");
    let Ok(update) = node.replica.export(b"nonce", &node.table, address);
    assert!(update.head.is_some());
    let block = |node: &mut Node, name, total| {
        let entry = Entry {
            priority: total,
            value: value::encode(total),
        };
        let write = Write::Entry(key(name).into(), entry);
        let Ok(_) = node.replica.merge_blocks(vec![write], &node.table, address);
    };
    let released = |node: &mut Node| {
        node.replica.age_withheld(2, address);
        let blocks = node.replica.blocks().disk().blocks.values();
        let keys = blocks.filter_map(|block| block.key.strip_prefix("/STATS/incr/"));
        let mut keys = Vec::from_iter(keys.map(|key| key[..1].to_owned()));
        keys.sort();
        keys.concat()
    };
    assert_eq!(
        node.merge(["x", "y", "z"].map(|name| (key(name), [2, 2])))
            .head,
        None
    );
    assert_eq!(released(&mut node), "");
    // An older block shows that the peer is still sending, and an equal one makes the entry's block unnecessary.
    block(&mut node, "y", 1);
    block(&mut node, "z", 2);
    assert_eq!([(); 4].map(|()| released(&mut node)), ["", "x", "xy", "xy"]);
}
