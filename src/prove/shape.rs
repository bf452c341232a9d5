//! The structure of a type at run time, and the generation of its values.

use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;

use concord_checker::checker::abort_check;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

use crate::data::Data;
use crate::symbolic::term::Term;
use crate::value::Value;

/// The name of every variant of a list, which has one variant for each length.
pub(crate) const LIST: &str = "[]";

/// The name of the only variant of a lazy field's shape. Its values are those of that variant's field.
pub(crate) const LAZY: &str = "(lazy)";

/// The structure of a type.
#[derive(Clone, Debug, PartialEq)]
pub enum Shape {
    Int {
        min: i128,
        max: i128,
    },
    /// An enum. A struct or a tuple has one variant.
    Cases(Arc<[Case]>),
    Map(Arc<Entry>),
}

/// A variant of an enum.
#[derive(Debug, PartialEq)]
pub struct Case {
    pub(crate) name: &'static str,
    /// The name and the shape of each field. The fields of a tuple have empty names.
    pub(crate) fields: Vec<(&'static str, Shape)>,
}

/// The shapes of a map's keys and values.
#[derive(Debug, PartialEq)]
pub struct Entry {
    pub(crate) key: Shape,
    pub(crate) value: Shape,
}

/// The values that random integers take.
#[derive(Clone, Copy)]
pub(crate) enum Spread {
    /// The values from 0 to below this number.
    Below(usize),
    /// Small values, the ends of the range, and the neighbours of powers of two.
    Extreme,
}

impl Case {
    pub(crate) fn shapes(&self) -> impl Iterator<Item = &Shape> {
        self.fields.iter().map(|(_, shape)| shape)
    }
}

impl Shape {
    /// Returns the shape of an enum, from the name and the fields of each variant.
    pub fn of_cases(cases: Vec<(&'static str, Vec<(&'static str, Shape)>)>) -> Self {
        Shape::Cases(
            cases
                .into_iter()
                .map(|(name, fields)| Case { name, fields })
                .collect(),
        )
    }

    pub(crate) fn of_map<K: Data, V: Data + Default>() -> Self {
        if !V::default().to_value().is_zero() {
            abort_check(format_args!(
                "`{}` cannot be the value of a map: its default must be zero, false, `None`, the first variant or empty",
                std::any::type_name::<V>()
            ));
        }
        Shape::Map(Arc::new(Entry {
            key: K::shape(),
            value: V::shape(),
        }))
    }

    /// Returns the number of values, which saturates.
    pub(crate) fn cardinality(&self) -> u64 {
        match self {
            Shape::Int { min, max } => u64::try_from(max - min + 1).unwrap_or(u64::MAX),
            Shape::Map(_) => u64::MAX,
            Shape::Cases(cases) => {
                let of_case = |case: &Case| {
                    case.shapes()
                        .map(Self::cardinality)
                        .fold(1, u64::saturating_mul)
                };
                cases.iter().map(of_case).fold(0, u64::saturating_add)
            }
        }
    }

    /// Returns the names of the variants.
    pub(crate) fn case_names(&self) -> Vec<&'static str> {
        match self {
            Shape::Cases(cases) if cases.len() > 1 && cases[0].name != LIST => {
                cases.iter().map(|case| case.name).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Builds a value whose maps have at most `entries` entries. `choose` returns an integer within a range, and is
    /// told whether it is a tag.
    pub(crate) fn generate(
        &self,
        entries: usize,
        choose: &mut dyn FnMut(bool, i128, i128) -> i128,
    ) -> Value {
        match self {
            Shape::Int { min, max } => Value::Int(Term::Int(choose(false, *min, *max))),
            Shape::Map(entry) => Value::of_entries((0..entries).map(|_| {
                (
                    entry.key.generate(entries, choose),
                    entry.value.generate(entries, choose),
                )
            })),
            Shape::Cases(cases) => {
                let tag = if cases.len() > 1 {
                    choose(true, 0, cases.len() as i128 - 1) as usize
                } else {
                    0
                };
                let all = cases.iter().map(|case| {
                    case.shapes()
                        .map(|shape| shape.generate(entries, choose))
                        .collect()
                });
                Value::Case(tag, Vec::from_iter(all).swap_remove(tag))
            }
        }
    }

    pub(crate) fn random(
        &self,
        max_entries: usize,
        spread: Spread,
        random: &mut ChaCha8Rng,
    ) -> Value {
        let entries = random.random_range(0..=max_entries);
        self.generate(entries, &mut |is_tag, min, max| match spread {
            _ if is_tag => random.random_range(min..=max),
            Spread::Below(end) => random.random_range(0..end as i128).min(max),
            Spread::Extreme if random.random_ratio(3, 4) => random.random_range(0..4),
            Spread::Extreme => {
                let power = 1 << random.random_range(2..64);
                let extremes = [
                    min,
                    min + 1,
                    -1,
                    max - 1,
                    max,
                    max,
                    power - 1,
                    power,
                    power + 1,
                ];
                extremes
                    .choose(random)
                    .map_or(0, |value| *value)
                    .clamp(min, max)
            }
        })
    }

    /// Returns the value at this position in an enumeration of those without maps and negative integers. The only value
    /// of a type is at every position, because it is the id of all anonymous replicas.
    pub(crate) fn nth(&self, index: usize) -> Option<Value> {
        let index = if self.cardinality() == 1 { 0 } else { index };
        self.first_values(index + 1).into_iter().nth(index)
    }

    fn first_values(&self, count: usize) -> Vec<Value> {
        match self {
            Shape::Int { max, .. } => (0..=*max)
                .take(count)
                .map(|int| Value::Int(Term::Int(int)))
                .collect(),
            Shape::Map(_) => vec![Value::of_entries([].into_iter())],
            Shape::Cases(cases) => {
                let values = cases.iter().enumerate().flat_map(|(tag, case)| {
                    let all = case.shapes().fold(vec![Vec::new()], |all, shape| {
                        let last = shape.first_values(count);
                        let longer = all.iter().flat_map(|first| {
                            last.iter()
                                .map(|last| [first, slice::from_ref(last)].concat())
                        });
                        longer.take(count).collect()
                    });
                    all.into_iter()
                        .map(move |fields| Value::Case(tag, fields.into()))
                });
                values.take(count).collect()
            }
        }
    }

    /// Returns the operations of a bounded search: up to `count` values whose integers are below `end`.
    pub(crate) fn small_values(&self, count: usize, end: usize) -> Vec<Value> {
        self.distinct(count, Spread::Below(end), &mut ChaCha8Rng::seed_from_u64(0))
    }

    /// Returns up to `count` distinct values in ascending order.
    pub(crate) fn distinct(
        &self,
        count: usize,
        spread: Spread,
        random: &mut ChaCha8Rng,
    ) -> Vec<Value> {
        let mut values = BTreeSet::new();
        for _ in 0..count * 20 {
            if values.len() < count {
                values.insert(self.random(1, spread, random));
            }
        }
        Vec::from_iter(values)
    }
}
