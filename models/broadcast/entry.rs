//! The registry entry of the broadcaster.

use std::io;

use concord_checker::registry::{Named, NotExpressible, Source, Subject, System};
use concord_model_harness::entry::{checking, presets, sampled};
use concord_trace::{Reference, Replayed};

use crate::{capacities, inbox, steps};

/// The registry entry of the broadcaster system.
pub const SYSTEM: System = System {
    name: "broadcast",
    summary: "Gossip broadcaster: a drop-oldest queue between network and store, with cancellation",
    models,
    replay,
    not_expressible: &[
        NotExpressible {
            id: "B-1",
            reason: "The type of a result always has a message or an error. The trace \
                broadcast-sample.jsonl shows the defect under `--upstream`.",
        },
        NotExpressible {
            id: "B-2",
            reason: "The type of a result has no error that a consumer would retry. The patch \
                end_never_reported shows a consumer that never learns of the end.",
        },
        NotExpressible {
            id: "B-4",
            reason: "The core delivers every pending message before the end. The patch \
                ends_with_a_message_pending withholds them.",
        },
        NotExpressible {
            id: "B-5",
            reason: "The patch losses_silent shows it.",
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
        NotExpressible {
            id: "B-H2",
            reason: "The patch new_message_discarded shows it.",
        },
        NotExpressible {
            id: "B-H3",
            reason: "The patch close_unlocked shows it.",
        },
        NotExpressible {
            id: "B-H4",
            reason: "The patch removal_blocks shows it.",
        },
        NotExpressible {
            id: "B-H5",
            reason: "The patch close_unseen shows it.",
        },
        NotExpressible {
            id: "B-H6",
            reason: "The patch publication_locks shows it.",
        },
    ],
};

/// The summaries of the [`capacities`], in their order.
const CAPACITIES: [&str; 3] = [
    "Checks the current core under every interleaving of threads on a queue of one message, with a consumer that gives up.",
    "Checks the current core under every interleaving of threads on a queue of two messages, which can regain room during a drop.",
    "Checks the current core under every interleaving of threads on a queue of three messages, which must drop only the oldest.",
];
const STEPS: &str = "Checks the current core against the specification's table of steps, including blocked calls and stray inputs.";
const SHELL: &str =
    "Checks the current core inside a real `Broadcaster`, with tasks that wait on its `Inbox`.";

#[inline]
fn models() -> Vec<Box<dyn Subject>> {
    let mut models = presets(CAPACITIES.into_iter().zip(capacities()));
    models.extend(checking(STEPS, [steps::model()]));
    models.extend(checking(SHELL, [inbox::model()]));
    models
}

/// Returns the sampled model `broadcast/walks`.
#[inline]
pub fn walks() -> Named {
    sampled(crate::walks::model())
}

fn replay(source: &mut dyn Source, reference: Reference) -> io::Result<Replayed> {
    concord_broadcast::replay::replay_against(source, reference)
}
