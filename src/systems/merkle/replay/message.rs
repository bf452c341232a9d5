//! Inputs and outputs of the replicated store.

use std::sync::Arc;

use serde::Serialize;

use crate::block::{Block, Ids, Write};

/// An input to a replica's store.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Input<I: Ids> {
    /// Writes `value` under `key` (CTR-17). Must not be sent while another write is in progress.
    Put { key: I::Key, value: I::Value },
    /// Writes a non-empty group of key-value pairs in order, each block the parent of the next. Once the last block is
    /// stored, all are merged (CTR-17 steps 3 to 5) with one [`Output::Sync`]. If a block cannot be stored, none is
    /// applied. Must not be sent while another write is in progress.
    PutAll(Vec<(I::Key, I::Value)>),
    /// The answer to [`Output::Store`]: the address of the stored block, or `None` if it could not be stored.
    Stored(Option<I::Address>),
    /// A peer announced the blocks with these addresses (CTR-18).
    Announced(Vec<I::Address>),
    /// The answer to [`Output::Fetch`].
    Fetched {
        /// The address of the requested block.
        address: I::Address,
        /// The result of the fetch.
        outcome: Fetched<I>,
    },
    /// Starts a repair, which fetches the missing ancestors of the heads (CTR-20), even if the store is not dirty. The
    /// driver decides when.
    Repair,
    /// The timer for announcing the replica's heads again has fired (spec section 6).
    Reannounce,
}

/// The result of fetching a block.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Fetched<I: Ids> {
    Block(Arc<Block<I>>),
    /// No peer supplied the block in time.
    Unavailable,
    /// The response could not be decoded.
    Unreadable,
}

/// An effect that a replica's store requests. Effects must be performed in order.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Output<I: Ids> {
    /// Store this block durably and answer with [`Input::Stored`].
    Store(Arc<Block<I>>),
    /// Perform this write. It must be durable before any effect after the next [`Output::Sync`] is performed.
    Write(Write<I>),
    /// All writes so far must be durable now.
    Sync,
    /// Fetch this block from the peers and answer with [`Input::Fetched`].
    Fetch {
        address: I::Address,
        /// Whether the fetch can time out.
        patience: Patience,
    },
    /// A local write has ended. Holds the address of the new block to announce, or `None` if nothing was applied. For a
    /// group of writes it is the last block, which descends from all the others.
    Put(Option<I::Address>),
    /// Announce these blocks to the peers.
    Announce(Vec<I::Address>),
    /// An announcement or a repair has been processed, with this result.
    Exchanged(Exchanged<I>),
}

/// Whether a fetch ever times out.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Patience {
    /// The fetch eventually times out as [`Fetched::Unavailable`].
    Limited,
    /// The fetch waits forever. Only the defect `FirstFetch::Endless` causes this.
    Endless,
}

/// The result of an exchange: the processing of an announcement, or a repair.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Exchanged<I: Ids> {
    /// Whether blocks may still be missing afterwards (the dirty flag).
    pub dirty: bool,
    /// The addresses of the newly merged blocks, ascending.
    pub merged: Vec<I::Address>,
    /// The addresses of the blocks that could not be fetched, ascending.
    pub missing: Vec<I::Address>,
}
