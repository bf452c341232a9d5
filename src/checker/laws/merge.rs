//! Laws of state-based replication.

use std::fmt::Debug;

use super::Replicas;
use super::broken::{ALL_EQUAL, ALL_INCLUDED, Broken, SHARED, ensure};

impl<T, V: PartialEq + Debug> Replicas<'_, T, V> {
    /// Checks that merging is commutative, associative and idempotent, as [`merges`](super::merges) does.
    ///
    /// # Errors
    /// Returns the first violation, or [refuses the input](super#refused-input).
    pub fn merges(&self, merge: impl Fn(&mut T, &T)) -> Result<(), Broken> {
        let laws = MergeLaws::new(self, &merge)?;
        for a in 0..self.count {
            laws.idempotent(a)?;
            for b in 0..self.count {
                laws.commutative(a, b)?;
                for c in 0..self.count {
                    laws.associative(a, b, c)?;
                }
            }
        }
        pairs(self.count).try_for_each(|(a, b)| laws.repeatable(a, b))?;
        ensure(
            laws.has_distinct_values,
            ALL_EQUAL,
            &[("values", &laws.values)],
        )
    }

    /// Checks that merging loses nothing, as [`merge_keeps`](super::merge_keeps) does. `includes` receives
    /// projected values.
    ///
    /// # Errors
    /// Returns the first violation, or [refuses the input](super#refused-input).
    pub fn merge_keeps(
        &self,
        merge: impl Fn(&mut T, &T),
        includes: impl Fn(&V, &V) -> bool,
    ) -> Result<(), Broken> {
        let laws = MergeLaws::new(self, &merge)?;
        let mut can_fail = false;
        for (a, b) in pairs(self.count) {
            let ab = &laws.sum(a, &[b])?;
            let (a, b) = (&laws.values[a], &laws.values[b]);
            let keeps = includes(ab, a) && includes(ab, b);
            ensure(
                keeps,
                "merge loses nothing",
                &[("a", a), ("b", b), ("a + b", ab)],
            )?;
            can_fail |= !includes(a, b);
        }
        ensure(
            can_fail || laws.has_distinct_values,
            ALL_EQUAL,
            &[("values", &laws.values)],
        )?;
        ensure(can_fail, ALL_INCLUDED, &[("values", &laws.values)])
    }
}

/// Checks the merge laws on specific replicas, which are given by index.
pub(super) struct MergeLaws<'a, T, V> {
    replicas: &'a Replicas<'a, T, V>,
    merge: &'a dyn Fn(&mut T, &T),
    values: Vec<V>,
    has_distinct_values: bool,
}

impl<'a, T, V: PartialEq + Debug> MergeLaws<'a, T, V> {
    pub(super) fn new(
        replicas: &'a Replicas<'a, T, V>,
        merge: &'a dyn Fn(&mut T, &T),
    ) -> Result<Self, Broken> {
        let values = replicas.initial_values()?;
        Ok(MergeLaws {
            replicas,
            merge,
            has_distinct_values: any_distinct(&values),
            values,
        })
    }

    pub(super) fn commutative(&self, a: usize, b: usize) -> Result<(), Broken> {
        let (ab, ba) = (&self.sum(a, &[b])?, &self.sum(b, &[a])?);
        let (a, b) = (&self.values[a], &self.values[b]);
        let values: [(_, &dyn Debug); 4] = [("a", a), ("b", b), ("a + b", ab), ("b + a", ba)];
        ensure(ab == ba, "merge is commutative", &values)
    }

    pub(super) fn associative(&self, a: usize, b: usize, c: usize) -> Result<(), Broken> {
        let left = self.sum(a, &[b, c])?;
        let bc = self.merged(b, [(self.replicas.create)(c)])?;
        let right = (self.replicas.value)(&self.merged(a, [Ok(bc)])?);
        let values: [(_, &dyn Debug); 5] = [
            ("a", &self.values[a]),
            ("b", &self.values[b]),
            ("c", &self.values[c]),
            ("(a + b) + c", &left),
            ("a + (b + c)", &right),
        ];
        ensure(left == right, "merge is associative", &values)
    }

    pub(super) fn idempotent(&self, a: usize) -> Result<(), Broken> {
        let (twice, a) = (&self.sum(a, &[a])?, &self.values[a]);
        ensure(
            twice == a,
            "merge is idempotent",
            &[("a", a), ("a + a", twice)],
        )
    }

    /// Checks `(a + b) + b == a + b`. The other laws imply this only if `==` compares the whole state.
    fn repeatable(&self, a: usize, b: usize) -> Result<(), Broken> {
        let (once, twice) = (&self.sum(a, &[b])?, &self.sum(a, &[b, b])?);
        let (a, b) = (&self.values[a], &self.values[b]);
        let values: [(_, &dyn Debug); 4] =
            [("a", a), ("b", b), ("a + b", once), ("(a + b) + b", twice)];
        ensure(once == twice, "merge is idempotent", &values)
    }

    /// Returns the value of `target` after merging each of `sources` into it.
    fn sum(&self, target: usize, sources: &[usize]) -> Result<V, Broken> {
        let sources = sources.iter().copied().map(&self.replicas.create);
        Ok((self.replicas.value)(&self.merged(target, sources)?))
    }

    fn merged(
        &self,
        target: usize,
        sources: impl IntoIterator<Item = Result<T, Broken>>,
    ) -> Result<T, Broken> {
        let mut replica = (self.replicas.create)(target)?;
        for source in sources {
            (self.merge)(&mut replica, &source?);
            (self.replicas.check_isolation)(target)?;
        }
        // Shared state that `Debug` hides still makes the initial values converge.
        let converged = self.has_distinct_values && !any_distinct(&self.values);
        ensure(!converged, SHARED, &[])?;
        Ok(replica)
    }
}

fn any_distinct<V: PartialEq>(values: &[V]) -> bool {
    values.windows(2).any(|pair| pair[0] != pair[1])
}

fn pairs(count: usize) -> impl Iterator<Item = (usize, usize)> {
    (0..count).flat_map(move |a| (0..count).map(move |b| (a, b)))
}
