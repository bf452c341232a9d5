//! Formats the values and records of the codec models for counterexamples.

use concord_systems::catalog::Error;

use super::{Damage, Number, Outcome, Record, Value, Writing};
use crate::catalog::display;
use crate::readable::{self, counted};

pub(super) fn value(value: &Value) -> String {
    match value {
        Value::Route(route) => format!("route {}", display::route(route)),
        Value::Delta(delta) => display::delta(delta),
        Value::Number(Number::Version, number) => format!("version {number}"),
        Value::Number(Number::NextId, number) => format!("next id {number}"),
        Value::Number(Number::DeltaFloor, number) => format!("delta floor {number}"),
    }
}

/// Formats a record's length and damage.
fn condition(record: &Record) -> String {
    let Damage {
        altered,
        cut,
        extended,
    } = record.damage;
    let damage = [
        (altered, ", altered"),
        (cut, ", cut"),
        (extended, ", extended"),
    ];
    let damage = damage
        .into_iter()
        .filter_map(|(is, text)| is.then_some(text));
    counted(record.raw.len(), "byte") + &damage.collect::<String>()
}

fn result(read: &Result<Value, Error>) -> String {
    read.as_ref()
        .map_or_else(|error| format!("the error {}", error.code()), value)
}

/// Describes the value that a record was written for, and the result of reading it.
pub(super) fn record(record: &Record) -> String {
    let read = record
        .read
        .as_ref()
        .map(|it| format!(" is read as {}", result(it)));
    format!(
        "the record of {} ({}){}",
        value(&record.value),
        condition(record),
        read.unwrap_or_default()
    )
}

pub(super) fn writing(writing: &Writing) -> serde_json::Value {
    match &writing.outcome {
        Outcome::Nothing => readable::parts([
            ("draft", display::route(&writing.draft).into()),
            (
                "changes",
                writing.changes.iter().map(display::change).collect(),
            ),
        ]),
        Outcome::Refused(refused, error) => readable::parts([
            ("refused", value(refused).into()),
            ("error", error.code().into()),
        ]),
        Outcome::Written(record) => readable::parts([
            ("written", value(&record.value).into()),
            ("record", condition(record).into()),
            ("read", record.read.as_ref().map(result).into()),
        ]),
    }
}
