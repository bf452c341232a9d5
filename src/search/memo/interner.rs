//! Interns values: equal values get the same dense id.

use std::borrow::Borrow;
use std::hash::Hash;
use std::ops::Index;

use foldhash::fast::FixedState;
use indexmap::IndexSet;

/// A set of distinct values, each with an id, assigned from zero in order of insertion.
pub struct Interner<T>(IndexSet<Key<T>, FixedState>);

/// A wrapper that implements `Eq` for a `PartialEq` value. Stateright requires only `PartialEq`, and treats it as an
/// equivalence.
#[derive(PartialEq, Hash)]
struct Key<T>(T);

impl<T: PartialEq> Eq for Key<T> {}

impl<T> Borrow<T> for Key<T> {
    fn borrow(&self) -> &T {
        &self.0
    }
}

impl<T> Default for Interner<T> {
    fn default() -> Self {
        Interner(IndexSet::default())
    }
}

impl<T: PartialEq + Hash> Interner<T> {
    /// Interns a value, and returns its id and whether it is new.
    pub fn insert(&mut self, value: T) -> (u32, bool) {
        let (number, is_new) = self.0.insert_full(Key(value));
        (number as u32, is_new)
    }

    /// Returns the id of a value, or `None` if it is not interned.
    pub fn number(&self, value: &T) -> Option<u32>
    where
        T: Eq,
    {
        Some(self.0.get_index_of(value)? as u32)
    }

    /// Returns the number of a value, and assigns the next one if the value is new.
    pub fn intern(&mut self, value: T) -> u32 {
        self.insert(value).0
    }
}

impl<T> Interner<T> {
    /// Returns the value with this number.
    pub fn get(&self, number: u32) -> Option<&T> {
        self.0.get_index(number as usize).map(|key| &key.0)
    }
}

impl<T> Index<u32> for Interner<T> {
    type Output = T;

    fn index(&self, number: u32) -> &T {
        &self.0[number as usize].0
    }
}
