//! Vector clocks as persistent tries.
//!
//! Jepsen gives a client a new process after each timeout, so a long history has thousands of sessions, of which few are
//! active at once. Clocks share the blocks in which they agree, so that a join or a difference costs only as much as the
//! two clocks differ.

use std::array;

use super::execution::{Id, Stamp};

const BITS: u32 = 4;
const WIDTH: usize = 1 << BITS;

/// A set of updates that contains a prefix of each writer's updates. The default is empty.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Clock(u32);

/// The storage of all clocks.
pub(super) struct Clocks {
    /// A leaf holds the latest update of each writer, and any other block the indices of its children. Block 0 is the
    /// empty trie of any height.
    blocks: Vec<[u32; WIDTH]>,
    height: u32,
}

impl Clocks {
    pub(super) fn new(writers: usize) -> Self {
        Clocks {
            blocks: vec![[0; WIDTH]],
            height: writers.saturating_sub(1).max(1).ilog2() / BITS,
        }
    }

    pub(super) fn len(&self) -> usize {
        self.blocks.len()
    }

    /// Discards the clocks that were created since [`Clocks::len`] returned `len`.
    pub(super) fn truncate(&mut self, len: usize) {
        self.blocks.truncate(len);
    }

    pub(super) fn contains(&self, clock: Clock, stamp: Stamp) -> bool {
        let levels = (0..=self.height).rev();
        let latest = levels.fold(clock.0, |block, level| {
            self.blocks[block as usize][slot(stamp, level)]
        });
        latest as Id >= stamp.update
    }

    /// Returns `clock` with a later update of one writer.
    pub(super) fn insert(&mut self, clock: Clock, stamp: Stamp) -> Clock {
        Clock(self.insert_below(clock.0, stamp, self.height))
    }

    fn insert_below(&mut self, index: u32, stamp: Stamp, level: u32) -> u32 {
        let mut block = self.blocks[index as usize];
        let entry = &mut block[slot(stamp, level)];
        *entry = match level.checked_sub(1) {
            Some(lower) => self.insert_below(*entry, stamp, lower),
            None => stamp.update as u32,
        };
        self.push(block)
    }

    pub(super) fn join(&mut self, left: Clock, right: Clock) -> Clock {
        Clock(self.join_below(left.0, right.0, self.height))
    }

    fn join_below(&mut self, left: u32, right: u32, level: u32) -> u32 {
        let older = left.min(right);
        let newer = left.max(right);
        if older == 0 || older == newer {
            return newer;
        }
        let sides = [older, newer].map(|index| self.blocks[index as usize]);
        // For children, this is the join unless both are nonempty and differ.
        let mut block: [u32; WIDTH] = array::from_fn(|slot| sides[0][slot].max(sides[1][slot]));
        if let Some(lower) = level.checked_sub(1) {
            for (slot, entry) in block.iter_mut().enumerate() {
                let other = sides[0][slot].min(sides[1][slot]);
                if other != 0 && other != *entry {
                    *entry = self.join_below(other, *entry, lower);
                }
            }
        }
        // Preferring the older of two equal blocks makes all clocks converge on one copy.
        if block == sides[0] {
            older
        } else if block == sides[1] {
            newer
        } else {
            self.push(block)
        }
    }

    fn push(&mut self, block: [u32; WIDTH]) -> u32 {
        self.blocks.push(block);
        u32::try_from(self.blocks.len() - 1).expect("the blocks would take 256 GiB")
    }

    /// Returns those of the sorted `updates` that are in `new` and not in `old`, as a nonempty run for each of the last
    /// `max_runs` writers that have any.
    pub(super) fn difference<'a>(
        &self,
        [new, old]: [Clock; 2],
        updates: &'a [Stamp],
        max_runs: usize,
    ) -> Vec<&'a [Stamp]> {
        let mut runs = Vec::new();
        self.collect_runs([new.0, old.0], self.height, updates, max_runs, &mut runs);
        runs
    }

    /// Collects the runs below two blocks of one level. The writers of all `updates` belong to these blocks.
    fn collect_runs<'a>(
        &self,
        blocks: [u32; 2],
        level: u32,
        mut updates: &'a [Stamp],
        max_runs: usize,
        runs: &mut Vec<&'a [Stamp]>,
    ) {
        let [new, old] = blocks.map(|index| &self.blocks[index as usize]);
        for index in (0..WIDTH).rev() {
            if updates.is_empty() || runs.len() == max_runs {
                return;
            }
            if new[index] == old[index] || new[index] == 0 || level == 0 && new[index] < old[index]
            {
                continue;
            }
            let [after, through] = if level == 0 {
                [old[index], new[index]]
            } else {
                [0, u32::MAX]
            };
            let count = |updates: &[Stamp], last: u32| {
                updates.partition_point(|stamp| {
                    (slot(*stamp, level), stamp.update) <= (index, last as Id)
                })
            };
            updates = &updates[..count(updates, through)];
            let run;
            (updates, run) = updates.split_at(count(updates, after));
            match level.checked_sub(1) {
                Some(lower) => {
                    self.collect_runs([new[index], old[index]], lower, run, max_runs, runs)
                }
                None => runs.extend((!run.is_empty()).then_some(run)),
            }
        }
    }
}

fn slot(stamp: Stamp, level: u32) -> usize {
    (stamp.writer >> (level * BITS)) % WIDTH
}
