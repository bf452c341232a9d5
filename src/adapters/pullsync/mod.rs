//! Nodes of `pullsync` on real connections and a database.
//!
//! [`ChunkStore`] is a node's storage, [`transport`] carries its streams, and [`Node`] runs the core's process on both.
//!
//! Specification: `docs/spec/pullsync.md`, sections 3 and 6 to 9.

mod node;
mod socket;
mod store;
mod task;
pub mod transport;

pub use node::{
    Access, Config, Event, Identity, Intervals, Limits, MessageCounts, Node, NodeError, Options,
    Peer, Requests, Status, Tally, Traffic,
};
pub use store::{ChunkStore, Synced, Unrestored};
pub(crate) use store::{FORMAT_PREFIX, invalid_records};
