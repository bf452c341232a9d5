//! The replicated counter, made durable in an embedded database.
//!
//! [`SharedCounter`] runs a [`Process`](concord_counter::process::Process) for all threads of a program, and a
//! [`Node`] also replicates it with peers.

mod commit;
mod engine;
mod failure;
mod file_store;
mod fold;
mod generation;
mod handle;
mod memory;
mod migration;
mod node;
mod publication;
mod repair;
mod shared;
mod signals;
mod tables;
mod ticket;
mod writer;

pub use commit::CommitError;
pub use concord_counter::process::{Cursor, Page};
pub use failure::{Applied, CallError, OpenError};
pub use handle::{SharedHandle, SharedLocalHandle};
pub use node::{
    Config, Event, Limits, Node, NodeError, Options, PostError, Posts, RequestError, Requests,
    Status, Traffic,
};
pub use shared::{Durability, Offline, SharedCounter};
pub use tables::CounterTables;
pub use writer::SharedWriter;
