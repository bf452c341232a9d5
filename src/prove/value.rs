//! Type-erased values, with their text and their JSON form.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};
use std::iter::zip;
use std::sync::Arc;

use serde_json::{Value as Json, json};

use crate::data::Data;
use crate::shape::{Case, LIST, Shape};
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
    pub(crate) fn of_entries(entries: impl IntoIterator<Item = (Value, Value)>) -> Self {
        let mut map = BTreeMap::new();
        map.extend(entries);
        map.retain(|_, value: &mut Value| !value.is_zero());
        Value::Entries(map.into_iter().collect())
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

    pub(crate) fn text(&self, value: &Value) -> String {
        format!("{:?}", self.show(value))
    }

    fn format(&self, value: &Value, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (tag, values) = value.case();
        let case = match self {
            Shape::Int { .. } => return value.int().unwrap_or_default().fmt(f),
            Shape::Map(keys, values) => {
                let entries = value.entries().iter();
                let entries = entries.map(|(key, value)| (keys.show(key), values.show(value)));
                if **values == bool::shape() {
                    return f.debug_set().entries(entries.map(|it| it.0)).finish();
                }
                return f.debug_map().entries(entries).finish();
            }
            Shape::Cases(cases) => &cases[tag],
        };
        let shown = zip(case.shapes(), values).map(|(shape, value)| shape.show(value));
        match (case.name, case.fields.first()) {
            (LIST, _) => f.debug_list().entries(shown).finish(),
            ("", None) => ().fmt(f),
            (name, None | Some(("", _))) => {
                let tuple = &mut f.debug_tuple(name);
                shown.fold(tuple, |all, value| all.field(&value)).finish()
            }
            (name, _) => {
                let record = &mut f.debug_struct(name);
                let fields = zip(&case.fields, shown);
                fields
                    .fold(record, |all, it| all.field(it.0.0, &it.1))
                    .finish()
            }
        }
    }

    /// Returns the form in which counterexamples save a native value: a number, a list of pairs for a map, and the
    /// variant's name followed by its fields for everything else.
    pub(crate) fn to_json(&self, value: &Value) -> Json {
        match self {
            Shape::Int { .. } => json!(value.int()),
            Shape::Map(keys, values) => {
                let pair = |(key, value): &_| json!([keys.to_json(key), values.to_json(value)]);
                value.entries().iter().map(pair).collect()
            }
            Shape::Cases(cases) => {
                let (tag, values) = value.case();
                let fields = zip(cases[tag].shapes(), values).map(|(shape, it)| shape.to_json(it));
                [json!(cases[tag].name)].into_iter().chain(fields).collect()
            }
        }
    }

    /// Returns the value that [`Shape::to_json`] has encoded, or `None` if it has another shape.
    pub(crate) fn parse(&self, json: &Json) -> Option<Value> {
        Some(match self {
            Shape::Int { min, max } => {
                let int = json.as_number()?.as_i128();
                Value::Int(Term::Int(int.filter(|int| (min..=max).contains(&int))?))
            }
            Shape::Map(keys, values) => {
                let entry = |pair: &Json| keys.parse(&pair[0]).zip(values.parse(&pair[1]));
                let entries: Option<Vec<_>> = json.as_array()?.iter().map(entry).collect();
                Value::of_entries(entries?)
            }
            Shape::Cases(cases) => {
                let (name, fields) = json.as_array()?.split_first()?;
                let fits = |case: &Case| *name == case.name && case.fields.len() == fields.len();
                let tag = cases.iter().position(fits)?;
                let fields = zip(cases[tag].shapes(), fields).map(|(shape, it)| shape.parse(it));
                Value::Case(tag, fields.collect::<Option<_>>()?)
            }
        })
    }
}
