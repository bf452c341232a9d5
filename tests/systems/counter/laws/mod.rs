//! Property-based tests of the counter.
//!
//! proptest generates and shrinks inputs, and saves failures in a `.regressions` file next to the source. quickcheck
//! repeats some of the properties with its own generator.

mod cluster;
mod delivery;
mod grouped;
mod history;
mod keys;
mod oracle;
mod renaming;

use crate::workload::Shape;
use common::cases;

/// Returns a workload shape that is small enough for nodes to interact and large enough to give them data to exchange.
fn shape(operations: usize, faults: bool) -> Shape {
    Shape {
        nodes: 3,
        keys: 4,
        operations,
        faults,
    }
}
