//! A route table (engine) that many threads share: lookups take no lock, accesses are counted without contention, and
//! one writer at a time replaces the table as a whole.
//!
//! Every answer comes from one table, whose version decreases only if the store is restored. An access to a route that
//! stays in the table is counted exactly once. Of concurrent snapshots, the highest version wins. Crossing the
//! threshold causes at most one split. See sections 8, 11 and 13.5 to 13.7 of `docs/spec/catalog.md`; its "lock,
//! shared" is implemented as a read of an immutable table. The interleaving tests compile and check these same files.
//!
//! A table consists of the core's [`Engine`](crate::Engine), an [`Index`](crate::index::Index) over
//! its route starts, and its access counts. A change steps a copy of that engine.
//!
//! Any thread can look routes up on the engine directly. For frequent lookups, a [`Reader`] caches the table until it
//! is replaced. It writes no memory, so the processor can overlap consecutive lookups.
//!
//! # Counting
//!
//! Each [`Accessor`] counts in its own array of counters, a *stripe*, with a load and a store, which is several times
//! as fast as an atomic addition. Accessors beyond the number of stripes share one, and add
//! atomically. A route's load is the sum over all stripes, minus the loads that were reset when a split was impossible.
//! A route keeps its counts while it is in the table, so accessors that hold an older table lose nothing. A split
//! discards the route's counts, including late ones. A [`fence`](crate::sync::fence) precedes each sum: of two
//! accessors that count and then sum, at least one sees both counts, so a crossing of the threshold cannot be missed.
//!
//! # Buffers
//!
//! Keys are [`bytes::Bytes`], which are immutable, so the aliasing defect C2 does not compile.
//!
//! ```compile_fail,E0382
//! # use concord_catalog::shell::SharedEngine;
//! # use concord_catalog::{EngineOptions, Level, Settings};
//! let engine = SharedEngine::new(Settings::strict(Level::One), EngineOptions::default());
//! let mut start = b"a".to_vec();
//! engine.update_route(start.into(), None, 1);
//! start[0] = b'b'; // the table owns it now
//! ```
//!
//! ```compile_fail,E0594
//! # use concord_catalog::shell::SharedEngine;
//! # use concord_catalog::{EngineOptions, Level, Settings};
//! let engine = SharedEngine::new(Settings::strict(Level::One), EngineOptions::default());
//! engine.update_route("a".into(), None, 1);
//! let found = engine.lookup(b"a").expect("the route has this key");
//! found.start()[0] = b'b'; // the result of a lookup is read-only
//! ```

mod access;
mod engine;
mod found;
mod loads;
mod reader;
mod routing;
mod stripes;

pub use access::Accessor;
pub use engine::SharedEngine;
pub use found::{Found, Seen};
pub use reader::Reader;
