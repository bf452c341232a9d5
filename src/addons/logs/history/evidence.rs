//! Evidence that the values in the completions of updates are arguments, and not results.
//!
//! It is not enough that only the arguments explain a history, because a bug can cause that: a lost write of null that
//! returns the previous value looks like a write of that value.

use std::collections::{HashMap, HashSet};

use serde_json::Value;

use super::values::{Function, delta, elements, is_relevant, result};
use super::{History, Model, Operation, Outcome};

impl History {
    /// Returns whether `self`, which conforms to the named model, is the only plausible reading. `as_results` is the
    /// other reading.
    pub(super) fn rules_out(&self, as_results: &History, model: &str) -> bool {
        let mut late_functions = Vec::new();
        for (index, _) in &self.guessed_arguments {
            let function = Function::of(&self.operations[*index]);
            if !late_functions.contains(&function) {
                late_functions.push(function);
            }
        }
        // If one call of a function has a result, so may the others.
        let has_results = self.operations.iter().any(|operation| {
            late_functions.contains(&Function::of(operation))
                && result(operation)
                    .is_some_and(|value| !value.is_null() && *value != operation.argument)
        });
        match Model::ALL.iter().find(|known| known.name() == model) {
            _ if has_results => false,
            Some(Model::Set) => !self.has_null_element(),
            Some(Model::Counter) => as_results.reads_unreachable_count(),
            // An append of null would do nothing.
            Some(Model::Kv) if late_functions.contains(&Some(Function::Append)) => true,
            Some(Model::Kv | Model::Register) => as_results.observes_unwritten_value(),
            None => false,
        }
    }

    fn has_null_element(&self) -> bool {
        let has_null = |set| elements(set).is_some_and(|set| set.contains(&Value::Null));
        let names_null = |operation: &Operation| {
            operation.outcome == Outcome::Ok
                && Function::of(operation) != Some(Function::Read)
                && operation.argument.is_null()
        };
        has_null(&self.initial) || self.operations.iter().any(names_null)
    }

    /// Returns whether a read or a `cas` finds a value that no update writes.
    fn observes_unwritten_value(&self) -> bool {
        // A key-value store has three notations for a missing value.
        let missing = [Value::Null, "".into(), Value::Array(Vec::new())];
        let mut written: HashSet<&Value> = missing.iter().chain([&self.initial]).collect();
        let mut observed = Vec::new();
        // Failed updates count too, since a bug may have applied them.
        for operation in &self.operations {
            match Function::of(operation) {
                Some(Function::Read) => observed.extend(result(operation)),
                Some(Function::Write) => written.extend([&operation.argument]),
                Some(Function::Cas) => {
                    written.insert(&operation.argument[1]);
                    if result(operation).is_some_and(|value| *value != false) {
                        observed.push(&operation.argument[0]);
                    }
                }
                // Appends compose values that are no argument.
                Some(Function::Append) => return false,
                _ => {}
            }
        }
        observed.iter().any(|value| !written.contains(value))
    }

    /// Returns whether a read is too far from every count that an update returned, even if all updates of its key were
    /// applied once more. So lost or duplicated updates do not explain it.
    fn reads_unreachable_count(&self) -> bool {
        let initial = self.initial_count().unwrap_or_default();
        let count = |operation: &Operation| result(operation)?.as_number()?.as_i128();
        let is_read = |operation: &&Operation| Function::of(operation) == Some(Function::Read);
        let mut keys = HashMap::new();
        for update in &self.operations {
            if is_read(&update) || !is_relevant(update) {
                continue;
            }
            let (returned, change) = keys.entry(&update.key).or_insert(([initial; 2], [0; 2]));
            let count = count(update).unwrap_or(initial);
            let amount = delta(update).unwrap_or_default();
            *returned = [count.min(returned[0]), count.max(returned[1])];
            *change = [change[0] + amount.min(0), change[1] + amount.max(0)];
        }
        self.operations.iter().filter(is_read).any(|read| {
            let (Some(count), Some(([lowest, highest], [decrease, increase]))) =
                (count(read), keys.get(&read.key))
            else {
                return false;
            };
            !(lowest + decrease..=highest + increase).contains(&count)
        })
    }
}
