//! Models of the replicated counter. Those in `node` and `log` check the code that nodes run, and those in
//! `reference` check the reference core.
//!
//! A *bump* is one increment or decrement. Each node adds its bumps to its own *sub-counters*, one per key, direction
//! and generation, and a read sums all sub-counters.

mod log;
mod node;
mod reference;
#[doc(hidden)]
pub mod workload;

use concord_systems::counter::trace;
use concord_systems::replay::Replayed;

use crate::checking;
use crate::registry::{NotExpressible, Source, Subject, System};

pub use reference::{Call, Counter, Generations, cluster};

/// The registry entry of the counter system.
pub const SYSTEM: System = System {
    name: "counter",
    summary: "PN-counter with per-process generations on a Merkle-CRDT key-value store",
    models,
    replay,
    not_expressible: &[
        NotExpressible {
            id: "C-10",
            reason: "The defect is in the caller, which records who likes a tweet. CTR-S6 allows \
                the counter's part in it: a failed update that has no effect.",
        },
        NotExpressible {
            id: "C-11",
            reason: "The defect is in the caller, which records who likes a tweet. The counter \
                stays correct.",
        },
        NotExpressible {
            id: "C-13",
            reason: "The defect leaks a started store. The core takes its generation as an \
                argument and starts nothing.",
        },
        NotExpressible {
            id: "C-H2",
            reason: "The defect violates no invariant: a local write is visible before it returns, \
                so the total read from the store equals the total in memory.",
        },
    ],
};

const NODE: &str = "Checks the current core, `counter::transfer::Replica`, which nodes run.";
const LOG: &str = "Checks the current core's write-ahead log, `counter::wal`, which nodes run.";
const REFERENCE: &str = "Checks the reference core, `counter::State`, which nodes do not run.";

fn models() -> Vec<Box<dyn Subject>> {
    let reference = checking(REFERENCE, reference::models());
    let node = checking(NODE, node::models());
    let log = checking(LOG, [log::model()]);
    reference.chain(node).chain(log).collect()
}

fn replay(source: &mut dyn Source) -> std::io::Result<Replayed> {
    trace::replay(source)
}
