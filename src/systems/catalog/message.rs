//! The inputs and outputs of a store with its nodes.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::error::Error;
use super::store::Mutation;
use super::task::{Call, Returned};

/// An input to a store with its nodes. The driver chooses the numbers that identify nodes and tasks.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Input {
    /// A node starts with a new engine. Ignored if it is already running or does not exist.
    Start {
        node: u8,
        /// Whether the engine begins with the default route (spec 8).
        default_route: bool,
        /// The load at which a route is split; 0 means never. Level 1 only.
        threshold: u64,
    },
    /// A node loses its engine and its tasks. Ignored if it is down.
    Crash { node: u8 },
    /// An operation begins, without taking a step. Ignored if the node is down or the task number is in use.
    Begin {
        /// The node that runs the operation.
        node: u8,
        /// The task number on that node, which is free again once the operation ends.
        task: u8,
        /// The operation to perform.
        call: Call,
    },
    /// One atomic step of an operation. Ignored if there is none.
    Advance {
        /// The node that runs the operation.
        node: u8,
        /// The task number on that node.
        task: u8,
    },
    /// An external client writes to the store.
    Store(StoreCall),
    /// A range is registered with one engine only (spec 8). Ignored if the node is down.
    UpdateRoute {
        node: u8,
        /// The first key of the range.
        start: Bytes,
        /// The exclusive end of the range; `None` if unbounded.
        end: Option<Bytes>,
        group: u64,
    },
}

/// A direct call on the store, outside any node's operation.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum StoreCall {
    /// Writes a value at a timestamp (spec 5.3).
    Put {
        key: Bytes,
        value: Bytes,
        commit_ts: u64,
        /// The timestamp at which the value expires; 0 means never.
        expire_at: u64,
    },
    /// Writes a tombstone at a timestamp (spec 5.3).
    Delete { key: Bytes, commit_ts: u64 },
    /// Applies a batch of mutations atomically (spec 5.3).
    Apply {
        mutations: Vec<Mutation>,
        /// A key with a version after this timestamp is a conflict.
        start_ts: u64,
        commit_ts: u64,
    },
    /// Drops old versions (spec 5.3).
    Compact {
        /// The oldest timestamp that can be read from now on.
        min_ts: u64,
    },
    /// Saves the state of the store; one is kept.
    Checkpoint,
    /// Restores the checkpoint. Ignored if there is none.
    Rollback,
    /// The last commit timestamp falls back (C4). Used only by variants.
    #[doc(hidden)]
    LoseWatermark {
        /// The new timestamp, if it is below the current one.
        to: u64,
    },
}

/// An output of a store with its nodes.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Output {
    /// An operation ended.
    Done {
        /// The node that ran the operation.
        node: u8,
        /// The task number on that node.
        task: u8,
        /// The result of the operation.
        result: Result<Returned, Error>,
    },
    /// A call on the store ended.
    Stored(Result<(), Error>),
}
