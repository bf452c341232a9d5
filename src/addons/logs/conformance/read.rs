//! Converts the records of a log to the lines that the search consumes, and collects its omissions and warnings.

use std::borrow::Cow;
use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::iter;
use std::rc::Rc;
use std::sync::Arc;

use concord_search::model::logged::ANY_KIND;
use concord_search::omission::Omission;
use concord_search::readable::{cut, visible};
use foldhash::fast::FixedState;
use indexmap::IndexMap;
use serde_json::{Map, Number, Value, json};

use super::event::{Constraint, Event, VectorClock};
use super::log::{Log, LogError, Place, Source};
use super::mapping::{Field, check_names};
use super::pattern::{OPTIONAL, text};
use super::records::{self, Item, PARAMETERS, Record, Span};
use super::value;

/// The maximum number of nodes whose lines are streamed.
const MAX_NODES: usize = 256;

/// The maximum number of distinct warnings about records.
const MAX_WARNINGS: usize = 100;

/// The maximum number of characters of a warning.
const MAX_WARNING_LENGTH: usize = 400;

/// A log line, prepared for the search.
#[derive(Clone)]
pub(super) struct Line {
    pub(super) place: Place,
    constraint: Option<Stored>,
    /// Whether the line describes a state without a step.
    pub(super) is_observation: bool,
    /// The ids of the messages that the line sends.
    pub(super) sends: Vec<Value>,
    pub(super) receives: Vec<Value>,
    /// The line's predecessors in other chains (sequences of lines): each chain's index, and the number of its lines
    /// that must come first.
    pub(super) after: Vec<(u32, u32)>,
    /// The line's priority: lower ranks are tried first.
    pub(super) rank: u64,
    /// A hash of the set of lines that come after this one, if the log is held in memory.
    pub(super) successors: Option<u128>,
}

#[derive(Clone)]
enum Stored {
    Parsed(Box<Constraint>),
    /// The constraint as JSON text, which takes a tenth of the memory of the parsed form.
    Packed(Box<str>),
}

/// A log line with the data that orders and partitions it: its node, key, vector clock and span.
pub(super) struct Entry {
    pub(super) line: Line,
    /// The line's node, or `None` if its file identifies the node.
    pub(super) node: Option<String>,
    pub(super) key: Option<String>,
    pub(super) clock: Option<VectorClock>,
    pub(super) span: Option<Box<Span>>,
}

pub(super) enum Read<T> {
    Line(T),
    Ignored,
    /// The location of a truncated last line of a file.
    Torn(Place),
}

pub(super) type Reader<'a, T> = Box<dyn Iterator<Item = Result<Read<T>, LogError>> + 'a>;

/// The state of reading a log, shared by all passes over its files: options, used rules and warnings.
pub(super) struct LogReader<'a> {
    pub(super) log: &'a Log,
    /// Whether the model's code needs the fields of each record.
    keeps_fields: bool,
    max_memory: Option<usize>,
    /// For each rule of the mapping, whether it has matched a record.
    used: Vec<Cell<bool>>,
    empty: RefCell<BTreeSet<Arc<str>>>,
    warnings: RefCell<IndexMap<Warning, Occurrences, FixedState>>,
    /// Whether every step or state satisfies each line so far.
    is_trivial: Cell<bool>,
    /// Whether lines are concurrent because all their times are equal.
    pub(super) lacks_order: Cell<bool>,
}

/// Data that is skipped although the mapping does not ignore it, and that may hold a violation.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Skipped {
    Text,
    Record,
    Span,
}

impl Skipped {
    /// Returns the name of the omission, and its remedy.
    fn omission(self) -> (&'static str, &'static str) {
        match self {
            Skipped::Text => (
                "skipped_text",
                "correct the mapping, or let its `ignore_text` match the text",
            ),
            Skipped::Record => (
                "skipped_record",
                "add a rule for the record, or one with `ignore = true`",
            ),
            Skipped::Span => ("skipped_span", "give different spans different ids"),
        }
    }
}

#[derive(PartialEq, Eq, Hash)]
struct Warning {
    file: Arc<str>,
    why: String,
    skipped: Option<Skipped>,
}

struct Occurrences {
    first: Place,
    /// The number of the last record with this warning, so that a second pass over the file counts no record twice.
    last: u64,
    count: usize,
}

impl Occurrences {
    fn describe(&self, why: &str) -> String {
        match self.count - 1 {
            0 => format!("{}: {why}", self.first),
            more => format!("{} and {more} more: {why}", self.first),
        }
    }
}

impl Line {
    pub(super) fn constraint(&self) -> Option<Cow<'_, Constraint>> {
        Some(match self.constraint.as_ref()? {
            Stored::Parsed(constraint) => Cow::Borrowed(constraint),
            Stored::Packed(text) => Cow::Owned(Constraint::unpack(text)),
        })
    }

    pub(super) fn has_constraint(&self) -> bool {
        self.constraint.is_some()
    }

    /// Returns the line's constraint as text, by which constraints can be compared.
    pub(super) fn packed(&self) -> Cow<'_, str> {
        match &self.constraint {
            None => "".into(),
            Some(Stored::Parsed(constraint)) => constraint.pack().into(),
            Some(Stored::Packed(text)) => Cow::Borrowed(text),
        }
    }

    /// Compacts the line to save memory.
    pub(super) fn pack(&mut self) {
        if let Some(Stored::Parsed(constraint)) = &self.constraint
            && constraint.is_packable()
        {
            self.constraint = Some(Stored::Packed(constraint.pack().into()));
        }
    }

    /// Returns a copy of the line without its constraint, which serves only to order other lines.
    pub(super) fn silenced(&self) -> Self {
        Line {
            constraint: None,
            ..self.clone()
        }
    }
}

impl<T> Read<T> {
    fn map<U>(self, change: impl FnOnce(T) -> U) -> Read<U> {
        match self {
            Read::Line(line) => Read::Line(change(line)),
            Read::Ignored => Read::Ignored,
            Read::Torn(place) => Read::Torn(place),
        }
    }
}

impl<'a> LogReader<'a> {
    pub(super) fn new(log: &'a Log, keeps_fields: bool, max_memory: Option<usize>) -> Self {
        LogReader {
            log,
            keeps_fields,
            max_memory,
            used: vec![Cell::new(false); log.rules.places.len()],
            empty: RefCell::default(),
            warnings: RefCell::default(),
            is_trivial: Cell::new(true),
            lacks_order: Cell::new(false),
        }
    }

    /// Returns whether each node's lines are in the order of its files, so that none has to be held in memory.
    pub(super) fn is_streamable(&self) -> Result<bool, LogError> {
        for file in self.files() {
            for read in file {
                if let Read::Line(entry) = read? {
                    if entry.clock.is_some() || entry.span.is_some() || self.log.rules.key.is_some()
                    {
                        return Ok(false);
                    }
                    break;
                }
            }
        }
        Ok(true)
    }

    /// Returns the lines of each node of a streamable log.
    pub(super) fn streams(&self) -> Result<Vec<Reader<'_, Rc<Line>>>, LogError> {
        let mut nodes = BTreeSet::new();
        if self.log.rules.node.is_some() {
            for read in self.files().flatten() {
                if let Read::Line(entry) = read? {
                    nodes.insert(entry.node);
                    self.check_nodes(nodes.len())?;
                }
            }
        }
        if nodes.is_empty() {
            self.check_nodes(self.log.sources.len())?;
            return Ok(self.files().map(without_clocks).collect());
        }
        // Each node reads all files, so that no line waits in memory for a node that is behind.
        let of_node = |(at, node): (usize, Option<String>)| {
            without_clocks(Box::new(self.files().flatten().filter(
                move |read| match read {
                    Ok(Read::Line(entry)) => entry.node == node,
                    Ok(Read::Ignored) => at == 0,
                    _ => true,
                },
            )))
        };
        Ok(nodes.into_iter().enumerate().map(of_node).collect())
    }

    fn check_nodes(&self, nodes: usize) -> Result<(), LogError> {
        match nodes {
            ..=MAX_NODES => Ok(()),
            _ => Err(LogError::new(
                &self.log.sources[0].0,
                format!("its run has more than the maximum of {MAX_NODES} nodes"),
            )),
        }
    }

    /// Returns the entries of each file.
    pub(super) fn files(&self) -> impl Iterator<Item = Reader<'_, Entry>> {
        (self.log.sources.iter()).map(|(name, source)| self.file(name, source))
    }

    fn file<'s>(&'s self, name: &'s Arc<str>, source: &'s Source) -> Reader<'s, Entry> {
        let mut items = match source.open() {
            Ok(input) => records::read(input, &self.log.rules.reader, self.max_memory).peekable(),
            Err(error) => return Box::new(iter::once(Err(LogError::new(name, error)))),
        };
        if items.peek().is_none() {
            self.empty.borrow_mut().insert(Arc::clone(name));
        }
        let place = move |number, unit| Place::new(name, number, unit);
        Box::new(items.filter_map(move |item| match item {
            Ok(Item::Record(record)) => Some(self.entry(place(record.number, record.unit), record)),
            Ok(Item::Torn { number, unit }) => Some(Ok(Read::Torn(place(number, unit)))),
            Ok(Item::Dropped { text, .. }) if self.log.rules.ignores(&text) => {
                Some(Ok(Read::Ignored))
            }
            Ok(Item::Dropped {
                number, unit, why, ..
            }) => {
                self.warn(&place(number, unit), why, Some(Skipped::Text));
                None
            }
            Err(error) => Some(Err(match error.at {
                Some((number, unit)) => LogError::new(place(number, unit), error.why),
                None => LogError::new(name, error.why),
            })),
        }))
    }

    fn entry(&self, place: Place, record: Record) -> Result<Read<Entry>, LogError> {
        let rules = &self.log.rules;
        let span = record.span;
        let mut fields = Value::from(record.fields);
        let is_translated = self.log.translate.is_some();
        let original = (self.keeps_fields || is_translated).then(|| {
            let mut original = fields.clone();
            self.simplify(&mut original, &place);
            original
        });
        rules.resolve_duplicates(&mut fields);
        let value_of = |field: &Option<Field>| Some(rules.value(field.as_ref()?.as_ref(), &fields));
        let node = value_of(&rules.node).map(|node| match node? {
            Value::Null => Err("the field that `node` names is null".to_owned()),
            node => Ok(text(&node).into_owned()),
        });
        let key = value_of(&rules.key).map(|key| Ok(text(&key?).into_owned()));
        let rule = if is_translated {
            None
        } else {
            rules
                .rule_for(&fields)
                .map_err(|why| LogError::new(&place, why))?
        };
        let position = (record.number, record.unit);
        let mut event = match self.event(rule, position, &mut fields, original.as_ref()) {
            Ok(event) => event,
            // A mapping may be written for spans alone.
            Err(_)
                if span.is_some()
                    && record.unit != "span"
                    && !rules.is_specific(rule)
                    && !rules.uses_unreadable(rule, &fields) =>
            {
                self.warn(
                    &place,
                    "ignored, because no rule of the mapping applies".to_owned(),
                    Some(Skipped::Record),
                );
                return Ok(Read::Ignored);
            }
            Err(why) => return Err(LogError::new(place, why)),
        };
        rule.into_iter().for_each(|rule| self.used[rule].set(true));
        let (is_silent, has_constraint) = (event.is_silent(), event.constraint.is_some());
        if is_silent && span.is_none() {
            return Ok(Read::Ignored);
        }
        let required = |name: Option<Result<String, String>>, is_needed| match name.transpose() {
            Err(why) if is_needed => Err(LogError::new(&place, why)),
            name => Ok(name.unwrap_or_default()),
        };
        if let Some(constraint) = &mut event.constraint {
            constraint.fields = original.filter(|_| self.keeps_fields);
            self.is_trivial
                .set(self.is_trivial.get() && constraint.is_trivial());
            let mut patterns = [&constraint.args, &constraint.before, &constraint.after]
                .into_iter()
                .flatten();
            if self.log.is_symmetric && patterns.any(|pattern| *pattern != json!({})) {
                let why = "with symmetry reduction a line may give only kinds, since arguments and states can distinguish nodes";
                return Err(LogError::new(place, why));
            }
        }
        Ok(Read::Line(Entry {
            node: required(node, !is_silent)?,
            key: required(key, has_constraint)?.filter(|_| has_constraint),
            clock: event.clock,
            span,
            line: Line {
                is_observation: event
                    .constraint
                    .as_ref()
                    .is_some_and(|it| it.kinds.is_empty()),
                constraint: event.constraint.map(|it| Stored::Parsed(Box::new(it))),
                sends: event.sends,
                receives: event.receives,
                after: Vec::new(),
                rank: place.line,
                successors: None,
                place,
            },
        }))
    }

    fn event(
        &self,
        rule: Option<usize>,
        (number, unit): (u64, &str),
        fields: &mut Value,
        original: Option<&Value>,
    ) -> Result<Event, String> {
        let rules = &self.log.rules;
        let mut said = match (self.log.translate.as_ref().zip(original), &mut *fields) {
            (Some((translate, original)), _) => translate(original),
            (None, Value::Object(variables)) if unit == "state" && rules.places.is_empty() => {
                itf_step(variables, number == 1)?
            }
            _ => return rules.event(rule, fields, self.keeps_fields),
        };
        let Value::Object(said) = &mut said else {
            return Err(format!("it is translated to {said}, expected an object"));
        };
        check_names(said.keys())?;
        rules.add_clock(said, rules.clock_of(fields))?;
        Event::read(said)
    }

    /// Rewrites a record as plain JSON for a program's own code, of which it is unknown which fields it needs. A `#map`
    /// becomes an object, a long integer a string, and a long decimal a float. A duplicated key has its last value.
    fn simplify(&self, part: &mut Value, place: &Place) {
        let plain = match value::tag(part) {
            Some((value::NUMBER, Value::String(number))) => {
                let float = number.parse().ok().filter(|_| number.contains('.'));
                Some(
                    float
                        .and_then(Number::from_f64)
                        .map_or_else(|| number.as_str().into(), Value::from),
                )
            }
            _ => value::pairs(part)
                .map(|pairs| pairs.map(|(key, part)| (text(key), part.clone())).collect()),
        };
        if let Some(plain) = plain {
            *part = plain;
        }
        match part {
            Value::Array(parts) => parts.iter_mut().for_each(|part| self.simplify(part, place)),
            Value::Object(fields) => {
                let duplicated = fields
                    .iter()
                    .filter(|(_, field)| value::repeated(field).is_some());
                for key in Vec::from_iter(duplicated.map(|(key, _)| key.clone())) {
                    value::keep_last(fields, &key);
                    let key = cut(key, 100);
                    self.warn(place, format!("duplicate key `{key}`: it has the last value, and `#{key}` has the first"), None);
                }
                fields
                    .values_mut()
                    .for_each(|field| self.simplify(field, place));
            }
            _ => {}
        }
    }

    /// Records a warning about unused data in a record.
    pub(super) fn warn(&self, place: &Place, why: String, skipped: Option<Skipped>) {
        let mut warnings = self.warnings.borrow_mut();
        let file = Arc::clone(&place.file);
        let mut key = Warning { file, why, skipped };
        if warnings.len() >= MAX_WARNINGS && !warnings.contains_key(&key) {
            key.why = "further warnings are omitted".to_owned();
        }
        let known = warnings.entry(key).or_insert_with(|| Occurrences {
            first: place.clone(),
            last: place.line,
            count: 1,
        });
        if place.line > known.last {
            (known.last, known.count) = (place.line, known.count + 1);
        }
    }

    /// Returns the reasons why the conformance of the log proves little. The warnings about skipped data become a part
    /// of them.
    pub(super) fn take_omissions(&self) -> Vec<Omission> {
        let mut skips = IndexMap::<Skipped, (Occurrences, String), FixedState>::default();
        for (warning, known) in self.warnings.take() {
            let Some(skipped) = warning.skipped else {
                self.warnings.borrow_mut().insert(warning, known);
                continue;
            };
            let more = known.count;
            let skip = skips
                .entry(skipped)
                .and_modify(|(all, _)| all.count += more);
            skip.or_insert((known, warning.why));
        }
        let mut omissions = Vec::new();
        for (skipped, (known, why)) in skips {
            let (name, remedy) = skipped.omission();
            let message = visible(&cut(known.describe(&why), MAX_WARNING_LENGTH));
            omissions.push(Omission::new(name, format!("{message}; {remedy}")));
        }
        if self.is_trivial.get() {
            omissions.push(Omission::new(
                "no_constraint",
                "no line gives a kind, an argument or a part of a state, so nothing was compared; \
                 give one of them in the lines or in the mapping",
            ));
        } else if self.lacks_order.get() {
            omissions.push(Omission::new(
                "no_order",
                "all times are equal, so any order of the lines was accepted; record the times with a running clock",
            ));
        }
        omissions
    }

    /// Returns the warnings about the log. Unused rules are reported only if the whole log was read (`is_whole`).
    pub(super) fn warnings(&self, is_whole: bool) -> Vec<String> {
        let (rules, empty, warnings) =
            (&self.log.rules, self.empty.borrow(), self.warnings.borrow());
        let empty = empty
            .iter()
            .map(|name| format!("{name}: the file is empty"));
        let records = warnings
            .iter()
            .map(|(warning, known)| known.describe(&warning.why));
        let unused = (0..self.used.len())
            .filter(|rule| is_whole && !self.used[*rule].get() && rules.is_specific(Some(*rule)))
            .filter(|_| self.log.translate.is_none())
            .map(|rule| format!("{}: this rule applied to no line", rules.places[rule]));
        let all = empty.chain(records).chain(unused);
        all.map(|warning| visible(&cut(warning, MAX_WARNING_LENGTH)))
            .collect()
    }
}

/// Converts a state of an ITF trace to a log line: the first is an initial state, and each later one the result of a
/// step.
fn itf_step(variables: &mut Map<String, Value>, is_first: bool) -> Result<Value, String> {
    let meta = variables.remove("#meta").unwrap_or_default();
    let parameters = variables.remove(PARAMETERS).unwrap_or_default();
    variables.retain(|name, _| !name.starts_with("mbt::"));
    for (name, variable) in variables.iter_mut() {
        // A model need not have the constants in its state.
        if parameters
            .as_array()
            .is_some_and(|names| names.iter().any(|other| other == name))
        {
            let is_readable = value::check(name, variable).is_ok();
            *variable = value::tagged(
                OPTIONAL,
                if is_readable {
                    variable.take()
                } else {
                    json!({})
                },
            );
        }
        value::check(name, variable)?;
    }
    let wrapped = meta["wrapped"]
        .as_str()
        .and_then(|name| variables.get(name));
    let state = wrapped.cloned().unwrap_or_else(|| variables.clone().into());
    Ok(if is_first {
        json!({ "state": state })
    } else {
        json!({ "kind": ANY_KIND, "after": state })
    })
}

pub(super) const MIXED_CLOCKS: &str =
    "some lines have a `clock` and some have none, expected all or none";

fn without_clocks(entries: Reader<'_, Entry>) -> Reader<'_, Rc<Line>> {
    Box::new(entries.map(|read| match read? {
        Read::Line(entry) if entry.clock.is_some() => {
            Err(LogError::new(entry.line.place, MIXED_CLOCKS))
        }
        read => Ok(read.map(|entry| Rc::new(entry.line))),
    }))
}
