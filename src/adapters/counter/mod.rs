//! The replicated counter, made durable in an embedded database.
//!
//! [`SharedCounter`] runs the current core for all threads of a process, and a [`Node`] also replicates it with peers.
//! [`Counter`] runs the reference core on one thread, and keeps a block for every increment.

mod archive;
mod commit;
mod compat;
mod engine;
mod failure;
mod fold;
mod generation;
mod memory;
mod network;
mod node;
mod publication;
mod repair;
mod shared;
mod signals;
mod storage;
mod ticket;
mod writer;

pub use commit::CommitError;
pub use compat::Counter;
#[doc(hidden)]
pub use concord_systems::counter::process::{Cursor, Page};
pub use failure::{Applied, CallError, OpenError};
pub(crate) use fold::replay;
pub use network::{Address, Ids, Network, Offline, Unreachable};
pub use node::{
    Announcer, Config, Event, Limits, Node, NodeCounter, NodeError, Options, PostError, Posts,
    RequestError, Requests, Status, Traffic,
};
pub use shared::{Durability, SharedCounter};
pub use writer::SharedWriter;
