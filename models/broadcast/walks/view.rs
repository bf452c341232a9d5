//! The view of `broadcast/walks`.

use concord_model_harness::view::{Event, Events, Reader};

use super::Process;
use super::action::{Action, Step};
use crate::reading::{Broadcast, record};

pub(super) fn read(process: &Process, nodes: &mut Reader<'_, Broadcast>) {
    let channel = process.core.channel();
    let reading = Broadcast {
        capacity: channel.capacity(),
        waiting: channel.pending().copied().collect(),
        delivered: process.queue.taken.to_vec(),
        dropped: channel.counts().dropped,
    };
    record(nodes, reading, channel.counts());
}

pub(super) fn events(action: Action, events: &mut Events) {
    match action.step {
        Step::Receive => events.at(0, Event::Receive),
        Step::Cancel => events.at(0, Event::Cancel),
        _ => {}
    }
}
