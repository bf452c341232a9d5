//! A B+ tree that divides all keys into routes and gaps.
//!
//! Each key belongs to the last part that starts at or before it, so a lookup never compares the end of a route.

use std::iter::Flatten;
use std::{mem, slice};

use bytes::Bytes;

use super::block::{Block, Item, Search};
use crate::route::Route;

/// The most items in a node.
const MAX: usize = 64;

/// The most items in a new node. The rest is room for insertions.
const FILL: usize = 48;

/// The fewest items in any node but the root. A new node has at least half of [`FILL`], which leaves room for removals.
const MIN: usize = 16;

/// A route, or the start of a range without one.
#[derive(Clone)]
pub(super) enum Part {
    Route(Route),
    Gap(Bytes),
}

/// A tree or a subtree. All leaves have the same depth, and the first part of the root starts at the empty key.
#[derive(Clone)]
pub(super) enum Tree {
    Leaf(Block<Part>),
    Branch(Block<Child>),
}

/// A subtree, with the start of its first part.
#[derive(Clone)]
pub(super) struct Child {
    start: Bytes,
    tree: Tree,
}

impl Part {
    #[inline]
    pub(super) fn route(&self) -> Option<&Route> {
        match self {
            Self::Route(route) => Some(route),
            Self::Gap(_) => None,
        }
    }
}

impl Item for Part {
    #[inline]
    fn start(&self) -> &Bytes {
        match self {
            Self::Route(Route { start, .. }) | Self::Gap(start) => start,
        }
    }
}

impl Item for Child {
    #[inline]
    fn start(&self) -> &Bytes {
        &self.start
    }
}

impl Tree {
    /// Builds a tree of sorted, disjoint routes, and of the gaps around them.
    pub(super) fn new(routes: Vec<Route>) -> Self {
        let mut parts = Vec::with_capacity(routes.len() + 2);
        let mut covered = Some(Bytes::new());
        for route in routes {
            let gap = mem::replace(&mut covered, route.end.clone());
            parts.extend(gap.filter(|gap| *gap != route.start).map(Part::Gap));
            parts.push(Part::Route(route));
        }
        parts.extend(covered.map(Part::Gap));
        root(divide(parts, Self::Leaf))
    }

    /// Returns the part that contains `key`.
    pub(super) fn get(&self, key: &[u8]) -> &Part {
        &self.rest_of_leaf(Search::at(key))[0]
    }

    /// Returns the part that ends at `key` and the one that starts there, if there are such parts.
    pub(super) fn around(&self, key: &[u8]) -> Option<[&Part; 2]> {
        let rest = self.rest_of_leaf(Search::below(key));
        let next = rest.get(1).unwrap_or_else(|| self.get(key));
        (!key.is_empty() && next.start() == key).then_some([&rest[0], next])
    }

    /// Returns the part that `search` finds, and the later ones in its leaf.
    #[inline(always)]
    fn rest_of_leaf(&self, mut search: Search<'_>) -> &[Part] {
        let mut tree = self;
        loop {
            match tree {
                Self::Leaf(parts) => return &parts.items()[search.position(parts)..],
                Self::Branch(children) => tree = &children.items()[search.position(children)].tree,
            }
        }
    }

    /// Like [`Self::get`]. The caller must leave the part's start as it is.
    pub(super) fn get_mut(&mut self, key: &[u8]) -> &mut Part {
        let (mut tree, mut search) = (self, Search::at(key));
        loop {
            match tree {
                Self::Leaf(parts) => return parts.item_mut(search.position(parts)),
                Self::Branch(children) => {
                    tree = &mut children.item_mut(search.position(children)).tree
                }
            }
        }
    }

    /// Returns the part that contains `key`, and all later ones.
    pub(super) fn iter_from(&self, key: &[u8]) -> Flatten<Leaves<'_>> {
        let (mut leaves, mut search) = (Leaves::default(), Search::at(key));
        leaves.descend(self, |tree| tree.position(&mut search));
        leaves.flatten()
    }

    #[inline]
    pub(super) fn iter(&self) -> Flatten<Leaves<'_>> {
        let mut leaves = Leaves::default();
        leaves.descend(self, |_| 0);
        leaves.flatten()
    }

    /// Inserts a part that starts at `key`, or replaces the one that does.
    pub(super) fn insert(&mut self, key: &[u8], part: Part) {
        self.edit(key, |parts, at| {
            if parts.items()[at].start() == key {
                *parts.item_mut(at) = part;
            } else {
                parts.insert_after(at, part);
            }
        });
    }

    /// Removes the part that contains `key`, which must not be the first.
    pub(super) fn remove(&mut self, key: &[u8]) {
        self.edit(key, Block::remove);
    }

    /// Passes the leaf and the position of `key` to `change`, and then restores the shape of the tree.
    fn edit(&mut self, key: &[u8], change: impl FnOnce(&mut Block<Part>, usize)) {
        self.edit_below(Search::at(key), change);
        if self.len() > MAX {
            *self = root(regroup([self.take()]));
        } else if let Self::Branch(children) = self
            && children.items().len() == 1
        {
            *self = children.item_mut(0).tree.take();
        }
    }

    fn edit_below(&mut self, mut search: Search<'_>, change: impl FnOnce(&mut Block<Part>, usize)) {
        let at = self.position(&mut search);
        match self {
            Self::Leaf(parts) => change(parts, at),
            Self::Branch(children) => {
                children.item_mut(at).tree.edit_below(search, change);
                repair(children, at);
            }
        }
    }

    fn position(&self, search: &mut Search<'_>) -> usize {
        match self {
            Self::Leaf(parts) => search.position(parts),
            Self::Branch(children) => search.position(children),
        }
    }

    fn len(&self) -> usize {
        match self {
            Self::Leaf(parts) => parts.items().len(),
            Self::Branch(children) => children.items().len(),
        }
    }

    fn start(&self) -> &Bytes {
        match self {
            Self::Leaf(parts) => parts.items()[0].start(),
            Self::Branch(children) => children.items()[0].start(),
        }
    }

    fn take(&mut self) -> Self {
        mem::replace(self, Self::Leaf(Block::new(Vec::new())))
    }
}

/// Rebuilds a child that has become too large or too small, or has lost its first part.
fn repair(children: &mut Block<Child>, at: usize) {
    let Child { start, tree } = &children.items()[at];
    let rebuilt = if tree.len() < MIN {
        // Every branch has a second child, with which this one can share.
        let left = at.saturating_sub(1);
        left..left + 2
    } else if tree.len() > MAX || tree.start() != start {
        at..at + 1
    } else {
        return;
    };
    let mut items = mem::replace(children, Block::new(Vec::new())).into_items();
    let new = regroup(
        items[rebuilt.clone()]
            .iter_mut()
            .map(|child| child.tree.take()),
    );
    items.splice(rebuilt, new);
    *children = Block::new(items);
}

/// Distributes the items of neighbouring nodes over new nodes.
fn regroup(trees: impl IntoIterator<Item = Tree>) -> Vec<Child> {
    let (mut parts, mut children) = (Vec::new(), Vec::new());
    for tree in trees {
        match tree {
            Tree::Leaf(block) => parts.extend(block.into_items()),
            Tree::Branch(block) => children.extend(block.into_items()),
        }
    }
    if children.is_empty() {
        divide(parts, Tree::Leaf)
    } else {
        divide(children, Tree::Branch)
    }
}

/// Divides items evenly among new nodes.
fn divide<T: Item>(items: Vec<T>, node: fn(Block<T>) -> Tree) -> Vec<Child> {
    let count = items.len().div_ceil(FILL);
    let mut items = items.into_iter();
    let children = (1..=count).rev().map(|nodes_left| {
        let len = items.len() / nodes_left;
        let mut own = Vec::with_capacity(len + MAX + 1 - FILL);
        own.extend(items.by_ref().take(len));
        let tree = node(Block::new(own));
        Child {
            start: tree.start().clone(),
            tree,
        }
    });
    children.collect()
}

/// Adds levels above these nodes until one is left.
fn root(mut level: Vec<Child>) -> Tree {
    while level.len() > 1 {
        level = divide(level, Tree::Branch);
    }
    level.pop().expect("a tree has a part").tree
}

/// An iterator over the parts of each leaf, in the order of their keys.
#[derive(Clone, Default)]
pub(super) struct Leaves<'a> {
    next: Option<&'a [Part]>,
    /// The children that are still to come, for each branch from the root to the leaf.
    path: Vec<slice::Iter<'a, Child>>,
}

impl<'a> Leaves<'a> {
    #[inline]
    fn descend(&mut self, mut tree: &'a Tree, mut position: impl FnMut(&Tree) -> usize) {
        self.next = loop {
            let at = position(tree);
            match tree {
                Tree::Leaf(parts) => break Some(&parts.items()[at..]),
                Tree::Branch(children) => {
                    self.path.push(children.items()[at + 1..].iter());
                    tree = &children.items()[at].tree;
                }
            }
        };
    }
}

impl<'a> Iterator for Leaves<'a> {
    type Item = &'a [Part];

    #[inline]
    fn next(&mut self) -> Option<&'a [Part]> {
        while self.next.is_none() {
            match self.path.last_mut()?.next() {
                Some(child) => self.descend(&child.tree, |_| 0),
                None => _ = self.path.pop(),
            }
        }
        self.next.take()
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    /// Asserts the bounds of each node's size, and returns the depth that all leaves must share.
    fn depth(tree: &Tree, min: usize) -> usize {
        assert!((min..=MAX).contains(&tree.len()));
        let Tree::Branch(children) = tree else {
            return 1;
        };
        assert!(tree.len() > 1);
        let depths = children.items().iter().map(|child| {
            assert_eq!(child.start, child.tree.start());
            depth(&child.tree, MIN)
        });
        let depths = BTreeSet::from_iter(depths);
        assert_eq!(depths.len(), 1);
        1 + depths.first().unwrap()
    }

    #[test]
    fn tree_stays_balanced_while_it_grows_and_shrinks() {
        const PRIME: usize = 5_003;
        let key = |number: usize| Bytes::from(format!("/user/{}/file/{number}", number % 97));
        // Each factor gives another order of the same numbers.
        for [inserted, removed] in [[1, 1_234], [2_777, PRIME - 1]] {
            let mut tree = Tree::new(Vec::new());
            let mut starts = BTreeSet::from([Bytes::new()]);
            for (factor, final_depth) in [(inserted, 3), (removed, 1)] {
                for step in 1..PRIME {
                    let key = key(step * factor % PRIME);
                    if starts.insert(key.clone()) {
                        tree.insert(&key, Part::Gap(key.clone()));
                    } else {
                        starts.remove(&key);
                        tree.remove(&key);
                    }
                    assert_eq!(
                        Some(tree.get(&key).start()),
                        starts.range(..=key).next_back()
                    );
                    if step % 200 == 0 {
                        depth(&tree, 1);
                        assert!(tree.iter().map(Part::start).eq(&starts));
                    }
                }
                assert_eq!(depth(&tree, 1), final_depth);
            }
        }
    }
}
