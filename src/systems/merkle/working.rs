//! Working images: a store that keeps only its working set in memory, and its other records on the disk.
//!
//! If the driver supplies the records that [`Store::lookups`] names before each step, the store behaves as with its
//! whole image (`tests/systems/merkle/working.rs`). This assumes that the heads cover all processed blocks (CTR-S12), so that a
//! local write always outranks its key's entry.

use concord_base::map::{SortedMap, SortedSet};

use super::block::{Disk, Entry, Ids};
use super::message::{Fetched, Input};
use super::state::Store;

/// The records that a step of the store may read, and that the driver must load from the disk first.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Lookups<I: Ids> {
    /// The keys whose entries are needed.
    pub keys: Vec<I::Key>,
    /// The blocks for which the step needs to know whether they are processed.
    pub blocks: Vec<I::Address>,
}

/// The records that were found on the disk for some [`Lookups`].
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Records<I: Ids> {
    /// The requested entries that exist, with their keys.
    pub entries: Vec<(I::Key, Entry<I>)>,
    /// The requested blocks that are marked as processed.
    pub processed: Vec<I::Address>,
}

impl<I: Ids> Default for Lookups<I> {
    fn default() -> Self {
        Self {
            keys: Vec::new(),
            blocks: Vec::new(),
        }
    }
}

impl<I: Ids> Default for Records<I> {
    fn default() -> Self {
        Self {
            entries: Vec::new(),
            processed: Vec::new(),
        }
    }
}

impl<I: Ids> Lookups<I> {
    /// Returns whether no records are needed.
    pub fn is_empty(&self) -> bool {
        self.keys.is_empty() && self.blocks.is_empty()
    }
}

impl<I: Ids> Disk<I> {
    /// Completes an image that has only heads and blocks with the entries and processed marks that any step may read.
    /// `find` looks these records up on the disk.
    ///
    /// # Errors
    /// The errors of `find`.
    pub fn supply_working<E>(
        &mut self,
        find: impl Fn(&Lookups<I>) -> Result<Records<I>, E>,
    ) -> Result<(), E> {
        // The processed marks determine which entries are needed.
        let blocks = Lookups {
            keys: Vec::new(),
            ..self.lookups()
        };
        self.supply(find(&blocks)?);
        self.supply(find(&self.lookups())?);
        Ok(())
    }

    /// Returns the records that any step may read: the processed marks of the in-memory blocks and their parents, and
    /// the entries that unprocessed blocks may replace.
    fn lookups(&self) -> Lookups<I> {
        let mut lookups = Lookups::default();
        for (address, block) in self.blocks.iter() {
            lookups.blocks.push(*address);
            lookups.blocks.extend(&block.parents);
            if !self.processed.contains(address) {
                lookups.keys.push(block.key.clone());
            }
        }
        lookups
    }

    /// Adds records loaded from the disk to this in-memory image. Records already in it are at least as new, and are
    /// kept.
    pub fn supply(&mut self, records: Records<I>) {
        for (key, entry) in records.entries {
            if self.entries.get(&key).is_none() {
                self.entries.insert(key, entry);
            }
        }
        for block in records.processed {
            self.processed.insert(block, ());
        }
    }
}

impl<I: Ids> Store<I> {
    /// Returns the records that may not be in memory, but that a step with `input` may read.
    pub fn lookups(&self, input: &Input<I>) -> Lookups<I> {
        match input {
            Input::Announced(blocks) => Lookups {
                keys: Vec::new(),
                blocks: blocks.clone(),
            },
            Input::Fetched {
                outcome: Fetched::Block(block),
                ..
            } => Lookups {
                keys: vec![block.key.clone()],
                blocks: block.parents.clone(),
            },
            _ => Lookups::default(),
        }
    }

    /// Adds records loaded from the disk to the in-memory image. See [`Disk::supply`].
    pub fn supply(&mut self, records: Records<I>) {
        self.disk.supply(records);
    }

    /// Frees memory like [`Self::release`], and also drops the records that [`Self::lookups`] requests on demand.
    /// Returns false, and drops nothing, while blocks are missing or an operation is in progress.
    pub fn release_records(&mut self) -> bool {
        if !self.may_release() {
            return false;
        }
        self.release();
        let lookups = self.disk.lookups();
        let Disk {
            processed, entries, ..
        } = &mut self.disk;
        let blocks = lookups.blocks.into_iter();
        let blocks = blocks.filter(|block| processed.contains(block));
        let blocks: SortedSet<I::Address> = blocks.map(|block| (block, ())).collect();
        let keys = lookups.keys.into_iter();
        let kept = keys.filter_map(|key| entries.get(&key).cloned().map(|entry| (key, entry)));
        let kept: SortedMap<I::Key, Entry<I>> = kept.collect();
        (*processed, *entries) = (blocks, kept);
        true
    }
}
