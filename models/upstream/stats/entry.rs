//! The registry entry of the tweet statistics.

use std::io;

use concord_checker::registry::{NotExpressible, Source, Subject, System};
use concord_model_harness::entry::{checking_upstream, fixed_upstream};
use concord_trace::{Reference, Replayed};

/// The registry entry of the tweet statistics system.
pub const SYSTEM: System = System {
    name: "stats",
    summary: "Per-node counters for tweet statistics on a Merkle-CRDT store, before generations",
    models,
    replay,
    not_expressible: &[
        replayed("T-5"),
        replayed("T-7"),
        replayed("T-9"),
        replayed("T-10"),
        replayed("T-13"),
        fixed_upstream("T-6"),
        fixed_upstream("T-15"),
        fixed_upstream("T-17"),
        NotExpressible {
            id: "T-12",
            reason: "No trace deletes a tweet, so the reference core has only the remedy, which \
                the test deleting_a_tweet_removes_its_like checks.",
        },
        NotExpressible {
            id: "T-14",
            reason: "The patch repeated_like_raises shows it.",
        },
        NotExpressible {
            id: "T-19",
            reason: "The defect is in the list of a tweet's likers, for which neither a trace nor a \
                node can ask.",
        },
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

/// Accounts for a defect that one node shows without any concurrency.
const fn replayed(id: &'static str) -> NotExpressible {
    NotExpressible {
        id,
        reason: "It needs no concurrency. The test correct_reference_names_each_known_defect shows \
            it in a trace.",
    }
}

#[inline]
fn models() -> Vec<Box<dyn Subject>> {
    checking_upstream(crate::models())
}

fn replay(source: &mut dyn Source, reference: Reference) -> io::Result<Replayed> {
    concord_stats::replay::replay_against(source, reference)
}
