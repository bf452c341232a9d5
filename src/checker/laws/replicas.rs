//! Creates the replicas that a law is checked on, and checks that they are independent.

use std::fmt::{self, Debug};
use std::rc::Rc;

use super::broken::{Broken, NOT_FRESH, SHARED, ensure};

type ByIndex<'a, T> = Box<dyn Fn(usize) -> Result<T, Broken> + 'a>;

/// Checks laws on replicas of type `T` that come from a constructor and are compared by a value of type `V`.
///
/// Use it for handles whose clones share state, and for types whose `==` includes the replica id. `T` need not
/// implement any trait.
///
/// ```
/// # use concord_checker as concord;
/// use concord::laws::{Replicas, every_order};
///
/// struct Register {
///     id: usize,
///     max: usize,
/// }
///
/// let replicas = Replicas::new(3, |id| Register { id, max: id }, |register| register.max);
/// replicas.merges(|a, b| a.max = a.max.max(b.max))?;
/// replicas.delivered(&[7, 4], every_order(2), |a, n| a.max = a.max.max(*n))?;
/// # Ok::<(), concord::laws::Broken>(())
/// ```
pub struct Replicas<'a, T, V> {
    pub(super) count: usize,
    pub(super) create: ByIndex<'a, T>,
    pub(super) value: Rc<dyn Fn(&T) -> V + 'a>,
    /// Detects shared state: fails if an untouched instance of the replica with this index has changed.
    pub(super) check_isolation: ByIndex<'a, ()>,
}

impl<'a, T: 'a, V: PartialEq + Debug + 'a> Replicas<'a, T, V> {
    /// Creates a set of `count` replicas from a constructor and a function that returns a replica's value.
    ///
    /// `create` is called many times with each index in `0..count`. It must be deterministic, and each call must
    /// return an independent instance. `value` returns a snapshot of the state on which replicas must agree;
    /// state that it omits is not compared.
    pub fn new(
        count: usize,
        create: impl Fn(usize) -> T + 'a,
        value: impl Fn(&T) -> V + 'a,
    ) -> Self {
        let with_value = |replica| (value(&replica), replica);
        let (initial, untouched): (Vec<_>, Vec<_>) =
            (0..count).map(&create).map(with_value).unzip();
        let value = Rc::new(value);
        let project = Rc::clone(&value);
        let check_unchanged = Rc::new(move |index: usize, replica: &T, requirement| {
            let (before, after) = (&initial[index], &project(replica));
            ensure(
                before == after,
                requirement,
                &[("replica", &index), ("before", before), ("after", after)],
            )
        });
        let check_fresh = Rc::clone(&check_unchanged);
        Replicas {
            count,
            create: Box::new(move |index| {
                let replica = create(index);
                check_fresh(index, &replica, NOT_FRESH)?;
                Ok(replica)
            }),
            value,
            check_isolation: Box::new(move |index| {
                check_unchanged(index, &untouched[index], SHARED)
            }),
        }
    }
}

impl<'a, T: Clone + Debug + 'a> Replicas<'a, T, T> {
    /// Creates a set of replicas that are clones of `originals`.
    pub(super) fn cloned(originals: impl IntoIterator<Item = &'a T>) -> Self {
        let originals = Vec::from_iter(originals);
        // If clones share state, `Debug` text is the only snapshot available. Unstable text is no evidence.
        let snapshot = |&original: &&'a T| {
            let text = format!("{original:?}");
            (text == format!("{original:?}")).then_some((original, text))
        };
        let snapshots = Vec::from_iter(originals.iter().map(snapshot));
        Replicas {
            count: originals.len(),
            create: Box::new(move |index| Ok(originals[index].clone())),
            value: Rc::new(T::clone),
            check_isolation: Box::new(move |index| {
                let Some((original, before)) = &snapshots[index] else {
                    return Ok(());
                };
                let after = format!("{original:?}");
                // Unstable text, such as that of a temporary hash set, can repeat by chance.
                let changed = after != *before && (0..32).all(|_| after == format!("{original:?}"));
                ensure(
                    !changed,
                    SHARED,
                    &[("before", &format_args!("{before}")), ("after", original)],
                )
            }),
        }
    }
}

impl<T, V> Replicas<'_, T, V> {
    /// Returns the value of each replica before any merge or update.
    pub(super) fn initial_values(&self) -> Result<Vec<V>, Broken> {
        (0..self.count)
            .map(|index| Ok((self.value)(&(self.create)(index)?)))
            .collect()
    }
}

impl<T, V> Debug for Replicas<'_, T, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Replicas")
            .field("count", &self.count)
            .finish_non_exhaustive()
    }
}
