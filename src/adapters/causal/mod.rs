//! Nodes of the framed profile of `causal` on real files and sockets.
//!
//! [`DurableReplica`] is a replica with its files and its trace. [`Node`] serves it to peers and callers, over TLS
//! connections authenticated by an [`Identity`]. Every result is durable before it is returned.
//!
//! [`Files`] and [`Durable`] implement the earlier directory format, which [`DurableReplica`] migrates.
//!
//! Specification: `docs/spec/causal.md`, sections 5, 6.5, 6.9, 10 and 11.

mod certificates;
mod checkpoint;
mod directory;
mod durable;
mod encoding;
mod error;
mod files;
#[cfg(test)]
mod fuzz;
mod journal;
mod layout;
mod node;
mod recorder;
mod replica;
mod scan;
mod tls;
mod writer;

pub use certificates::{Authority, CertificateError, Certified, write_certificates};
pub use directory::{Directory, Folder};
pub use durable::{Durable, Relief};
pub use error::StoreError;
pub use files::{Files, Mark, Opened, Since};
pub use node::{
    Config, Event, Limits, Node, NodeError, Peer, PeerStatus, RequestError, Requests, Status,
};
pub use recorder::{Found, Past, Recorder};
pub use replica::DurableReplica;
pub use tls::{ConnectionError, Identity, IdentityError, Incoming, MAX_BODY, Outgoing, Timeouts};
