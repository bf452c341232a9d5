//! The view of a chain of pullsync nodes.

use super::properties::Cluster;
use super::protocol::{BIN, Call, Chain, Member};
use crate::cluster::{Action, State};
use crate::view::{self, Event, Events, Observable, Pullsync, Reader};

impl Observable for Cluster {
    type Reading = Pullsync;

    fn read(&self, state: &State<Chain>, nodes: &mut Reader<'_, Pullsync>) {
        for (node, host) in state.hosts.iter().enumerate() {
            let reading = nodes.node(node, view::cluster::incarnation(host));
            if let Some(member) = &host.machine {
                *reading = read(member);
            }
        }
    }

    fn events(&self, state: &State<Chain>, action: &Action<Chain>, events: &mut Events) {
        let of_call = |call: &Call| match call {
            Call::Put(..) => Some(Event::Upload),
            Call::Delete(_) | Call::Evict(_) => Some(Event::Delete),
            _ => None,
        };
        view::cluster::events(self, state, action, of_call, events);
    }
}

fn read(member: &Member) -> Pullsync {
    let disk = member.core.disk();
    let mut reading = Pullsync::default();
    reading.chunks.extend(disk.held());
    for (id, address) in disk.entries(BIN) {
        reading.index.insert((BIN, id), address);
    }
    for (&(peer, bin), set) in disk.sets() {
        let synced = reading.synced.entry((peer.into(), bin)).or_default();
        synced.extend(set.ranges().flat_map(|(first, last)| first..=last));
    }
    for (_, running) in member.core.node().exchanges() {
        reading.waiting.extend(running.exchange.outstanding());
    }
    reading
}
