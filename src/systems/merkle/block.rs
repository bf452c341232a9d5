//! Blocks, and a replica's durable state.

use std::fmt::Debug;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use concord_base::map::{SortedMap, SortedSet};
use serde::Serialize;

/// The identifier types of a replicated store. The store only compares and copies them, so a model can use small
/// integers instead of strings and hashes.
pub trait Ids: Copy + Ord + Hash + Debug + Serialize + Send + Sync + 'static {
    /// The full key of an entry in the store.
    type Key: Clone + Ord + Hash + Debug + Serialize + Send + Sync;
    /// The value of an entry. Values must be ordered like their encoded bytes (CTR-16).
    type Value: Clone + Ord + Hash + Debug + Serialize + Send + Sync;
    /// The address of a block. Two blocks must have equal addresses exactly if their contents are equal.
    type Address: Copy + Ord + Hash + Debug + Serialize + Send + Sync;
}

/// A block of the Merkle-DAG (spec 5.1): one write, with the heads that its writer had seen.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Block<I: Ids> {
    /// The block's height in the DAG: one more than the greatest height among its parents, and at least 1.
    pub height: u64,
    /// The addresses of the writer's heads (its latest blocks) at the time of the write, ascending.
    pub parents: Vec<I::Address>,
    /// The key written.
    pub key: I::Key,
    /// The value written.
    pub value: I::Value,
}

/// The current value of one key, with the priority that resolves conflicting writes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Entry<I: Ids> {
    /// The height of the block that wrote the value. A higher block wins.
    pub priority: u64,
    pub value: I::Value,
}

/// A replica's durable state. It survives a crash (CTR-13), but not the loss of the disk (CTR-14).
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[serde(bound = "")]
pub struct Disk<I: Ids> {
    /// All stored blocks by address, whether merged or not.
    pub blocks: SortedMap<I::Address, Arc<Block<I>>>,
    /// The entry of each key: the greatest (height, value) among the merged blocks that write it.
    pub entries: SortedMap<I::Key, Entry<I>>,
    /// The addresses of the blocks already merged into the entries.
    pub processed: SortedSet<I::Address>,
    /// The heads of the DAG (its latest blocks), with their heights.
    pub heads: SortedMap<I::Address, u64>,
    /// Whether ancestors of a head may be missing.
    pub dirty: bool,
}

/// One atomic durable write.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Write<I: Ids> {
    /// Stores a block under its address.
    Block(I::Address, Arc<Block<I>>),
    /// Replaces the entry of a key.
    Entry(I::Key, Entry<I>),
    /// Marks a block as merged.
    Processed(I::Address),
    /// Removes some heads of the DAG and adds one.
    Heads {
        /// The heads to remove.
        remove: Vec<I::Address>,
        /// The head to add, with its height.
        add: (I::Address, u64),
    },
    /// Sets or clears the dirty flag, which means that blocks may be missing.
    Dirty(bool),
    /// Applies several writes atomically.
    Batch(Vec<Write<I>>),
}

impl<I: Ids> Block<I> {
    /// Returns whether this block would replace `entry` (CTR-16): the greater height wins, then the greater value.
    pub fn outranks(&self, entry: Option<&Entry<I>>) -> bool {
        entry.is_none_or(|old| (self.height, &self.value) > (old.priority, &old.value))
    }
}

impl<I: Ids> Disk<I> {
    /// Applies one write.
    pub fn apply(&mut self, write: &Write<I>) {
        match write {
            Write::Block(address, block) => {
                self.blocks.insert(*address, Arc::clone(block));
            }
            Write::Entry(key, entry) => {
                self.entries.insert(key.clone(), entry.clone());
            }
            Write::Processed(address) => {
                self.processed.insert(*address, ());
            }
            Write::Heads { remove, add } => {
                for head in remove {
                    self.heads.remove(head);
                }
                self.heads.insert(add.0, add.1);
            }
            Write::Dirty(dirty) => self.dirty = *dirty,
            Write::Batch(writes) => {
                for write in writes {
                    self.apply(write);
                }
            }
        }
    }
}

impl<I: Ids> Default for Disk<I> {
    fn default() -> Self {
        Self {
            blocks: SortedMap::new(),
            entries: SortedMap::new(),
            processed: SortedMap::new(),
            heads: SortedMap::new(),
            dirty: false,
        }
    }
}

/// Hashes only the address of each block, since the address determines its content.
impl<I: Ids> Hash for Disk<I> {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.blocks.len().hash(state);
        for address in self.blocks.keys() {
            address.hash(state);
        }
        self.entries.hash(state);
        self.processed.hash(state);
        self.heads.hash(state);
        self.dirty.hash(state);
    }
}

/// The identifiers of a model, whose blocks have 64-bit addresses. Only this crate can give [`Block`] a method, so
/// `stats` supplies the hash through this trait.
pub trait SmallIds: Ids {
    /// Returns a 64-bit hash of the block's contents.
    fn address_of(block: &Block<Self>) -> u64;
}

impl<I: SmallIds> Block<I> {
    /// Returns a 64-bit hash of the block's contents, as its address in the model key space of `stats`.
    pub fn small_address(&self) -> u64 {
        I::address_of(self)
    }
}
