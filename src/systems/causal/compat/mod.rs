//! Compatibility with the directories and peers of storage formats 1 and 2.
//!
//! The current core, [`Replica`](super::replica::Replica), uses this code to migrate such a directory and to serve such a peer.

pub(super) mod bridge;
pub mod incarnation;
