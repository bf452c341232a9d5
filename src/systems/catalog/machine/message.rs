//! The inputs and outputs of the catalog's state machine, which consists of a store and the nodes that share it.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::error::Error;
use crate::store::Mutation;
use crate::task::{Call, Returned};

/// An input to the catalog's state machine. The caller chooses the numbers that identify nodes and tasks.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Input {
    /// A node starts with a new engine. Ignored if it is already running or does not exist.
    Start {
        node: u8,
        /// Whether the engine begins with one default route for all keys (spec 8).
        default_route: bool,
        /// The access count at which a route is split; 0 means never. Level 1 only.
        threshold: u64,
    },
    /// A node crashes, losing its engine and its operations in progress. Ignored if the node is down.
    Crash { node: u8 },
    /// A node begins an operation, without taking a step of it. Ignored if the node is down or the task number is in
    /// use.
    Begin {
        /// The node that runs the operation.
        node: u8,
        /// The number that identifies the operation on its node. It can be reused once the operation ends.
        task: u8,
        /// The operation to perform.
        call: Call,
    },
    /// A node takes one atomic step of an operation. Ignored if that operation is not in progress.
    Advance {
        /// The node that runs the operation.
        node: u8,
        /// The number that identifies the operation on its node.
        task: u8,
    },
    /// An external client writes to the store.
    Store(StoreCall),
    /// A node assigns a range in its own engine, but not in the catalog (spec 8). Ignored if the node is down.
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
        /// The batch's start timestamp. A key that was written later is a conflict.
        start_ts: u64,
        commit_ts: u64,
    },
    /// Drops the versions that only reads below `min_ts` need (spec 5.3).
    Compact {
        /// The oldest timestamp that can be read from now on.
        min_ts: u64,
    },
    /// Saves the state of the store, replacing the previous checkpoint.
    Checkpoint,
    /// Restores the store to the last checkpoint. Ignored if there is none.
    Rollback,
}

/// An output of the catalog's state machine: the result of an operation or of a store call.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum Output {
    /// A node's operation has ended.
    Done {
        /// The node that ran the operation.
        node: u8,
        /// The number that identified the operation on its node.
        task: u8,
        /// The result of the operation.
        result: Result<Returned, Error>,
    },
    /// The result of a direct call on the store.
    Stored(Result<(), Error>),
}
