//! Decides whether the fields that records lack are empty, missing or misspelled.
//!
//! One record cannot tell: Go's `omitempty` drops zeros, and other writers drop nulls. The other records can. A spare
//! field that never accompanies the expected one may be its misspelling, and a writer that spells out an empty value
//! once does not omit empty values.

use std::collections::{BTreeSet, HashSet};
use std::mem::{Discriminant, discriminant};

use concord_search::readable::counted;
use foldhash::fast::FixedState;
use indexmap::IndexMap;
use serde_json::Value;

use super::field::{ARGUMENT, END, ERROR, FINAL, Field, KEY, OUTPUT, PROCESS, RESULT, TYPE};
use super::late::may_have_late_argument;
use super::payload::Payload;
use super::record::Conflict;
use crate::conformance::time::{self, Time};
use crate::history::gaps::Need;
use crate::history::operation::shown;
use crate::history::values::{Function, is_query, is_relevant};
use crate::history::{History, LogError, Operation, Outcome};

/// The maximum number of distinct values of spare fields that are kept. A key recurs, so it is among the first.
const MAX_SPARE_VALUES: usize = 1024;

/// The fields of an operation's records that are not read.
pub(super) type SpareFields<'a> = [(&'a String, &'a Value)];

/// The use of one field by the operations that may need it, which are identified by their indices.
#[derive(Default)]
struct Usage {
    is_present: bool,
    has_null: bool,
    /// Whether the field is 0, `false` or the empty string in some record.
    has_zero: bool,
    /// The types of the field's values.
    types: Vec<Discriminant<Value>>,
    /// The names of the spare fields that accompany the field.
    companions: HashSet<String, FixedState>,
    omissions: Vec<usize>,
    /// The spare fields that could replace the field, each with the first operation in which it does, and its type
    /// there.
    suspects: IndexMap<String, (usize, Discriminant<Value>), FixedState>,
}

impl Usage {
    /// Records an operation. If it lacks the field, `could_replace` selects the suspects among its spare fields.
    fn add(
        &mut self,
        index: usize,
        value: Option<&Value>,
        spare: &SpareFields<'_>,
        could_replace: impl Fn(&str, &Value) -> bool,
    ) {
        match value {
            Some(value) => {
                self.is_present = true;
                self.has_null |= value.is_null();
                self.has_zero |= is_zero(value);
                if !self.types.contains(&discriminant(value)) {
                    self.types.push(discriminant(value));
                }
            }
            None => self.omissions.push(index),
        }
        for &(name, spare_value) in spare {
            if self.companions.contains(name) {
                continue;
            }
            if value.is_some() {
                self.companions.insert(name.clone());
            } else if !self.suspects.contains_key(name) && could_replace(name, spare_value) {
                self.suspects
                    .insert(name.clone(), (index, discriminant(spare_value)));
            }
        }
    }

    /// Fails if a suspect that is `selected` never accompanies the field.
    fn check_suspects(
        &self,
        field: &Field,
        history: &History,
        selected: impl Fn(&str, &Discriminant<Value>) -> bool,
    ) -> Result<(), LogError> {
        let suspects = self.suspects.iter();
        let suspects = suspects
            .filter(|(name, (_, kind))| !self.companions.contains(*name) && selected(name, kind));
        let Some((name, &(index, _))) = suspects.min_by_key(|(name, _)| !field.resembles(name))
        else {
            return Ok(());
        };
        let name = shown(&name.as_str().into());
        let error = missing(&history.operations[index], field);
        let why = format!("{}, unless {name} holds it", error.why);
        Err(LogError::new(error.place, why))
    }

    /// Checks a field that has a default: fails if another field resembles it.
    fn check_spelling(&self, field: &Field, history: &History) -> Result<(), LogError> {
        self.check_suspects(field, history, |name, _| field.resembles(name))
    }

    /// Checks a field without a default: fails if no record has it, or if another field takes its place.
    fn check_presence(&self, field: &Field, history: &History) -> Result<(), LogError> {
        if self.is_present {
            // A field of another type is more likely the reason for the omission, such as `"found": false`.
            let has_only_null = self.types == [discriminant(&Value::Null)];
            return self.check_suspects(field, history, |name, kind| {
                field.resembles(name)
                    || !ERROR.has(name) && (has_only_null || self.types.contains(kind))
            });
        }
        self.check_spelling(field, history)?;
        self.check_complete(field, history)
    }

    fn check_complete(&self, field: &Field, history: &History) -> Result<(), LogError> {
        let first = self.omissions.first();
        first.map_or(Ok(()), |&index| {
            Err(missing(&history.operations[index], field))
        })
    }

    /// Checks a key or a process: fails unless the omissions stand for one that is 0 or the empty string, as far as the
    /// history shows. Then no record spells that value out, and both reads and updates omit it.
    fn check_identifier(&self, field: &Field, history: &History) -> Result<(), LogError> {
        self.check_presence(field, history)?;
        let omissions = self.omissions.iter();
        let queries = omissions.filter(|&&index| is_query(&history.operations[index]));
        let has_both_kinds = (1..self.omissions.len()).contains(&queries.count());
        if has_both_kinds && !self.has_zero && !self.has_null {
            return Ok(());
        }
        self.check_complete(field, history)
    }

    /// Adds a note that states how the omissions were read.
    fn note(&self, name: &str, meaning: &str, history: &mut History) {
        if !self.omissions.is_empty() {
            let operations = counted(self.omissions.len(), "operation");
            history.notes.push(format!(
                "the {name} is omitted in {operations}, and {meaning}"
            ));
        }
    }
}

fn is_zero(value: &Value) -> bool {
    *value == 0 || *value == "" || *value == false
}

fn is_set(value: &Value) -> bool {
    match value {
        Value::Array(parts) => !parts.is_empty(),
        Value::Object(fields) => !fields.is_empty(),
        _ => !value.is_null() && !is_zero(value),
    }
}

fn missing(operation: &Operation, field: &Field) -> LogError {
    let function = shown(&operation.function.as_str().into());
    operation.error(format_args!(
        "the operation {function} has no field {field}"
    ))
}

/// The fields that only the record of a whole operation may lack.
pub(super) struct Interval {
    pub(super) process: Option<Value>,
    pub(super) has_type: bool,
    pub(super) start: Time,
    /// Whether the record has a field for the completion time, even if it is null.
    pub(super) has_end: bool,
}

/// The use of each field by the operations of a history.
#[derive(Default)]
pub(super) struct Omissions {
    keys: Usage,
    arguments: Usage,
    /// The arguments of the functions that add and subtract, which a counter does not require.
    amounts: Usage,
    /// The operations among those whose invocation has null, alone or after a key.
    null_amounts: Vec<usize>,
    results: Usage,
    cas_results: Usage,
    final_marks: Usage,
    processes: Usage,
    types: Usage,
    ends: Usage,
    /// The first operation that lacks an element, if the history is of a set.
    without_element: Option<usize>,
    /// The operations that count as successful for lack of a type, although they have an error.
    with_error: Vec<usize>,
    /// The reads that have a result, but whose outcome is unknown for lack of a type and a completion time.
    unfinished_reads: Vec<usize>,
    /// The first strings and numbers in the spare fields of updates. One of those fields may be the key.
    spare_values: HashSet<Value, FixedState>,
    /// The names of the fields that were read and ignored in each conflict.
    conflicts: BTreeSet<(&'static str, &'static str)>,
}

/// Returns a placeholder for the value of a field that is present.
fn presence(is_present: bool) -> Option<&'static Value> {
    is_present.then_some(&Value::Bool(true))
}

impl Omissions {
    pub(super) fn add(
        &mut self,
        index: usize,
        operation: &Operation,
        payload: &Payload,
        has_final_mark: bool,
        spare: &SpareFields<'_>,
    ) {
        if is_query(operation) {
            let is_mark = |_: &str, value: &Value| is_set(value);
            self.final_marks
                .add(index, presence(has_final_mark), spare, is_mark);
        }
        if !is_relevant(operation) {
            return;
        }
        let any = |_: &str, _: &Value| true;
        let function = Function::of(operation);
        let argument = payload.argument();
        self.keys.add(index, payload.key.as_ref(), spare, any);
        if self.spare_values.len() < MAX_SPARE_VALUES
            && !self.keys.is_present
            && !is_query(operation)
        {
            let values = spare.iter().map(|(_, value)| *value);
            let scalars = values.filter(|value| value.is_string() || value.is_number());
            self.spare_values.extend(scalars.cloned());
        }
        match function {
            Some(Function::Add | Function::Subtract) => {
                let is_amount =
                    |name: &str, value: &Value| value.is_number() || !ARGUMENT.is_synonym(name);
                self.amounts.add(index, argument, spare, is_amount);
                let invoked = payload.argument.as_ref();
                if invoked.is_some_and(|value| value.get(1).unwrap_or(value).is_null()) {
                    self.null_amounts.push(index);
                }
            }
            Some(Function::Read | Function::Delete) | None => {}
            Some(_) => self.arguments.add(index, argument, spare, any),
        }
        if argument.is_none() && matches!(function, Some(Function::Add | Function::Delete)) {
            self.without_element.get_or_insert(index);
        }
        if is_query(operation) {
            self.results.add(index, payload.result.as_ref(), spare, any);
        } else if function == Some(Function::Cas) && operation.outcome == Outcome::Ok {
            let result = payload.result.as_ref().filter(|result| result.is_boolean());
            self.cas_results
                .add(index, result, spare, |_, value| *value == false);
        }
    }

    pub(super) fn add_interval(
        &mut self,
        index: usize,
        operation: &Operation,
        interval: &Interval,
        result: Option<&Value>,
        spare: &SpareFields<'_>,
    ) {
        let is_unfinished = !interval.has_type && operation.outcome == Outcome::Info;
        if is_unfinished && is_query(operation) && result.is_some_and(is_set) {
            self.unfinished_reads.push(index);
        }
        if is_relevant(operation) {
            self.processes
                .add(index, interval.process.as_ref(), spare, |_, _| true);
        }
        // A read or a delete is "not ok" if the key is absent.
        let may_find_nothing =
            is_query(operation) || Function::of(operation) == Some(Function::Delete);
        let denies_success = |_: &str, value: &Value| match value {
            Value::Bool(is_ok) => !is_ok && !may_find_nothing,
            _ => ["fail", "failed", "info", "unknown", "timeout"]
                .iter()
                .any(|word| value == word),
        };
        self.types
            .add(index, presence(interval.has_type), spare, denies_success);
        if interval.has_type && !interval.has_end {
            return;
        }
        let is_end = |name: &str, value: &Value| {
            let is_later =
                |time: Time| time.scale == interval.start.scale && time >= interval.start;
            END.resembles(name) || time::parse(value).is_some_and(is_later)
        };
        self.ends
            .add(index, presence(interval.has_end), spare, is_end);
        let is_error = |(name, value): &(&String, &Value)| {
            ERROR.names.contains(&name.as_str()) && !is_zero(value)
        };
        if !interval.has_type && operation.outcome == Outcome::Ok && spare.iter().any(is_error) {
            self.with_error.push(index);
        }
    }

    /// Records that a record of the operation with this index has a field under two names.
    pub(super) fn add_conflict(&mut self, index: usize, conflict: Conflict, history: &mut History) {
        self.conflicts.insert((conflict.name, conflict.ignored));
        if !is_authoritative(conflict.name) {
            history.add_gap(Need::Violation(index), conflict.error);
        }
    }

    /// Fails if every check needs a missing field. Records the other omissions as the history's gaps and notes.
    pub(super) fn review(&self, history: &mut History) -> Result<(), LogError> {
        self.review_outcomes(history)?;
        self.review_values(history)?;
        self.review_amounts(history)?;
        self.review_conflicts(history);
        if self.keys.is_present {
            self.keys.check_identifier(&KEY, history)?;
            self.keys.note("key", "counts as one more key", history);
        } else {
            self.keys.check_spelling(&KEY, history)?;
            self.review_arguments_of_reads(history);
        }
        if let Err(error) = self.processes.check_identifier(&PROCESS, history) {
            let mut anonymous = self.processes.omissions.iter();
            if anonymous.any(|&index| is_query(&history.operations[index])) {
                history.add_gap(Need::InferredFinalReads, error.clone());
            }
            history.add_gap(Need::Sessions, error);
        } else {
            self.processes
                .note("process", "counts as one more process", history);
        }
        if let Err(error) = self.final_marks.check_spelling(&FINAL, history) {
            history.add_gap(Need::FinalMarks, error);
        }
        Ok(())
    }

    fn review_outcomes(&self, history: &mut History) -> Result<(), LogError> {
        self.types.check_spelling(&TYPE, history)?;
        self.cas_results.check_spelling(&OUTPUT, history)?;
        let omissions = &self.cas_results.omissions;
        if self.cas_results.is_present && !self.cas_results.has_zero && !omissions.is_empty() {
            // A writer that records `true` and never `false` may omit it.
            doubt(omissions, &OUTPUT, history);
            let operations = counted(omissions.len(), "cas operation");
            history.omit(
                "no_cas_result",
                format!("the result is omitted in {operations}, and counts as true; record it, also if it is false"),
            );
        }
        self.ends.check_suspects(&END, history, |_, _| true)?;
        if !self.ends.is_present {
            self.ends.check_complete(&END, history)?;
        }
        for &index in &self.ends.omissions {
            let operation = &history.operations[index];
            // A read that has a result did return.
            if is_query(operation) && !operation.result.is_null() && !is_zero(&operation.result) {
                return Err(missing(operation, &END));
            }
        }
        if let Some(&index) = self.unfinished_reads.first() {
            history.omitted += self.unfinished_reads.len();
            let message = format!(
                "the result of {} without a time of return is not compared, first at {}; record that time",
                counted(self.unfinished_reads.len(), "read"),
                history.operations[index].place()
            );
            history.omit("no_return_time", message);
        }
        doubt(&self.with_error, &TYPE, history);
        Ok(())
    }

    fn review_values(&self, history: &mut History) -> Result<(), LogError> {
        self.arguments.check_presence(&ARGUMENT, history)?;
        self.results.check_presence(&RESULT, history)?;
        // A habit of the writer shows more than once. If only one side omits zeros, null would not match them.
        let is_habit = self.results.omissions.len() > 1 && !self.results.has_null;
        if !is_habit || (self.arguments.has_zero && !self.results.has_zero) {
            doubt(&self.results.omissions, &RESULT, history);
        }
        if !is_habit || self.results.has_zero {
            doubt(&self.arguments.omissions, &ARGUMENT, history);
        }
        self.arguments.note("argument", "counts as null", history);
        self.results.note("result", "counts as null", history);
        Ok(())
    }

    fn review_amounts(&self, history: &mut History) -> Result<(), LogError> {
        self.amounts.check_spelling(&ARGUMENT, history)?;
        history.null_amounts.clone_from(&self.null_amounts);
        if let Some(index) = self.without_element {
            history.add_gap(
                Need::Elements,
                missing(&history.operations[index], &ARGUMENT),
            );
        }
        if self.amounts.is_present {
            // Among adds with amounts, one without may add 0 or 1.
            let mut adds = self.amounts.omissions.clone();
            adds.retain(|&index| may_have_late_argument(&history.operations[index]));
            doubt(&adds, &ARGUMENT, history);
        }
        Ok(())
    }

    fn review_conflicts(&self, history: &mut History) {
        for (name, ignored) in &self.conflicts {
            let note = format!("\"{ignored}\" is ignored where it differs from \"{name}\"");
            if is_authoritative(name) {
                history.notes.push(note);
            } else {
                history.omit(
                    format!("ambiguous_field:{ignored}"),
                    note + "; say which one counts with a mapping (--mapping)",
                );
            }
        }
    }

    /// A read needs no argument, so one that does not repeat the result is its key or its options. It can be a key only
    /// if the updates have one too: in a spare field, or as a part of their argument.
    fn review_arguments_of_reads(&self, history: &mut History) {
        let operations = &history.operations;
        let mut reads: Vec<_> = (0..operations.len()).collect();
        reads.retain(|&index| {
            let operation = &operations[index];
            operation.key.is_none()
                && is_set(&operation.argument)
                && operation.argument != operation.result
                && Function::of(operation) == Some(Function::Read)
        });
        let is_in_update = |index: &usize| self.spare_values.contains(&operations[*index].argument);
        let has_room = reads.iter().any(is_in_update)
            || !reads.is_empty() && operations.iter().any(has_compound_argument);
        if has_room {
            doubt(&reads, &KEY, history);
        }
    }
}

/// Returns whether a name is the documented one of its field, and has no other use. Another name of that field is then
/// taken for unrelated data, such as the `status` of a transport beside a `type`.
fn is_authoritative(name: &str) -> bool {
    ["f", "type", "call", "return"].contains(&name)
}

/// Returns whether an update's argument has more parts than its function needs.
fn has_compound_argument(operation: &Operation) -> bool {
    let is_compound = |value: &Value| value.is_array() || value.is_object();
    match (Function::of(operation), operation.argument.as_array()) {
        (Some(Function::Read), _) => false,
        (Some(Function::Cas), Some(pair)) if pair.len() == 2 => pair.iter().any(is_compound),
        _ => is_compound(&operation.argument),
    }
}

/// Records that these operations lack a field, so that no violation may rest on them.
fn doubt(indices: &[usize], field: &Field, history: &mut History) {
    for &index in indices {
        history.add_gap(
            Need::Violation(index),
            missing(&history.operations[index], field),
        );
    }
}
