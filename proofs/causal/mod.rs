//! The proofs about causal replicas: their history, their loop of deliveries, and their OR-set.

mod numbered;
mod order;
mod orset;
mod queue;

use concord_prove::Proof;

pub(crate) fn proofs() -> Vec<Proof> {
    vec![
        order::proof(),
        numbered::proof(),
        queue::proof(),
        orset::proof(),
    ]
}
