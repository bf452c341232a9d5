//! Proofs about the code of the built-in systems.
//!
//! Each module includes the text of functions that nodes call, through a macro of `concord-systems`. It adds the
//! properties, and stand-ins for the types that the prover cannot range over, such as strings. Each proof prints those
//! stand-ins as its restrictions.
#![allow(unreachable_pub, reason = "the included text keeps its visibility")]

mod catalog;
mod causal;
#[doc(hidden)]
pub mod counter;
mod pullsync;

use concord_prove::Proof;

/// Returns every built-in proof.
pub fn proofs() -> Vec<Proof> {
    [
        counter::proofs(),
        causal::proofs(),
        pullsync::proofs(),
        catalog::proofs(),
    ]
    .concat()
}
