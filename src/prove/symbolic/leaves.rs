//! The encoding of a value as a list of integer terms, its *leaves*.
//!
//! An enum is its tag followed by the fields of every variant, of which the inactive ones are zero. A map has the leaves
//! of its values, as functions of the key. Values are therefore equal exactly if their leaves are.

use std::iter::zip;

use super::paths::{self, branch};
use super::term::{Head, Term};
use crate::shape::{Case, LAZY, Shape};
use crate::value::Value;

impl Shape {
    /// Returns the number of leaves.
    pub(crate) fn width(&self) -> usize {
        match self {
            Shape::Int { .. } => 1,
            Shape::Map(_, values) => values.width(),
            Shape::Cases(cases) => {
                let fields = cases.iter().flat_map(Case::shapes);
                usize::from(cases.len() > 1) + fields.map(Shape::width).sum::<usize>()
            }
        }
    }

    pub(crate) fn zeros(&self) -> Vec<Term> {
        vec![Term::ZERO; self.width()]
    }

    /// Returns the leaves of a native or a symbolic value.
    pub(crate) fn flatten(&self, value: &Value) -> Vec<Term> {
        match (self, value) {
            (_, Value::Int(term)) => vec![*term],
            (_, Value::Leaves(leaves)) => leaves.to_vec(),
            (Shape::Cases(cases), _) if cases[0].name == LAZY => {
                cases[0].fields[0].1.flatten(value)
            }
            (Shape::Map(keys, values), Value::Entries(entries)) => {
                entries.iter().fold(self.zeros(), |map, (key, value)| {
                    store(&map, &keys.flatten(key), &values.flatten(value))
                })
            }
            (Shape::Cases(cases), Value::Case(tag, fields)) => {
                let mut leaves = Vec::from_iter((cases.len() > 1).then(|| Term::index(*tag)));
                for (at, case) in cases.iter().enumerate() {
                    for (index, shape) in case.shapes().enumerate() {
                        let field = (at == *tag).then(|| shape.flatten(&fields[index]));
                        leaves.extend(field.unwrap_or_else(|| shape.zeros()));
                    }
                }
                leaves
            }
            _ => unreachable!("a value has its type's shape"),
        }
    }

    /// Returns the symbolic value with these leaves. It branches on every tag outside of maps and lazy fields.
    pub(crate) fn unflatten(&self, leaves: &[Term]) -> Value {
        match self {
            Shape::Int { .. } => Value::Int(leaves[0]),
            Shape::Cases(cases) if cases[0].name != LAZY => {
                let last = cases.len() - 1;
                let tag = (0..last).find(|tag| branch(leaves[0].equals(Term::index(*tag))));
                let tag = tag.unwrap_or(last);
                let fields = fields(cases, leaves).filter(|field| field.0 == tag);
                let values = fields.map(|(_, shape, leaves)| shape.unflatten(leaves));
                Value::Case(tag, values.collect())
            }
            _ => Value::Leaves(leaves.into()),
        }
    }

    /// Returns whether the leaves of a key encode a value.
    pub(crate) fn is_valid(&self, leaves: &[Term]) -> Term {
        match self {
            Shape::Int { min, max } => leaves[0].is_within(*min, *max),
            Shape::Map(..) => unreachable!("keys are `Copy`"),
            Shape::Cases(cases) => {
                let tag = tag_of(cases, leaves);
                let fields = fields(cases, leaves).map(|(at, shape, field)| {
                    let is_zero = Term::are_equal(field, &shape.zeros());
                    let is_active = tag.equals(Term::index(at));
                    is_active.select(shape.is_valid(field), is_zero)
                });
                let is_known = tag.is_within(0, cases.len() as i128 - 1);
                is_known.and(Term::all(fields))
            }
        }
    }

    /// Returns whether two values are equal.
    pub(crate) fn are_equal(&self, left: &[Term], right: &[Term]) -> Term {
        self.are_equal_at(paths::level(), left, right)
    }

    /// Returns the name or the position of each field of a struct, and whether two values are equal in it.
    pub(crate) fn equal_fields(&self, left: &Value, right: &Value) -> Vec<(String, Term)> {
        let cases = match self {
            Shape::Cases(cases) if cases.len() == 1 => cases,
            _ => return Vec::new(),
        };
        let names = cases[0].fields.iter().enumerate().map(|field| match field {
            (at, ("", _)) => at.to_string(),
            (_, (name, _)) => (*name).to_owned(),
        });
        let [left, right] = [left, right].map(|value| self.flatten(value));
        let pairs = zip(fields(cases, &left), fields(cases, &right));
        let equal = pairs.map(|((_, shape, left), right)| shape.are_equal(left, right.2));
        names.zip(equal).collect()
    }

    fn are_equal_at(&self, level: usize, left: &[Term], right: &[Term]) -> Term {
        match self {
            _ if left == right => Term::TRUE,
            Shape::Int { .. } => left[0].equals(right[0]),
            Shape::Cases(cases) => {
                let tags = tag_of(cases, left).equals(tag_of(cases, right));
                let pairs = zip(fields(cases, left), fields(cases, right));
                pairs.fold(tags, |all, ((_, shape, left), right)| {
                    all.and(shape.are_equal_at(level, left, right.2))
                })
            }
            Shape::Map(keys, values) => {
                let width = keys.width();
                let key = paths::variables(level..level + width, Head::Free);
                let body =
                    values.are_equal_at(level + width, &load(left, &key), &load(right, &key));
                Head::All(width).of(&[keys.is_valid(&key).implies(body).bind(level, width)])
            }
        }
    }

    /// Returns the leaves of an arbitrary value, within maps whose keys have `arity` leaves.
    ///
    /// With `entries`, each map has at most this many, and `input` is called in the order of [`Shape::generate`].
    pub(crate) fn arbitrary(
        &self,
        entries: Option<usize>,
        arity: usize,
        input: New<'_>,
    ) -> Vec<Term> {
        match (self, entries) {
            (Shape::Int { min, max }, _) => vec![input(arity, *min, *max)],
            (Shape::Map(keys, values), None) => values.arbitrary(None, arity + keys.width(), input),
            (Shape::Map(keys, values), Some(count)) => (0..count).fold(self.zeros(), |map, _| {
                let key = keys.arbitrary(entries, 0, input);
                store(&map, &key, &values.arbitrary(entries, 0, input))
            }),
            (Shape::Cases(cases), _) => {
                let tag = (cases.len() > 1).then(|| input(arity, 0, cases.len() as i128 - 1));
                let mut leaves = Vec::from_iter(tag);
                for (at, case) in cases.iter().enumerate() {
                    let is_active = tag_of(cases, &leaves).equals(Term::index(at));
                    for shape in case.shapes() {
                        let field = shape.arbitrary(entries, arity, input);
                        leaves.extend(paths::select(is_active, &field, &shape.zeros()));
                    }
                }
                leaves
            }
        }
    }
}

/// Returns a new input with this arity and this range.
type New<'a> = &'a mut dyn FnMut(usize, i128, i128) -> Term;

/// Returns the tag, which has no leaf if there is only one variant.
fn tag_of(cases: &[Case], leaves: &[Term]) -> Term {
    let tag = leaves.first().filter(|_| cases.len() > 1);
    tag.copied().unwrap_or(Term::ZERO)
}

/// Returns the tag, the shape and the leaves of every field of every variant.
fn fields<'a>(
    cases: &'a [Case],
    leaves: &'a [Term],
) -> impl Iterator<Item = (usize, &'a Shape, &'a [Term])> {
    let mut rest = &leaves[usize::from(cases.len() > 1)..];
    let tagged = cases.iter().enumerate();
    let shapes = tagged.flat_map(|(tag, case)| case.shapes().map(move |shape| (tag, shape)));
    shapes.map_while(move |(tag, shape)| Some((tag, shape, rest.split_off(..shape.width())?)))
}

/// Returns the leaves of a map's value at `key`.
pub(crate) fn load(map: &[Term], key: &[Term]) -> Vec<Term> {
    map.iter().map(|leaf| leaf.instantiate(key)).collect()
}

/// Returns the leaves of a map with `value` at `key`.
pub(crate) fn store(map: &[Term], key: &[Term], value: &[Term]) -> Vec<Term> {
    let is_key = Term::are_equal(&paths::variables(0..key.len(), Head::Bound), key);
    let value = Vec::from_iter(value.iter().map(|leaf| leaf.bind(usize::MAX, key.len())));
    paths::select(is_key, &value, map)
}
