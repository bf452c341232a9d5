//! The proofs about causal replicas: their history, their loop of deliveries, and their OR-set.
#![allow(unreachable_pub, reason = "the included text keeps its visibility")]

mod numbered;
mod order;
mod orset;
mod queue;

use concord_prove::Proof;

/// Returns these proofs.
pub fn proofs() -> Vec<Proof> {
    vec![
        order::proof(),
        numbered::proof(),
        queue::proof(),
        orset::proof(),
    ]
}
