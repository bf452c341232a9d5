//! The registry entry of causal broadcast.

use std::io;

use concord_checker::registry::{Named, NotExpressible, Source, Subject, System};
use concord_model_harness::entry::{checking, checking_upstream, fixed_upstream, presets, sampled};
use concord_trace::{Reference, Replayed};

use crate::{buffer, reference, world};

/// Causal's entry in the registry.
pub const SYSTEM: System = System {
    name: "causal",
    summary: "Reliable causal broadcast with vector clocks, and an OR-set that is replicated \
        over it",
    models,
    replay,
    not_expressible: NOT_EXPRESSIBLE,
};

const PLAIN: &str = "Checks the current core's plain type: three `CausalBuffer`s send, receive in any order, and restart.";
const FRAMED: &str = "Checks upstream's design with three nodes that keep send and receive logs, and can crash at any write.";

#[inline]
fn models() -> Vec<Box<dyn Subject>> {
    let mut models = presets(world::presets());
    models.extend(checking(PLAIN, [buffer::model()]));
    models.extend(checking_upstream([(FRAMED, reference::model())]));
    models
}

/// Returns the sampled model `causal/walks`.
#[inline]
pub fn walks() -> Named {
    sampled(world::model())
}

/// Replays a trace on the correct reference, which is the only one.
fn replay(source: &mut dyn Source, _: Reference) -> io::Result<Replayed> {
    concord_causal::replay::replay(source)
}

const NOT_EXPRESSIBLE: &[NotExpressible] = &[
    fixed_upstream("D3"),
    fixed_upstream("D4"),
    fixed_upstream("D7"),
    NotExpressible {
        id: "D9",
        reason: "In a framed log, the leftover bytes form a torn tail, which does harm only \
            together with D8 (keep_torn_tail). A test of the core shows the defect in the text profile.",
    },
    fixed_upstream("D11"),
    NotExpressible {
        id: "D13",
        reason: "A race between threads of one process, which the core's atomic steps cannot \
            express. Nodes have no applier thread, and loom checks that no wake-up blocks.",
    },
    NotExpressible {
        id: "D14",
        reason: "A lock cycle between threads of one process. Callers of a node hold no \
            lock, and loom checks that their requests end.",
    },
    NotExpressible {
        id: "D15",
        reason: "A client stalls while its call holds a lock, but calls are atomic in a model. \
            loom checks that a slow client blocks no other.",
    },
    fixed_upstream("D19"),
    fixed_upstream("D20"),
    NotExpressible {
        id: "D21",
        reason: "Open connections belong to the transport, which is not modeled. An adapter test \
            counts file descriptors.",
    },
    NotExpressible {
        id: "D22",
        reason: "Read and handshake errors belong to the transport, which is not modeled. \
            Adapter tests send garbage and abort handshakes.",
    },
    NotExpressible {
        id: "D23",
        reason: "Socket error messages belong to the transport, which is not modeled. The \
            adapter retries on every error, and the cluster test cuts connections at arbitrary \
            points.",
    },
    NotExpressible {
        id: "D24",
        reason: "Closing a node while threads wait or write. loom checks that a close ends \
            every wait.",
    },
    fixed_upstream("D25"),
    fixed_upstream("D26"),
    NotExpressible {
        id: "D30",
        reason: "The models treat a failed write as a crash, so there is no in-memory state to \
            roll back.",
    },
    NotExpressible {
        id: "D32",
        reason: "A lock is not released on an error path. The core has a single owner and no \
            locks.",
    },
    NotExpressible {
        id: "D34",
        reason: "A model requires deterministic steps. Random traces check that a replay \
            produces the recorded bytes again.",
    },
    NotExpressible {
        id: "D35",
        reason: "One lock is missing and another is not released. The core has a single owner \
            and no locks.",
    },
];
