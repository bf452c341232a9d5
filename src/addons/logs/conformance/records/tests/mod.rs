//! Tests of the log readers.

mod fuzz;
mod itf;
mod limits;
mod otlp;
mod structured;
mod text;

use serde_json::Value;

use super::{Format, Item, ReadError, Record, read};

/// The result of reading one log: its records, dropped data, truncation and error.
#[derive(Debug, Default, PartialEq)]
struct Outcome {
    records: Vec<Record>,
    /// The notices of dropped data, each formatted as `unit number: why`.
    dropped: Vec<String>,
    /// The position of the truncated record, formatted as `unit number`.
    torn: Option<String>,
    /// The error that ended the reading, formatted as `unit number: why`.
    error: Option<String>,
}

impl Outcome {
    fn of(format: &Format, log: impl std::io::BufRead) -> Self {
        let mut outcome = Outcome::default();
        for item in read(Box::new(log), format, None) {
            assert_eq!((&outcome.torn, &outcome.error), (&None, &None), "{item:?}");
            match item {
                Ok(Item::Record(record)) => outcome.records.push(record),
                Ok(Item::Torn { number, unit }) => outcome.torn = Some(format!("{unit} {number}")),
                Ok(Item::Dropped {
                    number, unit, why, ..
                }) => {
                    outcome.dropped.push(format!("{unit} {number}: {why}"));
                }
                Err(ReadError { at, why }) => {
                    let (number, unit) = at.unwrap_or((0, "file"));
                    outcome.error = Some(format!("{unit} {number}: {why}"));
                }
            }
        }
        outcome
    }

    /// Returns the fields of all records of a log that was read to its end.
    #[track_caller]
    fn fields(&self) -> Value {
        assert_eq!((&self.torn, &self.error), (&None, &None));
        let records = self.records.iter();
        records.map(|record| record.fields.clone()).collect()
    }

    fn places(&self) -> Vec<String> {
        let place = |record: &Record| format!("{} {}", record.unit, record.number);
        self.records.iter().map(place).collect()
    }

    #[track_caller]
    fn assert_error(&self, expected: &str) {
        let error = self.error.as_deref().unwrap_or("no error");
        assert!(error.contains(expected), "{error}, expected {expected}");
    }
}

/// Returns the format with this name. A name that contains a named group is used as a regular expression.
fn format(name: &str) -> Format {
    match name.contains("(?<") {
        true => Format::named(None, Some(name)).unwrap(),
        false => Format::named(Some(name), None).unwrap(),
    }
}

fn outcome(name: &str, log: impl AsRef<[u8]>) -> Outcome {
    Outcome::of(&format(name), log.as_ref())
}
