//! The broadcaster's variants, which are faults of the model's driver. Bugs of the core are patches.

use concord_broadcast::call::ReceiveStep;
use concord_broadcast::machine::{Call, CallId, Output, StateLayout};
use concord_checker::registry::{Status, VariantOf};

use super::threads::Threads;

pub(super) const DROPPED_WITH_ROOM: &str = "A Receive call that found the queue full drops the oldest message, even if there \
     is room by then.";

/// Returns the variant with upstream's defect B-3, which needs a capacity of at least 2.
pub(super) fn dropped_with_room() -> VariantOf<Threads> {
    VariantOf::upstream(
        "dropped_with_room",
        &["B-3"],
        &["drop_only_when_full"],
        Status::Present,
        DROPPED_WITH_ROOM,
        |threads: &mut Threads| threads.drops_with_room = true,
    )
}

/// Drops the oldest message on behalf of a Receive call that is about to find room, and so would drop none.
pub(super) fn drop_with_room<M>(core: &mut impl StateLayout<M>, call: CallId) -> Option<Output<M>> {
    let Some(Call::Receive(receive)) = core.call(call) else {
        return None;
    };
    if receive.at() != ReceiveStep::Remove || !core.channel().has_room() {
        return None;
    }
    Some(Output::Removed(call, core.channel_mut().remove_oldest()?))
}

pub(super) fn unfair() -> VariantOf<Threads> {
    VariantOf::mutant(
        "unfair",
        &[
            "receive_returns",
            "consumer_wakes",
            "other_consumer_wakes",
            "shutdown_ends",
        ],
        "The correct broadcaster without fairness: a thread may never be scheduled.",
        |threads: &mut Threads| threads.fair = false,
    )
}
