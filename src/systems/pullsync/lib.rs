//! Pull-based replication of content-addressed chunks between neighbouring nodes.
//!
//! A node records which numbers of a peer it has synced in an [`IntervalSet`], and asks only for the gaps:
//!
//! ```
//! use concord_pullsync::IntervalSet;
//!
//! let mut synced: IntervalSet = [1..=3, 7..=8].into_iter().collect();
//! assert_eq!(Vec::from_iter(synced.gaps(1..=10)), [4..=6, 9..=10]);
//!
//! synced.extend([4..=6]);
//! assert_eq!(Vec::from_iter(&synced), [1..=8]);
//! ```
//!
//! The default feature `crypto` adds the hashes and signatures of real chunks: the module `chunk` and the space `Real`.
//! Nothing else needs it, so `default-features = false` saves the build of the cryptographic crates.
//!
//! A store groups its chunks into *bins* by proximity, and numbers them in insertion order with *bin IDs*. A bin's
//! highest ID is its *cursor*. In an *exchange*, identified by a *ruid* (request ID), a puller requests a range of IDs,
//! gets an offer of hashes up to a *topmost* ID, and fetches the chunks that it lacks. It then *seals* the range by
//! adding it to its interval set for that peer and bin.
//!
//! A whole node is a [`Process`] on a [`Storage`]. It drives a [`Node`], which serves and pulls ranges. The modules have
//! the parts of both, and [`shell`] shares a process between threads.
//!
//! Guarantee: a puller holds the chunks of every range that it sealed, no chunk is fetched twice, and every exchange
//! ends. Once uploads stop, every node eventually has every admissible chunk of the bins that it syncs (spec 10).
//! Assumptions: synced writes survive, servers offer the chunks that they hold, and streams deliver in order until they
//! end.
//!
//! Specification: `docs/spec/pullsync.md`. Comments cite its sections by number, and the upstream defects in its
//! section 11 as D1, D2 and so on. Models: `pullsync/*`.

pub mod bits;
#[cfg(feature = "crypto")]
pub mod chunk;
pub mod epoch;
pub mod error;
pub mod eviction;
pub mod exchange;
pub mod interval;
pub mod limits;
pub mod message;
pub mod node;
pub mod process;
pub mod puller;
#[cfg(feature = "trace")]
pub mod replay;
pub mod server;
pub mod shell;
pub mod space;
mod state;
pub mod store;
mod version;
pub mod wire;

// The shell imports `crate::sync`, so that loom can compile it with its own primitives.
use concord_base::sync;

pub use error::StoreError;
pub use interval::{Gap, IntervalSet};
pub use message::{Input, Message, Output};
pub use node::{Node, Settings};
pub use process::Process;
pub use puller::Neighbour;
#[cfg(feature = "crypto")]
pub use space::Real;
pub use space::{Address, Batches, Chunk, Small, SmallData, Space};
pub use state::State;
pub use store::{Disk, Mode, Storage, Write};
