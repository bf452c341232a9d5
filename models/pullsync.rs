//! The registry entry of pullsync.

use concord_model_definitions::pullsync::{
    damage, intervals, large_intervals, stream, wire, world,
};
use concord_model_definitions::replay;

use crate::checking;
use crate::registry::{NotExpressible, Subject, System};

pub use concord_model_definitions::pullsync::chain;

/// Pullsync's entry in the registry.
pub const SYSTEM: System = System {
    name: "pullsync",
    summary: "Pull-based chunk replication that tracks synced intervals: offers, wants, \
        deliveries, cursors and cancels",
    models,
    replay: replay::pullsync,
    not_expressible: NOT_EXPRESSIBLE,
};

const CORE: &str = "Checks the current core, `pullsync::Node` or a part of it, which nodes run.";

fn models() -> Vec<Box<dyn Subject>> {
    let groups = [
        checking(CORE, chain::models()),
        checking(CORE, [world::bins::model()]),
        checking(CORE, [damage::model()]),
        checking(CORE, [stream::model()]),
        checking(CORE, [intervals::model()]),
        checking(CORE, [large_intervals::model()]),
        checking(CORE, [wire::model()]),
    ];
    groups.into_iter().flatten().collect()
}

const NOT_EXPRESSIBLE: &[NotExpressible] = &[
    NotExpressible {
        id: "D6",
        reason: "Merging a set into itself needs two conflicting borrows, which the compiler \
            rejects.",
    },
    NotExpressible {
        id: "D8",
        reason: "The models derive bit indices from vector lengths, so none is out of range. Bit \
            vector tests cover every index around the length.",
    },
    NotExpressible {
        id: "D11",
        reason: "The encoder in the models never produces such a block. Tests of malformed \
            messages and the fuzz targets cover it.",
    },
    NotExpressible {
        id: "D18",
        reason: "The choice between two errors changes no node's state. A test of the node \
            covers it.",
    },
    NotExpressible {
        id: "D19",
        reason: "The hook affects no other node and no disk. A test of the node checks for which \
            chunks it is called.",
    },
    NotExpressible {
        id: "D21",
        reason: "Each node of a chain pulls from only one peer. The variant `fetched_from_every_peer` of \
            `pullsync/walks` has this defect.",
    },
    NotExpressible {
        id: "D32",
        reason: "Allowed behavior: a handler may wait forever for a page, until a cancel, a \
            disconnect or a shutdown ends it.",
    },
    NotExpressible {
        id: "D34",
        reason: "The defect is a delay. The models have no clock, and this implementation has no \
            such delay.",
    },
    NotExpressible {
        id: "D39",
        reason: "Each node of a chain pulls from only one peer. A test of the node uses several \
            peers, one of which is unresponsive.",
    },
    NotExpressible {
        id: "D45",
        reason: "Requires one-digit and two-digit bin numbers, but the models have at most four bins. A \
            test of the storage contract covers all bins.",
    },
];
