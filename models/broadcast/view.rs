//! The view of threads that share a broadcaster.

use concord_broadcast::machine::StateLayout as _;
use concord_model_harness::view::{Event, Events, Observable, Reader};

use super::oracle::{self, Fate};
use super::{Action, Call, Process, Threads};
use crate::reading::{Broadcast, record};

impl Observable for Threads {
    type Reading = Broadcast;

    fn read(&self, process: &Process, nodes: &mut Reader<'_, Broadcast>) {
        let channel = process.core.channel();
        let taken = oracle::all(&process.history.events, Fate::Taken);
        let reading = Broadcast {
            capacity: channel.capacity(),
            waiting: channel.pending().copied().map(u32::from).collect(),
            delivered: taken.into_iter().map(u32::from).collect(),
            dropped: channel.counts().dropped,
        };
        record(nodes, reading, channel.counts());
    }

    fn events(&self, process: &Process, action: &Action, events: &mut Events) {
        let Action::Begin(thread) = *action else {
            return;
        };
        match self.call(process, thread) {
            Some(Call::Receive(_)) => events.at(0, Event::Receive),
            Some(Call::Cancel) => events.at(0, Event::Cancel),
            _ => {}
        }
    }

    /// As in the walks, a thread finishes its call, but need not begin another one.
    fn fair_group(&self, action: &Action) -> Option<(u64, &'static str)> {
        let is_fair = matches!(
            action,
            Action::Receive(..) | Action::Next(..) | Action::Broadcast(_)
        );
        is_fair.then(|| (action.thread().into(), "step"))
    }
}
