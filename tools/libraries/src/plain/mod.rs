//! Programs that confirm each finding. They use only the library, and neither concord nor the glue.

#[cfg(feature = "crdt")]
pub mod crdts;
mod finding;
pub mod foca;
pub mod foca_renewal;
pub mod omnipaxos;
pub mod raft;
#[cfg(feature = "crdt")]
mod reads;
#[cfg(feature = "crdt")]
pub mod yrs;

pub use finding::Finding;
#[cfg(feature = "crdt")]
pub use reads::Reads;

/// The result of the program of a [`Finding`].
pub struct Observation {
    pub text: String,
    pub is_violation: bool,
}
