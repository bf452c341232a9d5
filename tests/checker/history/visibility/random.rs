//! Compares the checks with the oracle on small random histories.

use std::collections::{BTreeMap, BTreeSet};

use fuzzer::sized;
use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::{
    Causal, History, Level, Limits, Model, Operation, Outcome, check, has_diverged, oracle,
};

const MAX_UPDATES: usize = 5;

struct Generator {
    rng: ChaCha8Rng,
    model: Model,
    has_distinct_values: bool,
    keys: u64,
    initial: Value,
    operations: Vec<Operation>,
}

impl Generator {
    fn new(model: Model, seed: u64) -> Self {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let initial = match model {
            _ if rng.random_ratio(5, 6) => Value::Null,
            Model::Register => json!(1),
            Model::Kv => json!("1"),
            _ => json!([1]),
        };
        Generator {
            model,
            has_distinct_values: rng.random(),
            keys: rng.random_range(1..3),
            initial,
            operations: Vec::new(),
            rng,
        }
    }

    /// Generates the calls of up to three processes, some of which overlap, and then the results of the reads.
    fn generate(&mut self) {
        let processes = self.rng.random_range(2..4);
        let is_marked = self.rng.random_ratio(2, 3);
        let count = self.rng.random_range(3..9);
        let max_duration = *[0, 1, 2, 12].choose(&mut self.rng).unwrap();
        let mut clocks = vec![0_u64; processes];
        let mut now = 0;
        // A coarse clock gives many events equal times, also within one process.
        let tick = *[1, 1, 2, 4].choose(&mut self.rng).unwrap();
        for index in 0..count + self.rng.random_range(0..3) {
            let process = self.rng.random_range(0..processes);
            now += self.rng.random_range(0..3) + 50 * u64::from(index == count);
            let is_pipelined = self.rng.random_ratio(1, 12);
            let start = if is_pipelined {
                now
            } else {
                now.max(clocks[process] + self.rng.random_range(0..3))
            };
            clocks[process] = start + self.rng.random_range(0..=max_duration);
            let mut operation = self
                .call(process, index < count)
                .during(start / tick, clocks[process] / tick)
                .ok(());
            let is_update = !matches!(&*operation.function, "read" | "contains");
            operation.is_final =
                is_marked && !is_update && (index >= count || self.rng.random_ratio(1, 6));
            match self.rng.random_range(0..24) {
                0 => operation.outcome = Outcome::Fail,
                1 => operation.outcome = Outcome::Info,
                2..6 if is_update => operation.outcome = Outcome::Info,
                6 if is_update && (operation.function == "cas" || self.model == Model::Set) => {
                    operation.result = json!(false)
                }
                _ => {}
            }
            self.operations.push(operation);
        }
        for index in 0..self.operations.len() {
            let value = self.observation(index);
            let operation = &mut self.operations[index];
            match &*operation.function {
                "read" => operation.result = value,
                "contains" => {
                    operation.result =
                        json!(value.as_array().unwrap().contains(&operation.argument))
                }
                "cas" => operation.argument[0] = value,
                _ => {}
            }
        }
    }

    /// Generates updates of one element, and reads that first learn of the `add 2` that follows one of them.
    fn generate_conflicts(&mut self) {
        self.initial = Value::Null;
        let mut calls = vec![(0, "add", 1), (1, "remove", 1)];
        calls.push((self.rng.random_range(0..2), "add", 2));
        for _ in 0..self.rng.random_range(0..3) {
            let function = *["add", "remove"].choose(&mut self.rng).unwrap();
            calls.push((self.rng.random_range(0..4), function, 1));
        }
        for _ in 0..self.rng.random_range(2..5) {
            let position = calls.len() - usize::from(self.rng.random_ratio(1, 4));
            calls.insert(position, (self.rng.random_range(0..4), "read", 0));
        }
        for (time, (process, function, element)) in (0..).step_by(2).zip(calls) {
            let mut operation = Operation::new(process, function, element).during(time, time + 1);
            if function == "read" {
                let elements = [(1, 0.5), (2, 0.9)].into_iter();
                let found = elements.filter(|(_, share)| self.rng.random_bool(*share));
                operation = operation.ok(Vec::from_iter(found.map(|(element, _)| element)));
                operation.argument = Value::Null;
            } else if self.rng.random_ratio(5, 6) {
                operation = operation.ok(());
            }
            self.operations.push(operation);
        }
        // A marked read of another key keeps final reads from being inferred.
        let marked = Operation::new(9, "read", ()).key(1).during(90, 91);
        self.operations.push(marked.ok(json!([])).mark_final());
    }

    fn call(&mut self, process: usize, may_update: bool) -> Operation {
        let updates = self
            .operations
            .iter()
            .filter(|other| !matches!(&*other.function, "read" | "contains"))
            .count();
        let is_update = may_update && updates < MAX_UPDATES && self.rng.random_ratio(3, 5);
        let functions: &[&str] = match (self.model, is_update) {
            (Model::Register, true) => {
                &["write", "write", "write", "write", "cas", "cas", "delete"]
            }
            (Model::Kv, true) => &["write", "write", "append", "append", "append", "cas"],
            (_, true) => &["add", "add", "remove"],
            (Model::Set, false) => &["read", "read", "contains"],
            (_, false) => &["read"],
        };
        let function = *functions.choose(&mut self.rng).unwrap();
        let is_distinct = self.has_distinct_values && !matches!(function, "remove" | "contains");
        let number = if is_distinct {
            updates + 2
        } else {
            self.rng.random_range(1..3)
        };
        let value = if self.model == Model::Kv {
            json!(number.to_string())
        } else {
            json!(number)
        };
        let argument = match function {
            "read" | "delete" => Value::Null,
            "cas" => json!([null, value]),
            _ => value,
        };
        Operation::new(process, function, argument).key(self.rng.random_range(0..self.keys))
    }

    /// Returns the result of most of the updates that an operation can see, in roughly their order.
    fn observation(&mut self, index: usize) -> Value {
        let read = &self.operations[index];
        let end =
            read.completed.as_ref().unwrap().position + 3 * u64::from(self.rng.random_ratio(1, 30));
        let others = self
            .operations
            .iter()
            .enumerate()
            .filter(|(at, _)| *at != index)
            .map(|(_, other)| other);
        let mut updates = Vec::from_iter(
            others.filter(|other| other.key == read.key && other.invoked.position <= end),
        );
        updates.retain(|update| {
            self.rng.random_ratio(
                if update.outcome == Outcome::Fail {
                    1
                } else {
                    8
                },
                10,
            )
        });
        if updates.len() > 1 && self.rng.random_ratio(1, 4) {
            let last = updates.len() - 1;
            updates.swap(self.rng.random_range(0..last), last);
        }
        let mut value = self.initial.clone();
        let mut elements = BTreeSet::from_iter(value[0].as_u64());
        for update in updates {
            let argument = &update.argument;
            match &*update.function {
                "write" | "delete" => value = argument.clone(),
                "cas" => value = argument[1].clone(),
                "append" => {
                    value = json!(
                        value.as_str().unwrap_or_default().to_owned() + argument.as_str().unwrap()
                    )
                }
                "add" => elements.extend(argument.as_u64()),
                "remove" => elements.retain(|element| argument != element),
                _ => {}
            }
        }
        if self.model == Model::Set {
            json!(elements)
        } else {
            value
        }
    }
}

/// Compares the verdicts, and returns how often each pattern was reported.
fn compare(model: Model, level: Level) -> BTreeMap<&'static str, u64> {
    compare_with(model, level, Generator::generate)
}

fn compare_with(
    model: Model,
    level: Level,
    generate: fn(&mut Generator),
) -> BTreeMap<&'static str, u64> {
    let histories = sized(150, 600);
    let mut patterns = BTreeMap::new();
    let mut times = Vec::new();
    for seed in 0..histories {
        let mut generator = Generator::new(model, seed);
        generate(&mut generator);
        let Generator {
            operations,
            initial,
            ..
        } = &generator;
        let mut history = History::from_iter(operations.clone());
        history.set_initial(initial.clone());
        let report = check(&history, model, level);
        let lines = operations.iter().map(|operation| {
            let start = operation.invoked.position;
            let end = operation.completed.as_ref().unwrap().position;
            format!(
                "{start}..{end} {} {operation} {}\n",
                operation.process, operation.is_final
            )
        });
        let context = format!(
            "seed {seed}, initially {initial}: {report}{}",
            String::from_iter(lines)
        );
        assert_eq!(report.limit, None, "{context}");
        for operation in operations {
            let events = [&operation.invoked].into_iter().chain(&operation.completed);
            times.extend(events.map(|event| (seed, event.position)));
        }
        let mut is_allowed = oracle::allows(model, level, initial, operations);
        // Causal consistency includes the rules of eventual consistency, which have their own oracles.
        if level == Level::Causal {
            is_allowed &= check(&history, model, Level::EVENTUAL[3])
                .violation
                .is_none();
        }
        assert_eq!(
            report.violation.is_none() && !has_diverged(&report),
            is_allowed,
            "{context}"
        );
        if level == Level::Causal && !operations.iter().any(|operation| operation.is_final) {
            // A refusal does not depend on inferred final reads.
            let options = Causal::new().only_marked_final(true);
            let unsettled = history.check_causal(model, options, &Limits::default());
            let is_refused = unsettled.unwrap().violation.is_some();
            assert_eq!(report.violation.is_some(), is_refused, "{context}");
        }
        if let Some(violation) = &report.violation {
            *patterns
                .entry(violation.pattern.unwrap_or("refused"))
                .or_default() += 1;
        }
    }
    let repeated = 100 - 100 * BTreeSet::from_iter(&times).len() / times.len();
    println!(
        "{model}, {level:?}: of {histories} histories, {patterns:?}; {repeated} % of times repeat"
    );
    let refused: u64 = patterns.values().sum();
    assert!(
        (histories / 10..histories * 9 / 10).contains(&refused),
        "{refused} refused"
    );
    patterns
}

#[test]
fn causal_registers_agree_with_the_oracle() {
    assert!(compare(Model::Register, Level::Causal).contains_key("WriteCORead"));
}

#[test]
fn causal_key_value_stores_agree_with_the_oracle() {
    assert!(compare(Model::Kv, Level::Causal).contains_key("CyclicCF"));
}

#[test]
fn causal_sets_agree_with_the_oracle() {
    assert!(compare(Model::Set, Level::Causal).contains_key("WriteCOInitRead"));
}

#[test]
fn conflicting_updates_of_one_element_agree_with_the_oracle() {
    let patterns = compare_with(Model::Set, Level::Causal, Generator::generate_conflicts);
    assert!(patterns.contains_key("DivergentReads"));
}

#[test]
fn eventual_registers_agree_with_the_oracle() {
    for level in Level::EVENTUAL {
        compare(Model::Register, level);
    }
}

#[test]
fn eventual_key_value_stores_agree_with_the_oracle() {
    for level in Level::EVENTUAL {
        compare(Model::Kv, level);
    }
}

#[test]
fn causal_consistency_implies_the_session_guarantees() {
    for model in [Model::Register, Model::Kv, Model::Set] {
        for seed in 0..sized(150, 600) {
            let mut generator = Generator::new(model, seed);
            generator.generate();
            let mut history = History::from_iter(generator.operations);
            history.set_initial(generator.initial);
            let weaker = check(&history, model, Level::EVENTUAL[3]);
            let causal = check(&history, model, Level::Causal);
            assert!(
                weaker.violation.is_none() || causal.violation.is_some() || has_diverged(&causal),
                "seed {seed}: {weaker}{causal}"
            );
        }
    }
}
