//! The directories of storage formats 1 and 2, on which the reference core runs.
//!
//! Nodes use this code only to migrate a directory. They run [`DurableReplica`](super::DurableReplica).

pub(super) mod durable;
pub(super) mod files;
mod scan;

pub(super) use scan::recover;
