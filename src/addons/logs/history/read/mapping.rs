//! Mappings, which say what the fields of a history's records mean.

use std::collections::BTreeMap;
use std::path::Path;
use std::str::FromStr;

use concord_search::readable::counted;
use serde_json::{Map, Value};

use super::field::{self, Field, INPUT, OUTPUT, VALUE};
use crate::conformance::{HistoryRules, Translation};
use crate::history::{History, LogError};

/// A mapping file, which translates the records of a history that has its own names for fields, functions and outcomes.
///
/// ```
/// # mod concord { pub use concord_logs::*; pub mod advanced { pub use concord_search::limits::Limits; } }
/// use concord::advanced::Limits;
/// use concord::history::{History, Mapping, Model};
///
/// let mapping: Mapping = r#"
///     fields = { f = "$verb|functions", call = "$sent", return = "$answered" }
///     tables.functions = { store = "write", fetch = "read" }
/// "#
/// .parse()?;
/// let text = r#"
///     {"verb": "store", "value": 7, "sent": 0, "answered": 1}
///     {"verb": "fetch", "value": 7, "sent": 2, "answered": 3}
/// "#;
/// let source = Box::new(text.as_bytes()) as Box<dyn std::io::BufRead>;
/// let limits = Limits::default();
/// let history = History::from_mapped_sources([("log".to_owned(), source)], &mapping, &limits)?;
/// history.check(Model::Register, &limits)?.assert_conforms();
/// # Ok::<(), concord::conformance::LogError>(())
/// ```
#[derive(Clone, Debug)]
pub struct Mapping(pub(super) HistoryRules);

impl Mapping {
    /// Reads a mapping file.
    ///
    /// # Errors
    ///
    /// If the file cannot be read or is not a valid mapping for a history. The error has the line.
    pub fn open(file: impl AsRef<Path>) -> Result<Self, LogError> {
        HistoryRules::open(file.as_ref()).map(Mapping)
    }

    /// Returns the fields of a translated record: those that its rule gives, and the `own` ones that still apply.
    pub(super) fn merge(
        &self,
        translation: Translation<'_>,
        own: &Map<String, Value>,
    ) -> Map<String, Value> {
        let mut fields = translation.fields;
        let is_replaced = |name: &str| {
            let is_payload = [INPUT, OUTPUT].iter().any(|field| field.has(name));
            let is_given =
                |field: &Field| field.names.iter().any(|name| fields.contains_key(*name));
            // An `input` or an `output` leaves the record's `value` for the other purpose.
            is_payload && is_given(&VALUE)
                || field::ALL
                    .iter()
                    .any(|field| field.has(name) && is_given(field))
        };
        let applies = |name: &str| {
            if Field::is_accepted(name) {
                !is_replaced(name) && !translation.substituted.iter().any(|used| used == name)
            } else {
                // Such a field is kept only to report it if it looks like a misspelling.
                !self.0.mentions(name)
            }
        };
        let kept = own.iter().filter(|(name, _)| applies(name));
        let kept: Vec<_> = kept
            .map(|(name, value)| (name.clone(), value.clone()))
            .collect();
        fields.extend(kept);
        fields
    }
}

/// The signs that a mapping does not fit the files that it reads.
#[derive(Default)]
pub(super) struct Misfits {
    /// For each optional field that the mapping has looked up, whether any record had it.
    pub(super) optional_fields: BTreeMap<String, bool>,
    /// The number of pieces of text that the mapping's format has not read.
    skipped: usize,
    /// The place of the first of them, and the reason.
    first_skipped: Option<String>,
}

impl Misfits {
    pub(super) fn skip(&mut self, place: &str, why: &str) {
        self.skipped += 1;
        self.first_skipped
            .get_or_insert_with(|| format!("{place}: {why}"));
    }

    pub(super) fn report(self, history: &mut History) {
        for (path, is_found) in self.optional_fields {
            if !is_found {
                history.omit(
                    format!("no_field:{path}"),
                    format!(
                        "no record has the optional field `{path}` of the mapping; correct its name"
                    ),
                );
            }
        }
        if let Some(first) = self.first_skipped {
            history.omitted += self.skipped;
            let places = counted(self.skipped, "place");
            history.omit(
                "skipped_text",
                format!(
                    "text that is no record was skipped in {places}, first at {first}; \
                     correct the mapping, or let its `ignore_text` match the text"
                ),
            );
        }
    }
}

impl FromStr for Mapping {
    type Err = LogError;

    fn from_str(text: &str) -> Result<Self, LogError> {
        HistoryRules::parse(text, "the mapping").map(Mapping)
    }
}
