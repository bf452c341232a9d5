//! The oracle for reads: recomputes each expected result from the whole history.

use std::collections::{BTreeMap, BTreeSet};

use concord_systems::counter::Direction;

/// A sub-counter: direction, key, node and incarnation.
pub(crate) type SubCounter = (Direction, u8, u8, u8);

/// All stored bumps in order, and the bumps that each node has seen.
pub(crate) struct Oracle {
    bumps: Vec<SubCounter>,
    lives: BTreeMap<u8, u8>,
    seen: BTreeMap<u8, BTreeSet<u32>>,
}

impl Oracle {
    pub(crate) fn new() -> Self {
        Self {
            bumps: Vec::new(),
            lives: BTreeMap::new(),
            seen: BTreeMap::new(),
        }
    }

    /// Records a stored bump.
    pub(crate) fn stored(&mut self, node: u8, direction: Direction, key: u8) {
        let life = self.lives.get(&node).copied().unwrap_or(0);
        self.bumps.push((direction, key, node, life));
    }

    /// Records that a node has seen these bumps.
    pub(crate) fn sees(&mut self, node: u8, bumps: &BTreeSet<u32>) {
        let stored = self.bumps.len() as u32;
        let invented: Vec<&u32> = bumps.iter().filter(|bump| **bump >= stored).collect();
        assert!(invented.is_empty(), "{invented:?} were never written");
        self.seen.entry(node).or_default().extend(bumps);
    }

    /// Records a node's new incarnation.
    pub(crate) fn crashed(&mut self, node: u8) {
        *self.lives.entry(node).or_insert(0) += 1;
    }

    /// Records that a node lost its data.
    pub(crate) fn lost(&mut self, node: u8) {
        self.seen.remove(&node);
    }

    pub(crate) fn seen_by(&self, node: u8) -> BTreeSet<u32> {
        self.seen.get(&node).cloned().unwrap_or_default()
    }

    /// Returns each sub-counter's total at a node: the ordinal of its latest bump that the node has seen.
    pub(crate) fn totals(&self, node: u8) -> BTreeMap<SubCounter, u64> {
        let mut totals = BTreeMap::new();
        for bump in self.seen_by(node) {
            let of = self.bumps[bump as usize];
            let until = &self.bumps[..=bump as usize];
            let nth = until.iter().filter(|bump| **bump == of).count() as u64;
            let total = totals.entry(of).or_insert(0);
            *total = nth.max(*total);
        }
        totals
    }

    /// Returns the expected result of a read.
    pub(crate) fn value(&self, node: u8, key: u8) -> u64 {
        let mut value = [0_u64; 2];
        for ((direction, of, _, _), total) in self.totals(node) {
            if of == key {
                value[usize::from(direction == Direction::Decr)] += total;
            }
        }
        let [incr, decr] = value;
        incr.saturating_sub(decr)
    }
}
