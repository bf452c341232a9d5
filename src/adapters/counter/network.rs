//! What a counter needs from the way to its peers.

use concord_systems::counter::Text;
use thiserror::Error;

/// SHA-256 of the bytes of a block.
pub type Address = [u8; 32];

/// Keys as text, blocks under their hashes.
pub type Ids = Text<Address>;

/// The way to the peers.
pub trait Network {
    /// Tells the peers of these blocks. Whether it arrives is another matter.
    ///
    /// # Errors
    /// If it is known not to have left.
    fn announce(&mut self, blocks: &[Address]) -> Result<(), Unreachable>;

    /// The bytes of a block, as [`Counter::block`](super::Counter::block) of some peer gives them, if anybody has it in time.
    fn fetch(&mut self, block: &Address) -> Option<Vec<u8>>;

    /// Returns whether every commit must be announced as a block, which is the default. Otherwise a
    /// [`SharedCounter`](super::SharedCounter) keeps no blocks until it is asked for its heads.
    fn needs_blocks(&self) -> bool {
        true
    }
}

/// An announcement did not leave.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("no peer could be reached")]
pub struct Unreachable;

/// No peers: announcements go nowhere, as they may on any network.
#[derive(Clone, Copy, Debug)]
pub struct Offline;

impl Network for Offline {
    fn announce(&mut self, _: &[Address]) -> Result<(), Unreachable> {
        Ok(())
    }

    fn fetch(&mut self, _: &Address) -> Option<Vec<u8>> {
        None
    }

    fn needs_blocks(&self) -> bool {
        false
    }
}
