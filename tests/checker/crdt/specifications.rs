//! Each specification rejects a type that converges to a wrong value.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Debug;
use std::hash::Hash;

use concord::crdt::spec::{self, Edit, MapOp, SetOp, Specification};
use concord::crdt::{Convergence, Delivery, Replicated};

use crate::textbook::{or_set, remove_wins_set};
use crate::{Bag, violation};

/// The operations that a replica has, by Lamport time and author.
type Log<O> = BTreeMap<(usize, usize), O>;

/// A type that always converges, because its value is a function of its log.
struct Folded<O, V> {
    me: usize,
    log: Log<O>,
    ops: fn(&V, char) -> Vec<O>,
    value: fn(&Log<O>) -> V,
}

trait Plain: Clone + Eq + Hash + Debug + 'static {}

impl<T: Clone + Eq + Hash + Debug + 'static> Plain for T {}

impl<O: Plain, V: Plain> Replicated for Folded<O, V> {
    type Op = O;
    type Message = ((usize, usize), O);
    type Value = V;

    fn ops(&self, fresh: char) -> Vec<O> {
        (self.ops)(&self.value(), fresh)
    }

    fn apply(&mut self, op: &O) -> Option<Self::Message> {
        let time = self.log.keys().last().map_or(0, |(time, _)| time + 1);
        let message = ((time, self.me), op.clone());
        self.receive(&message);
        Some(message)
    }

    fn receive(&mut self, (stamp, op): &Self::Message) {
        self.log.insert(*stamp, op.clone());
    }

    fn value(&self) -> V {
        (self.value)(&self.log)
    }
}

fn folded<O: Plain, V: Plain>(
    ops: fn(&V, char) -> Vec<O>,
    value: fn(&Log<O>) -> V,
) -> Convergence<Folded<O, V>> {
    let new = move |me| Folded {
        me,
        log: Log::new(),
        ops,
        value,
    };
    Convergence::new(new).operations(3)
}

#[track_caller]
fn assert_rejected<R: Replicated + 'static>(
    check: Convergence<R>,
    specification: Specification<R::Op, R::Value>,
    reason: &str,
) {
    check.run().assert_holds();
    let violation = violation(check.satisfies(specification));
    assert!(!["converges", "no_panic"].contains(&violation.property()));
    assert!(violation.to_string().contains(reason), "{violation}");
}

fn writes<V>(_: &V, fresh: char) -> Vec<char> {
    vec![fresh]
}

fn edits<V: AsRef<str>>(text: &V, fresh: char) -> Vec<Edit> {
    Edit::all(text.as_ref().len(), fresh)
}

fn inserts<V: AsRef<str>>(text: &V, fresh: char) -> Vec<Edit> {
    let indices = 0..=text.as_ref().len();
    indices.map(|index| Edit::Insert(index, fresh)).collect()
}

/// Applies edits in timestamp order, without transforming their indices.
fn untransformed(log: &Log<Edit>) -> String {
    let mut text = String::new();
    for edit in log.values() {
        match *edit {
            Edit::Insert(index, item) => text.insert(index.min(text.len()), item),
            Edit::Delete(index) if index < text.len() => _ = text.remove(index),
            Edit::Delete(_) => {}
        }
    }
    text
}

#[test]
fn counter_rejects_a_lost_concurrent_increment() {
    let times = |log: &Log<i64>| log.keys().last().map_or(0, |(time, _)| *time as i64 + 1);
    let check = folded(|_, _| vec![1], times);
    assert_rejected(
        check,
        spec::counter(),
        "reads 1, which violates counter: expected 2",
    );
}

#[test]
fn set_specifications_reject_the_opposite_bias() {
    assert_rejected(remove_wins_set(false), spec::add_wins_set(), "expected {0}");
    let reason = "0 must not be a member";
    assert_rejected(or_set(false), spec::remove_wins_set(), reason);
}

#[test]
fn remove_wins_set_rejects_a_permanent_remove() {
    let value = |log: &Log<SetOp<u8>>| {
        let only_adds = log.values().all(|op| *op == SetOp::Add(0));
        BTreeSet::from_iter((only_adds && !log.is_empty()).then_some(0))
    };
    let check = folded(|set, _| SetOp::all([0], set), value);
    assert_rejected(check, spec::remove_wins_set(), "0 must be a member");
}

#[test]
fn multi_value_register_rejects_a_dropped_and_a_kept_write() {
    let last = |log: &Log<char>| BTreeSet::from_iter(log.values().last().copied());
    let reason = "expected {'a', 'i'}";
    assert_rejected(folded(writes, last), spec::multi_value_register(), reason);
    let all = |log: &Log<char>| log.values().copied().collect();
    assert_rejected(
        folded(writes, all),
        spec::multi_value_register(),
        "expected {'b'}",
    );
}

#[test]
fn last_writer_wins_rejects_an_overwritten_value() {
    let greatest = |log: &Log<char>| log.values().max().copied();
    let check = folded(writes, greatest);
    assert_rejected(check, spec::last_writer_wins(), "expected one of ['a']");
    let preset = |log: &Log<char>| log.values().last().copied().or(Some('?'));
    assert_rejected(
        folded(writes, preset),
        spec::last_writer_wins(),
        "expected None",
    );
}

#[test]
fn last_writer_wins_rejects_a_value_that_returns() {
    // Three concurrent writes hand the lead back to the first. No author has read two writes.
    let value = |log: &Log<char>| match log.len() {
        3 if log.keys().all(|(time, _)| *time == 0) => log.values().next().copied(),
        _ => log.values().last().copied(),
    };
    let reason = "no order of the writes explains both it and the earlier reads";
    assert_rejected(folded(writes, value), spec::last_writer_wins(), reason);
}

#[test]
fn last_writer_wins_accepts_a_buffered_write() {
    let without_gaps = |log: &Log<char>| {
        let has_time = |time: &usize| log.keys().any(|stamp| stamp.0 == *time);
        let gap = (0..).find(|time| !has_time(time))?;
        log.range(..(gap, 0)).last().map(|(_, item)| *item)
    };
    let check = folded(writes, without_gaps).delivery(Delivery::Any);
    check
        .satisfies(spec::last_writer_wins())
        .run()
        .assert_holds();
}

#[test]
fn list_rejects_an_order_that_changes_between_receipts() {
    let value = |log: &Log<Edit>| match log.len() {
        3 if log.keys().all(|(time, _)| *time == 0) => untransformed(log).chars().rev().collect(),
        _ => untransformed(log),
    };
    let prepends = |_: &String, fresh| vec![Edit::Insert(0, fresh)];
    folded(prepends, untransformed)
        .satisfies(spec::list())
        .run()
        .assert_holds();
    assert_rejected(folded(prepends, value), spec::list(), "reads had");
}

#[test]
fn last_writer_wins_accepts_repeated_values() {
    let last = |log: &Log<bool>| log.values().last().copied();
    let check = folded(|_, _| vec![false, true], last);
    check
        .satisfies(spec::last_writer_wins())
        .run()
        .assert_holds();
}

fn puts<V>(map: &BTreeMap<u8, V>, fresh: char) -> Vec<MapOp<u8, char>> {
    MapOp::all([0, 1], fresh, map)
}

fn last_puts(log: &Log<MapOp<u8, char>>) -> BTreeMap<u8, char> {
    let mut map = BTreeMap::new();
    for op in log.values() {
        match *op {
            MapOp::Put(key, item) => map.insert(key, item),
            MapOp::Remove(key) => map.remove(&key),
        };
    }
    map
}

#[test]
fn map_rejects_an_ignored_remove_and_a_lost_key() {
    let without_removes = |log: &Log<MapOp<u8, char>>| {
        let mut log = log.clone();
        log.retain(|_, op| matches!(op, MapOp::Put(..)));
        last_puts(&log)
    };
    let reason = "expected one of [None] under 0";
    assert_rejected(folded(puts, without_removes), spec::map(), reason);
    let one_key = |log: &_| last_puts(log).into_iter().take(1).collect();
    assert_rejected(folded(puts, one_key), spec::map(), "under 1");
}

#[test]
fn multi_value_map_rejects_a_single_winner() {
    let winners = |log: &_| {
        let entries = last_puts(log).into_iter();
        entries.map(|(key, item)| (key, [item].into())).collect()
    };
    let reason = "expected {0: {'a', 'i'}}";
    assert_rejected(folded(puts, winners), spec::multi_value_map(), reason);
}

#[test]
fn list_rejects_a_wrong_index_item_or_order() {
    let appended = |log: &Log<Edit>| untransformed(log).chars().rev().collect();
    assert_rejected(folded(inserts, appended), spec::list(), "must give");
    let one_per_time = |log: &Log<Edit>| {
        let latest = log.iter().map(|((time, _), edit)| ((*time, 0), *edit));
        untransformed(&latest.collect())
    };
    let reason = "expected the items ['a', 'i']";
    assert_rejected(folded(edits, one_per_time), spec::list(), reason);
    let reason = "reads had 'a' before 'b', 'b' before 'a'";
    assert_rejected(folded(edits, untransformed), spec::list(), reason);
}

#[test]
fn non_interleaving_rejects_a_split_run() {
    let check = folded(inserts, untransformed);
    assert_rejected(
        check,
        spec::non_interleaving(),
        "another run separates them",
    );
}

#[test]
fn custom_specification_sees_authors_reads_and_visibility() {
    let specification = Specification::<char, String>::new("visibility", |events, _| {
        for (at, event) in events.iter().enumerate() {
            let seen = events.iter().filter(|other| event.saw(other));
            let seen = BTreeSet::from_iter(seen.map(|other| *other.op));
            assert_eq!(String::from_iter(seen), *event.before);
            assert!(event.after.contains(*event.op));
            assert_eq!(event.replica, (*event.op as usize - 'a' as usize) / 8);
            assert!(events[at..].iter().all(|later| !event.saw(later)));
        }
        match events.iter().filter(|it| it.before.is_empty()).count() {
            3 => Err("three concurrent operations".to_owned()),
            _ => Ok(()),
        }
    });
    let check = Bag::check(|_, _| {}).operations(3).merges(1, Bag::value);
    assert_rejected(check, specification, "three concurrent operations");
}

#[test]
fn a_projection_adapts_other_types() {
    let length = |items: &String| items.len() as i64;
    let check = || Bag::check(|_, _| {}).operations(3);
    let counted = spec::counter().project(|_| Some(1), length);
    check().satisfies(counted).run().assert_holds();
    let only_a = spec::counter().project(|item| (*item == 'a').then_some(1), length);
    assert_rejected(check(), only_a, "expected 0");
}

#[test]
fn unknown_visibility_skips_only_specifications_that_use_it() {
    let check = || Bag::check(|_, _| {}).operations(3).delivery(Delivery::Any);
    let has_gap = |read: &String| read.contains('b') && !read.contains('a');
    let no_gap = Specification::new("no_gap", move |events, _| {
        match events.iter().any(|event| has_gap(event.before)) {
            true => Err("an author had a gap".to_owned()),
            false => Ok(()),
        }
    });
    check().satisfies(no_gap).run().assert_holds();

    // The operation is 2 if its author's own value shows a gap, and every replica counts it as 1.
    let ops = |read: &(i64, bool), _| vec![1 + i64::from(read.1)];
    let value = |log: &Log<i64>| {
        let has_gap = log.keys().next().is_some_and(|(time, _)| *time > 0);
        (log.len() as i64, has_gap)
    };
    let sum = || spec::counter().project(|op| Some(*op), |read: &(i64, bool)| read.0);
    folded(ops, value).satisfies(sum()).run().assert_holds();
    let reordered = folded(ops, value).delivery(Delivery::Any);
    assert_rejected(reordered, sum(), "expected 4");
}

#[test]
fn invalid_specification_is_an_error() {
    let constant = |text: &String, _| inserts(text, 'x');
    let report = folded(constant, untransformed)
        .satisfies(spec::list())
        .run();
    assert!(
        report.error().unwrap().contains("insert `fresh`"),
        "{report}"
    );

    let twice = or_set(false).satisfies(spec::add_wins_set());
    let report = twice.satisfies(spec::add_wins_set()).run();
    assert!(report.error().unwrap().contains("add_wins_set"), "{report}");
}
