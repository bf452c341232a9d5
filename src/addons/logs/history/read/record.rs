//! Takes typed fields from one record of a history file.

use std::fmt::Display;
use std::mem::discriminant;
use std::sync::Arc;

use serde_json::{Map, Value};

use super::field::{FINAL, FUNCTION, Field, PROCESS, TYPE};
use crate::conformance::records;
use crate::conformance::time::{self, Time};
use crate::history::operation::shown;
use crate::history::values::Function;
use crate::history::{LogError, Outcome};

/// A field's value: `None` if the record lacks the field, or an error if it is duplicated or not understood.
pub(super) type Taken<T> = Result<Option<T>, LogError>;

/// The value of a record's `type`.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Kind {
    Invocation,
    Completion(Outcome),
}

impl Kind {
    fn parse(value: &Value) -> Option<Self> {
        Some(match value.as_str()? {
            "invoke" => Kind::Invocation,
            "ok" => Kind::Completion(Outcome::Ok),
            "fail" => Kind::Completion(Outcome::Fail),
            "info" | "unknown" => Kind::Completion(Outcome::Info),
            _ => return None,
        })
    }
}

/// A record, without the fields that were taken from it.
pub(super) struct Record {
    pub(super) record: records::Record,
    pub(super) file: Arc<str>,
    /// The fields that the record has under two names, with different values.
    pub(super) conflicts: Vec<Conflict>,
}

/// Two names of one field with different values in one record.
pub(super) struct Conflict {
    /// The name whose value is read.
    pub(super) name: &'static str,
    pub(super) ignored: &'static str,
    pub(super) error: LogError,
}

/// Returns whether two values differ although they have one type. Under two names of a field, a value of another type
/// is unrelated, such as an HTTP `status` beside a `type`.
pub(super) fn differs_within_type(first: &Value, other: &Value) -> bool {
    first != other && discriminant(first) == discriminant(other)
}

impl Record {
    pub(super) fn new(record: records::Record, file: &Arc<str>) -> Self {
        Record {
            record,
            file: Arc::clone(file),
            conflicts: Vec::new(),
        }
    }

    /// Returns a record with other fields at the same place.
    pub(super) fn with_fields(&self, fields: Map<String, Value>) -> Record {
        let record = records::Record {
            fields,
            span: None,
            ..self.record
        };
        Record::new(record, &self.file)
    }

    pub(super) fn error(&self, why: impl Display) -> LogError {
        let records::Record { unit, number, .. } = &self.record;
        LogError::new(format_args!("{}, {unit} {number}", self.file), why)
    }

    pub(super) fn has(&self, field: &Field) -> bool {
        let mut values = field.names.iter().map(|name| self.record.fields.get(*name));
        values.any(|value| value.is_some_and(|value| !value.is_null()))
    }

    /// Returns the fields that were not taken and are not null.
    pub(super) fn spare_fields(&self) -> impl Iterator<Item = (&String, &Value)> + Clone {
        (self.record.fields.iter()).filter(|(_, value)| !value.is_null())
    }

    /// Moves a field to a new record at the same place.
    pub(super) fn split_off(&mut self, field: &Field) -> Record {
        let names = field.names.iter();
        let moved = names.filter_map(|name| self.record.fields.remove_entry(*name));
        let fields = Map::from_iter(moved);
        self.with_fields(fields)
    }

    /// Takes a field under all its names, and returns the first value that is not null, or else null. Records a
    /// [`Conflict`] if a later value `conflicts` with it.
    pub(super) fn value(
        &mut self,
        field: &Field,
        conflicts: impl Fn(&Value, &Value) -> bool,
    ) -> Taken<Value> {
        Ok(self.named(field, conflicts)?.map(|(_, value)| value))
    }

    fn named(
        &mut self,
        field: &Field,
        conflicts: impl Fn(&Value, &Value) -> bool,
    ) -> Taken<(&'static str, Value)> {
        let mut found: Option<(&'static str, Value)> = None;
        for &name in field.names {
            let value = self.record.take(name);
            match (found.as_ref().filter(|(_, first)| !first.is_null()), value) {
                (None, Err(why)) => return Err(self.error(why)),
                (None, Ok(Some(value))) => found = Some((name, value)),
                (Some((first_name, first)), Ok(Some(value)))
                    if !value.is_null() && conflicts(first, &value) =>
                {
                    let error = self.error(format_args!(
                        "\"{first_name}\" is {} but \"{name}\" is {}, and both name one field",
                        shown(first),
                        shown(&value)
                    ));
                    self.conflicts.push(Conflict {
                        name: first_name,
                        ignored: name,
                        error,
                    });
                }
                _ => {}
            }
        }
        Ok(found)
    }

    /// Takes a field and parses it. Null counts as absent.
    fn parsed<T>(
        &mut self,
        field: &Field,
        conflicts: impl Fn(&Value, &Value) -> bool,
        parse: impl Fn(&Value) -> Option<T>,
        expected: &str,
    ) -> Taken<T> {
        let named = self.named(field, conflicts)?;
        let Some((name, value)) = named.filter(|(_, value)| !value.is_null()) else {
            return Ok(None);
        };
        let invalid = || {
            self.error(format_args!(
                "\"{name}\" is {}, expected {expected}",
                shown(&value)
            ))
        };
        parse(&value).map(Some).ok_or_else(invalid)
    }

    /// Takes the process. The names of this field may differ in value, since a process runs on a thread of a client.
    pub(super) fn process(&mut self) -> Taken<Value> {
        let process = self.value(&PROCESS, |_, _| false)?;
        Ok(process.filter(|process| !process.is_null()))
    }

    pub(super) fn kind(&mut self) -> Taken<Kind> {
        let conflicts = |first: &Value, other: &Value| match [first, other].map(Kind::parse) {
            [Some(Kind::Completion(first)), Some(Kind::Completion(other))] => first != other,
            _ => false,
        };
        let expected = "invoke, ok, fail or info (a table in a mapping can translate it)";
        self.parsed(&TYPE, conflicts, Kind::parse, expected)
    }

    pub(super) fn function(&mut self) -> Taken<String> {
        let built_in = |value: &Value| value.as_str().and_then(Function::named);
        let conflicts = |first: &Value, other: &Value| {
            built_in(other).is_some_and(|other| built_in(first) != Some(other))
        };
        let name = |value: &Value| value.as_str().map(str::to_owned);
        self.parsed(&FUNCTION, conflicts, name, "a name")
    }

    pub(super) fn time(&mut self, field: &Field) -> Taken<Time> {
        let conflicts = |first: &Value, other: &Value| match [first, other].map(time::parse) {
            [Some(first), Some(other)] => first.scale == other.scale && first != other,
            _ => false,
        };
        let expected = "a number, or a date with a time of day";
        self.parsed(field, conflicts, time::parse, expected)
    }

    pub(super) fn final_mark(&mut self) -> Taken<bool> {
        self.parsed(&FINAL, Value::ne, Value::as_bool, "true or false")
    }
}
