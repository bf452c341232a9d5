//! The native collections of provable modules.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::fmt::{self, Debug};
use std::ops::Deref;

use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::data::{Data, Key};
use crate::shape::{LIST, Shape};
use crate::value::Value;

/// A total map: every key has a value, which is `V::default()` until it is set. The *entries* are the keys with another
/// value. The default must be zero, false, `None`, the first variant or empty, in every field.
///
/// Methods that take a closure call it for every entry, without stopping early. Serializes as a list of pairs.
#[derive(Clone, PartialEq, Hash)]
pub struct Map<K, V>(BTreeMap<K, V>);

impl<K: Key, V: Data + Default> Map<K, V> {
    /// Returns a copy of the value of a key.
    pub fn get(&self, key: K) -> V {
        self.0.get(&key).cloned().unwrap_or_default()
    }

    /// Sets the value of a key. The default value removes its entry.
    pub fn set(&mut self, key: K, value: V) {
        self.update(key, |old| *old = value);
    }

    /// Changes the value of a key in place.
    #[inline]
    pub fn update(&mut self, key: K, change: impl FnOnce(&mut V)) {
        match self.0.entry(key) {
            Entry::Occupied(mut entry) => {
                change(entry.get_mut());
                if *entry.get() == V::default() {
                    entry.remove();
                }
            }
            Entry::Vacant(entry) => {
                let mut value = V::default();
                change(&mut value);
                if value != V::default() {
                    entry.insert(value);
                }
            }
        }
    }

    /// Calls `merge(key, ours, theirs)` for each entry of `other`, in place. O(m log n) for m entries of `other`.
    pub fn merge(&mut self, other: &Self, merge: impl Fn(K, &mut V, &V)) {
        for (key, theirs) in &other.0 {
            self.update(*key, |ours| merge(*key, ours, theirs));
        }
    }

    /// Keeps the entries for which `keep` returns true. It may change their values.
    pub fn retain(&mut self, keep: impl Fn(K, &mut V) -> bool) {
        self.0
            .retain(|key, value| keep(*key, value) && *value != V::default());
    }

    /// Returns whether every entry satisfies the predicate.
    pub fn all(&self, predicate: impl Fn(K, &V) -> bool) -> bool {
        self.sum(|key, value| u64::from(!predicate(key, value))) == 0
    }

    /// Returns the exact sum of a term over all entries.
    ///
    /// The prover knows that sums are monotone, and how they change with one term. It cannot swap two nested sums. For
    /// a bounded counter, it therefore proves that each replica's rights are at least 0, but not that their total is.
    pub fn sum(&self, term: impl Fn(K, &V) -> u64) -> i128 {
        let terms = self.iter().map(|(key, value)| term(key, value));
        terms.map(i128::from).sum()
    }

    /// Returns the number of entries.
    pub fn count(&self) -> u64 {
        self.0.len() as u64
    }

    /// Returns the entries in the order of their keys. Only code outside of provable modules can call this.
    pub fn iter(&self) -> impl Iterator<Item = (K, &V)> {
        self.0.iter().map(|(key, value)| (*key, value))
    }
}

impl<K, V> Default for Map<K, V> {
    fn default() -> Self {
        Self(BTreeMap::new())
    }
}

impl<K: Debug, V: Debug> Debug for Map<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

impl<K: Key, V: Data + Default> FromIterator<(K, V)> for Map<K, V> {
    fn from_iter<T: IntoIterator<Item = (K, V)>>(entries: T) -> Self {
        let mut map = Self::default();
        entries
            .into_iter()
            .for_each(|(key, value)| map.set(key, value));
        map
    }
}

impl<K: Serialize, V: Serialize> Serialize for Map<K, V> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(&self.0)
    }
}

impl<'de, K: Key + Deserialize<'de>, V: Data + Default + Deserialize<'de>> Deserialize<'de>
    for Map<K, V>
{
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Vec::<(K, V)>::deserialize(deserializer).map(Self::from_iter)
    }
}

impl<K: Key, V: Data + Default> Data for Map<K, V> {
    fn shape() -> Shape {
        Shape::of_map::<K, V>()
    }

    fn to_value(&self) -> Value {
        let entries = self.iter();
        Value::of_entries(entries.map(|(key, value)| (key.to_value(), value.to_value())))
    }

    fn from_value(value: &Value) -> Self {
        let entries = value.entries().iter();
        entries
            .map(|(key, value)| (K::from_value(key), V::from_value(value)))
            .collect()
    }
}

/// Declares the parts that follow from `Map`, once for the native form and once for the symbolic one.
macro_rules! derived {
    ($count:ty $(, $derive:path)*) => {
        impl<K: Key, V: Data + Default> Map<K, V> {
            /// Returns whether some entry satisfies the predicate.
            pub fn any(&self, predicate: impl Fn(K, &V) -> bool) -> bool {
                !self.all(|key, value| !predicate(key, value))
            }

            /// Returns whether the map has no entries.
            pub fn is_empty(&self) -> bool {
                *self == Self::default()
            }
        }

        impl<K: Key, V: Data + Default + Eq> Eq for Map<K, V> {}

        /// A set of keys. Methods that take a closure call it for every key, without stopping early.
        #[derive(Clone, Debug, PartialEq, Eq $(, $derive)*)]
        pub struct Set<K: Key>(Map<K, bool>);

        impl<K: Key> Set<K> {
            /// Returns whether the set has this key.
            pub fn contains(&self, key: K) -> bool {
                self.0.get(key)
            }

            /// Adds a key.
            pub fn insert(&mut self, key: K) {
                self.0.set(key, true);
            }

            /// Removes a key.
            pub fn remove(&mut self, key: K) {
                self.0.set(key, false);
            }

            /// Adds the keys of `other`.
            pub fn merge(&mut self, other: &Self) {
                self.0.merge(&other.0, |_, is_present, _| *is_present = true);
            }

            /// Keeps the keys for which `keep` returns true.
            pub fn retain(&mut self, keep: impl Fn(K) -> bool) {
                self.0.retain(|key, _| keep(key));
            }

            /// Returns whether every key satisfies the predicate.
            pub fn all(&self, predicate: impl Fn(K) -> bool) -> bool {
                self.0.all(|key, _| predicate(key))
            }

            /// Returns whether some key satisfies the predicate.
            pub fn any(&self, predicate: impl Fn(K) -> bool) -> bool {
                self.0.any(|key, _| predicate(key))
            }

            /// Returns the number of keys.
            pub fn count(&self) -> $count {
                self.0.count()
            }

            /// Returns whether the set has no keys.
            pub fn is_empty(&self) -> bool {
                self.0.is_empty()
            }
        }

        impl<K: Key> Default for Set<K> {
            fn default() -> Self {
                Self(Map::default())
            }
        }

        impl<K: Key> Data for Set<K> {
            fn shape() -> Shape {
                Map::<K, bool>::shape()
            }

            fn to_value(&self) -> Value {
                self.0.to_value()
            }

            fn from_value(value: &Value) -> Self {
                Self(Map::from_value(value))
            }
        }
    };
}

pub(crate) use derived;

derived!(u64, Hash, Serialize, Deserialize);

impl<K: Key> Set<K> {
    /// Returns the keys in order. Only code outside of provable modules can call this.
    pub fn iter(&self) -> impl Iterator<Item = K> {
        self.0.iter().map(|(key, _)| key)
    }
}

/// An immutable list of at most `N` items, for code over slices and vectors. A proof covers every length up to `N`.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub struct List<T, const N: usize>(Vec<T>);

impl<T, const N: usize> List<T, N> {
    /// Creates a list.
    ///
    /// # Panics
    ///
    /// If there are more than `N` items.
    pub fn new(items: Vec<T>) -> Self {
        let length = items.len();
        assert!(length <= N, "a list of at most {N} items has {length}");
        Self(items)
    }
}

impl<T, const N: usize> Default for List<T, N> {
    fn default() -> Self {
        Self(Vec::new())
    }
}

impl<T, const N: usize> Deref for List<T, N> {
    type Target = [T];

    fn deref(&self) -> &[T] {
        &self.0
    }
}

impl<T: Data, const N: usize> Data for List<T, N> {
    fn shape() -> Shape {
        let case = |length| (LIST, vec![("", T::shape()); length]);
        Shape::of_cases((0..=N).map(case).collect())
    }

    fn to_value(&self) -> Value {
        Value::Case(self.len(), self.iter().map(T::to_value).collect())
    }

    fn from_value(value: &Value) -> Self {
        Self(value.case().1.iter().map(T::from_value).collect())
    }
}

/// Returns the result of `compute`. The prover joins its paths into one, so that they do not multiply with later ones.
///
/// `compute` itself may have up to 50,000 paths.
#[inline]
pub fn joined<T: Data>(compute: impl Fn() -> T) -> T {
    compute()
}
