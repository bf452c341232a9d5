//! The parts that concord's systems share: the trait of a deterministic state machine, sorted maps, and the
//! synchronization primitives of the thread-safe shells.
//!
//! The macros and the optional modules serve only the systems' crates, and may change in any release.

pub mod ascii;
mod choices;
pub mod filter;
#[cfg(feature = "hex")]
pub mod hex;
pub mod machine;
pub mod map;
pub mod media;
#[cfg(feature = "proto")]
pub mod proto;
mod provable;
#[cfg(feature = "simd")]
pub mod simd;
pub mod sync;
pub mod wide;
