//! Tests `PnCounters` against a set of operations, its laws, and its stored form.

use std::collections::{BTreeMap, BTreeSet};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};

use common::formats::{Format, assert_loads_as};
use common::{assert_distinct, assert_refused, assert_round_trip, cases, check_law};
use concord_base::map::SortedMap;
use concord_counter::transfer::{Entries, Replica, Version};
use concord_counter::{
    CounterDelta, CounterEntry, CounterSummary, DataKey, Direction, Generation, PnCounters,
    ReplyCursor, SavedCounters,
};
use fuzzer::Fuzzer;
use prop::sample::Index;
use proptest::prelude::*;
use rand::SeedableRng as _;
use rand_chacha::ChaCha8Rng;
use serde_json::json;

/// The keys that a node can hold, followed by some that it would confuse with them.
const KEYS: [&str; 9] = [
    "k",
    "k/a",
    "",
    "a key that is too long for the row of its counter to have a copy of it, grün",
    "/k",
    "k/",
    "k//a",
    "x/../k",
    "/",
];
const PATHS: usize = 4;
const NODES: usize = 3;

fn replica(node: &str, generation: u8) -> PnCounters {
    PnCounters::new(node, Generation([generation; 16]))
}

fn restart(saved: impl Into<SavedCounters>, generation: u8) -> PnCounters {
    let restarted = saved.into().restart(Generation([generation; 16]));
    restarted.expect("the generation is new")
}

#[derive(Clone, Debug)]
enum Step {
    Count {
        key: usize,
        amount: i128,
        by_handle: bool,
    },
    TakeChanges,
    Snapshot,
    Summarize,
    /// Answers any earlier summary, in parts of this size.
    Reply(Index, usize),
    /// Merges any earlier delta, without one key.
    Merge(Index, Option<usize>),
    LoseDisk,
    Save,
    Restart,
}

fn steps() -> impl Strategy<Value = Vec<(usize, Step)>> {
    let huge = i128::from(u64::MAX);
    let amount =
        prop_oneof![16 => -3..=3_i128, 1 => prop::sample::select(vec![huge, huge / 2, -huge])];
    let count = (0..KEYS.len(), amount, any::<bool>());
    let merge = (any::<Index>(), prop::option::weighted(0.3, 0..KEYS.len()));
    let step = prop_oneof![
        8 => count.prop_map(|(key, amount, by_handle)| Step::Count { key, amount, by_handle }),
        3 => Just(Step::TakeChanges),
        1 => Just(Step::Snapshot),
        2 => Just(Step::Summarize),
        3 => (any::<Index>(), 0..300_usize).prop_map(|(index, bytes)| Step::Reply(index, bytes)),
        6 => merge.prop_map(|(index, without)| Step::Merge(index, without)),
        1 => Just(Step::LoseDisk),
        1 => Just(Step::Save),
        1 => Just(Step::Restart),
    ];
    prop::collection::vec((0..NODES, step), 0..80)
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

    /// Returns the operations that the entries of `delta` stand for, and checks that they add up to its totals.
    fn operations(&self, delta: &CounterDelta) -> BTreeSet<Operation> {
        let mut operations = BTreeSet::new();
        for entry in delta {
            let name = (
                entry.generation().0[0],
                entry.key(),
                entry.direction() == Direction::Decr,
            );
            let counted = self.known.iter().filter(|it| it.sub_counter() == name);
            assert_eq!(
                counted.clone().map(|it| it.amount).sum::<u128>(),
                entry.total().into()
            );
            operations.extend(counted.cloned());
        }
        operations
    }

    /// A total stands for all earlier operations of its writer, key and direction.
    fn take_changes(&mut self) -> BTreeSet<Operation> {
        let changed = BTreeSet::from_iter(self.unsent.iter().map(Operation::sub_counter));
        self.unsent.clear();
        let known = self.known.iter().cloned();
        known
            .filter(|it| changed.contains(&it.sub_counter()))
            .collect()
    }
}

impl Operation {
    const fn sub_counter(&self) -> (u8, &'static str, bool) {
        (self.generation, self.key, self.is_decrement)
    }
}

proptest! {
    #![proptest_config(cases(500))]

    #[test]
    fn replicas_read_what_their_operations_add_up_to(steps in steps()) {
        let start = |generation| (replica("n", generation), Twin { generation, ..Twin::default() });
        let mut nodes = [0, 1, 2].map(start);
        let mut files = nodes.each_ref().map(|(counters, twin)| (SavedCounters::from(counters), twin.clone()));
        // All replicas share these handles.
        let mut handles = KEYS.map(|key| nodes[0].0.handle(key));
        let mut cursor = ReplyCursor::default();
        let mut network = vec![(CounterDelta::default(), BTreeSet::new())];
        let mut summaries = vec![(CounterSummary::default(), BTreeSet::new())];
        for (time, (node, step)) in steps.into_iter().enumerate() {
            let (counters, twin) = &mut nodes[node];
            let generation = (NODES + time) as u8;
            match step {
                Step::Count { key, amount, by_handle } => {
                    let (handle, key) = (&mut handles[key], KEYS[key]);
                    let is_decrement = amount < 0;
                    let amount = amount.unsigned_abs();
                    let before = counters.clone();
                    let result = match (by_handle, is_decrement) {
                        (false, false) => counters.increment(key, amount as u64),
                        (false, true) => counters.decrement(key, amount as u64),
                        (true, false) => handle.increment(counters, amount as u64),
                        (true, true) => handle.decrement(counters, amount as u64),
                    };
                    let fits = twin.sum(key, is_decrement) + amount <= u64::MAX.into();
                    if amount > 0 && fits {
                        twin.learn(&Operation { generation: twin.generation, key, is_decrement, time, amount });
                    }
                    prop_assert_eq!(*counters == before, amount == 0 || !fits);
                    prop_assert_eq!(result.ok(), (fits || amount == 0).then(|| twin.value(key)));
                }
                Step::TakeChanges => {
                    let (delta, operations) = (counters.take_changes(), twin.take_changes());
                    prop_assert_eq!(&twin.operations(&delta), &operations);
                    network.push((delta, operations));
                }
                Step::Snapshot => network.push((counters.snapshot(), twin.known.clone())),
                Step::Summarize => summaries.push((assert_round_trip(&counters.summary()), twin.known.clone())),
                Step::Reply(index, bytes) => {
                    let (summary, known) = index.get(&summaries);
                    let delta = counters.changes_since(summary);
                    let operations = twin.operations(&delta);
                    prop_assert!(twin.known.difference(known).all(|lacking| operations.contains(lacking)));
                    let parts = Vec::from_iter(counters.changes_in_parts(summary, bytes, &mut cursor));
                    prop_assert_eq!(parts.iter().map(CounterDelta::len).sum::<usize>(), delta.len());
                    prop_assert!(CounterDelta::from_iter(parts.iter().flatten()).iter().eq(&delta));
                    network.push((delta, operations));
                    network.extend(parts.into_iter().map(|part| (part.clone(), twin.operations(&part))));
                }
                Step::Merge(index, without) => {
                    let (delta, operations) = index.get(&network);
                    let is_kept = |key: &str| without.is_none_or(|without| key != KEYS[without]);
                    let mut delta = assert_round_trip(delta);
                    delta.retain(|entry| is_kept(entry.key()));
                    counters.merge(&delta);
                    operations.iter().filter(|it| is_kept(it.key)).for_each(|it| twin.learn(it));
                }
                Step::LoseDisk => nodes[node] = start(generation),
                Step::Save => files[node] = (Format::Json.reload(counters).unwrap(), twin.clone()),
                Step::Restart => {
                    let (saved, twin) = files[node].clone();
                    nodes[node] = (restart(saved, generation), Twin { generation, ..twin });
                }
            }

            let (counters, twin) = &nodes[node];
            for key in KEYS {
                prop_assert_eq!(counters.difference(key), twin.difference(key));
                prop_assert_eq!(counters.value(key), twin.value(key));
                prop_assert_eq!(counters.sum(key, Direction::Decr), twin.sum(key, true));
            }
            let keys = BTreeSet::from_iter(twin.known.iter().map(|it| it.key));
            prop_assert_eq!((counters.len(), counters.is_empty()), (keys.len(), keys.is_empty()));
            prop_assert!(counters.iter().eq(keys.into_iter().map(|key| (key, twin.value(key)))));
            prop_assert!(counters.changes_since(&counters.summary()).is_empty());

            let mut paths = counters.snapshot();
            paths.retain(|entry| KEYS[..PATHS].contains(&entry.key()));
            let entries = Entries::try_from(&paths)?;
            prop_assert_eq!(CounterDelta::try_from(&entries), Ok(paths));
            let table = SortedMap::from_iter(entries.iter().map(|(key, version)| (key.into(), version)));
            for key in &KEYS[..PATHS] {
                let on_a_node = Replica::exact_sum(&table, Direction::Incr, &DataKey::new(key));
                prop_assert_eq!(on_a_node, Ok(twin.sum(key, false)));
            }
        }

        // One round of exchanges makes up for everything before it.
        for (from, to) in [(0, 1), (1, 2), (2, 1), (1, 0)] {
            let delta = nodes[from].0.changes_since(&nodes[to].0.summary());
            nodes[to].0.merge(&delta);
        }
        prop_assert!(nodes.iter().all(|(counters, _)| counters.snapshot() == nodes[0].0.snapshot()));
    }

    #[test]
    fn replies_have_exactly_what_is_lacking_unless_a_delta_was_missed(
        steps in prop::collection::vec((0..NODES, 0..NODES, 0..KEYS.len(), 1..5_u64), 0..60),
    ) {
        let mut nodes = [0, 1, 2].map(|generation| replica("n", generation));
        for (from, to, key, amount) in steps {
            if from == to {
                nodes[from].increment(KEYS[key], amount)?;
                continue;
            }
            let reply = nodes[from].changes_since(&nodes[to].summary());
            _ = nodes[to].take_changes();
            nodes[to].merge(&nodes[from].snapshot());
            prop_assert!(reply.iter().eq(&nodes[to].take_changes()));
        }
    }
}

proptest! {
    #![proptest_config(cases(100))]

    #[test]
    fn every_value_survives_every_format(
        counts in prop::collection::vec((0..NODES, 0..=KEYS.len(), any::<bool>(), 0..66_u32, any::<bool>()), 0..8),
    ) {
        let long = "k".repeat(5_000);
        let mut nodes = [replica("", 0), replica("a/b", 1), replica(&long, 255)];
        for (node, key, is_decrement, shift, is_lost) in counts {
            let count = if is_decrement { PnCounters::decrement } else { PnCounters::increment };
            let amount = u64::MAX.checked_shr(shift).unwrap_or(1);
            _ = count(&mut nodes[node], KEYS.get(key).unwrap_or(&long.as_str()), amount);
            let delta = nodes[node].take_changes();
            if !is_lost {
                nodes[(node + 1) % NODES].merge(&delta);
            }
        }
        for counters in &nodes {
            let saved = SavedCounters::from(counters);
            assert_loads_as(counters, &saved);
            assert_loads_as(&saved, &saved);
            assert_loads_as(&counters.snapshot(), &counters.snapshot());
            let mut behind = replica("behind", 9);
            for part in counters.changes_in_parts(&behind.summary(), 0, &mut ReplyCursor::default()).step_by(2) {
                assert_loads_as(&part, &part);
                behind.merge(&part);
            }
            for summary in [counters.summary(), behind.summary()] {
                assert_loads_as(&summary, &summary);
            }
        }
    }
}

/// Three replicas in a line, so that the middle one relays. Messages are lost, repeated and reordered.
#[test]
fn lossy_links_converge_and_all_replies_are_smaller_than_one_snapshot() {
    enum Message {
        Summary(CounterSummary),
        Delta(CounterDelta),
    }
    const LINKS: [(usize, usize); 4] = [(0, 1), (1, 0), (1, 2), (2, 1)];
    const SIZE: usize = 2_000;
    let mut random = ChaCha8Rng::seed_from_u64(1);
    for pushes in [false, true] {
        let mut nodes = [0, 1, 2].map(|generation| replica("n", generation));
        for key in 0..SIZE {
            nodes[0].increment(&key.to_string(), 1).unwrap();
        }
        let all = nodes[0].take_changes();
        for node in &mut nodes {
            node.merge(&all);
            _ = node.take_changes();
        }
        let file = SavedCounters::from(&nodes[0]);
        let mut network = Vec::new();
        let (mut counted, mut sent) = (SIZE as u64, 0);
        for round in 0..100 {
            // Node 0 pauses before it crashes, so that a peer has its counts.
            for (node, counters) in nodes.iter_mut().enumerate() {
                if round < 60 && (node > 0 || !(20..40).contains(&round)) {
                    let key = random.random_range(0..SIZE).to_string();
                    counters.increment(&key, 1).unwrap();
                    counted += 1;
                }
            }
            if round == 39 {
                nodes[0] = restart(file.clone(), 3);
            }
            let changes = nodes.each_mut().map(PnCounters::take_changes);
            for (from, to) in LINKS {
                network.push((from, to, Message::Summary(nodes[from].summary())));
                if pushes {
                    network.push((from, to, Message::Delta(changes[from].clone())));
                }
            }
            for (from, to, message) in std::mem::take(&mut network) {
                if random.random_bool(0.3) {
                    continue;
                }
                let (is_late, is_repeated) = (random.random_bool(0.2), random.random_bool(0.1));
                match &message {
                    _ if is_late => {}
                    Message::Delta(delta) => nodes[to].merge(delta),
                    Message::Summary(summary) => {
                        let reply = nodes[to].changes_since(summary);
                        sent += reply.len();
                        network.push((to, from, Message::Delta(reply)));
                    }
                }
                if is_late || is_repeated {
                    network.push((from, to, message));
                }
            }
        }
        for counters in &nodes {
            assert_eq!(counters.snapshot(), nodes[0].snapshot());
            assert_eq!(
                counters.iter().map(|(_, value)| value).sum::<u64>(),
                counted
            );
        }
        println!("{sent} entries for {} counts", counted - SIZE as u64);
        assert!(sent < SIZE, "{sent} entries");
    }
}

#[test]
fn writer_without_a_clock_is_sent_until_the_replicas_agree() {
    // The first entry alone has a priority that equals the sum of all totals, or exceeds it by one.
    for priority in [5, 6] {
        let (first, second) = ((1, 0, false, priority, 5), (1, 1, false, 3, 3));
        let mut behind = merged([&delta(&vec![first])]);
        let ahead = merged([&delta(&vec![first, second])]);
        behind.merge(&ahead.changes_since(&behind.summary()));
        assert_eq!(behind.snapshot(), ahead.snapshot());
        assert!(ahead.changes_since(&behind.summary()).is_empty());
    }
}

#[test]
fn restart_refuses_each_generation_that_the_node_has_used() {
    let mut a = replica("a", 1);
    a.increment("k", 1).unwrap();
    _ = a.take_changes();
    let mut a = restart(&a, 2);
    a.increment("k", 1).unwrap();
    let mut a = restart(&a, 3);
    a.merge(&sample().snapshot());
    let saved = SavedCounters::from(&a);
    for generation in [1, 2, 3].map(|it| Generation([it; 16])) {
        let refused = saved.restart(generation).map_err(|error| error.generation);
        assert_eq!(refused, Err(generation));
    }
    assert_eq!(restart(saved, 4).snapshot(), a.snapshot());
}

#[test]
fn key_that_a_node_cannot_hold_is_not_converted() {
    for key in KEYS[PATHS..].iter().chain(&["https://x//y", ".", ".."]) {
        let mut counters = replica("a", 1);
        for key in ["k", *key] {
            assert_eq!(counters.increment(key, 1), Ok(1));
        }
        let error = Entries::try_from(&counters.snapshot()).expect_err(key);
        assert_eq!(error.key, *key);
    }
}

#[test]
fn many_keys_and_writers_keep_their_counts_and_their_order() {
    let mut all = replica("all", 0);
    let mut twin = BTreeMap::<String, u64>::new();
    let mut random = ChaCha8Rng::seed_from_u64(1);
    for generation in (0..20).rev() {
        let mut writer = replica("n", generation);
        for _ in 0..500 {
            let key = format!("https://x//{}", random.random_range(0..5_000));
            writer.increment(&key, 1).unwrap();
            *twin.entry(key).or_default() += 1;
        }
        let delta = writer.take_changes();
        all.merge(&delta);
        assert_eq!(all.take_changes(), assert_round_trip(&delta));
    }
    assert!(all.iter().eq(twin.iter().map(|(key, sum)| (&**key, *sum))));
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
fn equality_and_hash_follow_the_stored_form() {
    check_law(|(a, b): (Raw, Raw)| {
        let [a, b] = &[a, b].map(|raw| {
            delta(
                &raw.into_iter()
                    .map(|it| (it.0, it.1, it.2, 1, it.4 % 2))
                    .take(3)
                    .collect(),
            )
        });
        let mut sent = merged([a]);
        _ = sent.take_changes();
        sent.merge(b);
        let all = [
            merged([a]),
            merged([b]),
            merged([a, b]),
            merged([b, a]),
            sent,
        ];
        let hash = |it| BuildHasherDefault::<DefaultHasher>::new().hash_one(it);
        all.iter().all(|one| {
            all.iter().all(|other| {
                let is_equal = SavedCounters::from(one) == SavedCounters::from(other);
                [one == other, hash(one) == hash(other)] == [is_equal; 2]
            })
        })
    });
}

#[test]
fn collecting_and_extending_join_entries_as_a_merge_does() {
    check_law(|(a, b): (Raw, Raw)| {
        let [a, b] = &[&a, &b].map(delta);
        let mut extended = a.clone();
        extended.extend(b);
        let mut reversed = Vec::from_iter(a.iter().chain(b));
        reversed.reverse();
        let expected = merged([a, b]).snapshot();
        extended == expected && CounterDelta::from_iter(reversed) == expected
    });
}

#[test]
fn delta_lists_and_retains_its_entries_as_a_sorted_list_does() {
    check_law(|raw: Raw| {
        let mut delta = delta(&raw);
        let fields = |it: CounterEntry<'_>| {
            (
                it.node().to_owned(),
                it.generation(),
                it.key().to_owned(),
                it.direction(),
                it.total(),
            )
        };
        let mut list = Vec::from_iter(delta.iter().map(fields));
        let is_listed = list.is_sorted() && list.len() == delta.len();
        list.retain(|it| it.4 % 2 == 0);
        delta.retain(|it| it.total() % 2 == 0);
        is_listed && assert_round_trip(&delta).iter().map(fields).eq(list)
    });
}

#[test]
fn relayed_entry_does_not_outrank_a_later_commit_of_its_node() {
    let key = format!("/STATS/incr/k/a/{}", Generation([1; 16]));
    let commit = |priority, total| Entries::from_iter([(&key, Version { priority, total })]);
    let mut relay = replica("b", 2);
    relay.merge(&CounterDelta::try_from(&commit(1, 50)).expect("it is a sub-counter"));

    let mut on_a_node = Entries::try_from(&relay.take_changes()).unwrap();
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
        let entries = Entries::try_from(&assert_round_trip(&counters.take_changes())).unwrap();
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
    // With this many keys, the vectors have only just doubled.
    let keys = Vec::from_iter((0..1_025).map(|number| format!("counter:{number:012}")));
    let mut ours = replica("a", 1);
    let mut theirs = replica("b", 2);
    let count = |counters: &mut PnCounters| {
        for key in &keys {
            assert_eq!(counters.increment(key, 1), Ok(1));
        }
    };
    let for_keys = allocation_counter::measure(|| count(&mut ours)).bytes_current / 1_025;
    count(&mut theirs);
    let delta = theirs.take_changes();
    let for_writer = allocation_counter::measure(|| ours.merge(&delta)).bytes_current / 1_025;
    assert!(
        for_keys <= 380 && for_writer <= 75,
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
    insta::assert_json_snapshot!(assert_round_trip(&SavedCounters::from(&sample())));
    assert_round_trip(&Generation([0xab; 16]));
}

/// These are the forms of [`sample`] under the definitions of release 0.1.4, whose priorities equal its totals.
#[test]
fn forms_of_release_0_1_4_load() {
    let [a, b] = [("a", 1), ("b", 2)].map(|(node, it)| format!("{node}/{}", Generation([it; 16])));
    let postcard = format!(
        "\x22{a}\
         \x01\x22{b}\x01\x0blikes/today\0\x05\x05\
         \x01\x22{a}\x02\x0blikes/today\x01\x02\x02\x05views\0\x01\x01"
    );
    let z = "\0\0\0\0\0\0\0";
    let bincode = format!(
        "\x22{z}{a}\
         \x01{z}\x22{z}{b}\x01{z}\x0b{z}likes/today\0\0\0\0\x05{z}\x05{z}\
         \x01{z}\x22{z}{a}\x02{z}\x0b{z}likes/today\x01\0\0\0\x02{z}\x02{z}\x05{z}views\0\0\0\0\x01{z}\x01{z}"
    );
    let entry = |key, direction, total: u64| json!({"key": key, "direction": direction, "total": total, "priority": total});
    let json = json!({
        "writer": a,
        "unchanged": [{"writer": b, "entries": [entry("likes/today", "incr", 5)]}],
        "changed": [{"writer": a, "entries": [entry("likes/today", "decr", 2), entry("views", "incr", 1)]}],
    });
    let saved: SavedCounters = serde_json::from_value(json).unwrap();
    assert_eq!(postcard::from_bytes(postcard.as_bytes()), Ok(saved.clone()));
    assert_eq!(
        bincode::deserialize::<SavedCounters>(bincode.as_bytes()).unwrap(),
        saved
    );
    let mut counters = restart(saved, 3);
    assert_eq!(
        Vec::from_iter(counters.iter()),
        [("likes/today", 3), ("views", 1)]
    );
    assert_eq!(counters.take_changes().len(), 2);

    // It wrote even the greatest total as a number.
    let large = json!([{"writer": b, "entries": [entry("k", "incr", u64::MAX)]}]);
    counters.merge(&serde_json::from_value(large).unwrap());
    assert_eq!(counters.value("k"), u64::MAX);
}

#[test]
fn invalid_stored_form_is_refused() {
    assert_refused(
        &SavedCounters::from(&sample()),
        &[
            ["\"a/0101", "\"a/b/0101", "invalid writer"],
            [
                "\"b/02020202020202020202020202020202\",\"entries\":[{\"key\":\"likes/today\"",
                "\"a/01010101010101010101010101010101\",\"entries\":[{\"key\":\"views\"",
                "both changed and unchanged",
            ],
            ["\"views\"", "\"/views\"", "ascending"],
            [
                "\"views\",\"direction\":\"incr\"",
                "\"likes/today\",\"direction\":\"decr\"",
                "distinct",
            ],
            [
                "\"total\":1,\"priority\":1000000003",
                "\"total\":0,\"priority\":0",
                "without a count",
            ],
            ["\"total\":1", "\"total\":-1", "from 0 to 2^64-1"],
        ],
    );
    assert_refused(
        &sample().snapshot(),
        &[["\"b/", "\"A/", "writers of a delta"]],
    );
    assert_refused(
        &sample().summary(),
        &[
            ["\"b/", "\"A/", "writers of a summary"],
            ["1000000003", "3", "the prefix 3"],
            ["1000000003", "null", "neither a prefix nor a digest"],
        ],
    );
}

#[test]
fn fuzz_stored_form() {
    let stored = serde_json::to_vec(&sample()).expect("it serializes");
    let packed = postcard::to_vec(&sample()).expect("it serializes");
    Fuzzer::new([stored, packed]).run(|bytes| {
        let decoded =
            serde_json::from_slice::<SavedCounters>(bytes).or_else(|_| postcard::from_bytes(bytes));
        let restarted = decoded.map(|saved| assert_round_trip(&saved).restart(Generation([9; 16])));
        restarted.is_ok()
    });
}
