//! Proofs about the code of the built-in systems.
//!
//! Each module includes the text of functions that nodes call, through a macro of the system's crate. It adds the
//! properties, and stand-ins for the types that the prover cannot range over, such as strings. Each proof prints those
//! stand-ins as its restrictions.
#![allow(unreachable_pub, reason = "the included text keeps its visibility")]

mod catalog;
mod causal;
pub mod counter;
mod pullsync;

use std::time::Duration;

use concord_prove::Proof;

/// Returns every built-in proof.
pub fn proofs() -> Vec<Proof> {
    // Some queries take seconds, which a slow machine can multiply.
    let patient = |proof: Proof| proof.query_timeout(Duration::from_secs(60));
    let all = [
        counter::proofs(),
        causal::proofs(),
        pullsync::proofs(),
        catalog::proofs(),
    ];
    all.into_iter().flatten().map(patient).collect()
}
