//! An ordered map that is a sorted vector while small and a B-tree once large.
//!
//! Model states hold a handful of entries, where one flat allocation clones, hashes and compares
//! faster than a tree; users hold many, where a vector would shift half its length on every insert.
//!
//! The cores use about a hundred instances of this type. Operations on the tree are therefore not inlined, and they are
//! not compiled at all for a map that cannot grow large.

use std::borrow::Borrow;
use std::collections::BTreeMap;
use std::collections::btree_map;
use std::fmt;
use std::hash::{Hash, Hasher};
use std::ops::Bound;
use std::slice;

use serde::{Serialize, Serializer};

/// The maximum number of entries in the sorted vector.
const FLAT_MAX: usize = 32;

/// An ordered map that is a sorted vector while small. Equality and hashing depend only on its entries.
pub type SortedMap<K, V> = Map<K, V, false>;

/// An ordered map that is always a sorted vector. Use it where the number of entries is small by design.
pub type FlatMap<K, V> = Map<K, V, true>;

/// An ordered set that is always a sorted vector.
pub type FlatSet<K> = FlatMap<K, ()>;

/// The implementation of [`SortedMap`] and [`FlatMap`].
pub struct Map<K, V, const IS_BOUNDED: bool>(Form<K, V>);

enum Form<K, V> {
    Flat(Vec<(K, V)>),
    Tree(BTreeMap<K, V>),
}

/// An ordered set.
pub type SortedSet<K> = SortedMap<K, ()>;

/// Calls `work` through a function that is not inlined.
#[inline(never)]
fn outlined<T>(work: impl FnOnce() -> T) -> T {
    work()
}

/// Evaluates an expression on the tree of a map. It is compiled only if the map can have a tree, and is not inlined.
macro_rules! on_tree {
    ($expression:expr) => {
        if const { Self::IS_FLAT } {
            unreachable!("a flat map has no tree")
        } else {
            outlined(|| $expression)
        }
    };
}

impl<K, V, const IS_BOUNDED: bool> Map<K, V, IS_BOUNDED> {
    /// Whether the map never becomes a tree. Keys of one byte allow only 256 entries.
    const IS_FLAT: bool = IS_BOUNDED || size_of::<K>() <= 1;
}

impl<K: Ord, V, const IS_BOUNDED: bool> Map<K, V, IS_BOUNDED> {
    /// Creates an empty map, without allocating.
    pub const fn new() -> Self {
        Self(Form::Flat(Vec::new()))
    }

    /// Returns the number of entries.
    pub fn len(&self) -> usize {
        match &self.0 {
            Form::Flat(entries) => entries.len(),
            Form::Tree(entries) => entries.len(),
        }
    }

    /// Returns whether the map is empty.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the value of `key`. O(log n).
    pub fn get<Q: Ord + ?Sized>(&self, key: &Q) -> Option<&V>
    where
        K: Borrow<Q>,
    {
        match &self.0 {
            Form::Flat(entries) => match entries.binary_search_by(|(k, _)| k.borrow().cmp(key)) {
                Ok(at) => Some(&entries[at].1),
                Err(_) => None,
            },
            Form::Tree(entries) => on_tree!(entries.get(key)),
        }
    }

    /// Returns a mutable reference to the value of `key`. O(log n).
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        match &mut self.0 {
            Form::Flat(entries) => match entries.binary_search_by(|(k, _)| k.cmp(key)) {
                Ok(at) => Some(&mut entries[at].1),
                Err(_) => None,
            },
            Form::Tree(entries) => on_tree!(entries.get_mut(key)),
        }
    }

    /// Applies `change` to every value, in ascending key order.
    pub fn change_each(&mut self, change: impl FnMut(&mut V)) {
        match &mut self.0 {
            Form::Flat(entries) => entries.iter_mut().map(|(_, value)| value).for_each(change),
            Form::Tree(entries) => on_tree!(entries.values_mut().for_each(change)),
        }
    }

    /// Returns the value of `key`, inserting the default if it is absent. O(log n) once large.
    pub fn or_default(&mut self, key: K) -> &mut V
    where
        V: Default,
    {
        if let Form::Flat(entries) = &mut self.0
            && !Self::IS_FLAT
            && entries.len() == FLAT_MAX
            && entries.binary_search_by(|(k, _)| k.cmp(&key)).is_err()
        {
            self.0 = Form::Tree(on_tree!(tree_of(std::mem::take(entries))));
        }
        match &mut self.0 {
            Form::Flat(entries) => {
                let at = match entries.binary_search_by(|(k, _)| k.cmp(&key)) {
                    Ok(at) => at,
                    Err(at) => {
                        entries.insert(at, (key, V::default()));
                        at
                    }
                };
                &mut entries[at].1
            }
            Form::Tree(entries) => on_tree!(entries.entry(key).or_default()),
        }
    }

    /// Keeps the entries for which `keep` returns `true`. It visits them in ascending key order, and may change values.
    pub fn retain(&mut self, mut keep: impl FnMut(&K, &mut V) -> bool) {
        match &mut self.0 {
            Form::Flat(entries) => entries.retain_mut(|(key, value)| keep(key, value)),
            Form::Tree(entries) => on_tree!(entries.retain(keep)),
        }
    }

    /// Returns whether `key` is present. O(log n).
    pub fn contains(&self, key: &K) -> bool {
        self.get(key).is_some()
    }

    /// Inserts a value, and returns the previous one. O(log n) once large.
    pub fn insert(&mut self, key: K, value: V) -> Option<V> {
        if let Form::Flat(entries) = &mut self.0 {
            match entries.binary_search_by(|(k, _)| k.cmp(&key)) {
                Ok(at) => return Some(std::mem::replace(&mut entries[at].1, value)),
                Err(at) if Self::IS_FLAT || entries.len() < FLAT_MAX => {
                    entries.insert(at, (key, value));
                    return None;
                }
                Err(_) => {
                    self.0 = Form::Tree(on_tree!(tree_of(std::mem::take(entries))));
                }
            }
        }
        match &mut self.0 {
            Form::Tree(entries) => on_tree!(entries.insert(key, value)),
            Form::Flat(_) => None,
        }
    }

    /// Removes `key`, and returns its value. O(log n) once large.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        match &mut self.0 {
            Form::Flat(entries) => match entries.binary_search_by(|(k, _)| k.cmp(key)) {
                Ok(at) => Some(entries.remove(at).1),
                Err(_) => None,
            },
            Form::Tree(entries) => on_tree!(entries.remove(key)),
        }
    }

    /// Returns all entries in ascending key order.
    pub fn iter(&self) -> Iter<'_, K, V> {
        match &self.0 {
            Form::Flat(entries) => Iter::Flat(entries.iter()),
            Form::Tree(entries) => on_tree!(Iter::Tree(entries.range(..))),
        }
    }

    /// Returns the entries whose key is at least `from`, in ascending order. Finding the first takes O(log n).
    pub fn iter_from(&self, from: &K) -> Iter<'_, K, V> {
        self.iter_within(Bound::Included(from), Bound::Unbounded)
    }

    /// Returns the entries between two bounds in ascending order, or none if the bounds are inverted. Finding either
    /// end takes O(log n).
    pub fn iter_within<Q: Ord + ?Sized>(&self, from: Bound<&Q>, to: Bound<&Q>) -> Iter<'_, K, V>
    where
        K: Borrow<Q>,
    {
        match &self.0 {
            Form::Flat(entries) => {
                let first = entries.partition_point(|(key, _)| is_below(key.borrow(), from));
                let past = entries.partition_point(|(key, _)| !is_above(key.borrow(), to));
                Iter::Flat(entries.get(first..past).unwrap_or_default().iter())
            }
            // `BTreeMap::range` panics on inverted bounds.
            Form::Tree(_) if is_inverted(from, to) => Iter::Flat([].iter()),
            Form::Tree(entries) => on_tree!(Iter::Tree(entries.range((from, to)))),
        }
    }

    /// Returns all keys in ascending order.
    pub fn keys(&self) -> impl Iterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    /// Returns all values in ascending key order.
    pub fn values(&self) -> impl Iterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }
}

/// Collects items into a B-tree or a JSON object. `collect` would compile a sort for each call, at about 10 kB of
/// machine code.
pub fn from_insertions<T, C: Default + Extend<T>>(items: impl IntoIterator<Item = T>) -> C {
    let mut collection = C::default();
    collection.extend(items);
    collection
}

// `collect` would compile a sort for each entry type, although the input is already sorted.
fn tree_of<K: Ord, V>(entries: Vec<(K, V)>) -> BTreeMap<K, V> {
    let mut tree = BTreeMap::new();
    for (key, value) in entries {
        tree.insert(key, value);
    }
    tree
}

/// Iterator over a [`SortedMap`].
pub enum Iter<'a, K, V> {
    /// An iterator over the sorted vector.
    Flat(slice::Iter<'a, (K, V)>),
    /// An iterator over the tree.
    Tree(btree_map::Range<'a, K, V>),
}

impl<'a, K, V> Iterator for Iter<'a, K, V> {
    type Item = (&'a K, &'a V);

    fn next(&mut self) -> Option<Self::Item> {
        match self {
            Self::Flat(entries) => entries.next().map(|(key, value)| (key, value)),
            Self::Tree(entries) => outlined(|| entries.next()),
        }
    }
}

impl<K, V> DoubleEndedIterator for Iter<'_, K, V> {
    fn next_back(&mut self) -> Option<Self::Item> {
        match self {
            Self::Flat(entries) => entries.next_back().map(|(key, value)| (key, value)),
            Self::Tree(entries) => outlined(|| entries.next_back()),
        }
    }
}

fn is_below<Q: Ord + ?Sized>(key: &Q, from: Bound<&Q>) -> bool {
    match from {
        Bound::Included(from) => key < from,
        Bound::Excluded(from) => key <= from,
        Bound::Unbounded => false,
    }
}

fn is_above<Q: Ord + ?Sized>(key: &Q, to: Bound<&Q>) -> bool {
    match to {
        Bound::Included(to) => key > to,
        Bound::Excluded(to) => key >= to,
        Bound::Unbounded => false,
    }
}

fn is_inverted<Q: Ord + ?Sized>(from: Bound<&Q>, to: Bound<&Q>) -> bool {
    match (from, to) {
        (Bound::Included(from), Bound::Included(to)) => from > to,
        (
            Bound::Included(from) | Bound::Excluded(from),
            Bound::Included(to) | Bound::Excluded(to),
        ) => from >= to,
        (Bound::Unbounded, _) | (_, Bound::Unbounded) => false,
    }
}

impl<K: Clone, V: Clone, const IS_BOUNDED: bool> Clone for Map<K, V, IS_BOUNDED> {
    fn clone(&self) -> Self {
        Self(match &self.0 {
            Form::Flat(entries) => Form::Flat(entries.clone()),
            Form::Tree(entries) => Form::Tree(on_tree!(entries.clone())),
        })
    }
}

impl<K: Ord, V, const IS_BOUNDED: bool> Default for Map<K, V, IS_BOUNDED> {
    fn default() -> Self {
        Self::new()
    }
}

impl<K: Ord, V, const IS_BOUNDED: bool> FromIterator<(K, V)> for Map<K, V, IS_BOUNDED> {
    fn from_iter<T: IntoIterator<Item = (K, V)>>(entries: T) -> Self {
        let mut map = Self::new();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

impl<K: Ord, V: PartialEq, const IS_BOUNDED: bool> PartialEq for Map<K, V, IS_BOUNDED> {
    fn eq(&self, other: &Self) -> bool {
        match (&self.0, &other.0) {
            (Form::Flat(own), Form::Flat(others)) => own == others,
            _ => on_tree!(self.len() == other.len() && self.iter().eq(other.iter())),
        }
    }
}

impl<K: Ord, V: Eq, const IS_BOUNDED: bool> Eq for Map<K, V, IS_BOUNDED> {}

impl<K: Ord + Hash, V: Hash, const IS_BOUNDED: bool> Hash for Map<K, V, IS_BOUNDED> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.len().hash(state);
        match &self.0 {
            Form::Flat(entries) => Hash::hash_slice(entries, state),
            Form::Tree(entries) => on_tree!(entries.iter().for_each(|entry| entry.hash(state))),
        }
    }
}

impl<K: Ord + fmt::Debug, V: fmt::Debug, const IS_BOUNDED: bool> fmt::Debug
    for Map<K, V, IS_BOUNDED>
{
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

/// Serializes as a list of pairs, so keys need not be strings.
impl<K: Ord + Serialize, V: Serialize, const IS_BOUNDED: bool> Serialize for Map<K, V, IS_BOUNDED> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.iter())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn bounds() -> impl Strategy<Value = Bound<u16>> {
        prop_oneof![
            (0u16..80).prop_map(Bound::Included),
            (0u16..80).prop_map(Bound::Excluded),
            Just(Bound::Unbounded),
        ]
    }

    fn hash_of(value: &impl Hash) -> u64 {
        let mut hasher = std::hash::DefaultHasher::new();
        value.hash(&mut hasher);
        hasher.finish()
    }

    #[test]
    fn all_forms_of_equal_entries_hash_alike() {
        let entries = || (0..3 * FLAT_MAX as u16).rev().map(|key| (key, key % 7));
        let tree: SortedMap<u16, u16> = entries().collect();
        let flat: FlatMap<u16, u16> = entries().collect();
        assert!(matches!(tree.0, Form::Tree(_)));
        assert!(matches!(flat.0, Form::Flat(_)));
        assert!(tree.iter().eq(flat.iter()));
        assert_eq!(hash_of(&tree), hash_of(&flat));
    }

    #[test]
    fn map_with_byte_keys_holds_every_key_without_a_tree() {
        let mut map: SortedMap<u8, u8> = (0..128).map(|key| (key, key)).collect();
        for key in (128..=u8::MAX).rev() {
            *map.or_default(key) = key;
        }
        assert!(matches!(map.0, Form::Flat(_)));
        assert!(map.values().copied().eq(0..=u8::MAX));
    }

    proptest! {
        #[test]
        fn ranges_agree_with_filters(
            keys in prop::collection::vec(0u16..80, 0..90),
            from in bounds(),
            to in bounds(),
        ) {
            let map: SortedMap<u16, ()> = keys.iter().map(|key| (*key, ())).collect();
            let is_within = |key: &u16| {
                let lower = match from {
                    Bound::Included(from) => from <= *key,
                    Bound::Excluded(from) => from < *key,
                    Bound::Unbounded => true,
                };
                lower && match to {
                    Bound::Included(to) => *key <= to,
                    Bound::Excluded(to) => *key < to,
                    Bound::Unbounded => true,
                }
            };
            let expected: Vec<u16> = map.keys().copied().filter(is_within).collect();
            let found = map.iter_within(from.as_ref(), to.as_ref());
            let found: Vec<u16> = found.map(|(key, ())| *key).collect();
            prop_assert_eq!(&found, &expected);
            let back = map.iter_within(from.as_ref(), to.as_ref()).rev();
            let back: Vec<u16> = back.map(|(key, ())| *key).collect();
            prop_assert!(back.iter().eq(expected.iter().rev()));
        }

        #[test]
        fn sorted_map_matches_btree_map(ops in prop::collection::vec((0u8..3, 0u16..80, any::<u8>()), 0..300), rest in 0u16..256) {
            let mut map = SortedMap::new();
            let mut tree = BTreeMap::new();
            for (op, key, value) in ops {
                match op {
                    0 => prop_assert_eq!(map.insert(key, value), tree.insert(key, value)),
                    1 => prop_assert_eq!(map.remove(&key), tree.remove(&key)),
                    _ => {
                        let (ours, theirs) = (map.or_default(key), tree.entry(key).or_default());
                        prop_assert_eq!(&ours, &theirs);
                        (*ours, *theirs) = (value, value);
                    }
                }
                prop_assert_eq!(map.get(&key), tree.get(&key));
                prop_assert!(map.iter_from(&key).eq(tree.range(key..)));
            }
            prop_assert!(map.iter().eq(tree.iter()));
            map.retain(|key, value| { *value /= 2; *key < rest });
            tree.retain(|key, value| { *value /= 2; *key < rest });
            prop_assert!(map.iter().eq(tree.iter()));
            let flat: SortedMap<u16, u8> = tree.into_iter().collect();
            prop_assert_eq!(flat, map);
        }
    }
}
