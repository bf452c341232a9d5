//! Values that differ between ranges of keys.

use std::iter;

use serde::{Deserialize, Serialize};
use smol_str::SmolStr;

use crate::Direction;
use crate::transfer::shared_len;

/// The key and the direction of a sub-counter, by which a writer's entries are sorted.
pub(super) type Name<K = SmolStr> = (K, Direction);

/// A value for every [`Name`]. Neighboring ranges have different values, so equal functions have one form.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Ranges<T> {
    /// The value of the first range.
    pub(super) first: T,
    /// The least name and the value of each further range.
    pub(super) rest: Vec<(Name, T)>,
}

/// Returns the shortest name that is greater than `before`, and not greater than `after`.
pub(super) fn between(before: Name<&str>, after: Name<&str>) -> Name {
    if before.0 == after.0 {
        return (after.0.into(), after.1);
    }
    let shared = shared_len(before.0.as_bytes(), after.0.as_bytes());
    let end = after.0.ceil_char_boundary(shared + 1);
    (after.0[..end].into(), Direction::Incr)
}

impl<T: Copy + Eq> Ranges<T> {
    pub(super) const fn constant(first: T) -> Self {
        Self {
            first,
            rest: Vec::new(),
        }
    }

    #[inline]
    pub(super) fn is_default(&self) -> bool
    where
        T: Default,
    {
        self.rest.is_empty() && self.first == T::default()
    }

    pub(super) fn at(&self, name: Name<&str>) -> T {
        let begun = |((key, direction), _): &(Name, T)| (key.as_str(), *direction) <= name;
        self.value(self.rest.partition_point(begun))
    }

    /// Returns the value of the range with this number.
    fn value(&self, range: usize) -> T {
        self.rest[..range].last().map_or(self.first, |it| it.1)
    }

    pub(super) fn values(&self) -> impl Iterator<Item = T> {
        iter::once(self.first).chain(self.rest.iter().map(|it| it.1))
    }

    /// Sets the value from `start` on, which must follow all starts so far.
    pub(super) fn push(&mut self, start: &Name, value: T) {
        if value != self.value(self.rest.len()) {
            self.rest.push((start.clone(), value));
        }
    }

    /// Applies `combine` to the two values of each name.
    pub(super) fn zip<U: Copy + Eq, V: Copy + Eq>(
        &self,
        other: &Ranges<U>,
        combine: impl Fn(T, U) -> V,
    ) -> Ranges<V> {
        let mut zipped = Ranges::constant(combine(self.first, other.first));
        let mut ours = 0;
        let mut theirs = 0;
        loop {
            let our_next = self.rest.get(ours).map(|it| &it.0);
            let their_next = other.rest.get(theirs).map(|it| &it.0);
            let Some(start) = our_next.into_iter().chain(their_next).min() else {
                return zipped;
            };
            ours += usize::from(our_next == Some(start));
            theirs += usize::from(their_next == Some(start));
            zipped.push(start, combine(self.value(ours), other.value(theirs)));
        }
    }

    pub(super) fn is_valid(&self) -> bool {
        let is_ascending = self.rest.is_sorted_by(|a, b| a.0 < b.0);
        is_ascending && iter::zip(self.values(), self.values().skip(1)).all(|(a, b)| a != b)
    }
}
