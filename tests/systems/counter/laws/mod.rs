//! Property-based tests of the counter.
//!
//! proptest generates and shrinks inputs, and saves failures in a `.regressions` file next to the source. quickcheck
//! repeats some of the properties with its own generator.

mod cluster;
mod grouped;
mod history;
mod keys;
mod oracle;
mod renaming;

// Shared with the models, and included by path so that these tests do not build `concord-models`.
#[path = "../../../../models/definitions/counter/workload.rs"]
#[allow(dead_code, unreachable_pub, reason = "the tests use only a part")]
mod workload;

use cluster::shape;
use common::cases;
