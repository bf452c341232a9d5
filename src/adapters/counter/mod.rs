//! The replicated counter, made durable in an embedded database.
//!
//! [`Counter`] is for one thread, [`SharedCounter`] is for many, and a [`Node`] also replicates with peers.

mod archive;
mod commit;
mod durable;
mod engine;
mod exchange;
mod failure;
mod generation;
mod network;
mod node;
mod shared;
mod storage;
mod ticket;
mod writer;

pub use commit::CommitError;
pub use durable::Counter;
pub use failure::{Applied, CallError, OpenError};
pub use network::{Address, Ids, Network, Offline, Unreachable};
pub use node::{
    Announcer, Config, Event, Limits, Node, NodeCounter, NodeError, Options, PostError, Posts,
    RequestError, Requests, Status, Traffic,
};
pub use shared::{Durability, SharedCounter};
pub use writer::SharedWriter;
