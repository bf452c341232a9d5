//! A hash map that checks and numbers its keys.

use hashbrown::HashTable;
use smol_str::SmolStr;

use crate::path::{self, KeyHasher};
use crate::{DataKey, KeyError};

/// The position of a key in the order of insertion.
pub(super) type KeyId = u32;

/// A map whose keys are in normal form (CTR-2). Their leading slash is optional.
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
        let path = path::strip(key);
        let row = self
            .rows
            .find(hash(&self.hasher, path), |row| row.key == path)?;
        Some(&row.value)
    }

    /// Returns the row of `key`, which gets the default value if it is new.
    #[inline(always)]
    pub(super) fn try_row(&mut self, key: &str) -> Result<&mut Row<V>, KeyError> {
        // Stored keys are in normal form, so a key that is found needs no check.
        let path = path::strip(key);
        match self
            .rows
            .find_entry(hash(&self.hasher, path), |row| row.key == path)
        {
            Ok(found) => Ok(found.into_mut()),
            Err(absent) => insert(absent.into_table(), &mut self.keys, &self.hasher, key),
        }
    }

    /// Like [`Self::try_row`], for a key of a map or of a delta.
    #[inline(always)]
    pub(super) fn row(&mut self, key: &str) -> &mut Row<V> {
        self.try_row(key)
            .expect("maps and deltas have only keys in normal form")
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
) -> Result<&'a mut Row<V>, KeyError> {
    DataKey::check(key)?;
    let key = SmolStr::from(path::strip(key));
    let id = KeyId::try_from(keys.len()).expect("there are at most 2^32 keys");
    keys.push(key.clone());
    let value = V::default();
    let row = Row { key, id, value };
    let rehash = |row: &Row<V>| hash(hasher, &row.key);
    Ok(rows.insert_unique(rehash(&row), row, rehash).into_mut())
}

#[inline(always)]
fn hash(hasher: &KeyHasher, key: &str) -> u64 {
    hasher.hash(key.as_bytes())
}
