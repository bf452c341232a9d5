//! Models of causal broadcast: a group of nodes on a simulated cluster.
//!
//! The models in `node` check the current core, which nodes run. Those in `reference` check the reference core, and
//! `incarnations` checks compatibility code.

mod calls;
mod display;
mod incarnations;
mod node;
#[doc(hidden)]
pub mod oracle;
mod records;
mod reference;
mod text;
#[doc(hidden)]
pub mod workload;

use std::sync::Arc;

use concord_systems::causal::{Clock, Group, Profile, Settings, Strategies, trace};
use concord_systems::replay::Replayed;

use crate::check::erased_model_with;
use crate::registry::{NotExpressible, Source, Subject, System};
use crate::{checking, lockstep};

#[doc(hidden)]
pub use reference::protocol::{Applies, Causal, Tick, Wire};
pub use reference::protocol::{Call, Packet};

/// Causal's entry in the registry.
pub const SYSTEM: System = System {
    name: "causal",
    summary: "Reliable causal broadcast with vector clocks, and an OR-set that is replicated \
        over it",
    models,
    replay,
    not_expressible: NOT_EXPRESSIBLE,
};

const NODE: &str = "Checks the current core, `causal::replica::Replica`, which nodes run.";
const CODEC: &str = "Checks the current core's decoder, `causal::framed`, which nodes run.";
const REFERENCE: &str =
    "Checks the reference core, `causal::State` or a part of it, which nodes do not run.";
const COMPAT: &str =
    "Checks compatibility code, `causal::incarnation`: the handshake of storage format 2.";

fn models() -> Vec<Box<dyn Subject>> {
    let incarnations = erased_model_with(
        "causal/incarnations",
        incarnations::check,
        incarnations::variants(),
    );
    let delivery = lockstep::model::<reference::delivery::Delivery>();
    checking(REFERENCE, reference::models())
        .chain(checking(COMPAT, [incarnations]))
        .chain(checking(REFERENCE, [delivery]))
        .chain(checking(CODEC, [lockstep::model::<node::wire::Wire>()]))
        .chain(checking(REFERENCE, [reference::crdt::model()]))
        .chain(checking(REFERENCE, reference::scenarios::models()))
        .chain(checking(NODE, node::models()))
        .collect()
}

fn replay(source: &mut dyn Source) -> std::io::Result<Replayed> {
    trace::replay(source)
}

const NOT_EXPRESSIBLE: &[NotExpressible] = &[
    NotExpressible {
        id: "D13",
        reason: "A race between threads of one process, which the core's atomic steps cannot \
            express. loom finds the deadlock (self_signal).",
    },
    NotExpressible {
        id: "D14",
        reason: "A lock cycle between threads of one process. loom finds the deadlock \
            (lock_cycle).",
    },
    NotExpressible {
        id: "D15",
        reason: "A client stalls while its call holds a lock, but calls are atomic in a model. \
            loom finds the deadlock (silent_client).",
    },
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
        reason: "Closing a node while threads wait or write. loom finds the thread that waits \
            forever (silent_close).",
    },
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
        reason: "A model requires deterministic steps. A test of the core checks that equal runs \
            produce equal bytes.",
    },
    NotExpressible {
        id: "D35",
        reason: "One lock is missing and another is not released. The core has a single owner \
            and no locks.",
    },
];

/// Returns a correct group of `members` nodes whose clock entries all start at `preset`.
fn group(profile: Profile, members: usize, preset: u64) -> Causal {
    let names = (0..members as u8).map(|node| crate::cluster::letter(node).to_string().into());
    let group = Group::new(names).expect("letters are distinct legal names");
    let settings = group.nodes().map(|me| {
        Arc::new(Settings {
            profile,
            group: group.clone(),
            me,
            initial: Clock::from_entries(vec![preset; members]),
            strategies: Strategies::CORRECT,
        })
    });
    Causal {
        settings: settings.collect(),
        applies: Applies::AtOnce,
        fair: true,
    }
}
