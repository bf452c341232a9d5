//! Models of pullsync: a cluster that is searched and walked, and the interval set data structure.

#[cfg(feature = "all")]
pub mod intervals;
pub(crate) mod names;
pub mod world;
