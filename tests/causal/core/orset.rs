//! Laws of the OR-set (spec 7.2), and the defects of tags as the only identity (section 9).

use std::sync::Arc;

use crate::oracle::{expected, observed};
use crate::workload::{Cluster, Shape, history, reordered};
use common::cases;
use concord_causal::orset::Pair;
use concord_causal::replay::strategy::{Absent, Identity, Strategies};
use concord_causal::replay::text::{self, Action, Triple};
use concord_causal::replay::{
    Change, Deliverability, Dot, Message, Operation, Profile, Record, Set, Sets,
};
use concord_causal::{Clock, Node, framed};
use proptest::prelude::*;

const CORRECT: Strategies = Strategies::CORRECT;
const A: Node = Node(0);
const B: Node = Node(1);

fn pair(value: &str, tag: &str) -> Pair {
    Pair::new(&value.into(), &tag.into())
}

fn triple(value: &str, tag: &str, contents: &'static str) -> Triple {
    Triple {
        value: value.into(),
        tag: tag.into(),
        contents: contents.into(),
    }
}

fn message<const N: usize>(sender: Node, stamp: [u64; N], operation: Operation) -> Arc<Message> {
    Arc::new(Message {
        sender,
        stamp: Clock::from_entries(stamp),
        operation: Some(operation),
    })
}

/// Returns a text message for mailbox M of user u.
fn text<const N: usize>(sender: Node, stamp: [u64; N], action: Action) -> Arc<Message> {
    let operation = text::Operation {
        user: "u".into(),
        mailbox: "M".into(),
        action,
    };
    message(sender, stamp, Operation::Text(operation))
}

fn create<const N: usize>(sender: Node, stamp: [u64; N], tag: &str) -> Arc<Message> {
    let add = pair("M", tag);
    text(sender, stamp, Action::Create { add })
}

fn delete<const N: usize>(sender: Node, stamp: [u64; N], tag: &str) -> Arc<Message> {
    let remove = vec![pair("M", tag)];
    text(sender, stamp, Action::Delete { remove })
}

fn append<const N: usize>(sender: Node, stamp: [u64; N], value: &str, tag: &str) -> Arc<Message> {
    let add = triple(value, tag, "1");
    text(sender, stamp, Action::Append { add })
}

fn expunge<const N: usize>(sender: Node, stamp: [u64; N], value: &str, tag: &str) -> Arc<Message> {
    let remove = vec![pair(value, tag)];
    text(sender, stamp, Action::Expunge { remove })
}

/// Returns a `Store` message that replaces a tag in mailbox M of user u.
fn store_flags(sender: Node, stamp: [u64; 2], from: &str, to: &str) -> Arc<Message> {
    let store = framed::Store {
        user: "u".into(),
        mailbox: "M".into(),
        rmv_tag: from.into(),
        add_tag: to.into(),
        add_content: "1".into(),
    };
    message(
        sender,
        stamp,
        Operation::Framed(framed::Operation::Store(store)),
    )
}

/// Returns an `Expunge` message that replaces a tag in mailbox M of user u, without contents.
fn expunge_file(sender: Node, stamp: [u64; 2], from: &str, to: &str) -> Arc<Message> {
    let expunge = framed::Expunge {
        user: "u".into(),
        mailbox: "M".into(),
        rmv_tag: from.into(),
        add_tag: to.into(),
    };
    message(
        sender,
        stamp,
        Operation::Framed(framed::Operation::Expunge(expunge)),
    )
}

fn append_file(sender: Node, stamp: [u64; 2], tag: &str) -> Arc<Message> {
    let append = framed::Append {
        user: "u".into(),
        mailbox: "M".into(),
        add_tag: tag.into(),
        add_content: "1".into(),
    };
    message(
        sender,
        stamp,
        Operation::Framed(framed::Operation::Append(append)),
    )
}

/// Returns the sets after delivering the messages in order.
fn delivered<'a>(
    strategies: &Strategies,
    messages: impl IntoIterator<Item = &'a Arc<Message>>,
) -> Arc<Sets> {
    let mut sets = Arc::<Sets>::default();
    for message in messages {
        assert!(
            sets.apply(message, strategies),
            "{message:?} ended the node"
        );
    }
    sets
}

/// The mails of mailbox M of user u, as values.
fn mails(sets: &Sets) -> Vec<&str> {
    let mails = sets.user(&"u".into()).and_then(|u| u.mails_of(&"M".into()));
    mails
        .into_iter()
        .flat_map(Set::values)
        .map(|v| v.as_str())
        .collect()
}

/// The tags of mailbox M of user u.
fn tags(sets: &Sets) -> Vec<&str> {
    let user = sets.user(&"u".into());
    let pairs = user.into_iter().flat_map(|user| user.structure.iter());
    pairs.map(|(pair, _)| pair.tag.as_str()).collect()
}

/// Asserts that the reference converges under both delivery orders and that `faulty` does not.
fn diverges<const N: usize>(faulty: Strategies, orders: [[&Arc<Message>; N]; 2]) -> [Arc<Sets>; 2] {
    let of = |strategies| orders.map(|order| delivered(strategies, order));
    let [at_a, at_b] = of(&CORRECT);
    assert_eq!(at_a, at_b);
    let [at_a, at_b] = of(&faulty);
    assert_ne!(at_a, at_b);
    [at_a, at_b]
}

fn shapes() -> impl Strategy<Value = Shape> {
    let profiles = prop_oneof![Just(Profile::Text), Just(Profile::Framed)];
    (profiles, 2u16..5, 1usize..40).prop_map(|(profile, nodes, messages)| Shape {
        profile,
        nodes,
        messages,
    })
}

/// Checks that causal orders of a history give equal sets, which match the definition after each message.
fn converges(seed: u64, shape: Shape, orders: [u64; 2]) {
    let messages = history(seed, shape);
    let left = orders.map(|order| {
        let order = reordered(order, &messages);
        assert_eq!(order.len(), messages.len());
        let mut sets = Arc::<Sets>::default();
        for (last, message) in order.iter().enumerate() {
            assert!(sets.apply(message, &CORRECT));
            let history: Vec<&Message> = order[..=last].iter().map(Arc::as_ref).collect();
            assert_eq!(observed(&sets), expected(&history));
        }
        sets
    });
    assert_eq!(left[0], left[1]);
}

proptest! {
    #![proptest_config(cases(150))]

    #[test]
    fn sets_converge_under_every_causal_order(
        seed: u64, shape in shapes(), orders: [u64; 2],
    ) {
        converges(seed, shape, orders);
    }

    #[test]
    fn concurrent_operations_commute(seed: u64, shape in shapes()) {
        let mut cluster = Cluster::new(seed, shape.profile, shape.nodes);
        for turn in 0..shape.messages {
            cluster.submit(Node(turn as u16 % shape.nodes));
            if turn % 3 == 0 {
                cluster.settle();
            }
        }
        cluster.settle();
        let before = Arc::clone(&cluster.record(A).payload);
        let (ours, theirs) = (cluster.submit(A), cluster.submit(B));
        let after = |order: [&Arc<Message>; 2]| {
            let mut sets = Arc::clone(&before);
            for message in order {
                assert!(sets.apply(message, &CORRECT));
            }
            sets
        };
        prop_assert_eq!(after([&ours, &theirs]), after([&theirs, &ours]));
    }

    #[test]
    fn applying_a_message_is_idempotent(seed: u64, shape in shapes()) {
        let mut sets = Arc::<Sets>::default();
        for message in history(seed, shape) {
            prop_assert!(sets.apply(&message, &CORRECT));
            let once = Arc::clone(&sets);
            prop_assert!(sets.apply(&message, &CORRECT));
            prop_assert_eq!(&sets, &once);
        }
    }

    #[test]
    fn nodes_with_equal_clocks_have_equal_sets(seed: u64, shape in shapes()) {
        let mut cluster = Cluster::new(seed, shape.profile, shape.nodes);
        for turn in 0..shape.messages {
            cluster.submit(Node(turn as u16 % shape.nodes));
            cluster.deliver(Node((turn as u16 + 1) % shape.nodes));
        }
        cluster.settle();
        for node in 1..shape.nodes {
            let (first, other) = (cluster.record(A), cluster.record(Node(node)));
            prop_assert_eq!(&first.clock, &other.clock);
            prop_assert_eq!(&first.payload, &other.payload);
            for message in cluster.messages() {
                let again = other.clock.deliverability(message.sender, &message.stamp);
                prop_assert_eq!(again, Deliverability::Duplicate);
            }
        }
    }

    #[test]
    fn a_set_agrees_with_a_scan_of_its_pairs(seed: u64, shape in shapes()) {
        let messages = history(seed, shape);
        let sets = delivered(&CORRECT, &messages);
        for (_, user) in sets.users() {
            prop_assert!(!user.is_empty());
            for set in std::iter::once(&user.structure).chain(user.mails.values()) {
                let pairs: Vec<&Pair> = set.iter().map(|(pair, _)| pair).collect();
                prop_assert_eq!(set.len(), pairs.len());
                let mut values: Vec<_> = pairs.iter().map(|pair| &pair.value).collect();
                values.dedup();
                prop_assert!(set.values().eq(values.iter().copied()));
                for value in ["", "M", "N", "x", "y", "z"] {
                    let of: Vec<_> = pairs.iter().filter(|pair| pair.value == value).collect();
                    prop_assert_eq!(set.has_value(value), !of.is_empty());
                    prop_assert!(set.of_value(value).map(|(pair, _)| pair).eq(of.iter().copied().copied()));
                    let with = of.iter().filter(|pair| set.contents(pair).is_some_and(Option::is_some));
                    prop_assert!(set.tags_with_contents(value).eq(with.map(|pair| &pair.tag)));
                }
            }
            prop_assert!(user.mails.values().all(|mails| !mails.is_empty()));
        }
    }
}

quickcheck::quickcheck! {
    fn sets_converge_under_quickcheck_causal_orders(
        seed: u64, framed: bool, nodes: u8, messages: u8, orders: (u64, u64)
    ) -> bool {
        let shape = Shape {
            profile: if framed { Profile::Framed } else { Profile::Text },
            nodes: 2 + u16::from(nodes % 3),
            messages: usize::from(messages % 30),
        };
        converges(seed, shape, [orders.0, orders.1]);
        true
    }
}

#[test]
fn an_add_survives_a_concurrent_remove() {
    let seen = append(A, [1, 0], "x", "t");
    let again = append(A, [2, 0], "x", "t");
    let remove = expunge(B, [1, 1], "x", "t");
    for order in [[&seen, &again, &remove], [&seen, &remove, &again]] {
        assert_eq!(mails(&delivered(&CORRECT, order)), ["x"]);
    }
    assert!(mails(&delivered(&CORRECT, [&seen, &remove])).is_empty());
}

#[test]
fn empty_sets_are_removed() {
    let orders = [
        vec![create(A, [1, 0], "t"), delete(A, [2, 0], "t")],
        vec![append(A, [1, 0], "x", "t"), expunge(A, [2, 0], "x", "t")],
        vec![expunge(A, [1, 0], "x", "t")],
        vec![delete(A, [1, 0], "t")],
    ];
    for order in &orders {
        assert_eq!(*delivered(&CORRECT, order), Sets::default());
    }
}

#[test]
fn mails_live_independently_of_their_mailbox() {
    let sets = delivered(&CORRECT, [&append(A, [1, 0], "x", "t")]);
    assert_eq!(mails(&sets), ["x"]);
    let user = sets.user(&"u".into()).expect("it has a mail");
    assert!(!user.is_visible("M"));
}

#[test]
fn delete_removes_only_observed_mails() {
    let created = create(A, [1, 0], "t");
    let seen = append(A, [2, 0], "x", "t");
    let unseen = append(B, [1, 1], "y", "t");
    let deleted = delete(A, [3, 0], "t");
    let sets = delivered(&CORRECT, [&created, &seen, &unseen, &deleted]);
    assert_eq!(mails(&sets), ["y"]);
    assert!(tags(&sets).is_empty());
}

#[test]
fn a_rename_onto_the_same_name_removes_before_it_adds() {
    let created = create(A, [1, 0], "s");
    let seen = append(A, [2, 0], "x", "s");
    let rename = Action::Rename {
        remove: vec![pair("M", "s")],
        add: pair("M", "s"),
        mails: vec![triple("y", "s", "1")],
    };
    let renamed = text(A, [3, 0], rename);
    let sets = delivered(&CORRECT, [&created, &seen, &renamed]);
    assert_eq!((mails(&sets), tags(&sets)), (vec!["y"], vec!["s"]));
}

#[test]
fn contents_tie_break_by_sequence_number_then_node() {
    let mut set = Set::default();
    let adds = [(A, 2, "a2"), (B, 1, "b1"), (B, 2, "b2"), (A, 1, "a1")];
    for ((node, seq, contents), greatest) in adds.into_iter().zip(["a2", "a2", "b2", "b2"]) {
        set.add(pair("x", "t"), Dot { node, seq }, Some(contents.into()));
        assert_eq!(set.contents(&pair("x", "t")), Some(&Some(greatest.into())));
    }
    assert_eq!(set.contents(&pair("x", "s")), None);
}

#[test]
fn later_contents_in_one_message_replace_earlier_ones() {
    let mails = vec![triple("x", "t", "1"), triple("x", "t", "2")];
    let sets = delivered(&CORRECT, [&text(A, [1, 0], Action::Copy { mails })]);
    let user = sets.user(&"u".into()).expect("it has a mail");
    let set = user.mails_of(&"M".into()).expect("it has a mail");
    assert_eq!(set.contents(&pair("x", "t")), Some(&Some("2".into())));
    let (_, dots) = set.iter().next().expect("it has a mail");
    assert_eq!(dots.len(), 1);
}

#[test]
fn opaque_message_advances_only_the_clock() {
    let mut record = Record::new(Clock::from_entries([0, 0]), A);
    let opaque = Arc::new(Message {
        sender: B,
        stamp: Clock::from_entries([0, 1]),
        operation: None,
    });
    assert!(record.change(&Change::Delivered(opaque), &CORRECT));
    assert_eq!(record.clock.entries(), [0, 1]);
    assert_eq!(*record.payload, Sets::default());
}

#[test]
fn record_applies_each_kind_of_change() {
    let mut record = Record::new(Clock::from_entries([5, 2]), A);
    assert_eq!(record.cursors.entries(), [5, 5]);
    for (seq, cursor) in [(7, 7), (6, 7)] {
        assert!(record.change(&Change::Cursor { peer: B, seq }, &CORRECT));
        assert_eq!(record.cursors.entries(), [5, cursor]);
    }
    let mail = append(B, [6, 3], "x", "t");
    assert!(record.change(&Change::Effect(Arc::clone(&mail)), &CORRECT));
    assert_eq!(
        (record.clock.entries(), mails(&record.payload)),
        ([5, 2].as_slice(), vec!["x"])
    );
    assert!(record.change(&Change::Delivered(mail), &CORRECT));
    assert_eq!(record.clock.entries(), [6, 3]);
    assert!(record.change(&Change::Clock { node: A, value: 1 }, &CORRECT));
    assert_eq!(record.clock.entries(), [1, 3]);
}

const BY_TAG: Strategies = Strategies {
    identity: Identity::Tag,
    ..CORRECT
};

#[test]
fn reused_tag_diverges_under_tag_identity() {
    let mail = append_file(A, [1, 0], "t");
    let flagged = store_flags(A, [2, 0], "t", "tS");
    let cleared = store_flags(A, [3, 0], "tS", "t");
    let expunged = expunge_file(B, [1, 1], "t", "e");
    let orders = [
        [&mail, &flagged, &cleared, &expunged],
        [&mail, &expunged, &flagged, &cleared],
    ];
    let [at_a, at_b] = diverges(BY_TAG, orders);
    assert_eq!((tags(&at_a), tags(&at_b)), (vec!["e"], vec!["e", "t"]));
}

#[test]
fn concurrently_created_tag_diverges_under_tag_identity() {
    let mail = append_file(A, [1, 0], "t");
    let ours = store_flags(A, [2, 0], "t", "tS");
    let theirs = store_flags(B, [1, 1], "t", "tS");
    let expunged = expunge_file(A, [3, 0], "tS", "e");
    let orders = [
        [&mail, &ours, &expunged, &theirs],
        [&mail, &theirs, &ours, &expunged],
    ];
    let [at_a, at_b] = diverges(BY_TAG, orders);
    assert_eq!((tags(&at_a), tags(&at_b)), (vec!["e", "tS"], vec!["e"]));
}

#[test]
fn removing_an_absent_element_halts_the_faulty_variant() {
    let faulty = Strategies {
        absent: Absent::Fatal,
        ..CORRECT
    };
    let first = append_file(A, [1, 0], "t");
    let absent = [
        store_flags(B, [0, 1], "t", "t3"),
        expunge_file(B, [0, 1], "t", "e"),
        delete(B, [0, 1], "t"),
        expunge(B, [0, 1], "x", "t"),
    ];
    for message in &absent {
        let mut sets = Arc::<Sets>::default();
        assert!(!sets.apply(message, &faulty));
        assert_eq!(*sets, Sets::default());
        assert!(sets.apply(message, &CORRECT));
    }
    let mut sets = delivered(&faulty, [&first, &store_flags(A, [2, 0], "t", "t2")]);
    assert!(!sets.apply(&store_flags(B, [1, 1], "t", "t3"), &faulty));
    assert_eq!(tags(&sets), ["t2"]);
}
