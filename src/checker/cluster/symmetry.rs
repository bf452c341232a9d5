//! Symmetry reduction over listeners, the nodes without a client.
//!
//! Nodes with clients are not interchangeable: their numbers appear in their writes, and determine the writes' order.

use std::sync::Arc;

use concord_search::fingerprint::hash;
use concord_search::model::NO_SYMMETRY;

use super::{Cluster, Links, Protocol, State};

impl<P: Protocol> Cluster<P> {
    /// Returns the nodes without a client, or the reason why they are not interchangeable.
    pub(super) fn interchangeable(&self) -> Result<Vec<u8>, String> {
        let bounds = &self.bounds;
        // Delivery turns and cut links depend on node numbers.
        let is_numbered = bounds.links == Links::InTurn || self.outages.one_way_links > 0;
        if !self.protocol.has_anonymous_listeners(&bounds.faults) || is_numbered {
            return Err(NO_SYMMETRY.to_owned());
        }
        let is_listener = |node: &usize| {
            bounds
                .clients
                .iter()
                .all(|client| client.node != *node || client.calls.is_empty())
        };
        let listeners: Vec<u8> = (0..bounds.replicas)
            .filter(is_listener)
            .map(|node| node as u8)
            .collect();
        match listeners.len() {
            2.. => Ok(listeners),
            few => Err(format!(
                "only nodes without a client are interchangeable, and two of them need replicas={}",
                bounds.replicas + 2 - few
            )),
        }
    }

    /// Returns the state's representative: listeners are sorted by their state and their outgoing and incoming
    /// messages, and renamed to the first listener. Listeners that differ only in messages to each other keep their
    /// order, which adds states but changes no verdict.
    pub(super) fn sorted(&self, state: &State<P>) -> State<P> {
        let name = self.listeners[0];
        let anonymous = |node: u8| {
            if self.listeners.contains(&node) {
                name
            } else {
                node
            }
        };
        let listeners = self.listeners.iter().map(|&node| {
            let mut host = Arc::clone(&state.hosts[usize::from(node)]);
            if node != name
                && let Some(machine) = &mut Arc::make_mut(&mut host).machine
            {
                self.protocol.rename(machine, name.into());
            }
            let packets = state
                .network
                .packets()
                .iter()
                .filter(|packet| packet.to == node || packet.from == node);
            let traffic = packets.map(|packet| {
                hash(&(
                    packet.to == node,
                    anonymous(packet.to),
                    anonymous(packet.from),
                    &packet.message,
                ))
            });
            let key = (
                state.isolated >> node & 1,
                hash(&host),
                traffic.fold(0, u64::wrapping_add),
            );
            (key, node, host)
        });
        let mut listeners: Vec<_> = listeners.collect();
        insertion_sort(&mut listeners, |(key, ..)| *key);

        let mut sorted = state.clone();
        let mut places = [0, 1, 2, 3, 4, 5, 6, 7];
        for (&place, ((isolated, ..), node, host)) in self.listeners.iter().zip(listeners) {
            places[usize::from(node)] = place;
            sorted.hosts[usize::from(place)] = host;
            sorted.isolated = sorted.isolated & !(1 << place) | isolated << place;
        }
        if !places.is_sorted() {
            Arc::make_mut(&mut sorted.network).rename(places);
        }
        sorted
    }
}

/// Sorts a short slice stably. The standard sort would add 10 kB of machine code for each protocol and call.
pub(super) fn insertion_sort<T, K: Ord>(items: &mut [T], key: impl Fn(&T) -> K) {
    for end in 1..items.len() {
        let mut at = end;
        while at > 0 && key(&items[at - 1]) > key(&items[at]) {
            items.swap(at - 1, at);
            at -= 1;
        }
    }
}
