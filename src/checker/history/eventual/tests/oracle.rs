//! A brute-force oracle, which tries every set of visible updates for every read.

use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::{Eventual, History, Model, Operation, Outcome, check};

struct Oracle<'a> {
    model: Model,
    options: Eventual,
    updates: Vec<&'a Operation>,
    reads: Vec<&'a Operation>,
}

impl<'a> Oracle<'a> {
    fn allows(model: Model, options: Eventual, operations: &'a [Operation]) -> bool {
        let effective = operations.iter().filter(|it| it.outcome != Outcome::Fail);
        let (mut reads, updates): (Vec<_>, _) = effective.partition(|it| it.function == "read");
        reads.retain(|read| read.outcome == Outcome::Ok);
        let oracle = Oracle {
            model,
            options,
            updates,
            reads,
        };
        oracle.extend(&mut Vec::new())
    }

    /// Returns whether each remaining read has a legal set of visible updates, given the earlier reads' sets in
    /// `views`.
    fn extend(&self, views: &mut Vec<u32>) -> bool {
        let Some(read) = self.reads.get(views.len()) else {
            return true;
        };
        (0..1 << self.updates.len()).any(|view| {
            if !self.is_legal(read, view, views) {
                return false;
            }
            views.push(view);
            let is_explained = self.extend(views);
            views.pop();
            is_explained
        })
    }

    fn is_legal(&self, read: &Operation, view: u32, views: &[u32]) -> bool {
        let is_own = |other: &Operation| other.process == read.process && other.precedes(read);
        let mut visible = Vec::new();
        for (bit, update) in self.updates.iter().enumerate() {
            let is_required = read.is_final && update.outcome == Outcome::Ok
                || self.options.read_your_writes && is_own(update);
            match view >> bit & 1 {
                1 if read.precedes(update) => return false,
                1 => visible.push(update.argument.as_i64().expect("an integer")),
                _ if is_required => return false,
                _ => {}
            }
        }
        let is_consistent = self.reads.iter().zip(views).all(|(earlier, seen)| {
            let regresses = self.options.monotonic_reads && is_own(earlier) && seen & !view != 0;
            let disagrees = read.is_final && earlier.is_final && earlier.result != read.result;
            !regresses && !disagrees
        });
        visible.sort_unstable();
        let result = match self.model {
            Model::Counter => json!(visible.iter().sum::<i64>()),
            _ => {
                visible.dedup();
                json!(visible)
            }
        };
        is_consistent && result == read.result
    }
}

/// Generates a random history: overlapping operations of two processes, then up to two final reads.
fn generate(rng: &mut ChaCha8Rng, model: Model, amounts: &[i64]) -> Vec<Operation> {
    let (mut operations, mut clocks, mut added) = (Vec::new(), [0, 0], Vec::new());
    let count = rng.random_range(2..8);
    for index in 0..count + rng.random_range(0..3) {
        if index == count {
            clocks = [100; 2];
        }
        let process = rng.random_range(0..2);
        let start = clocks[process] + rng.random_range(1..3);
        clocks[process] = start + rng.random_range(0..4);
        let amount = amounts[rng.random_range(0..amounts.len())];
        let mut operation = if index < count && rng.random() {
            added.push(amount);
            let mut add = Operation::new(process, "add", amount);
            add.outcome = *[Outcome::Info, Outcome::Fail]
                .get(rng.random_range(0..7))
                .unwrap_or(&Outcome::Ok);
            add
        } else {
            let mut seen = added.clone();
            seen.retain(|_| rng.random_ratio(3, 4));
            let sum: i64 = seen.iter().sum();
            seen.sort_unstable();
            seen.dedup();
            let result = match model {
                Model::Counter => Value::from(sum + i64::from(rng.random_ratio(1, 10))),
                _ => seen.into(),
            };
            Operation::new(process, "read", ()).ok(result)
        };
        operation.is_final = index >= count;
        operations.push(operation.during(start, clocks[process]));
    }
    operations
}

/// Returns the history with the outcome of every successful operation outside `kept` made unknown.
fn relax(operations: &[Operation], kept: &[Operation]) -> Vec<Operation> {
    let mut operations = operations.to_vec();
    for operation in &mut operations {
        if operation.outcome == Outcome::Ok && !kept.contains(operation) {
            operation.outcome = Outcome::Info;
        }
    }
    operations
}

/// Compares the check with the oracle on random histories. With `is_exact`, it must find every violation that the
/// oracle does.
fn compare(model: Model, amounts: &[i64], is_exact: bool) {
    let mut refused = 0;
    for seed in 0..3_000 {
        let rng = &mut ChaCha8Rng::seed_from_u64(seed);
        let options = Eventual::new().only_marked_final(true);
        let options = options
            .read_your_writes(rng.random())
            .monotonic_reads(rng.random());
        let operations = generate(rng, model, amounts);
        let allows = |operations: &[Operation]| Oracle::allows(model, options, operations);
        let report = check(&History::from_iter(operations.clone()), model, options);
        // The sum that a final read returns is not combined with the unknown updates that its process has seen before.
        let is_exact = is_exact
            && !(model == Model::Counter
                && options.monotonic_reads
                && report.counts.unknown > 0
                && operations.iter().any(|it| it.is_final));
        let context = || format!("seed {seed}: {report}{operations:?}");
        let Some(violation) = &report.violation else {
            assert!(!is_exact || allows(&operations), "{}", context());
            continue;
        };
        refused += 1;
        assert!(
            !allows(&relax(&operations, &violation.operations)),
            "{}",
            context()
        );
        for at in (0..violation.operations.len()).filter(|_| is_exact && violation.minimal) {
            let mut smaller = violation.operations.clone();
            smaller.remove(at);
            assert!(allows(&relax(&operations, &smaller)), "{}", context());
        }
    }
    assert!((500..2_500).contains(&refused), "{refused} refused");
}

#[test]
fn unit_counters_agree_with_the_oracle() {
    compare(Model::Counter, &[1], true);
    compare(Model::Counter, &[1, -1], true);
}

#[test]
fn counter_check_has_no_false_positives_for_any_amounts() {
    compare(Model::Counter, &[1, 2, 5, -1, -3, 0], false);
}

#[test]
fn growing_sets_agree_with_the_oracle() {
    compare(Model::Set, &[1, 2, 3], true);
}
