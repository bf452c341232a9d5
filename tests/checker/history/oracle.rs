//! Compares the linearizability search with brute force on small random histories.

use std::collections::HashSet;

use rand::seq::IndexedRandom;
use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::Value;

use super::workload::{Workload, execute, initial};
use super::*;

/// Returns whether the operations on one key are linearizable, by trying every order that respects real time.
fn is_linearizable(model: Model, operations: &[Operation]) -> bool {
    has_linearization(model, operations, |earlier, later| {
        operations[earlier].precedes(&operations[later])
    })
}

/// Returns whether some order of the operations on at most two keys explains their results, and respects `precedes` of their indices.
fn has_linearization(
    model: Model,
    operations: &[Operation],
    precedes: impl Fn(usize, usize) -> bool,
) -> bool {
    let indices = || 0..operations.len();
    let mut stack = vec![(0_u32, [initial(model), initial(model)])];
    let mut visited = HashSet::new();
    while let Some((done, state)) = stack.pop() {
        let remaining = || indices().filter(move |index| done >> index & 1 == 0);
        if remaining().all(|index| operations[index].outcome != Outcome::Ok) {
            return true;
        }
        for index in remaining() {
            let operation = &operations[index];
            if operation.outcome == Outcome::Fail || remaining().any(|other| precedes(other, index))
            {
                continue;
            }
            let mut next = state.clone();
            let object = &mut next[usize::from(operation.key == Some(json!(1)))];
            let result = execute(model, object, &operation.function, &operation.argument);
            let node = (done | 1 << index, next);
            if (operation.outcome == Outcome::Info || result == operation.result)
                && visited.insert(node.clone())
            {
                stack.push(node);
            }
        }
    }
    false
}

/// Returns a simulated history, usually with some results, outcomes or times changed.
fn random_history(
    model: Model,
    functions: &'static [&'static str],
    keys: usize,
    seed: u64,
) -> Vec<Operation> {
    let mut random = ChaCha8Rng::seed_from_u64(!seed);
    let mut operations = Workload {
        functions,
        keys,
        clients: random.random_range(1..=6),
        operations: random.random_range(1..=if model == Model::Kv { 10 } else { 14 }),
        values: [Some(2), Some(3), Some(5), None][random.random_range(0..4)],
        unknown: [0, 15, 40][random.random_range(0..3)],
        seed,
        ..workload(model)
    }
    .run();
    let (coarseness, reports_mismatches) = (random.random_range(1..=4), random.random_ratio(1, 4));
    for operation in &mut operations {
        operation.invoked.position /= coarseness;
        operation
            .completed
            .iter_mut()
            .for_each(|event| event.position /= coarseness);
        if operation.outcome == Outcome::Fail && reports_mismatches {
            *operation = operation.clone().ok(false);
        }
    }
    for _ in 0..random.random_range(0..=4) {
        let other = operations.choose(&mut random).unwrap().clone();
        let index = random.random_range(0..operations.len());
        let operation = &mut operations[index];
        let (start, end) = (
            other.invoked.position,
            operation.completed.as_ref().unwrap().position,
        );
        match random.random_range(0..4) {
            0 if operation.function == other.function && other.outcome == Outcome::Ok => {
                *operation = operation.clone().ok(other.result);
            }
            1 => operation.outcome = Outcome::Fail,
            2 => *operation = operation.clone().during(start.min(end), start.max(end)),
            _ => *operation = operation.clone().during(start, start + 1),
        }
    }
    for (index, operation) in operations.iter_mut().enumerate() {
        operation.process = index.to_string();
    }
    operations
}

fn agrees(model: Model, functions: &'static [&'static str], check: impl Fn(&History) -> Report) {
    let cases = fuzzer::sized(300, 3_000);
    let mut refused = 0;
    for seed in 0..cases {
        let operations = random_history(model, functions, 1, seed);
        let report = check(&operations.iter().cloned().collect());
        let context = || format!("{functions:?}, seed {seed}: {report}{operations:#?}");
        let is_valid = is_linearizable(model, &operations);
        let expected = if !is_valid {
            Conformance::Refused
        } else if !report.omissions.is_empty() {
            Conformance::Inconclusive
        } else {
            Conformance::Conforms
        };
        assert_eq!(report.verdict, expected, "{}", context());
        if let Some(violation) = &report.violation {
            refused += 1;
            assert!(violation.minimal, "{}", context());
            assert!(
                is_sound(model, &operations, violation),
                "unsound: {}",
                context()
            );
            assert!(is_minimal(model, violation), "not minimal: {}", context());
        }
    }
    assert!(
        (cases / 20..cases * 9 / 10).contains(&refused),
        "{refused} of {cases} refused"
    );
}

/// Returns whether a reported violation remains when the updates that it omits may take effect, except those hidden by
/// a later write.
fn is_sound(model: Model, operations: &[Operation], violation: &Violation) -> bool {
    let mut weakened = violation.operations.clone();
    let is_narrowed = violation.message.contains("only the element");
    for operation in operations {
        let is_hidden = |write: &Operation| {
            write.function == "write" && write.outcome == Outcome::Ok && operation.precedes(write)
        };
        let mut kept = violation.operations.iter();
        let is_unchanged = operation.outcome == Outcome::Ok && operation.result == false;
        if operation.outcome != Outcome::Fail
            && !is_unchanged
            && !kept.any(|kept| kept.process == operation.process || is_hidden(kept))
        {
            weakened.push(operation.clone());
            weakened.last_mut().unwrap().outcome = Outcome::Info;
        }
    }
    if is_narrowed {
        let element = violation
            .message
            .trim_end_matches(')')
            .rsplit(' ')
            .next()
            .unwrap();
        weakened
            .retain(|it| it.function == "read" || it.argument == element.parse::<Value>().unwrap());
    }
    !is_linearizable(model, &weakened)
}

/// Returns whether a violation disappears when its offending operation, or any one of its reads, is made unknown.
fn is_minimal(model: Model, violation: &Violation) -> bool {
    let mut operations = violation.operations.iter().enumerate();
    operations.all(|(index, operation)| {
        let mut fewer = violation.operations.clone();
        fewer[index].outcome = Outcome::Info;
        index != violation.culprit && operation.function != "read" || is_linearizable(model, &fewer)
    })
}

fn built_in_agrees(model: Model, functions: &'static [&'static str]) {
    agrees(model, functions, |history| check(history, model));
}

#[test]
fn registers_agree_with_brute_force() {
    built_in_agrees(Model::Register, &["read", "write"]);
    built_in_agrees(Model::Register, &["read", "write", "cas"]);
    built_in_agrees(Model::Register, &["read", "write", "cas", "cas", "cas"]);
}

#[test]
fn maps_agree_with_brute_force() {
    built_in_agrees(Model::Kv, &["read", "read", "write", "append", "append"]);
    built_in_agrees(Model::Kv, &["read", "write", "append", "cas"]);
    built_in_agrees(Model::Kv, &["read", "write", "cas"]);
}

#[test]
fn sets_agree_with_brute_force() {
    built_in_agrees(Model::Set, &["read", "add", "remove", "contains"]);
    built_in_agrees(Model::Set, &["read", "add", "remove", "insert", "delete"]);
}

#[test]
fn counters_agree_with_brute_force() {
    built_in_agrees(Model::Counter, &["read", "add"]);
    built_in_agrees(Model::Counter, &["read", "add", "decrement"]);
    built_in_agrees(Model::Counter, &["read", "incr", "decr"]);
    built_in_agrees(
        Model::Counter,
        &["read", "incr", "decr", "add", "decrement"],
    );
}

#[test]
fn order_of_each_process_at_equal_times_agrees_with_brute_force() {
    let workloads: [(_, &[_]); 4] = [
        (Model::Register, &["read", "read", "write", "cas"]),
        (Model::Kv, &["read", "read", "write", "append"]),
        (Model::Set, &["read", "add", "remove", "contains"]),
        (Model::Counter, &["read", "add", "decrement", "incr"]),
    ];
    for ((model, functions), keys) in workloads.into_iter().flat_map(|it| [(it, 1), (it, 2)]) {
        let cases = fuzzer::sized(200, 1_000);
        let mut reordered = 0;
        for seed in 0..cases {
            let mut random = ChaCha8Rng::seed_from_u64(seed);
            let mut operations = random_history(model, functions, keys, seed);
            // The clock is coarse, and an operation goes to any process that is idle.
            let tick = random.random_range(1..=6);
            let end = |operation: &Operation| operation.completed.as_ref().unwrap().position;
            for operation in &mut operations {
                *operation = operation
                    .clone()
                    .during(operation.invoked.position / tick, end(operation) / tick);
            }
            operations.sort_by_key(|operation| (operation.invoked.position, end(operation)));
            let mut ends = Vec::new();
            for operation in &mut operations {
                let mut idle = Vec::from_iter(0..ends.len());
                idle.retain(|process| ends[*process] <= operation.invoked.position);
                let process = *idle
                    .choose(&mut random)
                    .filter(|_| ends.len() > 1)
                    .unwrap_or(&ends.len());
                ends.resize(ends.len().max(process + 1), 0);
                ends[process] = end(operation);
                operation.process = process.to_string();
            }
            let report = check(&operations.iter().cloned().collect(), model);
            let context = || format!("{model}, seed {seed}: {report}{operations:#?}");
            assert_eq!(
                report.violation.is_none(),
                keeps_order(model, &operations),
                "{}",
                context()
            );
            assert_eq!(report.unfinished_keys, 0, "{}", context());
            if let Some(violation) = &report.violation {
                assert!(!keeps_order(model, &violation.operations), "{}", context());
                reordered += u64::from(is_linearizable(model, &operations));
            }
        }
        println!("{model}: {reordered} of {cases} histories reorder the operations of a process");
        assert!(reordered > cases / 100);
    }
}

/// Returns whether a linearization also keeps the order in which the operations of each process are listed.
fn keeps_order(model: Model, operations: &[Operation]) -> bool {
    has_linearization(model, operations, |earlier, later| {
        let one = &operations[earlier];
        let other = &operations[later];
        one.precedes(other)
            || earlier < later && one.process == other.process && one.outcome == Outcome::Ok
    })
}

/// A sequential specification without search hints, which supports every function of [`execute`].
struct Plain(Model);

impl Sequential for Plain {
    type State = Value;
    type Call = (String, Value, Option<Value>);

    fn initial(&self) -> Value {
        initial(self.0)
    }

    fn call(&self, operation: &Operation) -> Result<Option<Self::Call>, String> {
        let result = (operation.outcome == Outcome::Ok).then(|| operation.result.clone());
        let matters = result.is_some() || operation.function != "read";
        Ok(matters.then(|| {
            (
                operation.function.clone(),
                operation.argument.clone(),
                result,
            )
        }))
    }

    fn apply(&self, state: &Value, (function, argument, result): &Self::Call) -> Option<Value> {
        let mut next = state.clone();
        let actual = execute(self.0, &mut next, function, argument);
        result
            .as_ref()
            .is_none_or(|result| *result == actual)
            .then_some(next)
    }
}

#[test]
fn custom_specifications_agree_with_brute_force() {
    let queue = (Model::Set, &["push", "pop"][..]);
    for (model, functions) in [queue, (Model::Register, &["read", "write", "cas"])] {
        let check = |history: &History| {
            history
                .check_with(&Plain(model), &Limits::default())
                .unwrap()
        };
        agrees(model, functions, check);
    }
}
