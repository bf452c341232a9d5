//! The rules of a mapping for a history. They give the fields of an operation instead of those of a model's step.

use std::collections::BTreeMap;
use std::path::Path;

use concord_search::readable::short;
use serde::Deserialize;
use serde_json::{Map, Number, Value};
use toml::Spanned;

use super::super::number;
use super::scan::{self, ScannedRange};
use super::{Format, LogError, Rules, field, optional, read_file, reference, templates};

/// The fields of a history's record that a rule can give.
const FIELDS: [&str; 12] = [
    "process", "type", "f", "key", "value", "input", "output", "time", "call", "return", "final",
    "scan",
];
/// The field that holds the current element of a rule's `each`.
const ITEM: &str = "item";

/// The meaning of the integer that an update of a counter returns in a history.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum CounterOutput {
    /// The count after the update, as of Redis's `INCR`.
    #[default]
    New,
    /// The count before the update, as of `fetch_add`.
    Old,
    /// No count, but for example a status code.
    Ignored,
}

/// A mapping file for a history.
#[derive(Clone, Debug)]
pub(crate) struct HistoryRules {
    /// Each rule includes the common `fields`. The last rule has only those, for the records that match no other.
    rules: Rules,
    /// The paths of the fields that each rule substitutes.
    references: Vec<Vec<String>>,
}

/// The fields that a rule gives to a record.
pub(crate) struct Translation<'a> {
    pub(crate) fields: Map<String, Value>,
    /// The paths of the record's own fields that the rule has substituted.
    pub(crate) substituted: &'a [String],
    /// The range of a scan, if this is the first of its reads.
    pub(crate) range: Option<ScannedRange>,
}

impl HistoryRules {
    /// Reads a mapping file.
    pub(crate) fn open(file: &Path) -> Result<Self, LogError> {
        Self::parse(&read_file(file)?, &file.to_string_lossy())
    }

    /// Parses a mapping. `name` identifies it in error messages.
    pub(crate) fn parse(text: &str, name: &str) -> Result<Self, LogError> {
        let mut rules = Rules::parse(text, name, check)?;
        if rules.clock.is_some() || !rules.hidden.kinds.is_empty() {
            let why = "`clock` and `hidden` are for `concord validate`, not for a history";
            return Err(LogError::new(name, why));
        }
        if matches!(rules.reader, Format::Auto) {
            rules.reader = Format::History;
        }
        let mut common = rules
            .fields
            .take()
            .map(Spanned::into_inner)
            .unwrap_or_default();
        if let Some(key) = ["when", "each", "ignore", "scan"]
            .iter()
            .find(|key| common.contains_key(**key))
        {
            let why = format!("`{key}` belongs in a [[line]], not in `fields`");
            return Err(LogError::new(name, why));
        }
        for (key, field) in [("process", &rules.node), ("key", &rules.key)] {
            if let Some(field) = field {
                common.entry(key).or_insert(field.get_ref().as_str().into());
            }
        }
        rules.line.push(Spanned::new(0..0, Map::new()));
        rules.places.push(name.to_owned());
        for rule in rules.line.iter_mut().map(Spanned::get_mut) {
            if !rule.contains_key("each") && !rule.contains_key("ignore") {
                for (key, template) in &common {
                    // The reads of a scan get their keys and results from its entries.
                    if !rule.contains_key("scan") || !matches!(&**key, "key" | "value" | "output") {
                        rule.entry(key).or_insert_with(|| template.clone());
                    }
                }
            }
        }
        rules.names = rules.mentioned_names();
        let lines = rules.line.iter().map(Spanned::get_ref);
        let references = lines.map(Rules::references).collect();
        Ok(HistoryRules { rules, references })
    }

    /// Returns the format of the history's files.
    pub(crate) fn format(&self) -> &Format {
        &self.rules.reader
    }

    /// Returns the meaning of the results of a counter's updates.
    pub(crate) fn counter_output(&self) -> CounterOutput {
        self.rules.counter_output.unwrap_or_default()
    }

    /// Returns whether the mapping mentions a field of this name.
    pub(crate) fn mentions(&self, name: &str) -> bool {
        self.rules.names.contains(name)
    }

    /// Returns whether the mapping ignores this text, which is no record.
    pub(crate) fn ignores(&self, text: &str) -> bool {
        self.rules.ignores(text)
    }

    /// Translates a record to one or more operations or events. `None` stands for one that is ignored.
    ///
    /// `is_found` records for each optional field that a rule has looked up whether any record had it.
    pub(crate) fn translate(
        &self,
        record: &mut Value,
        is_found: &mut BTreeMap<String, bool>,
    ) -> Result<Vec<Option<Translation<'_>>>, String> {
        self.rules.resolve_duplicates(record);
        if let (Format::Logfmt | Format::Regex(_), Value::Object(fields)) =
            (self.format(), &mut *record)
        {
            fields.values_mut().for_each(parse_number);
        }
        let mut translations = Vec::new();
        self.apply(0, record, is_found, &mut translations)?;
        Ok(translations)
    }

    /// Translates a record with the first rule that applies, from the one with the index `first` on.
    fn apply<'a>(
        &'a self,
        first: usize,
        record: &mut Value,
        is_found: &mut BTreeMap<String, bool>,
        translations: &mut Vec<Option<Translation<'a>>>,
    ) -> Result<(), String> {
        let rules = &self.rules;
        let index = rules
            .rule_from(first, record)?
            .expect("the last rule has no condition");
        if first > 0 && index + 1 == rules.line.len() {
            let item = short(&record[ITEM]);
            return Err(format!("no rule after `each` applies to the item {item}"));
        }
        let rule = rules.line[index].get_ref();
        let substituted = &self.references[index];
        let in_rule = |why| format!("{why} (see {})", rules.places[index]);
        for (key, template) in templates(rule) {
            let Some(text) = template.as_str() else {
                continue;
            };
            // A table says what an absent field means, so then it may be absent throughout.
            if let Some(path) = optional(text).filter(|_| !text.contains('|'))
                && !is_in_empty_list(record, path)
            {
                *is_found.entry(path.to_owned()).or_default() |= field(record, path).is_some();
            }
            if !matches!(&**key, "f" | "type")
                && !text.starts_with('$')
                && field(record, text).is_some()
            {
                return Err(in_rule(format!(
                    "`{key}` is the text \"{text}\"; write \"${text}\" for the field"
                )));
            }
        }
        let mut fields = rules.by_rule(Some(index), record).map_err(in_rule)?;
        if let Some(scan) = fields.remove("scan") {
            let (reads, range) = scan::reads(&scan).map_err(in_rule)?;
            let mut range = Some(range);
            if reads.is_empty() {
                translations.push(None);
            }
            for [key, output] in reads {
                fields.insert("key".to_owned(), key);
                fields.insert("output".to_owned(), output);
                translations.push(Some(Translation {
                    fields: fields.clone(),
                    substituted,
                    range: range.take(),
                }));
            }
            return Ok(());
        }
        let items = match fields.remove("each") {
            None if !fields.contains_key("ignore") => {
                translations.push(Some(Translation {
                    fields,
                    substituted,
                    range: None,
                }));
                return Ok(());
            }
            None | Some(Value::Null) => Vec::new(),
            Some(Value::Array(items)) => items,
            Some(other) => {
                return Err(in_rule(format!(
                    "`each` is {}, expected a list",
                    short(&other)
                )));
            }
        };
        if items.is_empty() {
            translations.push(None);
        }
        for item in items {
            record[ITEM] = item;
            self.apply(index + 1, record, is_found, translations)?;
        }
        Ok(())
    }
}

/// Returns whether `path` leads into the first element of an empty list, so that its absence suggests no misspelling.
fn is_in_empty_list(record: &Value, path: &str) -> bool {
    let list = path
        .split_once(".0")
        .and_then(|(list, _)| field(record, list)?.as_array());
    list.is_some_and(Vec::is_empty)
}

/// Converts a number such as `1.0` or `1e+06`, which the text formats leave a string because a log compares it as text.
fn parse_number(value: &mut Value) {
    if let Some(text) = value.as_str()
        && text.contains(['.', 'e', 'E'])
        && text.parse::<Number>().is_ok()
        && let Some(number) = number::parse(text)
    {
        *value = number;
    }
}

/// Validates the keys of a rule.
fn check(rule: &Map<String, Value>) -> Result<(), String> {
    for key in ["time", "call", "return"] {
        if rule
            .get(key)
            .is_some_and(|time| time.as_str().and_then(reference).is_none())
        {
            return Err(format!(
                "`{key}` needs a field of the record, as in \"${key}\""
            ));
        }
    }
    rule.get("scan").map_or(Ok(()), scan::check)?;
    let mut keys = templates(rule).map(|(key, _)| key.as_str());
    match keys.find(|key| !FIELDS.contains(key)) {
        None => Ok(()),
        Some("ignore") if rule["ignore"] != true => Err("`ignore` can only be true".to_owned()),
        Some("ignore" | "each") if templates(rule).count() == 1 => Ok(()),
        Some(key @ ("ignore" | "each")) => {
            Err(format!("a rule with `{key}` can only have `when` besides"))
        }
        Some(key) => Err(format!(
            "unknown field `{key}` for a history, expected one of `{}`, `each`, `ignore`",
            FIELDS.join("`, `")
        )),
    }
}
