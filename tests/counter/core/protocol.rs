//! Properties of state transfer that the models are too small for: its cost, its limits and its statistics.

#![allow(clippy::unwrap_used, reason = "a test may fail there")]

use std::cell::Cell;
use std::convert::Infallible;
use std::sync::Arc;
use std::time::Duration;

use common::cases;
use concord_base::map::SortedMap;
use concord_counter::transfer::{
    Config, Entries, KeyRange, Listing, Message, Origin, Rebuild, Replica, RootDigest, Table,
    Update, Version, Visitor,
};
use concord_counter::{DataKey, Direction, Generation, keys};
use proptest::prelude::*;

/// The size of an entry of [`Node::count`] in a message.
pub(crate) const ENTRY_BYTES: usize = 50 + 24;

/// A table that counts its scans and the entries that they visit.
#[derive(Default)]
pub(crate) struct Metered {
    pub(crate) entries: SortedMap<Arc<str>, Version>,
    pub(crate) scans: Cell<usize>,
    pub(crate) visits: Cell<usize>,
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

/// Returns the only connection of the only process of a peer.
pub(crate) fn origin(node: &str) -> Origin<'_> {
    Origin {
        node,
        connection: 0,
        incarnation: 0,
    }
}

pub(crate) struct Node {
    pub(crate) replica: Replica,
    pub(crate) table: Metered,
}

impl Node {
    pub(crate) fn new(name: &str, adjust: impl FnOnce(&mut Config)) -> Self {
        let mut config = Config::new(name, Generation([0; 16]));
        adjust(&mut config);
        let table = Metered::default();
        let replica = Replica::new(config);
        Self { replica, table }
    }

    pub(crate) fn with_root_digest(mut self) -> Self {
        self.replica.set_root_digest(RootDigest::default());
        self
    }

    pub(crate) fn store(&mut self, update: &Update) {
        for (key, version) in update.changes.entries.iter() {
            self.table.entries.insert(key.into(), version);
        }
    }

    /// Raises the node's own sub-counters of these keys by 1, and queues them for the peers as a publication does.
    pub(crate) fn count(&mut self, keys: impl IntoIterator<Item = usize>) {
        let config = self.replica.config();
        let raised = keys.into_iter().map(|key| {
            let key = DataKey::new(&format!("{key:03}"));
            let key = keys::full(Direction::Incr, &key, &config.node, &config.generation);
            let total = self.table.entries.get(&*key).map_or(0, |old| old.total) + 1;
            let priority = total;
            (key, Version { priority, total })
        });
        let entries = Entries::from_iter(raised);
        let Ok(_) = self.replica.import(entries.clone(), &self.table);
        for (key, version) in entries.iter() {
            self.table.entries.insert(key.into(), version);
        }
    }

    pub(crate) fn receive(&mut self, message: Message) -> (Update, Vec<bool>) {
        let Ok(received) = self.replica.receive(origin("a"), message, &self.table);
        self.store(&received.0);
        received
    }

    pub(crate) fn merge(
        &mut self,
        entries: impl IntoIterator<Item = (String, [u64; 2])>,
    ) -> Update {
        let entries = entries.into_iter();
        let entries = entries.map(|(key, [priority, total])| (key, Version { priority, total }));
        let message = Message::Merge {
            entries: entries.collect(),
            depth: None,
        };
        self.receive(message).0
    }

    /// Delivers the next message, if any, and its reply.
    pub(crate) fn send(&mut self, peer: &mut Node) -> Option<Message> {
        self.replica.start_sending(1);
        let Ok(message) = self.replica.next_message(1, &self.table);
        let (_, reply) = peer.receive(message.clone()?);
        assert!(!self.replica.is_drained());
        assert_eq!(self.replica.next_message(1, &self.table), Ok(None));
        self.replica.replied(1, &reply);
        message
    }

    /// Delivers all messages. Returns the number of ranges and of entries in each.
    pub(crate) fn drain(&mut self, peer: &mut Node) -> Vec<[usize; 2]> {
        let messages = std::iter::from_fn(|| self.send(peer)).take(1000);
        let sizes = messages.map(|message| match &message {
            Message::Compare(ranges) => [ranges.len(), message.entry_count()],
            Message::Merge { .. } => [0, message.entry_count()],
        });
        sizes.collect()
    }

    pub(crate) fn reconnect(&mut self, peer: &mut Node) -> Vec<[usize; 2]> {
        self.replica.stop_sending(1);
        self.drain(peer)
    }
}

#[derive(Clone, Debug)]
enum Step {
    Count(std::collections::BTreeSet<usize>),
    Send,
    Reconnect,
    Prepare,
    LoseMessage,
}

proptest! {
    #![proptest_config(cases(100))]

    #[test]
    fn drained_sender_has_delivered_everything_in_bounded_messages(
        steps in prop::collection::vec(prop_oneof![
            2 => prop::collection::btree_set(0..12_usize, 1..6).prop_map(Step::Count),
            5 => Just(Step::Send),
            1 => Just(Step::Reconnect),
            1 => Just(Step::Prepare),
            2 => Just(Step::LoseMessage),
        ], 0..40),
        limits in [1..6_usize, 1..4, 1..9, 1..4],
        has_root_digests: [bool; 2],
    ) {
        let [page, range, pending, part] = limits;
        let [mut a, mut b] = [0, 1].map(|index| {
            let node = Node::new(["a", "b"][index], |config| {
                config.page_bytes = page * ENTRY_BYTES;
                config.range_len = range;
                config.coarse_len = range as u64;
                config.max_pending_bytes = pending * ENTRY_BYTES;
                config.message_bytes = part * ENTRY_BYTES;
            });
            if has_root_digests[index] { node.with_root_digest() } else { node }
        });
        a.replica.start_sending(1);
        for step in steps {
            match step {
                Step::Count(keys) => a.count(keys),
                Step::Send => prop_assert!(a.send(&mut b).is_none_or(|message| message.entry_count() <= part)),
                Step::Prepare => prop_assert!(a.replica.prepare_message(1, &a.table).is_ok()),
                Step::LoseMessage => {
                    let Ok(_) = a.replica.next_message(1, &a.table);
                    a.replica.suspend_sending("b", 1, Duration::MAX);
                    prop_assert!(a.replica.start_sending(1) && !a.replica.start_sending(1));
                }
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
    let mut unlimited = Node::new("c", |config| config.range_len = 0);
    unlimited.count(0..2);
    assert_eq!(unlimited.drain(&mut b), [[2, 0], [0, 2]]);
}

/// A root digest covers a node's whole table, and the pass compares the tables range by range. Each asserted pair is the
/// number of ranges and of entries in one message, so `[1, 0]` is the root digest.
#[test]
fn equal_root_digests_replace_the_pass() {
    let [mut a, mut b] = ["a", "b"]
        .map(|name| Node::new(name, |config| config.coarse_len = u64::MAX).with_root_digest());
    a.count(0..100);
    assert_eq!(a.drain(&mut b), [[1, 0], [2, 0], [0, 100]]);
    a.count(50..150);
    a.drain(&mut b);
    // A version that b already has must leave its root digest unchanged.
    b.merge([(a.table.entries.keys().nth(60).unwrap().to_string(), [1, 1])]);
    a.table.scans.take();
    b.table.scans.take();
    assert_eq!(a.reconnect(&mut b), [[1, 0], [0, 0]]);
    assert_eq!([a.table.scans.get(), b.table.scans.get()], [0, 0]);
    // A peer without a root digest needs the pass on every connection, even when it has all entries.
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
        (
            config.range_len,
            config.coarse_len,
            config.max_depth,
            config.is_resumed
        ),
        (64, 1024, 16, false)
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
fn only_newer_entries_are_relayed_and_never_to_their_origin() {
    let mut node = Node::new("b", |_| ());
    for peer in [0, 1] {
        node.replica.start_sending(peer);
        assert!(matches!(
            node.replica.next_message(peer, &node.table),
            Ok(Some(_))
        ));
        node.replica.replied(peer, &Vec::new());
    }
    node.merge([("k".to_owned(), [1, 1])]);
    let counts = [0, 1].map(|peer| {
        let Ok(message) = node.replica.next_message(peer, &node.table);
        message.map(|message| message.entry_count())
    });
    assert_eq!(counts, [None, Some(1)]);
}

#[test]
fn changes_before_a_pass_and_dropped_ones_are_not_sent_twice() {
    let mut a = Node::new("a", |config| config.max_pending_bytes = ENTRY_BYTES);
    let mut b = Node::new("a", |_| ());
    a.replica.start_sending(1);
    for keys in [0..1, 1..3] {
        a.count(keys.clone());
        b.count(keys);
        assert!(a.drain(&mut b).iter().all(|[_, entries]| *entries == 0));
    }
}

#[test]
fn digest_covers_keys_and_a_root_digest_has_no_entries() {
    let mut a = Node::new("a", |_| ()).with_root_digest();
    let mut b = Node::new("a", |_| ());
    // Both nodes have the same name, so their tables differ only in the middle key.
    a.count([0, 1, 3]);
    b.count([0, 2, 3]);
    let Some(Message::Compare(ranges)) = a.send(&mut b) else {
        panic!("the root digest comes first");
    };
    assert_eq!(
        (&*ranges[0].first, &*ranges[0].last, ranges[0].len),
        ("", "", 0)
    );
    assert_eq!(a.drain(&mut b), [[1, 0], [0, 3]]);
}

#[test]
fn entries_with_equal_bytes_but_other_keys_are_joined_by_key() {
    let entries = |keys: [&str; 2]| {
        Entries::from_iter(keys.map(|key| {
            (
                key,
                Version {
                    priority: 1,
                    total: 1,
                },
            )
        }))
    };
    let mut ours = entries(["a", "bc"]);
    assert_eq!(ours.merge(entries(["ab", "c"])).entries.len(), 2);
    // Equal keys are joined in place. The switch of a mutant allocates when it is first reached.
    ours.merge(ours.clone());
    let same = ours.clone();
    let allocations = allocation_counter::measure(|| drop(ours.merge(same)));
    assert_eq!((ours.len(), allocations.count_total), (4, 1));
}

#[test]
fn depth_is_one_more_than_the_least_that_a_peer_reports() {
    let mut node = Node::new("b", |config| config.max_depth = 3);
    node.replica.require("a");
    let reported = |node: &mut Node| {
        node.replica.stop_sending(1);
        match node.send(&mut Node::new("z", |_| ())) {
            Some(Message::Merge { depth, .. }) => depth.unwrap(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!(reported(&mut node), 0);
    for (peer, connection, depth, expected) in [
        ("a", 1, Some(0), 1),
        ("a", 2, Some(5), 3),
        ("c", 3, None, 0),
        ("c", 3, Some(1), 2),
    ] {
        node.replica.set_depth(peer, connection, depth);
        assert_eq!(
            (reported(&mut node), node.replica.is_complete()),
            (expected, expected == 3)
        );
    }
    node.replica.stop_receiving("c", 3);
    assert!(node.replica.is_complete());
}

#[test]
fn lost_ranges_are_open_and_kept_once_each_until_the_repair_ends() {
    let range = |after: &str, before: &str| KeyRange {
        after: Some(format!("/STATS/incr/{after}").into()),
        before: Some(format!("/STATS/incr/{before}").into()),
    };
    let [low, high] = [range("a/", "c/"), range("x/", "z/")];
    let plan = Rebuild::plan(Some(vec![high.clone(), low.clone()]), vec![high.clone()]);
    assert_eq!((&plan.lost, plan.keeps_ticket), (&vec![low, high], false));
    let mut node = Node::new("b", |_| ());
    node.replica.begin_repair(plan.lost);
    let refused = ["a", "b", "c", "d"].map(|key| node.replica.refuses_read(&DataKey::new(key)));
    assert_eq!(refused, [true, true, false, false]);
    assert!(
        !node.replica.end_repair(),
        "no peer could have supplied the entries"
    );
    node.replica.require("a");
    for (depth, ends) in [(0, false), (16, true), (16, false)] {
        node.replica.set_depth("a", 0, Some(depth));
        assert_eq!(node.replica.end_repair(), ends);
    }
}

#[test]
fn listing_continues_inside_a_counter_that_encloses_the_last_one() {
    let mut node = Node::new("b", |_| ());
    let keys = ["incr/a/a/a/0", "incr/a/b/0", "decr/a/b/0"];
    node.merge(keys.map(|key| (format!("/STATS/{key}"), [1, 1])));
    let Ok(first) = Listing::read(&node.table, "", 1);
    assert_eq!(
        (first.paths, first.next.as_deref()),
        (vec!["a/a".to_owned()], Some("a/b/0"))
    );
    let Ok(second) = Listing::read(&node.table, "a/b/0", 1);
    assert_eq!((second.paths, second.next), (vec!["a".to_owned()], None));
}
