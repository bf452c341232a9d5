//! Replication by blocks, which current nodes do not use among themselves.
//!
//! `durable` runs the reference core as the public `Counter`. The other modules exchange blocks with nodes of the
//! block protocol, and with programs that implement `Network`.

mod block_peers;
mod blocks;
mod durable;
mod exchange;

pub(super) use blocks::announcement;
pub use durable::Counter;
pub(super) use exchange::{Progress, Source, blocks_below, fetched, walk};
