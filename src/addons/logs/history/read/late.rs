//! Takes the argument of an update from its completion, if its invocation has null.

use std::collections::HashSet;
use std::mem::discriminant;

use serde_json::Value;

use crate::history::gaps::Need;
use crate::history::values::{Function, elements, is_query, is_unit_step};
use crate::history::{History, Operation, Outcome};

/// A value of a completion that has values in place of the nulls in the invocation's argument.
pub(super) enum Late {
    /// The completion's `input`, which can only be the argument.
    Stated(Value),
    /// The completion's `value`, which may be a result instead. After a timeout, it may also be the error.
    Guessed(Value),
}

/// The late arguments of a history's updates, which are identified by their indices.
#[derive(Default)]
pub(super) struct LateArguments {
    /// Whether the writer of the history records arguments late: it stated one, or a successful update has one.
    is_habit: bool,
    /// The arguments of the invocations that a guess has replaced.
    replaced: Vec<(usize, Value)>,
    /// The values with which updates ended in an unknown outcome.
    proposed: Vec<(usize, Value)>,
    /// The updates whose argument may be an error that stands in its place.
    doubtful: Vec<usize>,
}

impl LateArguments {
    pub(super) fn add(&mut self, index: usize, operation: &mut Operation, late: Late) {
        match late {
            Late::Stated(value) => {
                self.is_habit = true;
                operation.argument = value;
            }
            Late::Guessed(value) if operation.outcome == Outcome::Ok => {
                self.is_habit = true;
                self.replace(index, operation, value);
            }
            Late::Guessed(value) => self.proposed.push((index, value)),
        }
    }

    fn replace(&mut self, index: usize, operation: &mut Operation, value: Value) {
        let invoked = std::mem::replace(&mut operation.argument, value);
        self.replaced.push((index, invoked));
    }

    /// Gives each update with an unknown outcome the value of its completion, if that is like the other values of the
    /// history. Jepsen's clients may put an error such as `:timed-out` there.
    pub(super) fn accept_proposals(&mut self, operations: &mut [Operation]) {
        if self.proposed.is_empty() {
            return;
        }
        let mut types = HashSet::new();
        for operation in operations.iter().filter(|it| it.outcome == Outcome::Ok) {
            match elements(&operation.result) {
                _ if !is_query(operation) => types.extend([discriminant(&operation.argument)]),
                Some(elements) => types.extend(elements.iter().map(discriminant)),
                None => types.extend([discriminant(&operation.result)]),
            }
        }
        for (index, value) in std::mem::take(&mut self.proposed) {
            let operation = &mut operations[index];
            let may_be_error = operation.argument.is_null() && !value.is_number();
            if may_be_error && !types.contains(&discriminant(&value)) {
                continue;
            }
            self.doubtful.extend(may_be_error.then_some(index));
            self.replace(index, operation, value);
        }
    }

    /// Records the guesses in the history. `has_pairs` says whether keys were moved out of the arguments since.
    pub(super) fn finish(mut self, history: &mut History, has_pairs: bool) {
        if has_pairs {
            for (_, argument) in &mut self.replaced {
                *argument = argument.get_mut(1).map(Value::take).into();
            }
        }
        history.guessed_arguments = self.replaced;
        if !self.is_habit {
            return;
        }
        // An update that never got its argument may have written anything.
        for (index, operation) in history.operations.iter().enumerate() {
            let is_unknown = operation.outcome == Outcome::Info && operation.argument.is_null();
            if is_unknown && may_have_late_argument(operation) {
                self.doubtful.push(index);
            }
        }
        for index in self.doubtful {
            let why = "the \"value\" of this update is unknown, since it did not succeed";
            let error = history.operations[index].error(why);
            history.add_gap(Need::LateArgument(index), error);
        }
    }
}

/// Returns whether the value of this operation's completion may repeat its argument, as in Jepsen. An increment returns
/// the new count instead, and a delete the old value.
pub(super) fn may_have_late_argument(operation: &Operation) -> bool {
    match Function::of(operation) {
        Some(Function::Write | Function::Append | Function::Cas) => true,
        Some(Function::Delete) => operation.function.eq_ignore_ascii_case("remove"),
        Some(Function::Add) => !is_unit_step(operation),
        _ => false,
    }
}

/// Returns whether `late` differs from `argument` only by having values in place of nulls, also within pairs.
pub(super) fn completes(argument: &Value, late: &Value) -> bool {
    match (argument, late) {
        (Value::Null, _) => !late.is_null(),
        (Value::Array(parts), Value::Array(late_parts))
            if parts.len() == 2 && late_parts.len() == 2 =>
        {
            let mut pairs = parts.iter().zip(late_parts);
            argument != late && pairs.all(|(part, late)| part == late || completes(part, late))
        }
        _ => false,
    }
}
