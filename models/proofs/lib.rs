//! Proofs about the code of the built-in systems.
//!
//! Each subject's crate of proofs includes the text of functions that nodes call, through a macro of the system's crate. It adds the
//! properties, and stand-ins for the types that the prover cannot range over, such as strings. Each proof prints those
//! stand-ins as its restrictions.

use std::time::Duration;

use concord_prove::Proof;

/// Returns every built-in proof.
pub fn proofs() -> Vec<Proof> {
    // Some queries take seconds, which a slow machine can multiply.
    let patient = |proof: Proof| proof.query_timeout(Duration::from_secs(60));
    let all = [
        concord_counter_proofs::proofs(),
        concord_causal_proofs::proofs(),
        concord_pullsync_proofs::proofs(),
        concord_catalog_proofs::proofs(),
    ];
    all.into_iter().flatten().map(patient).collect()
}
