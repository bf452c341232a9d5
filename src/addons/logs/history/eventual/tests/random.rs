//! Compares the checks with the oracle and with linearizability on small random histories.

use std::collections::BTreeSet;

use fuzzer::sized;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::oracle::{Case, is_update};
use super::{Eventual, History, Limits, Model, Operation, Outcome, check, is_cut_short};
use crate::history::{Conformance, Violation};

const MAX_UPDATES: usize = 5;

struct Generator {
    rng: ChaCha8Rng,
    case: Case,
    /// The amounts of a counter's updates, or the elements of a set.
    values: &'static [i64],
    /// The last completion of each process, and the latest of all.
    clocks: Vec<(u64, u64)>,
    /// The indices of the updates, each with a bit for every process that has seen it.
    updates: Vec<(usize, u8)>,
}

impl Generator {
    /// Returns a history with up to three rounds of operations and final reads. Its results are usually plausible.
    fn generate(model: Model, options: Eventual, seed: u64) -> Case {
        let mut rng = ChaCha8Rng::seed_from_u64(seed);
        let pools: &[&[i64]] = match model {
            Model::Counter => &[&[1], &[1, -1], &[1, 2, 3], &[2, 3, 5, -1, -3, 0]],
            _ => &[&[0], &[0], &[0, 0, 1]],
        };
        let initial = match model {
            _ if rng.random_ratio(5, 6) => Value::Null,
            Model::Counter => json!(-2),
            _ => json!([0]),
        };
        let case = Case {
            model,
            options: options.only_marked_final(rng.random_ratio(1, 8)),
            initial,
            operations: Vec::new(),
        };
        let mut generator = Generator {
            values: pools[rng.random_range(0..pools.len())],
            clocks: vec![(0, 0); rng.random_range(2..=3)],
            updates: Vec::new(),
            case,
            rng,
        };
        let rounds = [1, 1, 1, 2, 2, 3][generator.rng.random_range(0..6)];
        let is_marked = generator.rng.random();
        for _ in 0..rounds {
            generator.round(8 / rounds, is_marked);
        }
        // A coarse clock gives many events equal times, also within one process.
        let tick = [1, 2, 3, 6][generator.rng.random_range(0..4)];
        for (operation, line) in generator.case.operations.iter_mut().zip(1..) {
            *operation = operation
                .clone()
                .during(operation.invoked.position / tick, operation.end() / tick);
            operation.invoked.line = Some(line);
        }
        generator.case
    }

    fn round(&mut self, max_operations: usize, is_marked: bool) {
        for _ in 0..self.rng.random_range(max_operations / 2..=max_operations) {
            let process = self.rng.random_range(0..self.clocks.len());
            let operation = if self.updates.len() < MAX_UPDATES && self.rng.random() {
                self.update(process)
            } else {
                self.read(process, false)
            };
            self.push(process, operation);
        }
        if self.rng.random_ratio(7, 8) {
            let end = self.clocks.iter().map(|(_, end)| *end).max().unwrap_or(0);
            self.clocks.fill((end, end));
        }
        for _ in 0..self.rng.random_range(0..=2) {
            let process = self.rng.random_range(0..self.clocks.len());
            let mut read = self.read(process, true);
            read.is_final = is_marked;
            self.push(process, read);
        }
    }

    /// Gives an operation its times and outcome. Those of one process may overlap.
    fn push(&mut self, process: usize, mut operation: Operation) {
        let now = self
            .case
            .operations
            .last()
            .map_or(0, |last| last.invoked.position);
        let (last_start, last_end) = self.clocks[process];
        let earliest = if self.rng.random_ratio(1, 10) {
            last_start
        } else {
            last_end
        };
        let start = now.max(earliest + 1) + self.rng.random_range(0..2);
        let mut end = start + self.rng.random_range(0..4);
        let own = self.case.operations.iter();
        let own = own.filter(|other| other.process == operation.process);
        while own.clone().any(|other| other.end() == end) {
            end += 1;
        }
        self.clocks[process] = (start, end.max(last_end));
        let unknown = if is_update(&operation) { 6 } else { 1 };
        operation.outcome = match self.rng.random_range(0..20) {
            0 => Outcome::Fail,
            draw if draw <= unknown => Outcome::Info,
            _ => Outcome::Ok,
        };
        self.case.operations.push(operation.during(start, end));
    }

    fn value(&mut self) -> i64 {
        *self.values.choose(&mut self.rng).expect("a value")
    }

    fn update(&mut self, process: usize) -> Operation {
        let is_remove =
            self.case.model == Model::Set && !self.updates.is_empty() && self.rng.random();
        self.updates
            .push((self.case.operations.len(), 1 << process));
        let update = Operation::new(
            process,
            if is_remove { "remove" } else { "add" },
            self.value(),
        );
        update.ok((is_remove && self.rng.random_ratio(1, 8)).then_some(false))
    }

    fn read(&mut self, process: usize, is_final: bool) -> Operation {
        let mut seen = Vec::new();
        for (index, readers) in &mut self.updates {
            let update = &self.case.operations[*index];
            let percent = match update.outcome {
                Outcome::Fail => 5,
                Outcome::Ok if is_final => 95,
                _ if *readers >> process & 1 == 1 => 75,
                _ => 55,
            };
            if self.rng.random_ratio(percent, 100) {
                *readers |= 1 << process;
                seen.push((
                    update.function == "add",
                    update.argument.as_i64().unwrap_or(0),
                ));
            }
        }
        let is_wrong = self.rng.random_ratio(1, 25);
        let read = Operation::new(process, "read", ());
        if self.case.model == Model::Counter {
            let sum: i64 = seen.iter().map(|(_, amount)| amount).sum();
            return read.ok(self.case.initial.as_i64().unwrap_or(0) + sum + i64::from(is_wrong));
        }
        seen.extend(self.case.initial[0].as_i64().map(|element| (true, element)));
        let mut present = Vec::from_iter((0..2).filter(|element| {
            seen.contains(&(true, *element))
                && (!seen.contains(&(false, *element)) || self.rng.random())
        }));
        present.extend(is_wrong.then(|| self.value()));
        if self.rng.random_ratio(1, 4) {
            let element = self.value();
            return Operation::new(process, "contains", element).ok(present.contains(&element));
        }
        read.ok(present)
    }
}

fn history(case: &Case) -> History {
    let mut history = History::from_iter(case.operations.clone());
    history.set_initial(case.initial.clone());
    history
}

fn context(seed: u64, case: &Case) -> String {
    let lines = case.operations.iter().map(|operation| {
        let Operation {
            process, is_final, ..
        } = operation;
        let start = operation.invoked.position;
        format!(
            "{start}..{} {process}: {operation}, final: {is_final}\n",
            operation.end()
        )
    });
    let lines = String::from_iter(lines);
    format!(
        "seed {seed}, {:?}, initially {}\n{lines}",
        case.options, case.initial
    )
}

fn assert_is_sound_and_minimal(case: &Case, violation: &Violation, context: impl Fn() -> String) {
    let mut shown = violation.operations.clone();
    let operations = || case.operations.iter();
    // A disagreement is shown without the updates that both reads see.
    if case.model == Model::Set && violation.message.contains("disagree") {
        shown.extend(operations().filter(|other| is_update(other)).cloned());
    }
    assert!(!case.allows(&shown), "unsound: {}", context());
    // Otherwise a violation is minimal only for the rule that found it.
    let is_simple = operations().all(|operation| match case.model {
        Model::Counter => operation
            .argument
            .as_i64()
            .is_none_or(|amount| amount.abs() == 1),
        _ => operation.function != "remove",
    });
    let has_tie = operations().any(|read| {
        let is_tied = |update: &Operation| {
            update.process == read.process && update.invoked.position == read.end()
        };
        !is_update(read) && operations().any(|update| is_update(update) && is_tied(update))
    });
    let must_be_minimal = is_simple && (violation.minimal || !has_tie);
    for at in (0..violation.operations.len()).filter(|_| must_be_minimal) {
        let mut fewer = violation.operations.clone();
        fewer.remove(at);
        assert!(case.allows(&fewer), "not minimal: {}", context());
    }
}

fn assert_agrees_with_oracle(model: Model) {
    let cases = sized(500, 2_000);
    for flags in 0..4 {
        let options = Eventual::new()
            .read_your_writes(flags & 1 != 0)
            .monotonic_reads(flags & 2 != 0);
        let mut refused = 0;
        let mut times = Vec::new();
        for seed in flags * cases..(flags + 1) * cases {
            let case = Generator::generate(model, options, seed);
            let report = check(&history(&case), model, case.options);
            let context = || format!("{}{report}", context(seed, &case));
            for operation in &case.operations {
                times.extend([(seed, operation.invoked.position), (seed, operation.end())]);
            }
            let is_allowed = case.allows(&case.operations);
            assert_eq!(report.violation.is_none(), is_allowed, "{}", context());
            assert!(!is_cut_short(&report), "{}", context());
            let Some(violation) = &report.violation else {
                continue;
            };
            refused += 1;
            assert_is_sound_and_minimal(&case, violation, context);
        }
        let distinct = BTreeSet::from_iter(&times).len();
        let repeated = 100 - 100 * distinct / times.len();
        println!(
            "{model}, {}: {refused} of {cases} refused, {repeated} % of times repeat",
            options.name()
        );
        assert!(repeated > 33);
        assert!((cases / 8..cases * 3 / 4).contains(&refused));
    }
}

#[test]
fn counters_agree_with_the_oracle() {
    assert_agrees_with_oracle(Model::Counter);
}

#[test]
fn sets_agree_with_the_oracle() {
    assert_agrees_with_oracle(Model::Set);
}

#[test]
fn linearizability_implies_eventual_consistency() {
    let options = Eventual::new().read_your_writes(true).monotonic_reads(true);
    let limits = Limits::default();
    let cases = sized(600, 2_400);
    let mut linearizable = 0;
    for (seed, model) in (0..cases).zip([Model::Counter, Model::Set].into_iter().cycle()) {
        let case = Generator::generate(model, options, seed);
        let history = history(&case);
        let checked = history.check(model, &limits).expect("a valid history");
        let is_refused = checked.verdict == Conformance::Refused;
        let searched = history.linearize(model, &limits).expect("a valid history");
        let is_set = model == Model::Set;
        let mut results = case
            .operations
            .iter()
            .map(|read| (read.outcome, &read.result));
        let has_duplicate = results.any(|(outcome, result)| {
            let elements = result
                .as_array()
                .filter(|_| is_set && outcome == Outcome::Ok);
            elements.is_some_and(|all| (1..all.len()).any(|at| all[..at].contains(&all[at])))
        });
        // The rules that precede the search refuse nothing else that it accepts.
        let expected = has_duplicate || searched.violation.is_some();
        assert_eq!(is_refused, expected, "{}", context(seed, &case));
        if !is_refused && checked.counts.constraining > 0 {
            linearizable += 1;
            let report = check(&history, model, case.options);
            let may_disagree = report.counts.unknown > 0
                && case.operations.iter().any(|operation| operation.is_final);
            let is_excused = |message: &str| may_disagree && message.contains("disagree");
            let is_implied = report
                .violation
                .iter()
                .all(|found| is_excused(&found.message));
            assert!(is_implied, "{}{report}", context(seed, &case));
        }
    }
    assert!(
        (cases / 8..cases * 3 / 4).contains(&linearizable),
        "{linearizable}"
    );
}
