//! The registry entry of the tweet statistics.

use concord_model_definitions::replay;
use concord_model_definitions::stats::{calls, layouts, repositories, store_failures};

use crate::checking;
use crate::registry::{NotExpressible, Subject, System};

#[doc(hidden)]
pub use concord_model_definitions::stats::{Call, Identities, Stats};

/// The registry entry of the tweet statistics system.
pub const SYSTEM: System = System {
    name: "stats",
    summary: "Per-node counters for tweet statistics on a Merkle-CRDT store, before generations",
    models,
    replay: replay::stats,
    not_expressible: &[
        NotExpressible {
            id: "T-11",
            reason: "The defect aborts the process on a reply whose parent id is present but \
                empty. The core treats an empty parent id as absent.",
        },
        NotExpressible {
            id: "T-16",
            reason: "The defect makes opening the store fail, before there is a node to model. The \
                core assumes an open store.",
        },
        NotExpressible {
            id: "T-21",
            reason: "The defect aborts the process on an empty store handle that looks valid. In \
                the core, a node either has a store or has none.",
        },
    ],
};

const CORE: &str = "Checks the current core, `stats::State`, which counter nodes run for posts.";

fn models() -> Vec<Box<dyn Subject>> {
    let groups = [
        checking(CORE, layouts()),
        checking(CORE, [repositories::model()]),
        checking(CORE, [calls::model()]),
        checking(CORE, [store_failures()]),
    ];
    groups.into_iter().flatten().collect()
}
