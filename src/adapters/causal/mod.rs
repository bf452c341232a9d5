//! Causal nodes on real files and sockets.
//!
//! [`DurableReplica`] is a replica with its files and its trace. It opens the directories of all earlier releases.
//! [`Node`] serves it to peers and callers, over TLS connections authenticated by an [`Identity`]. Every result is
//! durable before it is returned.
//!
//! Specification: `docs/spec/causal.md`, sections 6.9 to 6.12, 10 and 11.

mod certificates;
mod directory;
mod error;
#[cfg(test)]
mod fuzz;
mod node;
mod recorder;
mod replica;
mod tls;
mod verify;

pub use certificates::{Authority, CertificateError, Certified, write_certificates};
#[doc(inline)]
pub use concord_causal::process::Directory;
pub use directory::Folder;
pub use error::StoreError;
pub use node::{
    Config, Event, Limits, Node, NodeError, Peer, PeerStatus, RequestError, Requests, Status,
};
pub use replica::{DurableReplica, Options};
pub(crate) use verify::verify;

pub use crate::net::tls::{ConnectionError, Identity, IdentityError, Timeouts};
