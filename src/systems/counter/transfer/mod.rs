//! State-based replication of the counter (spec section 12): the current core, which nodes and
//! `SharedCounter` run.
//!
//! Each sub-counter has one writer and only grows, so replicas join their entries and need no history. A [`Replica`]
//! compares ranges of its entries with each peer, sends the ranges that differ, and streams its changes meanwhile. It keeps
//! a log of blocks only while a peer replicates by blocks.
//!
//! Entries stay in a [`Table`] that the driver provides, so memory does not grow with the store. Models:
//! `counter/transfer`, `counter/relay`, `counter/backups`, `counter/mixed`, `counter/damage`,
//! `counter/repair`, `counter/reconnect`, `counter/mesh`, `counter/breaks`, `counter/bypass` and `counter/cache`.
//!
//! Nodes set no [`Defect`], so a reader can skip the early return with which some functions enter a seeded bug.

mod cache;
mod defect;
mod entries;
mod faulty;
mod filter;
mod lag;
mod listing;
mod log;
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
mod retention;
mod sender;
mod slot;
mod slots;
mod summary;
mod table;
mod window;
mod withheld;

pub use defect::Defect;
pub use entries::{Changes, Entries, Version};
pub use log::{BlockAddress, BlockHash};
pub use message::{Message, RangeDigest, Reply};
pub use ownership::Ticket;
pub use repair::{KeyRange, Rebuild};
pub use replica::{Config, Incarnation, Replica, Update};
pub use retention::Retention;
pub use table::{Table, Visitor};
#[doc(hidden)]
pub use {
    cache::{Cache, Cached, Capacity, Keys, LockCache, PendingMerge, Published, Sweep},
    filter::Filter,
    lag::Lag,
    listing::Listing,
    memtable::Memtable,
    record::{Record, Replay},
    replica::Merged,
    summary::Summary,
};

/// The number of entries after which a step of a transfer ends, because a node's clients wait for each step.
const SLICE_LEN: usize = 2048;
