//! The registry entry of the broadcaster.

use concord_model_definitions::broadcast::{capacities, steps};
use concord_model_definitions::replay;

use crate::checking;
use crate::registry::{NotExpressible, Subject, System};

#[doc(hidden)]
pub use concord_model_definitions::broadcast::{
    Action, Call, End, Process, Program, Publications, Returned, Thread, Threads, cases,
};

/// The registry entry of the broadcaster system.
pub const SYSTEM: System = System {
    name: "broadcast",
    summary: "Gossip broadcaster: a drop-oldest queue between network and store, with cancellation",
    models,
    replay: replay::broadcast,
    not_expressible: &[
        NotExpressible {
            id: "B-4",
            reason: "Delivering and withholding pending messages after cancellation are both \
                allowed. The properties pending_delivered_after_cancel and \
                pending_withheld_after_cancel show that both occur.",
        },
        NotExpressible {
            id: "B-6",
            reason: "The defect is in the gossip service, one layer below. In the model, the \
                network may call Receive at any time.",
        },
        NotExpressible {
            id: "B-H1",
            reason: "The defect is in the layer above, which wraps messages and subscribes. The \
                broadcaster passes messages on unchanged and violates no property.",
        },
    ],
};

const CORE: &str =
    "Checks the current core, `broadcast::Channel`, which `Broadcaster` and nodes run.";

fn models() -> Vec<Box<dyn Subject>> {
    let groups = [
        checking(CORE, capacities()),
        checking(CORE, [steps::model()]),
    ];
    groups.into_iter().flatten().collect()
}
