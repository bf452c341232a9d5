//! A cache-friendly index for predecessor search over many keys.
//!
//! Each key is reduced to a *head*: its bytes at the first eight positions where any keys differ. Heads are ordered
//! like their keys, so everything but ties is decided by searching numbers, in a static tree with one cache line per
//! node. Bytes that all keys share are compared with the search key once, before the search. Many keys with the same
//! head get a nested level, with heads taken from later positions.

mod arena;
mod heads;
mod ranges;
mod tree;

use std::ops::Range;

use arena::Arena;
use heads::{Head, Heads};
pub use ranges::RangeIndex;
use tree::Tree;

/// The maximum number of keys with equal heads that are searched by comparing whole keys. More get a nested level.
const FEW: usize = 8;

/// The maximum nesting depth of the index. Remaining ties compare whole keys, so that building is never quadratic.
const LEVELS: usize = 4;

/// An index for predecessor search over sorted keys. Duplicates are allowed.
#[derive(Clone, Debug)]
pub struct Index {
    keys: Arena,
    root: Level,
}

/// One level of the index: a range of keys, searched by their 64-bit heads.
#[derive(Clone, Debug)]
struct Level {
    heads: Heads,
    /// The search tree of the keys' heads: one entry per key, or one per distinct head if many keys share a head.
    tree: Tree,
    /// The index of this level's first key.
    from: usize,
    /// For each distinct head, the index after its last key; empty if the tree has one entry per key.
    ends: Vec<usize>,
    /// The nested levels for heads that many keys share, each with the head's index in `tree`.
    below: Vec<(usize, Level)>,
}

impl Index {
    /// Builds an index from a copy of the keys, in time linear in their total length.
    ///
    /// # Panics
    ///
    /// If the keys are not in ascending order.
    pub fn new<'a>(keys: impl Iterator<Item = &'a [u8]>) -> Self {
        let keys = Arena::new(keys);
        let is_sorted = (1..keys.len()).all(|at| keys.key(at - 1) <= keys.key(at));
        assert!(is_sorted, "keys are in ascending order");
        // Empty keys sort first, and are left out: a catalog begins with one, and all other keys would differ from it
        // at every position.
        let empty = keys.behind(0..keys.len(), &[]);
        let root = Level::new(&keys, empty..keys.len(), 0, LEVELS);
        Self { keys, root }
    }

    /// Returns the number of keys.
    pub fn len(&self) -> usize {
        self.keys.len()
    }

    /// Returns whether the index has no keys.
    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns the position of the last key at or before `key`. O(log n), without allocation.
    #[inline]
    pub fn predecessor(&self, key: &[u8]) -> Option<usize> {
        let mut level = &self.root;
        loop {
            level = match level.search(&self.keys, key) {
                Step::Behind(behind) => return behind.checked_sub(1),
                Step::Below(below) => below,
            };
        }
    }
}

/// The result of searching one level.
enum Step<'a> {
    /// The search has ended: this is the number of keys at or before the search key.
    Behind(usize),
    /// The search continues in this nested level.
    Below(&'a Level),
}

impl Level {
    /// Builds a level for the keys in `range`, which agree before position `agreed`.
    fn new(keys: &Arena, range: Range<usize>, agreed: usize, levels: usize) -> Self {
        let heads = Heads::new(keys, range.clone(), agreed);
        let all: Vec<u64> = range
            .clone()
            .map(|at| heads.of_member(keys.key(at)))
            .collect();
        let groups = || all.chunk_by(|one, other| one == other);
        if groups().all(|tied| tied.len() <= FEW) {
            return Self {
                tree: Tree::new(&all),
                heads,
                from: range.start,
                ends: Vec::new(),
                below: Vec::new(),
            };
        }
        let different: Vec<u64> = groups().map(|tied| tied[0]).collect();
        let ends = groups().scan(range.start, |end, tied| {
            *end += tied.len();
            Some(*end)
        });
        let mut level = Self {
            tree: Tree::new(&different),
            heads,
            from: range.start,
            ends: ends.collect(),
            below: Vec::new(),
        };
        if levels > 1 {
            level.add_levels_below(keys, different.len(), levels - 1);
        }
        level
    }

    fn add_levels_below(&mut self, keys: &Arena, heads: usize, levels: usize) {
        for head in 0..heads {
            let tied = self.tied(head);
            if tied.len() > FEW {
                let level = Self::new(keys, tied, self.heads.decided(), levels);
                self.below.push((head, level));
            }
        }
    }

    /// Returns the indices of the keys that share the head at tree position `head`. If the tree has one entry per key,
    /// `head` must be the last of the equal entries.
    fn tied(&self, head: usize) -> Range<usize> {
        if self.ends.is_empty() {
            let value = self.tree.head(head);
            let before = (0..head)
                .rev()
                .take_while(|at| self.tree.head(*at) == value);
            return self.from + head - before.count()..self.from + head + 1;
        }
        let start = match head.checked_sub(1) {
            Some(before) => self.ends[before],
            None => self.from,
        };
        start..self.ends[head]
    }

    /// Returns the index after the last key that the first `heads` entries of the tree cover.
    #[inline]
    fn end_of(&self, heads: usize) -> usize {
        match heads.checked_sub(1) {
            Some(last) if !self.ends.is_empty() => self.ends[last],
            _ => self.from + heads,
        }
    }

    #[inline]
    fn search(&self, keys: &Arena, key: &[u8]) -> Step<'_> {
        let head = match self.heads.of(key) {
            Head::Of(head) => head,
            Head::Above(head) => {
                return Step::Behind(self.end_of(self.tree.at_or_below(head)));
            }
            Head::Below(head) => {
                let heads = head
                    .checked_sub(1)
                    .map_or(0, |below| self.tree.at_or_below(below));
                return Step::Behind(self.end_of(heads));
            }
        };
        let heads = self.tree.at_or_below(head);
        match heads.checked_sub(1) {
            Some(last) if self.tree.head(last) == head => self.tie(keys, key, last),
            _ => Step::Behind(self.end_of(heads)),
        }
    }

    /// Searches among the keys that have the same head as `key`.
    fn tie(&self, keys: &Arena, key: &[u8], head: usize) -> Step<'_> {
        let tied = self.tied(head);
        if tied.len() > FEW
            && let Ok(at) = self.below.binary_search_by_key(&head, |(head, _)| *head)
        {
            return Step::Below(&self.below[at].1);
        }
        Step::Behind(keys.behind(tied, key))
    }
}
