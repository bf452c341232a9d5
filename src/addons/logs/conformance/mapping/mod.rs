//! Mappings: rules that translate the records of an existing log into steps of a model.

mod history;
mod scan;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::str::FromStr;

use concord_search::readable::cut;
use regex_lite::Regex;
use serde::Deserialize;
use serde_json::{Map, Value};
use toml::Spanned;

pub use self::history::CounterOutput;
pub(crate) use self::history::{HistoryRules, Translation};
pub(crate) use self::scan::{OrderedKey, ScannedRange};
use super::LogError;
use super::event::{Event, FIELDS, Hidden, check_form, check_readable, check_spelling, is_ordered};
use super::pattern::{child, is_record, matches, text};
use super::records::{Format, compile_regex, read_text_document};
use super::{spelling, value};

/// The key of a table's entry for all values that have none of their own.
const OTHERS: &str = "*";

/// A mapping file, which translates log records to model steps: it has the log's format, the hidden steps, and a rule
/// for each kind of record.
#[derive(Clone, Debug, Default)]
pub struct Mapping(pub(super) Rules);

#[derive(Clone, Debug, Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub(super) struct Rules {
    format: Option<Spanned<String>>,
    /// The regular expression for a record of a text log.
    pattern: Option<Spanned<String>>,
    #[serde(skip)]
    pub(super) reader: Format,
    /// The regular expression for text that is no record, and is skipped on purpose.
    ignore_text: Option<Spanned<String>>,
    #[serde(skip)]
    ignored_text: Option<Regex>,
    pub(super) hidden: Hidden,
    /// The field that names a record's node, if a file has records of several nodes.
    pub(super) node: Option<Field>,
    clock: Option<Field>,
    /// The field that partitions the log: lines with different values in it are validated as separate runs.
    pub(super) key: Option<Field>,
    /// The tables that translate a log's values to the model's, by name.
    tables: BTreeMap<String, Map<String, Value>>,
    /// The fields that every rule for a history gives, unless it has its own.
    fields: Option<Spanned<Map<String, Value>>>,
    counter_output: Option<CounterOutput>,
    line: Vec<Spanned<Map<String, Value>>>,
    /// The location of each rule in the mapping file, for messages.
    #[serde(skip)]
    pub(super) places: Vec<String>,
    /// The names of the records' fields that the mapping mentions, at any depth.
    #[serde(skip)]
    names: BTreeSet<String>,
}

/// A reference to a field of a record: `$name`.
pub(super) type Field = Spanned<String>;

impl Mapping {
    /// Reads a mapping file.
    ///
    /// # Errors
    ///
    /// If the file cannot be read or is not a valid mapping. The error has the line.
    pub fn open(file: impl AsRef<Path>) -> Result<Self, LogError> {
        let file = file.as_ref();
        Self::read(&read_file(file)?, &file.to_string_lossy())
    }

    fn read(text: &str, name: &str) -> Result<Self, LogError> {
        let rules = Rules::parse(text, name, |rule| {
            check_names(templates(rule).map(|(name, _)| name))?;
            check_form(rule)
        })?;
        if rules.fields.is_some() {
            return Err(LogError::new(name, "`fields` is for `concord history`"));
        }
        if rules.counter_output.is_some() {
            return Err(LogError::new(
                name,
                "`counter_output` is for `concord history`",
            ));
        }
        Ok(Mapping(rules))
    }
}

fn read_file(file: &Path) -> Result<String, LogError> {
    let text = fs::File::open(file).and_then(|mut file| read_text_document(&mut file));
    text.map_err(|error| LogError::new(file.to_string_lossy(), error))
}

impl Rules {
    /// Parses a mapping file. `check_keys` validates the keys of a rule, which depend on the use of the mapping.
    fn parse(
        text: &str,
        name: &str,
        check_keys: fn(&Map<String, Value>) -> Result<(), String>,
    ) -> Result<Self, LogError> {
        let place = |offset: usize| {
            let breaks = text.bytes().take(offset).filter(|byte| *byte == b'\n');
            format!("{name}, line {}", 1 + breaks.count())
        };
        let at = |offset, why: &str| LogError::new(place(offset), why);
        if text.trim().is_empty() || text.trim_start().starts_with('{') {
            return Err(LogError::new(
                name,
                "it is empty or JSON, expected a mapping in TOML with a [[line]] for each sort of line",
            ));
        }
        let mut rules: Rules = toml::from_str(text)
            .map_err(|error| at(error.span().map_or(0, |span| span.start), error.message()))?;
        let [format, pattern] =
            [&rules.format, &rules.pattern].map(|it| it.as_ref().map(|it| it.get_ref().as_str()));
        let start = rules
            .pattern
            .iter()
            .chain(&rules.format)
            .map(|it| it.span().start)
            .next();
        rules.reader =
            Format::named(format, pattern).map_err(|why| at(start.unwrap_or(0), &why))?;
        if let Some(pattern) = &rules.ignore_text {
            let regex = compile_regex("ignore_text", pattern.get_ref());
            rules.ignored_text = Some(regex.map_err(|why| at(pattern.span().start, &why))?);
        }
        rules.places = rules
            .line
            .iter()
            .map(|rule| place(rule.span().start))
            .collect();
        for field in rules.node.iter().chain(&rules.clock).chain(&rules.key) {
            let checked = match reference(field.as_ref()) {
                Some(_) => rules.check_reference(field.as_ref()),
                None => Err(format!(
                    "expected a field of the log, as in \"${}\"",
                    field.as_ref()
                )),
            };
            checked.map_err(|why| at(field.span().start, &why))?;
        }
        for rule in rules.line.iter().chain(&rules.fields) {
            let checked = check_keys(rule.as_ref()).and_then(|()| rules.check(rule.as_ref()));
            checked.map_err(|why| at(rule.span().start, &why))?;
        }
        rules.names = rules.mentioned_names();
        Ok(rules)
    }
}

impl FromStr for Mapping {
    type Err = LogError;

    fn from_str(text: &str) -> Result<Self, LogError> {
        Self::read(text, "the mapping")
    }
}

/// Parses `$field` or `$field|table` into the field and the table. The field may be [optional].
fn reference(text: &str) -> Option<(&str, Option<&str>)> {
    let text = text
        .strip_prefix('$')
        .filter(|rest| !rest.starts_with('$'))?;
    let text = text.strip_prefix('?').unwrap_or(text);
    Some(
        text.split_once('|')
            .map_or((text, None), |(field, table)| (field, Some(table))),
    )
}

/// Returns the field of a reference `$?field`, which is null in a record that lacks it.
fn optional(text: &str) -> Option<&str> {
    let (path, _) = reference(text).filter(|_| text.starts_with("$?"))?;
    Some(path)
}

/// Returns the field at `path`, or the unreadable field that would hold it. A dot is either part of a name, or descends
/// into an object or a list.
fn field<'a>(line: &'a Value, path: &str) -> Option<&'a Value> {
    if value::is_placeholder(line) {
        return Some(line);
    }
    let mut dots = path.match_indices('.');
    child(line, path)
        .or_else(|| dots.find_map(|(at, _)| field(child(line, &path[..at])?, &path[at + 1..])))
        // `resolve_duplicates` has left the last value under the key itself.
        .or_else(|| child(line, path.strip_suffix('#')?))
}

/// Returns whether a condition consists of one for each field, rather than describing a set or a list as a whole.
fn is_by_field(when: &Value) -> bool {
    is_record(when) && when.get("len").is_none() && when.get("has").is_none()
}

/// Adds the keys of a condition to `paths`, at any depth.
fn add_keys(when: &Value, paths: &mut Vec<String>) {
    for (name, when) in when.as_object().into_iter().flatten() {
        paths.push(name.clone());
        add_keys(when, paths);
    }
}

/// Returns an error for the first name that is not a valid field of a log line.
pub(super) fn check_names<'a>(mut names: impl Iterator<Item = &'a String>) -> Result<(), String> {
    match names.find(|name| !FIELDS.contains(&name.as_str())) {
        Some(name) => Err(format!(
            "unknown field `{name}`, expected one of `{}`",
            FIELDS.join("`, `")
        )),
        None => Ok(()),
    }
}

impl Rules {
    fn check(&self, rule: &Map<String, Value>) -> Result<(), String> {
        if rule.get("when").is_some_and(|when| !when.is_object()) {
            return Err("`when` needs fields of the log, as in `when.msg = \"wrote\"`".to_owned());
        }
        let check = |text: &str| self.check_reference(text).map(|()| text.into());
        templates(rule).try_for_each(|(_, template)| filled(template, &check).map(drop))
    }

    fn check_reference(&self, text: &str) -> Result<(), String> {
        match reference(text) {
            Some((_, Some(table))) if !self.tables.contains_key(table) => {
                Err(format!("\"{text}\" needs [tables.{table}]"))
            }
            _ => Ok(()),
        }
    }

    /// Returns the paths of the fields that a rule substitutes.
    fn references(rule: &Map<String, Value>) -> Vec<String> {
        let paths = RefCell::new(Vec::new());
        let record = |text: &str| {
            paths
                .borrow_mut()
                .extend(reference(text).map(|(path, _)| path.to_owned()));
            Ok(text.into())
        };
        for (_, template) in templates(rule) {
            // `check` reports an invalid template.
            _ = filled(template, &record);
        }
        paths.into_inner()
    }

    fn mentioned_names(&self) -> BTreeSet<String> {
        let fields = self.node.iter().chain(&self.clock).chain(&self.key);
        let fields = fields.filter_map(|field| reference(field.as_ref()));
        let mut paths = Vec::from_iter(fields.map(|(path, _)| path.to_owned()));
        for rule in self.line.iter().map(Spanned::get_ref) {
            paths.extend(Self::references(rule));
            add_keys(rule.get("when").unwrap_or(&Value::Null), &mut paths);
        }
        let names = paths
            .iter()
            .flat_map(|path| path.split('.').chain([path.as_str()]));
        names.map(str::to_owned).collect()
    }

    /// Resolves the duplicated keys of a record that leave no doubt: their values are equal, or the mapping shows that it
    /// expects them by mentioning `#key` or `key#`. Those fields are the first and the last value.
    pub(super) fn resolve_duplicates(&self, record: &mut Value) {
        let fields = match record {
            Value::Array(parts) => {
                return parts
                    .iter_mut()
                    .for_each(|part| self.resolve_duplicates(part));
            }
            Value::Object(fields) => fields,
            _ => return,
        };
        let mut expected = Vec::new();
        for (key, field) in fields.iter_mut() {
            self.resolve_duplicates(field);
            let Some(values) = value::repeated(field) else {
                continue;
            };
            if self.names.contains(&format!("#{key}")) || self.names.contains(&format!("{key}#")) {
                expected.push(key.clone());
            } else if values.iter().all(|value| *value == values[0]) {
                *field = values[0].clone();
            }
        }
        for key in expected {
            value::keep_last(fields, &key);
        }
    }

    /// Returns the index of the first rule that applies to a record. Fails if that depends on a field that is unreadable,
    /// duplicated or misspelled.
    pub(super) fn rule_for(&self, line: &Value) -> Result<Option<usize>, String> {
        self.rule_from(0, line)
    }

    /// Implements [`Rules::rule_for`] for the rules from the index `first` on.
    fn rule_from(&self, first: usize, line: &Value) -> Result<Option<usize>, String> {
        for (index, rule) in self.line.iter().enumerate().skip(first) {
            let applies = match rule.get_ref().get("when") {
                Some(when) => self.applies(when, "", line),
                None => Ok(true),
            };
            if applies.map_err(|why| format!("{why} (for `when` at {})", self.places[index]))? {
                return Ok(Some(index));
            }
        }
        Ok(None)
    }

    /// Returns whether the field at `path` matches the condition `when`. TOML turns dotted names into objects, while a
    /// record may have them literally.
    fn applies(&self, when: &Value, path: &str, line: &Value) -> Result<bool, String> {
        let found = field(line, path);
        if let Value::Object(conditions) = when
            && found.is_none_or(|found| is_record(found) && is_by_field(when))
        {
            // One condition that fails decides, even if another is in doubt.
            let mut result = Ok(true);
            for (name, when) in conditions {
                let applies = match path {
                    "" => self.applies(when, name, line),
                    _ => self.applies(when, &format!("{path}.{name}"), line),
                };
                if applies == Ok(false) {
                    return applies;
                }
                result = result.and(applies);
            }
            return result;
        }
        let Some(found) = found else {
            return if matches(when, &Value::Null) {
                Ok(true)
            } else {
                self.check_missing(when, path, line).map(|()| false)
            };
        };
        let could_match = |value: &Value| value.is_object() || matches(when, value);
        if value::repeated(found).is_some_and(|values| !values.iter().any(could_match)) {
            return Ok(false);
        }
        // A scalar differs from a collection, whatever that holds.
        if value::is_placeholder(found) || when.is_object() || when.is_array() {
            value::check(path, found)?;
        }
        // A field of `tracing` also matches by its original text.
        let is_tracing = matches!(self.reader, Format::Tracing);
        let original = is_tracing.then(|| line["fields"].get(path)).flatten();
        Ok(matches(when, found) || original.is_some_and(|original| matches(when, original)))
    }

    /// Fails if a record lacks the field at `path`, but would match `when` by a field that has almost that name and that
    /// the mapping does not mention.
    fn check_missing(&self, when: &Value, path: &str, line: &Value) -> Result<(), String> {
        let nested = path
            .rsplit_once('.')
            .and_then(|(parent, name)| Some((field(line, parent)?, name)));
        let (parent, name) = nested.unwrap_or((line, path));
        for (written, value) in parent.as_object().into_iter().flatten() {
            if spelling::is_misspelled(written, name)
                && !self.names.contains(written)
                && matches(when, value)
            {
                return Err(spelling::error(written, name));
            }
        }
        Ok(())
    }

    /// Returns whether the mapping ignores this text, which is no record.
    pub(super) fn ignores(&self, text: &str) -> bool {
        self.ignored_text
            .as_ref()
            .is_some_and(|regex| regex.is_match(text))
    }

    /// Returns whether a rule substitutes a field that is unreadable or duplicated in this record.
    pub(super) fn uses_unreadable(&self, rule: Option<usize>, line: &Value) -> bool {
        let paths = rule
            .into_iter()
            .flat_map(|rule| Self::references(self.line[rule].get_ref()));
        let mut fields = paths.filter_map(|path| field(line, &path));
        fields.any(|field| value::check("", field).is_err())
    }

    /// Returns whether `rule` is the index of a rule that has a `when` condition.
    pub(super) fn is_specific(&self, rule: Option<usize>) -> bool {
        rule.is_some_and(|rule| self.line[rule].get_ref().contains_key("when"))
    }

    /// Returns the record's vector clock, if the mapping names one.
    pub(super) fn clock_of(&self, line: &Value) -> Option<Result<Value, String>> {
        Some(self.value(self.clock.as_ref()?.as_ref(), line))
    }

    /// Adds the vector clock from [`Rules::clock_of`] to a translated line, unless the line needs no order.
    pub(super) fn add_clock(
        &self,
        said: &mut Map<String, Value>,
        clock: Option<Result<Value, String>>,
    ) -> Result<(), String> {
        if let Some(clock) = clock.filter(|_| is_ordered(said)) {
            said.insert("clock".to_owned(), clock?);
        }
        Ok(())
    }

    /// Translates a record to an event with the given rule or, if the mapping has no rules, from the record's own
    /// fields. The other fields of such a record are taken for misspellings only if the model's code does not read them.
    pub(super) fn event(
        &self,
        rule: Option<usize>,
        line: &mut Value,
        has_own_fields: bool,
    ) -> Result<Event, String> {
        let clock = self.clock_of(line);
        let mut said;
        let said = match line {
            Value::Object(own) if self.line.is_empty() => {
                if let Err(why) = check_form(own) {
                    check_readable(own)?;
                    return Err(if own.contains_key("trace") {
                        "this is a trace of one of the six systems: check it with `concord replay`"
                            .to_owned()
                    } else {
                        format!("{why}; other logs need a mapping with rules")
                    });
                }
                if !has_own_fields {
                    check_spelling(own, |name| self.names.contains(name))?;
                }
                own
            }
            _ => {
                said = self.by_rule(rule, line)?;
                &mut said
            }
        };
        self.add_clock(said, clock)?;
        Event::read(said)
    }

    fn by_rule(&self, rule: Option<usize>, line: &Value) -> Result<Map<String, Value>, String> {
        let rule = rule.map(|rule| self.line[rule].get_ref()).ok_or_else(|| {
            let line = cut(line.to_string(), 200);
            format!("no rule of the mapping applies to {line}. Is it the log of another system? A last [[line]] with `ignore = true` skips such lines")
        })?;
        templates(rule)
            .map(|(name, template)| {
                Ok((
                    name.clone(),
                    filled(template, &|text| self.value(text, line))?,
                ))
            })
            .collect()
    }

    /// Evaluates a template string for a record: `$field` and `$field|table` are looked up, and other text is literal.
    pub(super) fn value(&self, template: &str, line: &Value) -> Result<Value, String> {
        let Some((path, table)) = reference(template) else {
            return Ok(template.strip_prefix('$').unwrap_or(template).into());
        };
        // The question mark may also be a part of the name.
        let absent =
            optional(template).map(|_| line.get(format!("?{path}")).unwrap_or(&Value::Null));
        let value = field(line, path).or(absent).ok_or_else(|| {
            format!(
                "the mapping needs the field `{path}`, which is not in {}; write \"$?{path}\" if it may be absent",
                cut(line.to_string(), 200)
            )
        })?;
        value::check(path, value)?;
        let Some(table) = table else {
            return Ok(value.clone());
        };
        let entries = &self.tables[table];
        let translated = entries.get(&*text(value)).or(entries.get(OTHERS));
        translated
            .cloned()
            .ok_or_else(|| format!("`{path}` is {value}, which [tables.{table}] does not have"))
    }
}

fn templates(rule: &Map<String, Value>) -> impl Iterator<Item = (&String, &Value)> {
    rule.iter().filter(|(name, _)| *name != "when")
}

/// Returns a template with the field references in its strings and keys replaced by a record's values.
fn filled(
    template: &Value,
    value: &dyn Fn(&str) -> Result<Value, String>,
) -> Result<Value, String> {
    match template {
        Value::String(string) => value(string),
        Value::Array(parts) => parts.iter().map(|part| filled(part, value)).collect(),
        Value::Object(parts) => {
            let mut object = Map::new();
            for (name, part) in parts {
                merge(
                    &mut object,
                    text(&value(name)?).into_owned(),
                    filled(part, value)?,
                )?;
            }
            Ok(object.into())
        }
        other => Ok(other.clone()),
    }
}

/// Adds a field to a pattern. If two keys of a template evaluate to the same name, their patterns are merged.
fn merge(object: &mut Map<String, Value>, name: String, part: Value) -> Result<(), String> {
    match (object.get_mut(&name), part) {
        (None, part) => _ = object.insert(name, part),
        (Some(Value::Object(known)), Value::Object(fields)) => {
            for (name, part) in fields {
                merge(known, name, part)?;
            }
        }
        (Some(known), part) if matches(known, &part) && matches(&part, known) => {}
        (Some(known), part) => {
            return Err(format!(
                "the rule gives the key `{name}` twice, as {known} and as {part}"
            ));
        }
    }
    Ok(())
}
