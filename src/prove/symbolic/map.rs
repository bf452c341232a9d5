//! The symbolic form of `Map`. A closure runs once, on an arbitrary key.

use std::any::TypeId;
use std::marker::PhantomData;
use std::sync::Arc;

use super::int::{Int, Primitive};
use super::leaves::{load, store};
use super::paths::{branch, for_every_key};
use super::term::{Head, Term};
use crate::coverage;
use crate::coverage::Running;
use crate::data::{Data, Key};
use crate::order;
use crate::property::ensure;
use crate::shape::Shape;
use crate::value::Value;

/// An upper bound on the number of entries of a map, which no memory can exceed.
pub(crate) const MAX_ENTRIES: i128 = 1 << 60;

/// A map as one function of the key for each leaf of its values.
#[derive(Debug)]
pub struct Map<K, V>(Arc<[Term]>, PhantomData<(K, V)>);

impl<K: Key, V: Data + Default> Map<K, V> {
    fn of(leaves: Vec<Term>) -> Self {
        Self(leaves.into(), PhantomData)
    }

    /// Returns the value of a key.
    pub fn get(&self, key: K) -> V {
        self.check_clones();
        self.value(key)
    }

    fn value(&self, key: K) -> V {
        decode(&load(&self.0, &Self::locate(key)))
    }

    /// The native map clones its keys and values. This one does not, so a handwritten `clone` must return an equal value.
    #[expect(clippy::clone_on_copy, reason = "the native map clones")]
    fn check_clones(&self) {
        if coverage::has_handwritten_clone() {
            let are_equal = self.all(|key, value| key.clone() == key && value.clone() == *value);
            ensure("clone_is_equal", are_equal);
        }
    }

    /// Returns the leaves of a key that the native map compares with its own.
    fn locate(key: K) -> Vec<Term> {
        let leaves = encode(&key);
        order::record_use(TypeId::of::<K>(), &leaves);
        leaves
    }

    /// Sets the value of a key.
    pub fn set(&mut self, key: K, value: V) {
        *self = Self::of(store(&self.0, &Self::locate(key), &encode(&value)));
    }

    /// Changes the value of a key in place.
    pub fn update(&mut self, key: K, change: impl FnOnce(&mut V)) {
        let mut value = self.value(key);
        change(&mut value);
        self.set(key, value);
    }

    /// Calls `merge` for each entry of `other`.
    pub fn merge(&mut self, other: &Self, merge: impl Fn(K, &mut V, &V)) {
        let merged = other.for_each(&|key| load(&self.0, key), &|key, theirs| {
            let mut ours = self.value(key);
            merge(key, &mut ours, &theirs);
            encode(&ours)
        });
        *self = Self::of(merged);
    }

    /// Keeps the entries for which `keep` returns true.
    pub fn retain(&mut self, keep: impl Fn(K, &mut V) -> bool) {
        let kept = self.for_each(&|_| V::shape().zeros(), &|key, mut value| {
            let kept = keep(key, &mut value).then_some(value);
            encode(&kept.unwrap_or_default())
        });
        *self = Self::of(kept);
    }

    /// Returns whether every entry satisfies the predicate.
    pub fn all(&self, predicate: impl Fn(K, &V) -> bool) -> bool {
        let holds = self.for_each(&|_| vec![Term::TRUE], &|key, value| {
            vec![Term::Bool(predicate(key, &value))]
        });
        branch(Head::All(K::shape().width()).of(&holds))
    }

    /// Returns the exact sum of a term over all entries.
    pub fn sum(&self, term: impl Fn(K, &V) -> Int<u64>) -> Int<i128> {
        self.sum_up_to(u64::MAX, &|key, value| vec![term(key, &value).term()])
    }

    /// Returns the number of entries.
    pub fn count(&self) -> Int<u64> {
        self.sum_up_to(1, &|_, _| vec![Term::Int(1)])
    }

    fn sum_up_to<T: Primitive>(&self, max: u64, term: &dyn Fn(K, V) -> Vec<Term>) -> Int<T> {
        let width = K::shape().width();
        let term = self.for_each(&|_| vec![Term::ZERO], term)[0];
        // The term is in range only on the current path, but the lemmas about sums hold on every path.
        let sum =
            Head::Sum { width, max }.of(&[term.is_within(0, max.into()).select(term, Term::ZERO)]);
        Int::within(sum, 0, MAX_ENTRIES * i128::from(max))
    }

    /// Returns the functions that are `entry` at the keys of this map's entries, and `otherwise` at all others.
    fn for_each(
        &self,
        otherwise: &dyn Fn(&[Term]) -> Vec<Term>,
        entry: &dyn Fn(K, V) -> Vec<Term>,
    ) -> Vec<Term> {
        let keys = K::shape();
        let values = V::shape();
        for_every_key(keys.width(), &|key| {
            let value = load(&self.0, key);
            let is_absent = values.are_equal(&value, &values.zeros());
            // No map has the watched key before its first use.
            let is_absent = is_absent.or(order::is_watched(TypeId::of::<K>(), key));
            if branch(keys.is_valid(key).and(is_absent.not())) {
                entry(decode(key), decode(&value))
            } else {
                otherwise(key)
            }
        })
    }
}

impl<K: Key, V: Data + Default> Clone for Map<K, V> {
    fn clone(&self) -> Self {
        self.check_clones();
        Self(Arc::clone(&self.0), PhantomData)
    }
}

impl<K: Key, V: Data + Default> Default for Map<K, V> {
    fn default() -> Self {
        Self::of(Self::shape().zeros())
    }
}

impl<K: Key, V: Data + Default> PartialEq for Map<K, V> {
    fn eq(&self, other: &Self) -> bool {
        branch(Self::shape().are_equal(&self.0, &other.0))
    }
}

impl<K: Key, V: Data + Default> Data for Map<K, V> {
    fn shape() -> Shape {
        // The default of a recursive `V` asks for this shape again.
        let _call = Running::start();
        order::register::<K>();
        Shape::of_map::<K, V>()
    }

    fn to_value(&self) -> Value {
        Value::Leaves(Arc::clone(&self.0))
    }

    fn from_value(value: &Value) -> Self {
        Self::of(Self::shape().flatten(value))
    }
}

crate::collections::derived!(Int<u64>);

/// Returns the result of `compute`, with its paths joined into one.
pub fn joined<T: Data>(compute: impl Fn() -> T) -> T {
    decode(&for_every_key(0, &|_| encode(&compute())))
}

pub(super) fn encode<T: Data>(value: &T) -> Vec<Term> {
    T::shape().flatten(&value.to_value())
}

fn decode<T: Data>(leaves: &[Term]) -> T {
    T::from_value(&T::shape().unflatten(leaves))
}
