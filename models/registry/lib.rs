//! The registry of the built-in systems, and users' questions about them.
//!
//! Each subject's crate is optimized, and compiles only the searches of its models. Its registry entry consists of
//! `#[inline]` functions, so this crate compiles the code that runs rarely, such as the serializers of the states. This
//! crate is not optimized.

pub mod invariants;
#[cfg(feature = "systems")]
mod systems;

#[cfg(feature = "systems")]
pub use systems::{SYSTEMS, walks};
