//! Tests `PnCounters` against a set of operations, its laws, and its stored form.

use std::collections::BTreeSet;

use common::{assert_distinct, assert_refused, assert_round_trip, cases, check_law};
use concord_systems::counter::transfer::{Entries, Replica, Version};
use concord_systems::counter::{
    CountError, CounterDelta, DataKey, Direction, Generation, PnCounters,
};
use concord_systems::map::SortedMap;
use fuzzer::Fuzzer;
use proptest::prelude::*;

/// Keys, each with its form without a leading slash.
const KEYS: [(&str, &str); 7] = [
    ("k", "k"),
    ("/k", "k"),
    ("k/a", "k/a"),
    ("k/...", "k/..."),
    ("", ""),
    ("/", ""),
    (
        "a key that is too long to be stored inline, grün",
        "a key that is too long to be stored inline, grün",
    ),
];
const NODES: usize = 3;

fn replica(node: &str, generation: u8) -> PnCounters {
    PnCounters::new(node, Generation([generation; 16]))
}

#[derive(Clone, Debug)]
enum Step {
    Count { key: usize, amount: i128 },
    TakeChanges,
    Snapshot,
    Merge(prop::sample::Index),
    LoseDisk,
    Reload,
}

fn steps() -> impl Strategy<Value = Vec<(usize, Step)>> {
    let huge = i128::from(u64::MAX);
    let amount =
        prop_oneof![8 => -3..=3_i128, 1 => prop::sample::select(vec![huge, huge / 2, -huge])];
    let step = prop_oneof![
        6 => (0..KEYS.len(), amount).prop_map(|(key, amount)| Step::Count { key, amount }),
        3 => Just(Step::TakeChanges),
        1 => Just(Step::Snapshot),
        5 => any::<prop::sample::Index>().prop_map(Step::Merge),
        1 => Just(Step::LoseDisk),
        1 => Just(Step::Reload),
    ];
    prop::collection::vec((0..NODES, step), 0..60)
}

/// An accepted increment or decrement.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Operation {
    generation: u8,
    key: &'static str,
    is_decrement: bool,
    time: usize,
    amount: u128,
}

/// A replica that keeps every operation.
#[derive(Clone, Default)]
struct Twin {
    generation: u8,
    known: BTreeSet<Operation>,
    unsent: BTreeSet<Operation>,
}

impl Twin {
    fn sum(&self, key: &str, is_decrement: bool) -> u128 {
        let known = self.known.iter();
        let counted = known.filter(|it| it.key == key && it.is_decrement == is_decrement);
        counted.map(|it| it.amount).sum()
    }

    fn difference(&self, key: &str) -> i128 {
        self.sum(key, false).cast_signed() - self.sum(key, true).cast_signed()
    }

    fn value(&self, key: &str) -> u64 {
        self.difference(key).clamp(0, u64::MAX.into()) as u64
    }

    fn learn(&mut self, operation: &Operation) {
        if self.known.insert(operation.clone()) {
            self.unsent.insert(operation.clone());
        }
    }

    /// A total stands for all earlier operations of its writer, key and direction.
    fn take_changes(&mut self) -> BTreeSet<Operation> {
        let sub_counter = |it: &Operation| (it.generation, it.key, it.is_decrement);
        let changed = BTreeSet::from_iter(self.unsent.iter().map(sub_counter));
        self.unsent.clear();
        let known = self.known.iter().cloned();
        known
            .filter(|it| changed.contains(&sub_counter(it)))
            .collect()
    }
}

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn replicas_read_what_their_operations_add_up_to(steps in steps()) {
        let start = |generation| (replica("n", generation), Twin { generation, ..Twin::default() });
        let mut nodes = [0, 1, 2].map(start);
        let mut network = vec![(CounterDelta::default(), BTreeSet::new())];
        for (time, (node, step)) in steps.into_iter().enumerate() {
            let (counters, twin) = &mut nodes[node];
            match step {
                Step::Count { key, amount } => {
                    let (spelling, key) = KEYS[key];
                    let is_decrement = amount < 0;
                    let amount = amount.unsigned_abs();
                    let before = counters.clone();
                    let count = if is_decrement { PnCounters::decrement } else { PnCounters::increment };
                    let result = count(counters, spelling, amount as u64);
                    let fits = twin.sum(key, is_decrement) + amount <= u64::MAX.into();
                    if amount > 0 && fits {
                        twin.learn(&Operation { generation: twin.generation, key, is_decrement, time, amount });
                    } else {
                        prop_assert_eq!(&*counters, &before);
                    }
                    prop_assert_eq!(result.ok(), (fits || amount == 0).then(|| twin.value(key)));
                }
                Step::TakeChanges => {
                    let message = (counters.take_changes(), twin.take_changes());
                    prop_assert_eq!(message.0.is_empty(), message.1.is_empty());
                    network.push(message);
                }
                Step::Snapshot => network.push((counters.snapshot(), twin.known.clone())),
                Step::Merge(index) => {
                    let (delta, operations) = index.get(&network);
                    counters.merge(&assert_round_trip(delta));
                    operations.iter().for_each(|operation| twin.learn(operation));
                }
                Step::LoseDisk => nodes[node] = start((NODES + time) as u8),
                Step::Reload => *counters = assert_round_trip(counters),
            }

            let (counters, twin) = &nodes[node];
            let entries = Entries::from(&counters.snapshot());
            prop_assert_eq!(CounterDelta::try_from(&entries), Ok(counters.snapshot()));
            let table = SortedMap::from_iter(entries.iter().map(|(key, version)| (key.into(), version)));
            for (spelling, key) in KEYS {
                prop_assert_eq!(counters.difference(spelling), twin.difference(key));
                prop_assert_eq!(counters.value(spelling), twin.value(key));
                let on_a_node = Replica::exact_sum(&table, Direction::Incr, &DataKey::new(spelling));
                prop_assert_eq!(on_a_node, Ok(twin.sum(key, false)));
            }
            let keys = BTreeSet::from_iter(twin.known.iter().map(|it| it.key));
            prop_assert!(counters.iter().eq(keys.into_iter().map(|key| (key, twin.value(key)))));
        }
    }
}

#[test]
fn key_that_is_not_in_normal_form_names_no_counter() {
    let mut counters = replica("a", 1);
    for is_counted in [false, true] {
        if is_counted {
            assert_eq!(counters.increment("a/b", 5), Ok(5));
        }
        let before = counters.clone();
        for key in ["a//b", "a/b/", "//a/b", "/a/./b", "a/c/../b", "../a/b"] {
            for amount in [0, 1] {
                for result in [
                    counters.increment(key, amount),
                    counters.decrement(key, amount),
                ] {
                    let error = result.expect_err(key);
                    assert!(
                        error.to_string().contains(r#"normal form "/a/b""#),
                        "{error}"
                    );
                    assert!(matches!(error, CountError::Key(_)), "{error}");
                }
            }
            assert_eq!((counters.value(key), counters.difference(key)), (0, 0));
        }
        assert_eq!(counters, before);
        assert_eq!(counters.iter().count(), usize::from(is_counted));
    }
    assert_eq!(
        counters.increment("/a/b", u64::MAX),
        Err(CountError::Overflow)
    );
}

/// Sub-counters as writer, key, direction, priority and total. They need not come from any execution.
type Raw = Vec<(u8, u8, bool, u8, u8)>;

fn delta(raw: &Raw) -> CounterDelta {
    let entries = raw
        .iter()
        .map(|&(writer, key, is_decrement, priority, total)| {
            let direction = if is_decrement { "decr" } else { "incr" };
            let generation = Generation([writer % 3; 16]);
            let key = format!("/STATS/{direction}/k{}/n/{generation}", key % 4);
            (
                key,
                Version {
                    priority: priority.into(),
                    total: total.into(),
                },
            )
        });
    CounterDelta::try_from(&Entries::from_iter(entries)).expect("they are sub-counters")
}

fn merged<const N: usize>(deltas: [&CounterDelta; N]) -> PnCounters {
    let mut counters = replica("n", 0);
    deltas.into_iter().for_each(|delta| counters.merge(delta));
    counters
}

#[test]
fn merge_is_commutative() {
    check_law(|(a, b): (Raw, Raw)| {
        merged([&delta(&a), &delta(&b)]) == merged([&delta(&b), &delta(&a)])
    });
}

#[test]
fn merge_is_associative() {
    check_law(|raw: (Raw, Raw, Raw)| {
        let [a, b, c] = &[&raw.0, &raw.1, &raw.2].map(delta);
        merged([&merged([a, b]).snapshot(), c]) == merged([a, &merged([b, c]).snapshot()])
    });
}

#[test]
fn merge_is_idempotent() {
    check_law(|raw: Raw| {
        let mut counters = merged([&delta(&raw)]);
        let changes = counters.take_changes();
        counters.merge(&delta(&raw));
        counters.snapshot() == changes && counters.take_changes().is_empty()
    });
}

#[test]
fn relayed_entry_does_not_outrank_a_later_commit_of_its_node() {
    let key = format!("/STATS/incr/k/a/{}", Generation([1; 16]));
    let commit = |priority, total| Entries::from_iter([(&key, Version { priority, total })]);
    let mut relay = replica("b", 2);
    relay.merge(&CounterDelta::try_from(&commit(1, 50)).expect("it is a sub-counter"));

    let mut on_a_node = Entries::from(&relay.take_changes());
    on_a_node.merge(commit(2, 51));
    assert_eq!(on_a_node, commit(2, 51));
}

#[test]
fn entry_that_is_no_sub_counter_is_refused() {
    let generation = Generation([1; 16]);
    for key in [
        "/other".to_owned(),
        "/STATS/incr/k/a/1".to_owned(),
        format!("/STATS/more/k/a/{generation}"),
        format!("/STATS/incr/k/../a/{generation}"),
        format!("/STATS/incr//a/{generation}"),
    ] {
        let entries = Entries::from_iter([(&key, Version::default())]);
        assert_eq!(
            CounterDelta::try_from(&entries).map_err(|error| error.key),
            Err(key)
        );
    }
}

#[test]
fn nodes_of_any_name_count_apart() {
    let mut all = replica("all", 1);
    for name in ["", "%", "a", "a/b", "a%2Fb", ".", ".."] {
        let mut counters = replica(name, 1);
        assert_eq!(counters.increment("k", 1), Ok(1));
        let entries = Entries::from(&assert_round_trip(&counters).take_changes());
        all.merge(&CounterDelta::try_from(&entries).expect("they are sub-counters"));
    }
    assert_eq!(Vec::from_iter(all.iter()), [("k", 7)]);
}

#[test]
fn replicas_differ_by_writer_by_counts_and_by_changes() {
    let mut counted = replica("a", 1);
    assert_eq!(counted.increment("k", 1), Ok(1));
    let mut sent = counted.clone();
    assert_eq!(sent.take_changes().len(), 1);
    assert_distinct(&[
        replica("a", 1),
        replica("a", 2),
        replica("b", 1),
        counted,
        sent,
    ]);
}

#[test]
fn memory_grows_by_a_constant_for_each_key_and_sub_counter() {
    // With this many keys, the hash tables are only half full.
    let keys = Vec::from_iter((0..1_000).map(|number| format!("counter:{number:012}")));
    let mut ours = replica("a", 1);
    let mut theirs = replica("b", 2);
    let count = |counters: &mut PnCounters| {
        for key in &keys {
            assert_eq!(counters.increment(key, 1), Ok(1));
        }
    };
    let for_keys = allocation_counter::measure(|| count(&mut ours)).bytes_current / 1_000;
    count(&mut theirs);
    let delta = theirs.take_changes();
    let for_writer = allocation_counter::measure(|| ours.merge(&delta)).bytes_current / 1_000;
    assert!(
        for_keys <= 270 && for_writer <= 100,
        "{for_keys} and {for_writer} bytes"
    );
}

fn sample() -> PnCounters {
    let mut a = replica("a", 1);
    let mut b = replica("b", 2);
    assert_eq!(b.increment("likes/today", 5), Ok(5));
    a.merge(&b.take_changes());
    assert_eq!(a.take_changes().len(), 1);
    assert_eq!(a.decrement("likes/today", 2), Ok(3));
    assert_eq!(a.increment("views", 1), Ok(1));
    a
}

#[test]
fn stored_form_is_stable() {
    insta::assert_json_snapshot!(assert_round_trip(&sample()));
    assert_round_trip(&Generation([0xab; 16]));
}

#[test]
fn invalid_stored_form_is_refused() {
    assert_refused(
        &sample(),
        &[
            ["\"a/0101", "\"a/b/0101", "invalid writer"],
            ["\"views\"", "\"views/..\"", "has an empty segment"],
            ["\"views\"", "\"/views\"", "ascending"],
            [
                "\"views\",\"direction\":\"incr\"",
                "\"likes/today\",\"direction\":\"decr\"",
                "distinct",
            ],
            [
                "\"total\":1,\"priority\":1",
                "\"total\":0,\"priority\":0",
                "without a count",
            ],
            ["\"total\":1", "\"total\":-1", "expected u64"],
        ],
    );
    assert_refused(
        &sample().snapshot(),
        &[["\"b/", "\"A/", "writers of a delta"]],
    );
}

#[test]
fn fuzz_stored_form() {
    let stored = serde_json::to_vec(&sample()).expect("it serializes");
    Fuzzer::new([stored]).run(|bytes| {
        let decoded = serde_json::from_slice::<PnCounters>(bytes);
        decoded.map(|counters| assert_round_trip(&counters)).is_ok()
    });
}
