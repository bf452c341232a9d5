//! Programs that confirm each finding. They use only the library, and neither concord nor the glue.

#[cfg(feature = "crdt")]
pub mod crdts;
pub mod foca;
pub mod raft;
#[cfg(feature = "crdt")]
mod reads;
#[cfg(feature = "crdt")]
pub mod yrs;

#[cfg(feature = "crdt")]
pub use reads::Reads;

/// The result of a program for a protocol.
pub struct Observation {
    pub text: String,
    pub is_violation: bool,
}
