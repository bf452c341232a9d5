//! What a driver supplies to a replica: its storage, and the addresses of its blocks.

use std::collections::BTreeMap;
use std::sync::Arc;

use super::block::{Block, Ids};
#[cfg(feature = "trace")]
pub use super::replay::driver::{Durable, Host, drive, exchange};

/// The storage for a replica's durable state: `D` is its image, and `W` one atomic write.
pub trait Backend<D, W> {
    /// A storage error.
    type Error: std::error::Error + Send + Sync + 'static;

    /// Loads the current image from the disk, as a starting process would.
    ///
    /// # Errors
    /// If it cannot be read.
    fn load(&mut self) -> Result<D, Self::Error>;

    /// Applies one write. A machine crash may lose it until [`Backend::sync`].
    ///
    /// # Errors
    /// If it cannot be written; nothing of it is then visible.
    fn write(&mut self, write: &W) -> Result<(), Self::Error>;

    /// Like [`Backend::write`], for a write that [`Backend::sync`] follows directly. The backend may combine the two.
    ///
    /// # Errors
    /// As [`Backend::write`].
    fn write_last(&mut self, write: &W) -> Result<(), Self::Error> {
        self.write(write)
    }

    /// Makes all writes so far durable.
    ///
    /// # Errors
    /// If their durability cannot be confirmed.
    fn sync(&mut self) -> Result<(), Self::Error>;

    /// Erases all data, as the loss of a disk does (CTR-14).
    ///
    /// # Errors
    /// If the old state may still be there.
    fn wipe(&mut self) -> Result<(), Self::Error>;

    /// Offers the backend the in-memory image of a stopped replica, which includes all its writes. Returns whether the
    /// next [`Backend::load`] will return this image without reading the disk.
    fn stopped(&mut self, image: D) -> bool {
        drop(image);
        false
    }
}

/// Hashes a block, given as 64-bit words, to a 64-bit address for use in models.
pub fn mixed(words: impl IntoIterator<Item = u64>) -> u64 {
    let words = words.into_iter();
    let hash = words.fold(0xcbf2_9ce4_8422_2325_u64, |hash, word| {
        let mixed = (hash ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        mixed ^ (mixed >> 29)
    });
    hash ^ (hash >> 32)
}

/// Assigns addresses to blocks without hashing, by numbering distinct blocks in order of first appearance.
#[derive(Clone, Debug)]
pub struct Interner<I: Ids<Address = u32>> {
    numbers: BTreeMap<Arc<Block<I>>, u32>,
}

impl<I: Ids<Address = u32>> Interner<I> {
    /// Creates an empty interner.
    pub const fn new() -> Self {
        let numbers = BTreeMap::new();
        Self { numbers }
    }

    /// Returns the number of `block`, and whether it is new. O(log n).
    pub fn address(&mut self, block: &Arc<Block<I>>) -> (u32, bool) {
        if let Some(number) = self.numbers.get(block) {
            return (*number, false);
        }
        let number = u32::try_from(self.numbers.len());
        let number = number.expect("four thousand million blocks do not fit in memory");
        self.numbers.insert(Arc::clone(block), number);
        (number, true)
    }
}

impl<I: Ids<Address = u32>> Default for Interner<I> {
    fn default() -> Self {
        Self::new()
    }
}
