//! Property-based tests of the counter that use the laws of the checker.

mod delivery;

#[path = "../../../systems/counter/laws/cluster.rs"]
#[allow(dead_code, reason = "the tests use only a part")]
mod cluster;
// Shared with the models, and included by path so that these tests do not build `concord-models`.
#[path = "../../../../models/definitions/counter/workload.rs"]
#[allow(dead_code, unreachable_pub, reason = "the tests use only a part")]
mod workload;

use cluster::shape;
use common::cases;
