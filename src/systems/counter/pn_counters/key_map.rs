//! A hash map that normalizes and numbers its keys.

use hashbrown::HashTable;
use smol_str::SmolStr;

use crate::path::{self, KeyHasher};

/// The position of a key in the order of insertion.
pub(super) type KeyId = u32;

/// A map in which all spellings of a path (CTR-1) are one key.
#[derive(Clone)]
pub(super) struct KeyMap<V> {
    /// Keys and values are in the table itself, which saves a cache miss among many keys.
    rows: HashTable<Row<V>>,
    /// The keys by id, in normal form without the leading slash.
    keys: Vec<SmolStr>,
    hasher: KeyHasher,
}

#[derive(Clone)]
pub(super) struct Row<V> {
    key: SmolStr,
    pub(super) id: KeyId,
    pub(super) value: V,
}

impl<V: Default> KeyMap<V> {
    pub(super) const fn new(hasher: KeyHasher) -> Self {
        Self {
            rows: HashTable::new(),
            keys: Vec::new(),
            hasher,
        }
    }

    #[inline(always)]
    pub(super) fn get(&self, key: &str) -> Option<&V> {
        let find = |key: &str| {
            self.rows
                .find(hash(&self.hasher, key), |row| row.key == key)
        };
        // Stored keys are in normal form, so a key that is found needs no normalization.
        let key = path::strip(key);
        let row = find(key).or_else(|| find(&normal(key)))?;
        Some(&row.value)
    }

    /// Returns the row of `key`, which gets the default value if it is new.
    #[inline(always)]
    pub(super) fn row(&mut self, key: &str) -> &mut Row<V> {
        let key = path::strip(key);
        match self
            .rows
            .find_entry(hash(&self.hasher, key), |row| row.key == key)
        {
            Ok(found) => found.into_mut(),
            Err(absent) => insert(absent.into_table(), &mut self.keys, &self.hasher, key),
        }
    }

    pub(super) fn key(&self, id: KeyId) -> &SmolStr {
        &self.keys[id as usize]
    }

    /// Returns the rows in an arbitrary order.
    pub(super) fn rows(&self) -> impl Iterator<Item = &Row<V>> {
        self.rows.iter()
    }
}

#[cold]
fn insert<'a, V: Default>(
    rows: &'a mut HashTable<Row<V>>,
    keys: &mut Vec<SmolStr>,
    hasher: &KeyHasher,
    key: &str,
) -> &'a mut Row<V> {
    let key = normal(key);
    let rehash = |row: &Row<V>| hash(hasher, &row.key);
    let entry = rows.entry(hash(hasher, &key), |row| row.key == key, rehash);
    let new = || {
        let id = KeyId::try_from(keys.len()).expect("there are at most 2^32 keys");
        keys.push(key.clone());
        let value = V::default();
        Row { key, id, value }
    };
    entry.or_insert_with(new).into_mut()
}

#[inline(always)]
fn hash(hasher: &KeyHasher, key: &str) -> u64 {
    hasher.hash(key.as_bytes())
}

#[cold]
fn normal(key: &str) -> SmolStr {
    path::of(key).into()
}
