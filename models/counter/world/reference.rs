//! The sequential reference for entries: a plain map, which shares no logic with the core.

use std::fmt::{self, Display};
use std::ops::Bound;
use std::sync::Arc;

use concord_base::map::SortedMap;
use concord_counter::Direction;
use concord_counter::transfer::{Entries, Version};
use concord_model_harness::shared::Shared;
use concord_model_harness::violation::braced;

use super::posts::SHARED;

pub(super) const DIRECTIONS: [Direction; 2] = [Direction::Incr, Direction::Decr];

#[derive(Clone, PartialEq, Eq, Hash, Default)]
pub(super) struct Versions(pub(super) Shared<SortedMap<Arc<str>, Version>>);

impl Versions {
    pub(super) fn of(entries: &Entries) -> Self {
        let mut versions = Self::default();
        for (key, version) in entries.iter() {
            versions.0.insert(key.into(), version);
        }
        versions
    }

    pub(super) fn get(&self, key: &str) -> Version {
        self.0.get(key).copied().unwrap_or_default()
    }

    pub(super) fn iter_from(&self, first: &str) -> impl Iterator<Item = (&str, Version)> + use<'_> {
        let entries = self.0.iter_within(Bound::Included(first), Bound::Unbounded);
        entries.map(|(key, version)| (&**key, *version))
    }

    pub(super) fn lacks(&self, key: &str, version: Version) -> bool {
        let own = self.get(key);
        (own.priority, own.total) < (version.priority, version.total)
    }

    pub(super) fn join(&mut self, other: &Self) {
        for (key, version) in other.0.iter() {
            if self.lacks(key, *version) {
                self.0.insert(Arc::clone(key), *version);
            }
        }
    }

    /// Returns the entries that `other` lacks.
    pub(super) fn beyond(&self, other: &Self) -> Self {
        let mut newer = Self::default();
        let mut others = other.0.iter().peekable();
        for entry @ (key, version) in self.0.iter() {
            // Most entries are equal, and need no search.
            if others.next_if_eq(&entry).is_some() {
                continue;
            }
            while others.next_if(|(next, _)| *next <= key).is_some() {}
            if other.lacks(key, *version) {
                newer.0.insert(Arc::clone(key), *version);
            }
        }
        newer
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns a text that is short enough for the label of a message.
    pub(super) fn abridged(&self) -> String {
        const MOST: usize = 3;
        let first = self.iter_from("").take(MOST);
        let texts = first.map(|(key, version)| entry_text(key, version));
        let rest = self.0.len().saturating_sub(MOST);
        braced(texts.chain((rest > 0).then(|| format!("and {rest} more"))))
    }

    /// Returns the sums of a counter's increments and decrements.
    pub(super) fn sums(&self, path: &str) -> [u128; 2] {
        DIRECTIONS.map(|direction| {
            let prefix = store_key(direction, path, "/");
            let below = self
                .iter_from(&prefix)
                .take_while(|(key, _)| key.starts_with(&prefix));
            let own = below.filter(|(key, _)| StoreKey::parse(key).path == path);
            own.map(|(_, version)| u128::from(version.total)).sum()
        })
    }
}

/// The alternate form adds the priorities, for a comparison in which only they may differ.
impl Display for Versions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let texts = self.iter_from("").map(|(key, version)| {
            let text = entry_text(key, version);
            if f.alternate() {
                format!("{text} at priority {}", version.priority)
            } else {
                text
            }
        });
        f.write_str(&braced(texts))
    }
}

/// Returns `/k: +5 of a` for the total 5 of the increments of `/k` by node `a`.
pub(super) fn entry_text(key: &str, version: Version) -> String {
    let tag = key.strip_prefix("/ACTIONS/");
    if let Some((action, adder)) = tag.and_then(|tag| tag.strip_suffix(SHARED)?.rsplit_once('/')) {
        let (id, post) = action.split_once('/').unwrap_or_default();
        let (generation, node) = adder.split_at(adder.len().saturating_sub(1));
        let state = ["removed", "added"][version.priority as usize % 2];
        return format!(
            "/{post}: action {id} of {} {state}",
            writer_text(node, generation)
        );
    }
    let StoreKey {
        path,
        node,
        generation,
    } = StoreKey::parse(key);
    let writer = match node.strip_suffix('%') {
        Some(id) => format!("old action {id}"),
        None if key.ends_with(SHARED) => format!("action {node}"),
        None => writer_text(node, generation),
    };
    let sign = if key.starts_with("/STATS/decr") {
        '-'
    } else {
        '+'
    };
    format!("/{path}: {sign}{} of {writer}", version.total)
}

/// Formats the sums of a counter's increments and decrements.
pub(super) fn sums_text([increments, decrements]: [impl Display; 2]) -> String {
    format!("+{increments} -{decrements}")
}

fn writer_text(node: &str, generation: &str) -> String {
    match generation.trim_start_matches('0') {
        "1" => node.to_owned(),
        "@" | "ffffffffffffffff" => format!("{node} (earlier release)"),
        generation => format!("{node} (generation {generation})"),
    }
}

/// Returns the key of a sub-counter. `writer` is `/NODE/GENERATION`.
pub(super) fn store_key(direction: Direction, path: &str, writer: &str) -> String {
    let root = ["/STATS/incr", "/STATS/decr"][direction as usize];
    [root, if path.is_empty() { "" } else { "/" }, path, writer].concat()
}

pub(super) struct StoreKey<'a> {
    pub(super) path: &'a str,
    pub(super) node: &'a str,
    generation: &'a str,
}

impl<'a> StoreKey<'a> {
    pub(super) fn parse(key: &'a str) -> Self {
        let (rest, generation) = key.rsplit_once('/').unwrap_or_default();
        let (rest, node) = rest.rsplit_once('/').unwrap_or_default();
        let path = rest.get("/STATS/incr/".len()..).unwrap_or_default();
        Self {
            path,
            node,
            generation,
        }
    }
}
