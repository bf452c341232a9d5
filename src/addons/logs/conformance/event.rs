//! Parses a log line into an event: its constraint on the model, and the data that orders it among other lines.

use std::borrow::Cow;
use std::collections::BTreeMap;

use concord_search::model::logged::{ANY_KIND, LogLine};
use concord_search::readable::{compact, short};
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value};

use super::model::Label;
use super::pattern::{entries, matches_anything, text};
use super::records::parse_json;
use super::{spelling, value};

/// The fields of a line that have a meaning for validation.
pub(super) const FIELDS: [&str; 9] = [
    "kind", "args", "before", "after", "state", "ignore", "sends", "receives", "clock",
];

/// A line's constraint on a step or, if it has no kinds, on the current state.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(super) struct Constraint {
    pub(super) kinds: Vec<String>,
    pub(super) args: Option<Value>,
    pub(super) before: Option<Value>,
    pub(super) after: Option<Value>,
    /// The fields of the original log record, kept only if the model's code reads them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(super) fields: Option<Value>,
}

/// The hidden steps: kinds of action that the system may take without logging them.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Hidden {
    pub(super) kinds: Vec<String>,
    /// The maximum number of hidden steps before each line.
    pub(super) most: u16,
}

pub(super) type VectorClock = BTreeMap<String, u64>;

pub(super) struct Event {
    /// The line's constraint, or `None` if the line is ignored or only orders other lines.
    pub(super) constraint: Option<Constraint>,
    /// The ids of the messages that the line sends.
    pub(super) sends: Vec<Value>,
    pub(super) receives: Vec<Value>,
    pub(super) clock: Option<VectorClock>,
}

impl Event {
    /// Removes the [`FIELDS`] from a log line and parses them as an event.
    pub(super) fn read(line: &mut Map<String, Value>) -> Result<Self, String> {
        if !is_ordered(line) {
            line.remove("clock");
        }
        check_readable(line)?;
        check_form(line)?;
        let mut take = |field| line.remove(field);
        let kinds = match take("kind") {
            Some(Value::Array(kinds)) => kinds,
            kind => Vec::from_iter(kind),
        };
        let constraint = Constraint {
            kinds: kinds.iter().map(|kind| text(kind).into_owned()).collect(),
            args: take("args"),
            before: take("before").or_else(|| take("state")),
            after: take("after"),
            fields: None,
        };
        Ok(Event {
            constraint: take("ignore").is_none().then_some(constraint),
            sends: take("sends")
                .into_iter()
                .filter(|id| !id.is_null())
                .collect(),
            receives: take("receives")
                .into_iter()
                .filter(|id| !id.is_null())
                .collect(),
            clock: take("clock").as_ref().map(clock).transpose()?,
        })
    }

    pub(super) fn is_silent(&self) -> bool {
        self.constraint.is_none() && self.sends.is_empty() && self.receives.is_empty()
    }
}

/// Returns whether a line has a place in the order of the log: it constrains the model, or sends or receives a message.
pub(super) fn is_ordered(line: &Map<String, Value>) -> bool {
    let has_message = |name| line.get(name).is_some_and(|id| !id.is_null());
    !line.contains_key("ignore") || has_message("sends") || has_message("receives")
}

/// Fails if one of the [`FIELDS`] of a line is duplicated or unreadable.
pub(super) fn check_readable(line: &Map<String, Value>) -> Result<(), String> {
    let mut fields = line
        .iter()
        .filter(|(name, _)| FIELDS.contains(&name.as_str()));
    fields.try_for_each(|(name, field)| value::check(name, field))
}

/// Fails if a line lacks one of the optional [`FIELDS`], and has an unknown field with almost that name.
pub(super) fn check_spelling(
    line: &Map<String, Value>,
    is_known: impl Fn(&str) -> bool,
) -> Result<(), String> {
    for written in line.keys().filter(|name| !FIELDS.contains(&name.as_str())) {
        let is_meant = |name: &&str| {
            let is_possible = match *name {
                "args" | "before" | "after" => line.contains_key("kind"),
                "clock" => is_ordered(line),
                name => matches!(name, "sends" | "receives"),
            };
            spelling::is_misspelled(written, name)
                && is_possible
                && !line.contains_key(*name)
                && !is_known(written)
        };
        if let Some(name) = FIELDS.into_iter().find(is_meant) {
            return Err(spelling::error(written, name));
        }
    }
    Ok(())
}

/// Validates the fields of a line, or of a rule that produces lines.
pub(super) fn check_form(line: &Map<String, Value>) -> Result<(), String> {
    let has = |field: &&str| line.contains_key(*field);
    let is_kind = |kind: &Value| match kind {
        Value::Array(kinds) => !kinds.is_empty() && kinds.iter().all(Value::is_string),
        _ => kind.is_string(),
    };
    if ["kind", "state", "ignore"].into_iter().filter(has).count() != 1 {
        return Err("expected exactly one of `kind`, `state` and `ignore`".to_owned());
    }
    match (
        line.get("kind"),
        ["args", "before", "after"].into_iter().find(has),
    ) {
        (Some(kind), _) if !is_kind(kind) => Err(format!(
            "`kind` is {}, expected a name or a list of names",
            short(kind)
        )),
        (None, Some(field)) => Err(format!("`{field}` is about a step, and needs a `kind`")),
        _ if line.get("ignore").is_some_and(|ignore| *ignore != true) => {
            Err("`ignore` can only be true".to_owned())
        }
        _ => Ok(()),
    }
}

fn clock(value: &Value) -> Result<VectorClock, String> {
    let entry =
        |(name, time): (Cow<'_, str>, &Value)| Some((name.into_owned(), text(time).parse().ok()?));
    let read = match value {
        Value::Null => None,
        // Spans and `tracing` have no nested values.
        Value::String(text) => match parse_json(text.as_bytes()) {
            Ok(value) => {
                value::check("clock", &value)?;
                clock(&value).ok()
            }
            Err(_) => None,
        },
        _ => entries(value).and_then(|entries| entries.into_iter().map(entry).collect()),
    };
    read.ok_or_else(|| {
        format!(
            "the clock is {}, expected a list or an object of whole numbers",
            short(value)
        )
    })
}

impl Constraint {
    pub(super) fn has_kind(&self, label: &Label) -> bool {
        self.kinds
            .iter()
            .any(|kind| *kind == label.kind || kind == ANY_KIND)
    }

    /// Returns whether every step or state satisfies the constraint.
    pub(super) fn is_trivial(&self) -> bool {
        let mut patterns = [&self.args, &self.before, &self.after]
            .into_iter()
            .flatten();
        (self.kinds.is_empty() || self.kinds.iter().any(|kind| kind == ANY_KIND))
            && patterns.all(matches_anything)
            && self.fields.is_none()
    }

    pub(super) fn line(&self) -> LogLine<'_> {
        LogLine::new(
            &self.kinds,
            self.args.as_ref().unwrap_or(&Value::Null),
            self.fields.as_ref().unwrap_or(&Value::Null),
        )
    }

    /// Serializes the constraint as text, with one line of JSON per field. An absent field gives an empty line.
    pub(super) fn pack(&self) -> String {
        let kinds = Some(Value::from(&self.kinds[..]));
        let parts = [&kinds, &self.args, &self.before, &self.after, &self.fields];
        parts
            .map(|part| part.as_ref().map(Value::to_string).unwrap_or_default())
            .join("\n")
    }

    /// Returns whether [`Constraint::pack`] is lossless for this constraint. The JSON parser rounds fractions and
    /// limits nesting.
    pub(super) fn is_packable(&self) -> bool {
        fn is_plain(value: &Value, depth: usize) -> bool {
            match value {
                _ if depth == 0 => false,
                Value::Array(parts) => parts.iter().all(|part| is_plain(part, depth - 1)),
                Value::Object(parts) => parts.values().all(|part| is_plain(part, depth - 1)),
                _ => !value.is_f64(),
            }
        }
        let parts = [&self.args, &self.before, &self.after, &self.fields];
        parts.into_iter().flatten().all(|part| is_plain(part, 100))
    }

    /// Parses the output of [`Constraint::pack`].
    pub(super) fn unpack(packed: &str) -> Self {
        let parse = |part: &str| serde_json::from_str::<Value>(part).expect("`pack` wrote it");
        let mut parts = packed
            .split('\n')
            .map(|part| (!part.is_empty()).then(|| parse(part)));
        let mut next = || parts.next().flatten();
        Constraint {
            kinds: next()
                .and_then(|kinds| Vec::deserialize(kinds).ok())
                .unwrap_or_default(),
            args: next(),
            before: next(),
            after: next(),
            fields: next(),
        }
    }

    /// Returns the name under which a log line gives [`Constraint::before`]: `state` or `before`.
    pub(super) fn before_name(&self) -> &'static str {
        if self.kinds.is_empty() {
            "state"
        } else {
            "before"
        }
    }

    /// Formats the constraint for display.
    pub(super) fn text(&self) -> String {
        let patterns = [
            ("args", &self.args),
            (self.before_name(), &self.before),
            ("after", &self.after),
        ];
        let patterns = patterns
            .into_iter()
            .filter_map(|(name, pattern)| Some(format!("{name} {}", compact(pattern.as_ref()?))));
        let kinds = (!self.kinds.is_empty()).then(|| self.kinds.join(" or "));
        kinds
            .into_iter()
            .chain(patterns)
            .collect::<Vec<_>>()
            .join(", ")
    }
}
