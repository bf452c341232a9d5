//! State-based replication of the counter (spec section 12): the parts that a [`Process`](crate::process::Process) drives.
//!
//! Each sub-counter has one writer and only grows, so replicas join their entries and need no history. A [`Replica`]
//! compares ranges of its entries with each peer, sends the ranges that differ, and streams its changes meanwhile.
//!
//! Entries stay in a [`Table`] that the driver provides, and the counters in use in a [`Cache`], so memory does not
//! grow with the store. `concord list counter` shows the models.

pub(crate) mod actions;
mod cache;
mod entries;
mod lag;
mod listing;
mod memtable;
mod message;
mod ownership;
mod peer_versions;
mod prefetch;
mod queue;
mod ranges;
mod record;
mod relay;
mod repair;
mod replica;
mod root_digest;
mod sender;
mod slot;
mod slots;
mod table;
mod thresholds;
mod window;

pub use actions::Action;
pub use cache::{Cache, Cached, Capacity, Keys, LockCache, PendingMerge, Published, Sweep};
pub use entries::{Changes, Entries, Version};
pub use lag::Lag;
pub use listing::Listing;
pub use memtable::Memtable;
pub use message::{Message, RangeDigest, Reply};
pub use ownership::Ticket;
pub(crate) use record::shared_len;
pub use record::{Record, Replay};
pub use repair::{KeyRange, Rebuild};
pub use replica::{Config, Incarnation, Merged, Origin, Replica, Update};
pub use root_digest::RootDigest;
pub use table::{Table, Visitor};
#[doc(hidden)]
pub use thresholds::Thresholds;

/// The number of entries after which a step of a transfer ends, because a node's clients wait for each step.
const SLICE_LEN: usize = 2048;
