//! The network interface that a counter uses to reach its peers.

use concord_systems::counter::Text;
use thiserror::Error;

/// The address of a block: the SHA-256 hash of its encoding.
pub type Address = [u8; 32];

/// The identifier types of a counter: text keys and SHA-256 block addresses.
pub type Ids = Text<Address>;

/// A counter's connection to its peers.
///
/// Implement this trait to replicate a [`Counter`](crate::Counter) over your own transport. The counter then keeps
/// every block, because any peer may still ask for it. Call its `announcements` from a timer, about once a minute. If
/// `needs_repair` returns true, call `repair` at the start and once an hour.
///
/// ```
/// # mod concord { pub use concord_adapters as adapters; }
/// use concord::adapters::{Address, Counter, Network, Offline, Unreachable};
///
/// /// Another counter of the same process.
/// struct Peer<'a>(&'a Counter);
///
/// impl Network for Peer<'_> {
///     fn announce(&mut self, _blocks: &[Address]) -> Result<(), Unreachable> {
///         Ok(())
///     }
///
///     fn fetch(&mut self, block: &Address) -> Option<Vec<u8>> {
///         self.0.block(block)
///     }
/// }
///
/// let folder = tempfile::tempdir()?;
/// let mut a = Counter::open(folder.path().join("a.redb"), "a")?;
/// let mut b = Counter::open(folder.path().join("b.redb"), "b")?;
/// a.increment("/LIKES/t1", &mut Offline)?;
/// b.increment("/LIKES/t1", &mut Offline)?;
///
/// let announced = a.announcements();
/// b.receive(&announced, &mut Peer(&a))?;
/// assert_eq!(b.read("/LIKES/t1")?, 2);
/// # Ok::<(), Box<dyn std::error::Error>>(())
/// ```
pub trait Network {
    /// Announces blocks to the peers. Delivery is not guaranteed.
    ///
    /// # Errors
    /// If the announcement is known not to have been sent.
    fn announce(&mut self, blocks: &[Address]) -> Result<(), Unreachable>;

    /// Fetches a block, encoded by a peer's [`Counter::block`](super::Counter::block). Returns `None` if no peer
    /// supplies it in time.
    fn fetch(&mut self, block: &Address) -> Option<Vec<u8>>;

    /// Returns whether every commit must be announced as a block, which is the default. Otherwise a
    /// [`SharedCounter`](super::SharedCounter) keeps no blocks until it is asked for its heads.
    fn needs_blocks(&self) -> bool {
        true
    }

    /// Called in place of [`Network::announce`] for a change that has no block.
    #[doc(hidden)]
    fn note_change(&mut self) {}
}

/// The error for an announcement that could not be sent.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Error)]
#[error("no peer could be reached")]
pub struct Unreachable;

/// A [`Network`] without peers. It drops all announcements, as any network may.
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
