//! A versioned catalog of routes, which assign key ranges to replication groups.
//!
//! ```
//! use concord_catalog::{Route, RouteTable};
//!
//! // Group 7 owns the keys below "m", and group 8 all others.
//! let low = Route::new(1, "".into(), Some("m".into()), 7);
//! let high = Route::new(2, "m".into(), None, 8);
//! let mut table = RouteTable::new(vec![low, high])?;
//! assert_eq!(table.lookup("kiwi").unwrap().group, 7);
//!
//! table.split("g")?;
//! assert_eq!(table.lookup("kiwi").unwrap().start, "g");
//! # Ok::<(), concord_catalog::TableError>(())
//! ```
//!
//! [`RouteTable`] is one table as a plain value. The catalog keeps its table in a multi-version [`Store`], where a
//! [`SavePlan`] or a [`SplitPlan`] changes it. Each node routes by an in-memory copy, its [`Engine`], which a [`Task`]
//! brings up to date. Threads share a [`SharedEngine`](shell::SharedEngine).
//!
//! Guarantees (spec section 12): no save or split is lost, every snapshot comes from one commit, ids are never reused,
//! and once saves stop, every synced engine reaches the durable version. This assumes that each store operation is
//! atomic, that acknowledged writes survive, and that only saves and splits write the reserved keys. If the
//! store is restored from a backup, a sync reloads each engine that has a lost table (spec 14.4).
//!
//! The spec is `docs/spec/catalog.md`; ids such as D1, C4 and H10 refer to its entries. Models: `catalog/*`.

pub mod codec;
pub mod delta;
mod derived;
pub mod durable;
pub mod engine;
mod error;
pub mod index;
pub mod keys;
pub mod limits;
pub mod machine;
#[cfg(feature = "trace")]
pub mod replay;
pub mod route;
mod route_table;
mod settings;
pub mod shell;
pub mod store;
pub mod task;

// The shell imports `crate::sync`, so that loom can compile it with its own primitives.
use concord_base::sync;

#[doc(inline)]
pub use durable::{SavePlan, SplitPlan};
#[doc(inline)]
pub use engine::{Engine, EngineOptions};
pub use error::Error;
#[doc(inline)]
pub use route::{Route, RouteState};
pub use route_table::{RouteTable, TableError};
pub use settings::{Admission, Level, Settings};
#[doc(inline)]
pub use store::Store;
#[doc(inline)]
pub use task::{Call, Task};
