//! Tests that the searches decide long histories of replicated objects within their budget.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use fuzzer::sized;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::{Eventual, History, Model, Operation, Outcome, check};

const REPLICAS: usize = 3;

/// Returns a history of replicas that exchange their totals. One update in 50 has an unknown outcome, and half of those
/// take effect. The final reads are left to the caller, who gets their value.
fn counter(amounts: RangeInclusive<i64>, length: usize) -> (History, i64) {
    let rng = &mut ChaCha8Rng::seed_from_u64(1);
    let mut history = History::new();
    // For each replica, the number and the sum of the updates that it has from each replica.
    let mut replicas = [[(0, 0); REPLICAS]; REPLICAS];
    for _ in 0..length {
        let at = rng.random_range(0..REPLICAS);
        let other = rng.random_range(0..REPLICAS);
        replicas[at][other] = replicas[other][other];
        if rng.random() {
            let call = history.invoke(Operation::new(at, "read", ()));
            let value: i64 = replicas[at].iter().map(|(_, sum)| sum).sum();
            history.complete(call, Outcome::Ok, value);
            continue;
        }
        let amount = rng.random_range(amounts.clone());
        let call = history.invoke(Operation::new(at, "add", amount));
        let is_unknown = rng.random_ratio(1, 50);
        if !is_unknown || rng.random() {
            let (count, sum) = replicas[at][at];
            replicas[at][at] = (count + 1, sum + amount);
        }
        history.complete(
            call,
            if is_unknown {
                Outcome::Info
            } else {
                Outcome::Ok
            },
            (),
        );
    }
    (history, (0..REPLICAS).map(|at| replicas[at][at].1).sum())
}

/// One replica of an observed-remove set. A tag is an element and the number of its add.
#[derive(Clone, Default)]
struct OrSet {
    live: BTreeSet<(usize, usize)>,
    removed: BTreeSet<(usize, usize)>,
    /// The number of changes that it has from each replica.
    received: [usize; REPLICAS],
}

impl OrSet {
    fn receive(&mut self, from: usize, changes: &[(bool, (usize, usize))]) {
        for (is_add, tag) in &changes[self.received[from]..] {
            if !is_add {
                self.live.remove(tag);
                self.removed.insert(*tag);
            } else if !self.removed.contains(tag) {
                self.live.insert(*tag);
            }
        }
        self.received[from] = changes.len();
    }

    fn read(&self) -> Value {
        Value::from_iter(BTreeSet::from_iter(self.live.iter().map(|tag| tag.0)))
    }
}

/// Returns a history of observed-remove sets like that of [`counter`].
fn or_set(elements: usize, length: usize) -> (History, Value) {
    let rng = &mut ChaCha8Rng::seed_from_u64(1);
    let mut history = History::new();
    let mut replicas = vec![OrSet::default(); REPLICAS];
    let mut logs = vec![Vec::new(); REPLICAS];
    for number in 0..length {
        let at = rng.random_range(0..REPLICAS);
        let replica = &mut replicas[at];
        if rng.random_ratio(1, 4) {
            let other = rng.random_range(0..REPLICAS);
            replica.receive(other, &logs[other]);
        }
        if rng.random() {
            let call = history.invoke(Operation::new(at, "read", ()));
            history.complete(call, Outcome::Ok, replica.read());
            continue;
        }
        let element = rng.random_range(0..elements);
        let is_add = rng.random();
        let call = history.invoke(Operation::new(
            at,
            if is_add { "add" } else { "remove" },
            element,
        ));
        if is_add {
            logs[at].push((true, (element, number)));
        } else {
            let tags = replica.live.range((element, 0)..(element + 1, 0));
            logs[at].extend(tags.map(|tag| (false, *tag)));
        }
        replica.receive(at, &logs[at]);
        let is_unknown = rng.random_ratio(1, 50);
        history.complete(
            call,
            if is_unknown {
                Outcome::Info
            } else {
                Outcome::Ok
            },
            (),
        );
    }
    for (from, changes) in logs.iter().enumerate() {
        replicas[0].receive(from, changes);
    }
    (history, replicas[0].read())
}

fn with_final_reads(mut history: History, value: Value) -> History {
    for process in 0..REPLICAS {
        let call = history.invoke(Operation::new(process, "read", ()).mark_final());
        history.complete(call, Outcome::Ok, value.clone());
    }
    history
}

#[test]
fn long_counter_histories_conform_exactly() {
    let options = Eventual::new().read_your_writes(true).monotonic_reads(true);
    for amounts in [1..=1, -1..=1, 0..=5, -5..=5] {
        let (history, total) = counter(amounts.clone(), sized(2_000, 8_000));
        let history = with_final_reads(history, total.into());
        for options in [Eventual::new(), options] {
            let report = check(&history, Model::Counter, options);
            report.assert_conforms();
            assert!(report.notes.is_empty(), "{amounts:?}: {report}");
        }
    }
}

#[test]
fn long_set_histories_conform_exactly() {
    let options = Eventual::new().read_your_writes(true).monotonic_reads(true);
    for (elements, length) in [(1, sized(500, 2_000)), (30, sized(500, 2_000))] {
        let (history, value) = or_set(elements, length);
        let history = with_final_reads(history, value);
        for options in [Eventual::new(), options] {
            let report = check(&history, Model::Set, options);
            report.assert_conforms();
            assert!(report.notes.is_empty(), "{elements} elements: {report}");
        }
    }
}

#[test]
fn lost_observed_increment_is_found_in_a_long_history() {
    for amounts in [1..=1, 1..=5] {
        let (mut history, total) = counter(amounts, sized(2_000, 8_000));
        let call = history.invoke(Operation::new("reader", "read", ()));
        history.complete(call, Outcome::Ok, total);
        let history = with_final_reads(history, (total - 1).into());
        let report = check(&history, Model::Counter, Eventual::new());
        let violation = report.violation.expect("a violation");
        assert!(violation.message.contains("an observed update is lost"));
        assert_eq!(violation.operations.len(), 2);
    }
}
