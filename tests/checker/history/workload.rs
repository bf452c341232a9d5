//! Simulates clients of a correct object. The benchmark includes this file too.

use rand::{RngExt, SeedableRng};
use rand_chacha::ChaCha8Rng;
use serde_json::{Value, json};

use super::{Model, Operation, Outcome};

/// A value that only one write uses, in the middle of the workload, so that a later read of it is stale.
const RARE: &str = "rare";

#[derive(Clone, Copy, Debug)]
pub(crate) struct Workload {
    pub(crate) model: Model,
    /// The function names from which each operation's is drawn.
    pub(crate) functions: &'static [&'static str],
    pub(crate) clients: usize,
    pub(crate) operations: usize,
    pub(crate) keys: usize,
    /// The number of different arguments; `None` if all are different.
    pub(crate) values: Option<usize>,
    /// The percentage of operations with an unknown outcome.
    pub(crate) unknown: u32,
    /// Whether a read after three quarters of the run returns a value that was overwritten in its middle.
    pub(crate) is_stale: bool,
    pub(crate) seed: u64,
}

/// Applies an operation to a JSON state, and returns its result. `insert` and `delete` return whether they changed it,
/// and `incr` and `decr` the new count.
pub(crate) fn execute(model: Model, state: &mut Value, function: &str, argument: &Value) -> Value {
    let before = state.clone();
    let mut members = before.as_array().cloned().unwrap_or_default();
    match (model, function) {
        (_, "read") => return before,
        (_, "contains") => return members.contains(argument).into(),
        (_, "write") => *state = argument.clone(),
        (_, "cas") if before != argument[0] => return false.into(),
        (_, "cas") => *state = argument[1].clone(),
        (_, "append") => {
            *state = [&before, argument]
                .iter()
                .filter_map(|it| it.as_str())
                .collect::<String>()
                .into()
        }
        (Model::Counter, _) => {
            let sign = if function.starts_with("dec") { -1 } else { 1 };
            *state = (before.as_i64().unwrap_or(0) + sign * argument.as_i64().unwrap_or(1)).into();
            if ["incr", "decr"].contains(&function) {
                return state.clone();
            }
        }
        (_, "add" | "insert" | "remove" | "delete") => {
            members.retain(|member| member != argument);
            members.extend(
                ["add", "insert"]
                    .contains(&function)
                    .then(|| argument.clone()),
            );
            members.sort_by_key(Value::as_u64);
            *state = members.into();
            if ["insert", "delete"].contains(&function) {
                return (*state != before).into();
            }
        }
        (_, "push") => *state = members.iter().chain([argument]).cloned().collect(),
        _ => {
            *state = members.iter().skip(1).cloned().collect();
            return before[0].clone();
        }
    }
    Value::Null
}

pub(crate) fn initial(model: Model) -> Value {
    match model {
        Model::Kv => json!(""),
        Model::Set => json!([]),
        Model::Counter => json!(0),
        _ => Value::Null,
    }
}

impl Workload {
    pub(crate) fn run(self) -> Vec<Operation> {
        let mut random = ChaCha8Rng::seed_from_u64(self.seed);
        let mut states = vec![initial(self.model); self.keys];
        let mut operations: Vec<Operation> = Vec::new();
        // Each client's operation and key, and whether the operation has been executed.
        let mut clients = vec![None; self.clients];
        let (mut time, mut completed) = (0, 0);
        while completed < self.operations {
            time += 1;
            let client = random.random_range(0..self.clients);
            match clients[client] {
                None if operations.len() < self.operations => {
                    let (operation, key) = self.invoke(client, operations.len(), &mut random);
                    clients[client] = Some((operations.len(), key, false));
                    operations.push(operation.during(time, time));
                }
                None => {}
                Some((index, key, false)) => {
                    self.take_effect(&mut operations[index], &mut states[key], &mut random);
                    clients[client] = Some((index, key, true));
                }
                Some((index, _, true)) => {
                    let operation = &mut operations[index];
                    *operation = operation.clone().during(operation.invoked.position, time);
                    clients[client] = None;
                    completed += 1;
                }
            }
        }
        if self.is_stale {
            let mut late = operations.iter_mut().skip(self.operations * 3 / 4);
            let read = late.find(|it| {
                it.function == "read" && it.outcome == Outcome::Ok && it.key == Some(0.into())
            });
            read.expect("the workload reads").result = RARE.into();
        }
        operations
    }

    fn invoke(self, client: usize, index: usize, random: &mut ChaCha8Rng) -> (Operation, usize) {
        if self.is_stale && index == self.operations / 2 {
            return (Operation::new(client, "write", RARE).key(0), 0);
        }
        let function = self.functions[random.random_range(0..self.functions.len())];
        let key = random.random_range(0..self.keys);
        let mut value = |unique: usize| match (self.model, self.values) {
            (Model::Kv, Some(values)) => {
                json!(["a", "b", "ab", "c", ""][random.random_range(0..values) % 5])
            }
            (Model::Kv, None) => json!(format!("<{unique}>")),
            (_, values) => json!(values.map_or(unique, |values| random.random_range(0..values))),
        };
        let argument = match function {
            "read" | "pop" => Value::Null,
            "cas" => json!([value(index.saturating_sub(1)), value(index)]),
            _ => value(index),
        };
        (Operation::new(client, function, argument).key(key), key)
    }

    fn take_effect(self, operation: &mut Operation, state: &mut Value, random: &mut ChaCha8Rng) {
        let is_unknown = random.random_ratio(self.unknown, 100) && operation.argument != RARE;
        // Otherwise hardly any would succeed under contention.
        if operation.function == "cas" && random.random() {
            operation.argument[0] = state.clone();
        }
        if is_unknown && random.random() {
            return;
        }
        let result = execute(self.model, state, &operation.function, &operation.argument);
        if operation.function == "cas" && result == false && !is_unknown {
            operation.outcome = Outcome::Fail;
        } else if !is_unknown {
            (operation.outcome, operation.result) = (Outcome::Ok, result);
        }
    }
}
