//! The parts that concord's systems share: the trait of a deterministic state machine, sorted maps, and the
//! synchronization primitives of the thread-safe shells.
//!
//! The hidden items serve only the systems' crates, and may change in any release.

mod choices;
#[cfg(feature = "hex")]
#[doc(hidden)]
pub mod hex;
pub mod machine;
pub mod map;
#[cfg(feature = "proto")]
#[doc(hidden)]
pub mod proto;
mod provable;
#[cfg(feature = "simd")]
#[doc(hidden)]
pub mod simd;
pub mod sync;
