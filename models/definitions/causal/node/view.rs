//! The view of a cluster of replicas.

use super::Cluster;
use super::protocol::Replicas;
use crate::cluster::{Action, State};
use crate::view::{self, Causal, Event, Events, Observable, Reader};

impl Observable for Cluster {
    type Reading = Causal;

    fn read(&self, state: &State<Replicas>, nodes: &mut Reader<'_, Causal>) {
        for (node, host) in state.hosts.iter().enumerate() {
            let reading = nodes.node(node, view::cluster::incarnation(host));
            if let Some(replica) = &host.machine {
                let messages = state.ghost().messages.iter();
                *reading = Causal::of(replica.store(), &mut messages.map(|message| message.id));
            }
        }
    }

    fn events(&self, state: &State<Replicas>, action: &Action<Replicas>, events: &mut Events) {
        view::cluster::events(self, state, action, |_| Some(Event::Broadcast), events);
    }
}
