//! The structure of a type at run time, and the generation of its values.

use std::collections::BTreeSet;
use std::sync::Arc;

use concord_search::invalid::abort_check;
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
    /// The shapes of the keys and of the values.
    Map(Arc<Shape>, Arc<Shape>),
}

/// A variant of an enum.
#[derive(Debug, PartialEq)]
pub struct Case {
    pub(crate) name: &'static str,
    /// The name and the shape of each field. The fields of a tuple have empty names.
    pub(crate) fields: Vec<(&'static str, Shape)>,
}

/// The values that random integers take.
#[derive(Clone, Copy)]
pub(crate) enum Spread {
    /// The values from 0 to below this number.
    Below(usize),
    /// Small values, the ends of the range, and the neighbours of powers of two.
    Extreme,
}

/// Returns an integer within a range, and is told whether it is a tag.
type Choose<'a> = &'a mut dyn FnMut(bool, i128, i128) -> i128;

impl Case {
    pub(crate) fn shapes(&self) -> impl Iterator<Item = &Shape> {
        self.fields.iter().map(|(_, shape)| shape)
    }

    fn cardinality(&self) -> usize {
        let fields = self.shapes().map(Shape::cardinality);
        fields.fold(1, usize::saturating_mul)
    }
}

impl Shape {
    /// Returns the shape of an enum, from the name and the fields of each variant.
    pub fn of_cases(cases: Vec<(&'static str, Vec<(&'static str, Shape)>)>) -> Self {
        let case = |(name, fields)| Case { name, fields };
        Shape::Cases(cases.into_iter().map(case).collect())
    }

    pub(crate) fn of_map<K: Data, V: Data + Default>() -> Self {
        if !V::default().to_value().is_zero() {
            abort_check(format_args!(
                "`{}` cannot be the value of a map: its default must be zero, false, `None`, the first variant or empty",
                std::any::type_name::<V>()
            ));
        }
        Shape::Map(K::shape().into(), V::shape().into())
    }

    /// Returns the number of values, which saturates.
    pub(crate) fn cardinality(&self) -> usize {
        match self {
            Shape::Int { min, max } => usize::try_from(max - min + 1).unwrap_or(usize::MAX),
            Shape::Map(..) => usize::MAX,
            Shape::Cases(cases) => cases
                .iter()
                .fold(0, |sum, it| it.cardinality().saturating_add(sum)),
        }
    }

    /// Returns the variants of an enum.
    pub(crate) fn variants(&self) -> &[Case] {
        match self {
            Shape::Cases(cases) if cases.len() > 1 && cases[0].name != LIST => cases,
            _ => &[],
        }
    }

    /// Builds a value whose maps have at most `entries` entries.
    pub(crate) fn generate(&self, entries: usize, choose: Choose<'_>) -> Value {
        match self {
            Shape::Int { min, max } => Value::Int(Term::Int(choose(false, *min, *max))),
            Shape::Map(keys, values) => {
                let entry = |_| [keys, values].map(|it| it.generate(entries, choose)).into();
                Value::of_entries((0..entries).map(entry))
            }
            Shape::Cases(cases) => {
                let last = cases.len() as i128 - 1;
                let tag = if last > 0 { choose(true, 0, last) } else { 0 } as usize;
                // The other variants are built too, because a model has inputs for their fields.
                let mut field = |shape: &Shape| shape.generate(entries, choose);
                let all = cases.iter().map(|it| it.shapes().map(&mut field).collect());
                Value::Case(tag, all.collect::<Vec<_>>().swap_remove(tag))
            }
        }
    }

    /// Returns a random value whose maps have at most `entries` entries.
    pub(crate) fn random(&self, entries: usize, spread: Spread, random: &mut ChaCha8Rng) -> Value {
        let entries = random.random_range(0..=entries);
        self.generate(entries, &mut |is_tag, min, max| match spread {
            _ if is_tag => random.random_range(min..=max),
            Spread::Below(end) => random.random_range(0..end as i128).min(max),
            Spread::Extreme if random.random_ratio(3, 4) => random.random_range(0..4),
            Spread::Extreme => {
                let power = 1 << random.random_range(2..64);
                let ends = [min, min + 1, -1, max - 1, max, max];
                let extremes = [&ends[..], &[power - 1, power, power + 1]].concat();
                extremes
                    .choose(random)
                    .map_or(0, |it| min.max(*it).min(max))
            }
        })
    }

    /// Returns the value at this position in an enumeration, in which maps are empty and negative integers come last.
    /// The only value of a type is at every position, because it is the id of all anonymous replicas.
    pub(crate) fn nth(&self, index: usize) -> Option<Value> {
        let count = self.cardinality();
        let mut rest = (index < count || count == 1).then(|| index % count)?;
        let cases = match self {
            Shape::Int { min, max } => {
                let int = (rest as i128 - min) % (max - min + 1) + min;
                return Some(Value::Int(Term::Int(int)));
            }
            Shape::Map(..) => return Some(Value::of_entries([])),
            Shape::Cases(cases) => cases,
        };
        let mut tag = 0;
        while rest >= cases[tag].cardinality() {
            rest -= cases[tag].cardinality();
            tag += 1;
        }
        // The fields are the digits of the rest.
        let mut fields = Vec::new();
        for (_, shape) in cases[tag].fields.iter().rev() {
            fields.insert(0, shape.nth(rest % shape.cardinality())?);
            rest /= shape.cardinality();
        }
        Some(Value::Case(tag, fields.into()))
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
        values.into_iter().collect()
    }
}
