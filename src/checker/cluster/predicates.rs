//! Predicates for the properties of any cluster. Most have the signature of a [`Predicate`].
//!
//! [`Predicate`]: concord_search::model::Predicate

use std::sync::Arc;

use super::Cluster;
use super::bounds::Faults;
use super::extension::ProtocolExtension as _;
use super::protocol::Protocol;
use super::state::{Host, State};

impl<P: Protocol> Cluster<P> {
    /// Returns whether every node is running or permanently dead.
    pub fn all_running(&self, state: &State<P>) -> bool {
        state
            .hosts
            .iter()
            .all(|host| host.runs() || host.outages().is_dead)
    }

    /// Returns whether no node is isolated.
    pub fn all_connected(&self, state: &State<P>) -> bool {
        state.isolated() == 0
    }

    /// Returns whether no message is in flight.
    pub fn nothing_in_flight(&self, state: &State<P>) -> bool {
        state.network.is_empty()
    }

    /// Returns whether no message is in flight, and no running node is waiting for an answer or a publication.
    pub fn quiet(&self, state: &State<P>) -> bool {
        self.nothing_in_flight(state)
            && state
                .machines()
                .all(|(_, machine)| !self.is_waiting(machine))
    }

    /// Returns whether all writes are synced, so that a crash loses none.
    pub fn all_synced(&self, state: &State<P>) -> bool {
        state.hosts.iter().all(|host| host.unsynced().is_empty())
    }

    /// Returns whether every client has finished all its calls, unless its node is dead.
    pub fn clients_done(&self, state: &State<P>) -> bool {
        if !self.has_calls_left(state) {
            return !self.some_client_waits(state);
        }
        let at = state.clients();
        let mut clients = self.bounds.clients.iter().zip(at);
        clients.all(|(program, client)| {
            (!client.waiting && usize::from(client.made) == program.calls.len())
                || self.is_dead(state, program.node)
        })
    }

    /// Returns whether the clients have made fewer calls than [their maximum](super::extension::ProtocolExtension::max_calls).
    pub(super) fn has_calls_left(&self, state: &State<P>) -> bool {
        let made = || state.clients().iter().map(|it| usize::from(it.made));
        (self.protocol.extension().max_calls()).is_none_or(|max| made().sum::<usize>() < max)
    }

    /// Returns the disk image of each live node: its machine's image, or its durable disk while it is stopped.
    pub fn images<'a>(&'a self, state: &'a State<P>) -> impl Iterator<Item = &'a P::Disk> {
        let live = (0..state.hosts.len()).filter(|node| !self.is_dead(state, *node));
        live.map(|node| &state.hosts[node])
            .map(|host| match &host.machine {
                Some(machine) => self.protocol.disk(machine),
                None => host.durable(&self.protocol),
            })
    }

    /// Returns whether any client is waiting for a reply.
    pub fn some_client_waits(&self, state: &State<P>) -> bool {
        state.clients().iter().any(|client| client.waiting)
    }

    /// Returns whether any fault has occurred.
    pub fn some_fault(&self, state: &State<P>) -> bool {
        let is_cut = |host: &Arc<Host<P>>| host.outages().cut_from != 0;
        *state.left() != self.bounds.faults
            || (self.outages.one_way_links > 0 && state.hosts.iter().any(is_cut))
    }

    /// Returns the number of faults of each kind that have occurred.
    pub fn spent(&self, state: &State<P>) -> Faults {
        self.bounds.faults.spent(state.left())
    }

    /// Returns whether a node with pending work crashed at the crash point `name` (`crash` for a crash between steps).
    /// Pending work is an unfinished step, call, query or publication, or an unsynced write.
    pub fn struck(&self, state: &State<P>, name: &str) -> bool {
        state.struck() & self.struck_bit(name) != 0
    }

    /// Returns the bit of [`State::struck`] for a crash point.
    pub(super) fn struck_bit(&self, name: &str) -> u32 {
        let index = self.crash_points.iter().position(|point| *point == name);
        index.map_or(1 << 31, |index| 1 << index)
    }
}
