//! The catalog's multi-version store on an embedded database, and the thread that keeps a node's engine in sync.

mod guard;
mod record;
mod store;
mod watcher;

pub(crate) use store::FORMAT;
pub use store::{Checkpoint, MvccStore};
pub use watcher::{Options, Watcher};
