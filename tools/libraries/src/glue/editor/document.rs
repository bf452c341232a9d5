//! The value of a document, and the effect that each local edit must have on it.

use std::collections::BTreeMap;
use std::fmt::{self, Debug};

use crate::glue::KEYS;

/// The maximum number of containers above a container.
const MAX_DEPTH: usize = 2;
/// The maximum number of items that one edit deletes.
const MAX_DELETED: usize = 3;

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Kind {
    Item(char),
    Text,
    List,
    Map,
}

#[derive(Clone, PartialEq, Eq, Hash)]
pub enum Value {
    Item(char),
    Text(Vec<char>),
    List(Vec<Value>),
    /// The values by the index of their key.
    Map(BTreeMap<usize, Value>),
}

/// A change of the container at a path. A step of the path is a position in a list or the index of a key.
#[derive(Clone, PartialEq, Eq, Hash)]
pub struct Edit {
    pub path: Vec<usize>,
    pub change: Change,
}

/// Positions and lengths count characters or items.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Change {
    Type(usize, char),
    Erase(usize, usize),
    Insert(usize, Kind),
    Delete(usize, usize),
    Put(usize, Kind),
    Remove(usize),
}

impl Value {
    fn new(kind: Kind) -> Self {
        match kind {
            Kind::Item(item) => Value::Item(item),
            Kind::Text => Value::Text(Vec::new()),
            Kind::List => Value::List(Vec::new()),
            Kind::Map => Value::Map(BTreeMap::new()),
        }
    }

    /// Creates a map from the function that reads a key.
    pub(super) fn map(read: impl Fn(&str) -> Option<Value>) -> Self {
        let entries = (0..)
            .zip(KEYS)
            .filter_map(|(index, key)| Some((index, read(key)?)));
        Value::Map(entries.collect())
    }

    pub(super) fn edits(&self, fresh: char) -> Vec<Edit> {
        let mut edits = Vec::new();
        self.add_edits(&[], fresh, &mut edits);
        edits
    }

    fn add_edits(&self, path: &[usize], fresh: char, edits: &mut Vec<Edit>) {
        let kinds = [Kind::Item(fresh), Kind::Text, Kind::List, Kind::Map];
        let kinds = if path.len() < MAX_DEPTH {
            &kinds[..]
        } else {
            &kinds[..1]
        };
        let changes = self.changes(fresh, kinds).into_iter();
        edits.extend(changes.map(|change| Edit {
            path: path.to_vec(),
            change,
        }));
        let children = match self {
            Value::List(items) => Vec::from_iter(items.iter().enumerate()),
            Value::Map(entries) => entries.iter().map(|(key, value)| (*key, value)).collect(),
            Value::Item(_) | Value::Text(_) => Vec::new(),
        };
        for (step, child) in children {
            child.add_edits(&[path, &[step]].concat(), fresh, edits);
        }
    }

    fn changes(&self, fresh: char, kinds: &[Kind]) -> Vec<Change> {
        let places =
            |count| (0..count).flat_map(|place| kinds.iter().map(move |kind| (place, *kind)));
        let ranges = |len: usize| {
            (0..len).flat_map(move |start| {
                (1..=MAX_DELETED.min(len - start)).map(move |count| (start, count))
            })
        };
        match self {
            Value::Item(_) => Vec::new(),
            Value::Text(text) => (0..=text.len())
                .map(|index| Change::Type(index, fresh))
                .chain(ranges(text.len()).map(|(start, count)| Change::Erase(start, count)))
                .collect(),
            Value::List(items) => places(items.len() + 1)
                .map(|(index, kind)| Change::Insert(index, kind))
                .chain(ranges(items.len()).map(|(start, count)| Change::Delete(start, count)))
                .collect(),
            Value::Map(entries) => places(KEYS.len())
                .map(|(key, kind)| Change::Put(key, kind))
                .chain(entries.keys().copied().map(Change::Remove))
                .collect(),
        }
    }

    pub(super) fn apply(&mut self, edit: &Edit) {
        let target = edit.path.iter().fold(self, |value, step| match value {
            Value::List(items) => &mut items[*step],
            Value::Map(entries) => entries.get_mut(step).expect("the path exists"),
            Value::Item(_) | Value::Text(_) => unreachable!("a path leads through lists and maps"),
        });
        match (target, edit.change) {
            (Value::Text(text), Change::Type(index, item)) => text.insert(index, item),
            (Value::Text(text), Change::Erase(start, count)) => {
                _ = text.drain(start..start + count)
            }
            (Value::List(items), Change::Insert(index, kind)) => {
                items.insert(index, Value::new(kind))
            }
            (Value::List(items), Change::Delete(start, count)) => {
                _ = items.drain(start..start + count)
            }
            (Value::Map(entries), Change::Put(key, kind)) => {
                _ = entries.insert(key, Value::new(kind))
            }
            (Value::Map(entries), Change::Remove(key)) => _ = entries.remove(&key),
            _ => unreachable!("a change fits its container"),
        }
    }
}

impl Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Value::Item(item) => item.fmt(f),
            Value::Text(text) => String::from_iter(text).fmt(f),
            Value::List(items) => items.fmt(f),
            Value::Map(entries) => entries.fmt(f),
        }
    }
}

impl Debug for Edit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} in {:?}", self.change, self.path)
    }
}
