//! Vector clocks as persistent tries.
//!
//! Jepsen gives a client a new process after each timeout, so a long history has thousands of sessions, of which few are
//! active at once. Clocks share the blocks in which they agree, so that a join or a difference costs only as much as the
//! two clocks differ.

use std::{array, hint, iter};

use super::execution::Stamp;
use super::table::Arena;

const BITS: u32 = 4;
const WIDTH: usize = 1 << BITS;
/// Replaces the length of a block that was moved to another [`Clocks`]. The next word is its new index.
const MOVED: u32 = u32::MAX;

/// A set of updates that contains a prefix of each writer's updates. The default is empty.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(super) struct Clock(u32);

/// The storage of all clocks.
pub(super) struct Clocks {
    /// A leaf holds the latest update of each writer, and any other block the indices of its children. Block 0 is the
    /// empty trie of any height.
    ///
    /// Writers are numbered by their first update, so most blocks end in zeros for writers that do not exist yet. A block
    /// is therefore stored as the number of its entries before those zeros, followed by these entries.
    blocks: Arena<u32>,
    height: u32,
}

impl Clocks {
    pub(super) fn new(writers: u32) -> Self {
        Self::with_height(writers.saturating_sub(1).max(1).ilog2() / BITS)
    }

    fn with_height(height: u32) -> Self {
        let mut blocks = Arena::new();
        blocks.push(&[0]);
        Clocks { blocks, height }
    }

    /// Discards all clocks, and returns their storage, from which [`Clocks::rescue`] can take those that are still needed.
    pub(super) fn take(&mut self) -> Clocks {
        std::mem::replace(self, Self::with_height(self.height))
    }

    /// Moves a clock here from the `old` storage. Clocks keep sharing their blocks.
    pub(super) fn rescue(&mut self, old: &mut Clocks, clock: Clock) -> Clock {
        Clock(self.rescue_below(old, clock.0, self.height))
    }

    fn rescue_below(&mut self, old: &mut Clocks, index: u32, level: u32) -> u32 {
        match *old.blocks.tail(index) {
            _ if index == 0 => return 0,
            [MOVED, moved, ..] => return moved,
            _ => {}
        }
        let mut block = old.block(index);
        if let Some(lower) = level.checked_sub(1) {
            for child in &mut block {
                *child = self.rescue_below(old, *child, lower);
            }
        }
        let moved = self.push(block);
        // Only block 0 is empty, so there is room for two words.
        old.blocks.tail_mut(index)[..2].copy_from_slice(&[MOVED, moved]);
        moved
    }

    pub(super) fn len(&self) -> u32 {
        self.blocks.end()
    }

    /// Discards the clocks that were created since [`Clocks::len`] returned `len`.
    pub(super) fn truncate(&mut self, len: u32) {
        self.blocks.truncate(len);
    }

    /// Returns the entries of a block, without the zeros at its end.
    fn entries(&self, index: u32) -> &[u32] {
        let words = self.blocks.tail(index);
        &words[1..=words[0] as usize]
    }

    #[inline(always)]
    fn block(&self, index: u32) -> [u32; WIDTH] {
        let mut block = [0; WIDTH];
        let words = self.blocks.tail(index);
        match words.first_chunk::<{ WIDTH + 1 }>() {
            // Masking a fixed number of words compiles to a few vector instructions.
            Some([len, entries @ ..]) => {
                for slot in 0..WIDTH {
                    block[slot] =
                        entries[slot] & 0_u32.wrapping_sub(u32::from((slot as u32) < *len));
                }
            }
            None => block[..words[0] as usize].copy_from_slice(self.entries(index)),
        }
        block
    }

    pub(super) fn contains(&self, clock: Clock, stamp: Stamp) -> bool {
        let levels = (0..=self.height).rev();
        let latest = levels.fold(clock.0, |block, level| {
            let entry = self.entries(block).get(slot(stamp, level));
            entry.copied().unwrap_or(0)
        });
        latest >= stamp.update
    }

    /// Returns `clock` with a later update of one writer.
    pub(super) fn insert(&mut self, clock: Clock, stamp: Stamp) -> Clock {
        Clock(self.insert_below(clock.0, stamp, self.height))
    }

    fn insert_below(&mut self, index: u32, stamp: Stamp, level: u32) -> u32 {
        let mut block = self.block(index);
        let entry = &mut block[slot(stamp, level)];
        *entry = match level.checked_sub(1) {
            Some(lower) => self.insert_below(*entry, stamp, lower),
            None => stamp.update,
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
        let sides = [older, newer].map(|index| self.block(index));
        // For children, this is the join unless both are nonempty and differ.
        let mut block: [u32; WIDTH] = array::from_fn(|slot| sides[0][slot].max(sides[1][slot]));
        if let Some(lower) = level.checked_sub(1) {
            // Most children are not in the cache, and loads that depend on no branch can wait for them all at once.
            let differing = iter::zip(sides[0], sides[1]).filter(|(one, other)| one != other);
            let length = |child| self.blocks.tail(child)[0];
            hint::black_box(
                differing.fold(0, |sum, (one, other)| sum ^ length(one) ^ length(other)),
            );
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
        let len = block
            .iter()
            .rposition(|entry| *entry != 0)
            .map_or(0, |last| last + 1);
        let mut words = [len as u32; WIDTH + 1];
        words[1..].copy_from_slice(&block);
        self.blocks.push(&words[..=len])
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
        let [new, old] = blocks.map(|index| self.block(index));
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
            let is_until =
                |stamp: &Stamp, last: u32| (slot(*stamp, level), stamp.update) <= (index, last);
            updates = &updates[..updates.partition_point(|stamp| is_until(stamp, through))];
            let run;
            (updates, run) = updates.split_at(partition_point_near_end(updates, |stamp| {
                is_until(stamp, after)
            }));
            match level.checked_sub(1) {
                _ if run.is_empty() => {}
                Some(lower) => {
                    self.collect_runs([new[index], old[index]], lower, run, max_runs, runs)
                }
                None => runs.push(run),
            }
        }
    }
}

/// Like `partition_point`, but in time logarithmic in the distance from the end. Most runs are short, and a search of all
/// stamps would miss the cache.
fn partition_point_near_end(stamps: &[Stamp], is_before: impl Fn(&Stamp) -> bool) -> usize {
    let mut distance = 1;
    while distance < stamps.len() && !is_before(&stamps[stamps.len() - distance]) {
        distance *= 2;
    }
    let start = stamps.len().saturating_sub(distance);
    start + stamps[start..].partition_point(is_before)
}

fn slot(stamp: Stamp, level: u32) -> usize {
    (stamp.writer >> (level * BITS)) as usize % WIDTH
}
