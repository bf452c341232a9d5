//! A registry of all per-thread counts, which a flush scans to find the counters that changed.

use super::cell::PaddedSlot;
use super::single::Block;
use crate::Direction;
use crate::sync::{Arc, Mutex, lock};

/// The counter and direction that a per-thread count belongs to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Owner {
    pub(super) direction: Direction,
    /// The counter's index in the table of all counters.
    pub(super) place: usize,
}

/// The registry to which each new per-thread count is added before its first use, so that flushes find it.
#[derive(Debug, Default)]
pub(super) struct Counts {
    new: Mutex<CountList>,
}

impl Counts {
    pub(super) fn tell_slot(&self, owner: Owner, slot: &Arc<PaddedSlot>) {
        let slot = Arc::clone(slot);
        lock(&self.new).slots.push(TrackedSlot {
            owner,
            slot,
            last: 0,
        });
    }

    pub(super) fn tell_block(&self, block: Arc<Block>) {
        let last = vec![0; block.len()];
        lock(&self.new).blocks.push((block, last));
    }
}

/// A list of registered per-thread counts, each with its value at the last scan.
#[derive(Debug, Default)]
pub(super) struct CountList {
    slots: Vec<TrackedSlot>,
    blocks: Vec<(Arc<Block>, Vec<u64>)>,
}

#[derive(Debug)]
struct TrackedSlot {
    owner: Owner,
    slot: Arc<PaddedSlot>,
    last: u64,
}

impl CountList {
    /// Appends to `owners` the counter and direction of each count that changed since the last call, possibly with
    /// duplicates. Reads 8 bytes per key that a thread counts by name, and one cache line per handle.
    pub(super) fn changed(&mut self, counts: &Counts, owners: &mut Vec<Owner>) {
        let mut new = std::mem::take(&mut *lock(&counts.new));
        self.slots.append(&mut new.slots);
        self.blocks.append(&mut new.blocks);
        for seen in &mut self.slots {
            let count = seen.slot.count.load();
            if std::mem::replace(&mut seen.last, count) != count {
                owners.push(seen.owner);
            }
        }
        for (block, last) in &mut self.blocks {
            for (at, (last, count)) in last.iter_mut().zip(block.counts()).enumerate() {
                if std::mem::replace(last, count) != count {
                    owners.push(block.owner(at));
                }
            }
        }
    }
}
