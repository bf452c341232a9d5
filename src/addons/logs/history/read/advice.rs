//! The advice in an error about a field: the fields that the records have, and the start of a mapping for them.

use concord_search::readable::cut;
use indexmap::IndexSet;
use serde_json::{Map, Value};

use super::field::{END, FUNCTION, Field, INPUT, KEY, OUTPUT, PROCESS, START, TIME, TYPE, VALUE};
use crate::history::LogError;

/// The number of records at the start of a history whose fields are listed.
const SAMPLED_RECORDS: usize = 100;
const MAX_NAMES: usize = 24;
/// The maximum number of characters of a listed name.
const MAX_NAME: usize = 40;

/// The keys of a mapping, each with its field and with the parts of names that suggest it.
#[rustfmt::skip]
const SUGGESTIONS: [(&str, Field, &[&str]); 10] = [
    ("process", PROCESS, &["pid", "worker", "session", "user"]),
    ("f", FUNCTION, &["method", "action", "cmd", "command", "verb"]),
    ("type", TYPE, &[]),
    ("key", KEY, &[]),
    ("input", INPUT, &["request", "param"]),
    ("output", OUTPUT, &["response", "reply"]),
    ("value", VALUE, &[]),
    ("call", START, &["begin", "began", "start", "invoke", "sent"]),
    ("return", END, &["finish", "complete", "ended", "done", "received"]),
    ("time", TIME, &["timestamp"]),
];

/// The names of the fields that the first records of a history have.
#[derive(Clone, Debug, Default)]
pub(crate) struct Advice {
    names: IndexSet<String>,
    records: usize,
    /// Whether the history is read with a mapping already.
    pub(super) is_mapped: bool,
}

impl Advice {
    pub(super) fn sample(&mut self, fields: &Map<String, Value>) {
        self.records += 1;
        if self.records <= SAMPLED_RECORDS {
            for name in fields.keys() {
                if self.names.len() < MAX_NAMES {
                    self.names.insert(cut(name.clone(), MAX_NAME));
                }
            }
        }
    }

    /// Returns an error about a field, with the advice.
    pub(crate) fn add_to(&self, error: LogError) -> LogError {
        if self.names.is_empty() {
            return error;
        }
        let names: Vec<_> = self.names.iter().map(String::as_str).collect();
        let mut why = format!(
            "{}. The records have the fields {}",
            error.why,
            names.join(", ")
        );
        if !self.is_mapped {
            why += "; a mapping (--mapping) can say what they mean";
            why.extend(self.mapping().map(|mapping| format!(", as in {mapping}")));
        }
        LogError::new(error.place, why)
    }

    /// Returns a mapping for the fields that no record has, but that another name resembles.
    fn mapping(&self) -> Option<String> {
        let mut unused = self.names.clone();
        unused.retain(|name| !Field::is_accepted(name));
        let mut entries = Vec::new();
        for (key, field, parts) in &SUGGESTIONS {
            let is_meant = |name: &String| {
                field.resembles(name) || parts.iter().any(|part| name.to_lowercase().contains(part))
            };
            if !field.names.iter().any(|name| self.names.contains(*name))
                && let Some(index) = unused.iter().position(is_meant)
            {
                let is_optional = ["input", "output", "value", "return"].contains(key);
                let mark = if is_optional { "$?" } else { "$" };
                let reference = Value::from(format!("{mark}{}", unused[index]));
                entries.push(format!("{key} = {reference}"));
                unused.shift_remove_index(index);
            }
        }
        (!entries.is_empty()).then(|| format!("fields = {{ {} }}", entries.join(", ")))
    }
}
