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
//! A store groups its chunks into *bins* by proximity, and numbers them in insertion order with *bin IDs*. A bin's
//! highest ID is its *cursor*. In an *exchange*, identified by a *ruid* (request ID), a puller requests a range of IDs,
//! gets an offer of hashes up to a *topmost* ID, and fetches the chunks that it lacks. It then *seals* the range by
//! adding it to its interval set for that peer and bin.
//!
//! Guarantee: a puller holds the chunks of every range that it sealed, no chunk is fetched twice, and every exchange
//! ends. Once uploads stop, every node eventually has every admissible chunk of the bins that it syncs (spec 10).
//! Assumptions: synced writes survive, servers offer the chunks that they hold, and streams deliver in order until they
//! end.
//!
//! Specification: `docs/spec/pullsync.md`. Comments cite its sections by number, and the upstream defects in its
//! section 11 as D1, D2 and so on. Models: `pullsync/*`.

pub mod bits;
pub mod chunk;
mod compat;
mod epoch;
mod error;
mod exchange;
pub mod interval;
pub mod limits;
mod message;
mod node;
#[doc(hidden)]
pub mod process;
mod puller;
mod server;
pub mod shell;
mod space;
mod state;
pub mod store;
#[doc(hidden)]
pub mod strategy;
#[cfg(feature = "trace")]
pub mod trace;
mod version;
pub mod wire;

// The shell imports `crate::sync`, so that loom can compile it with its own primitives.
use concord_base::sync;

pub use bits::BitVector;
pub use epoch::Epoch;
pub use error::{
    ArgumentError, ExchangeError, HandlerError, PageError, Reason, SealError, StoreError,
};
pub use exchange::{Broken, Complete, Delivered, Exchange, Offered};
pub use interval::{Gap, IntervalSet};
pub use message::{Exchanged, Failure, Input, Message, Output, Protocol, Purpose};
#[doc(hidden)]
pub use node::Defect;
pub use node::{Node, Running, Settings};
pub use puller::{
    Arrived, Changed, CursorsError, Neighbour, Outcome, Puller, Range, Start, Worker, WorkerState,
    hist_next, live_next, seal,
};
pub use server::{Canceled, Ending, Handler, HandlerState, Opened, Ranged, Server, process_want};
pub use space::{Address, Batches, Chunk, Delivery, Real, Small, SmallData, Space};
pub use state::State;
pub use store::{Disk, Mode, Page, Placed, Scan, Storage, Write};
pub use strategy::Strategies;
#[doc(hidden)]
pub use version::{Annex, Version};
