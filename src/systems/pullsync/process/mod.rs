//! The decisions of a running node that lie outside [`Node`](crate::Node). Real nodes and the walks both run them.
//!
//! - [`store`] has every write transaction of a chunk store, and says which ones are synced.
//! - [`rebuild`] fills a new store from a damaged one.
//! - [`repair`] fetches the chunks that the rebuild has lost.
//! - [`topology`] decides when a peer counts as new.
//!
//! The caller supplies the [`Tables`] of a database, its connections, and random numbers.

pub mod rebuild;
pub mod repair;
pub mod store;
mod tables;
pub mod topology;

pub use tables::{Commit, Done, Listing, LossRecord, Losses, Place, Tables};
