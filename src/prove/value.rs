//! Type-erased values, with their text and their JSON form.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::sync::Arc;

use serde_json::{Value as Json, json};

use crate::data::Data;
use crate::shape::{LIST, Shape};
use crate::symbolic::term::Term;

/// A value of some [`Shape`]. A native value has only constant terms, and no `Leaves`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, serde::Serialize)]
pub enum Value {
    Int(Term),
    /// The tag and the fields of a variant.
    Case(usize, Arc<[Value]>),
    /// The entries of a native map, in ascending order. No value is zero.
    Entries(Arc<[(Value, Value)]>),
    /// A symbolic value.
    Leaves(Arc<[Term]>),
}

impl Value {
    /// Returns the map with these entries. A later entry replaces an earlier one with its key.
    pub(crate) fn of_entries(entries: impl Iterator<Item = (Value, Value)>) -> Self {
        let mut map = BTreeMap::new();
        map.extend(entries);
        Value::Entries(
            map.into_iter()
                .filter(|(_, value)| !value.is_zero())
                .collect(),
        )
    }

    /// Returns the tag and the fields of a variant.
    pub fn case(&self) -> (usize, &[Value]) {
        match self {
            Value::Case(tag, fields) => (*tag, fields),
            _ => (0, &[]),
        }
    }

    pub(crate) fn entries(&self) -> &[(Value, Value)] {
        match self {
            Value::Entries(entries) => entries,
            _ => &[],
        }
    }

    pub(crate) fn int(&self) -> Option<i128> {
        match self {
            Value::Int(term) => term.int(),
            _ => None,
        }
    }

    pub(crate) fn is_zero(&self) -> bool {
        match self {
            Value::Int(term) => *term == Term::ZERO,
            Value::Case(tag, fields) => *tag == 0 && fields.iter().all(Value::is_zero),
            Value::Entries(entries) => entries.is_empty(),
            Value::Leaves(leaves) => leaves.iter().all(|leaf| *leaf == Term::ZERO),
        }
    }
}

impl Shape {
    /// Formats a native value as a derived `Debug` does, and a map to booleans as a set.
    pub(crate) fn show<'a>(&'a self, value: &'a Value) -> impl Debug + 'a {
        fmt::from_fn(move |f| self.format(value, f))
    }

    fn format(&self, value: &Value, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let entries = value.entries().iter();
        match self {
            Shape::Int { .. } => value.int().unwrap_or_default().fmt(f),
            Shape::Map(entry) if entry.value == bool::shape() => f
                .debug_set()
                .entries(entries.map(|(key, _)| entry.key.show(key)))
                .finish(),
            Shape::Map(entry) => {
                let entries =
                    entries.map(|(key, value)| (entry.key.show(key), entry.value.show(value)));
                f.debug_map().entries(entries).finish()
            }
            Shape::Cases(cases) => {
                let (tag, values) = value.case();
                let case = &cases[tag];
                let fields = case.fields.iter().zip(values);
                let fields = fields.map(|((name, shape), value)| (*name, shape.show(value)));
                if case.name == LIST {
                    f.debug_list()
                        .entries(fields.map(|(_, value)| value))
                        .finish()
                } else if case.name.is_empty() && values.is_empty() {
                    ().fmt(f)
                } else if case.fields.iter().all(|(name, _)| name.is_empty()) {
                    fields
                        .fold(&mut f.debug_tuple(case.name), |all, (_, value)| {
                            all.field(&value)
                        })
                        .finish()
                } else {
                    fields
                        .fold(&mut f.debug_struct(case.name), |all, (name, value)| {
                            all.field(name, &value)
                        })
                        .finish()
                }
            }
        }
    }

    /// Returns the form in which counterexamples save a native value: a number, a list of pairs for a map, and the
    /// variant's name followed by its fields for everything else.
    pub(crate) fn to_json(&self, value: &Value) -> Json {
        match self {
            Shape::Int { .. } => json!(value.int()),
            Shape::Map(entry) => {
                let entries = value.entries().iter();
                entries
                    .map(|(key, value)| json!([entry.key.to_json(key), entry.value.to_json(value)]))
                    .collect()
            }
            Shape::Cases(cases) => {
                let (tag, values) = value.case();
                let fields = cases[tag]
                    .shapes()
                    .zip(values)
                    .map(|(shape, value)| shape.to_json(value));
                [json!(cases[tag].name)].into_iter().chain(fields).collect()
            }
        }
    }

    /// Returns the value that [`Shape::to_json`] has encoded, or `None` if it has another shape.
    pub(crate) fn parse(&self, json: &Json) -> Option<Value> {
        Some(match self {
            Shape::Int { min, max } => {
                let int = json
                    .as_number()?
                    .as_i128()
                    .filter(|int| (min..=max).contains(&int))?;
                Value::Int(Term::Int(int))
            }
            Shape::Map(entry) => {
                let entries = json.as_array()?.iter();
                let entries =
                    entries.map(|pair| entry.key.parse(&pair[0]).zip(entry.value.parse(&pair[1])));
                Value::of_entries(entries.collect::<Option<Vec<_>>>()?.into_iter())
            }
            Shape::Cases(cases) => {
                let (name, fields) = json.as_array()?.split_first()?;
                let tag = cases
                    .iter()
                    .position(|case| *name == case.name && case.fields.len() == fields.len())?;
                let fields = cases[tag]
                    .shapes()
                    .zip(fields)
                    .map(|(shape, json)| shape.parse(json));
                Value::Case(tag, fields.collect::<Option<_>>()?)
            }
        })
    }
}
