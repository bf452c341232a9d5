//! Inputs and outputs of the replicated store.

use std::sync::Arc;

use serde::Serialize;

use super::block::{Block, Ids, Write};

/// An input to a replica's store.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub enum Input<I: Ids> {
    /// Write `value` under `key` (CTR-17). Refused while another write is in progress.
    Put { key: I::Key, value: I::Value },
    /// Write a non-empty group of pairs in order, each block the parent of the next. Once the last block is stored, all
    /// are merged (CTR-17 steps 3 to 5) with one [`Output::Sync`]. If a block cannot be stored, none is applied.
    /// Refused while another write is in progress.
    PutAll(Vec<(I::Key, I::Value)>),
    /// The block of [`Output::Store`] is on disk under this address, or could not be stored.
    Stored(Option<I::Address>),
    /// An announcement arrived (CTR-18).
    Announced(Vec<I::Address>),
    /// A fetch ended.
    Fetched {
        /// The block asked for.
        address: I::Address,
        /// The result of the fetch.
        outcome: Fetched<I>,
    },
    /// Start a repair (CTR-20), even if the store is not dirty. The driver decides when.
    Repair,
    /// The re-announcement timer fired (spec section 6).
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
    /// Make this write durable before anything after the next [`Output::Sync`] happens.
    Write(Write<I>),
    /// All writes so far must be durable now.
    Sync,
    /// Fetch this block from the peers and answer with [`Input::Fetched`].
    Fetch {
        address: I::Address,
        /// Whether the fetch can time out.
        patience: Patience,
    },
    /// A put ended. Holds the new block to announce, or `None` if nothing was applied. For a group it is the last
    /// block, which descends from all the others.
    Put(Option<I::Address>),
    /// Announce these blocks to the peers.
    Announce(Vec<I::Address>),
    /// An announcement or a repair has been processed.
    Exchanged(Exchanged<I>),
}

/// Whether a fetch ever times out.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Patience {
    /// The fetch eventually times out as [`Fetched::Unavailable`].
    Limited,
    /// The fetch waits forever ([`super::FirstFetch::Endless`] only).
    Endless,
}

/// The result of an exchange: the processing of an announcement, or a repair.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
#[serde(bound = "")]
pub struct Exchanged<I: Ids> {
    /// The dirty flag afterwards.
    pub dirty: bool,
    /// Blocks newly processed, ascending.
    pub merged: Vec<I::Address>,
    /// Blocks that could not be fetched, ascending.
    pub missing: Vec<I::Address>,
}
