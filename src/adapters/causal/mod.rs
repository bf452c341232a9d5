//! Nodes of the framed profile of `causal` on real files and sockets.
//!
//! [`DurableReplica`] is the current core with its files and its trace. [`Node`] serves it to peers and callers, over
//! TLS connections authenticated by an [`Identity`]. Every result is durable before it is returned.
//!
//! [`Files`] and [`Durable`] are compatibility code: they run the reference core on storage formats 1 and 2, which
//! [`DurableReplica`] migrates.
//!
//! Specification: `docs/spec/causal.md`, sections 5, 6.5, 6.9, 6.11, 6.12, 10 and 11.

mod certificates;
mod compat;
mod directory;
mod error;
#[cfg(test)]
mod fuzz;
mod journal;
mod node;
mod recorder;
mod replica;
mod tls;
mod verify;

pub use certificates::{Authority, CertificateError, Certified, write_certificates};
pub use compat::durable::{Durable, Relief};
pub use compat::files::{Files, Opened};
#[doc(inline)]
pub use concord_systems::causal::process::Directory;
pub use directory::Folder;
pub use error::StoreError;
pub use node::{
    Config, Event, Limits, Node, NodeError, Peer, PeerStatus, RequestError, Requests, Status,
};
pub use recorder::{Found, Mark, Past, Recorder, Since};
pub use replica::{DurableReplica, Options};
pub use tls::{ConnectionError, Identity, IdentityError, Incoming, MAX_BODY, Outgoing, Timeouts};
pub(crate) use verify::verify;
