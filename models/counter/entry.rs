//! The registry entry of the replicated counter.

use std::io;

use concord_checker::registry::{Named, NotExpressible, Source, Subject, System};
use concord_model_harness::entry::{checking, checking_upstream, fixed_upstream, presets, sampled};
use concord_trace::{Reference, Replayed};

use crate::{crdt, deltas, links, network, reference, world};

/// The registry entry of the counter system.
pub const SYSTEM: System = System {
    name: "counter",
    summary: "PN-counter with per-process generations, replicated by state transfer",
    models,
    replay,
    not_expressible: &[
        NotExpressible {
            id: "C-7",
            reason: "The defect is the design itself: upstream keeps a block for every change. Nodes keep only \
                entries, which a test of the size of their store shows.",
        },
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
        fixed_upstream("C-H1"),
        NotExpressible {
            id: "C-H2",
            reason: "The defect violates no invariant: a local write is visible before it returns, \
                so the total read from the store equals the total in memory.",
        },
        fixed_upstream("C-H3"),
        fixed_upstream("C-H4"),
        fixed_upstream("C-H5"),
        fixed_upstream("C-H6"),
    ],
};

const READS: &str =
    "Checks upstream's design with a read that overlaps updates and the closing of the store.";
const CRDT: &str =
    "Checks the current core as a CRDT, whose updates arrive in any order and more than once.";
const NETWORK: &str = "Checks the current core on a network with handshakes and heartbeats, while a node loses its disk.";
const PLAIN: &str = "Checks the current core's plain type: three `PnCounters` count, lose deltas and parts of replies, pull and restart.";
const LINKS: &str =
    "Checks the current core on one weak link: the size of its messages, its timeout and its lag.";

#[inline]
fn models() -> Vec<Box<dyn Subject>> {
    let groups = [
        checking_upstream(reference::clusters()),
        checking_upstream([(READS, reference::reads::model())]),
        checking(CRDT, [crdt::model()]),
        checking(PLAIN, [deltas::model()]),
        checking(LINKS, [links::model()]),
        presets(world::presets()),
        checking(NETWORK, [network::model()]),
        presets(world::log::presets()),
    ];
    groups.into_iter().flatten().collect()
}

/// Returns the sampled model `counter/walks`.
#[inline]
pub fn walks() -> Named {
    sampled(world::model())
}

fn replay(source: &mut dyn Source, reference: Reference) -> io::Result<Replayed> {
    concord_counter::replay::replay_against(source, reference)
}
