//! The connected peers, and the names under which the node pulls from them.
//!
//! A node keeps one sequence of IDs for each peer. Two processes with the same overlay, such as a node and its clone,
//! assign the same IDs to different chunks, so the node must see them as two peers (spec 9.6).

use concord_base::map::FlatMap;

use crate::message::Input;
use crate::puller::Neighbour;
use crate::space::Space;

/// The latest epoch of a peer's store, which identifies its process. `None` if the peer keeps no epochs.
pub(super) type Incarnation = Option<u64>;

/// A node's depth, and the peer processes that it is connected to.
///
/// Each change returns inputs, which the node must get in order and before those of the next change.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Topology<S: Space> {
    overlay: S::Peer,
    depth: u8,
    /// The processes by the names under which the node knows them.
    processes: FlatMap<S::Peer, Remote<S>>,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug)]
struct Remote<S: Space> {
    overlay: S::Peer,
    incarnation: Incarnation,
    /// The numbers of the connections to the process, oldest first. Never empty. Both sides may have dialled, and
    /// the loss of an old connection may not have been noticed yet.
    connections: Vec<u64>,
    /// Whether [`Topology::report_clone`] has returned this process.
    is_reported: bool,
}

impl<S: Space> Topology<S> {
    /// Creates the topology of an unconnected node.
    pub(super) const fn new(overlay: S::Peer, depth: u8) -> Self {
        Self {
            overlay,
            depth,
            processes: FlatMap::new(),
        }
    }

    /// Returns the depth, below which bins are not pulled.
    pub(super) const fn depth(&self) -> u8 {
        self.depth
    }

    /// Sets the depth.
    #[must_use]
    pub(super) fn set_depth(&mut self, depth: u8) -> Input<S> {
        self.depth = depth;
        self.change()
    }

    /// Returns the input that reports this topology. Repeating it triggers retries.
    #[must_use]
    pub(super) fn change(&self) -> Input<S> {
        let neighbour = |peer: &S::Peer| Neighbour {
            peer: *peer,
            order: S::proximity(&self.overlay, peer),
        };
        Input::Change {
            depth: self.depth,
            peers: self.processes.keys().map(neighbour).collect(),
        }
    }

    /// Adds the connection `number` to a process.
    #[must_use]
    pub(super) fn connected(
        &mut self,
        overlay: S::Peer,
        incarnation: Incarnation,
        number: u64,
    ) -> Vec<Input<S>> {
        let known = self.processes.iter().find_map(|(name, process)| {
            let is_same = process.overlay == overlay && process.incarnation == incarnation;
            is_same.then_some(*name)
        });
        if let Some(known) = known.and_then(|name| self.processes.get_mut(&name)) {
            known.connections.push(number);
            return vec![self.change()];
        }
        let process = Remote {
            overlay,
            incarnation,
            connections: vec![number],
            is_reported: false,
        };
        // The newest process keeps the overlay, so a restarted peer finds its interval sets while its old connections
        // linger.
        self.rename(overlay, |all| all.insert(0, process))
    }

    /// Removes the connection `number`, whether or not the process behind it was identified.
    #[must_use]
    pub(super) fn disconnected(&mut self, overlay: S::Peer, number: u64) -> Vec<Input<S>> {
        let mut inputs = Vec::new();
        if !self.processes.contains(&overlay) {
            // The connection may have handlers.
            inputs.push(Input::Disconnected { peer: overlay });
        }
        inputs.extend(self.rename(overlay, |all| {
            all.retain_mut(|process| {
                process.connections.retain(|other| *other != number);
                !process.connections.is_empty()
            });
        }));
        inputs
    }

    /// Applies `edit` to the processes that share `overlay`, ordered by rank, and reassigns their names. The node drops
    /// all of them and fetches their cursors again, because a name may now stand for another store.
    fn rename(
        &mut self,
        overlay: S::Peer,
        edit: impl FnOnce(&mut Vec<Remote<S>>),
    ) -> Vec<Input<S>> {
        let names = (0..).map(|rank| match rank {
            0 => overlay,
            _ => S::alias(&overlay, rank),
        });
        let mut inputs = Vec::new();
        let mut processes = Vec::new();
        for peer in names.clone() {
            let Some(process) = self.processes.remove(&peer) else {
                break;
            };
            processes.push(process);
            inputs.push(Input::Disconnected { peer });
        }
        inputs.push(self.change());
        edit(&mut processes);
        for (process, name) in processes.into_iter().zip(names) {
            self.processes.insert(name, process);
        }
        inputs.push(self.change());
        inputs
    }

    /// Returns the names of the connected processes.
    pub(super) fn peers(&self) -> impl Iterator<Item = &S::Peer> {
        self.processes.keys()
    }

    /// Returns the incarnation of the process named `peer`, and the connection on which to open a stream to it.
    pub(super) fn route(&self, peer: &S::Peer) -> Option<(Incarnation, u64)> {
        let process = self.processes.get(peer)?;
        Some((process.incarnation, *process.connections.last()?))
    }

    /// Returns whether the node may use a stream that was opened on a [route](Self::route) with this incarnation. The
    /// name may have passed to another process meanwhile.
    pub(super) fn admits(&self, peer: &S::Peer, incarnation: Incarnation) -> bool {
        let process = self.processes.get(peer);
        process.is_some_and(|process| process.incarnation == incarnation)
    }

    /// Returns the overlay of which `peer` is an alias, once for each process.
    pub(super) fn report_clone(&mut self, peer: &S::Peer) -> Option<S::Peer> {
        let process = self.processes.get_mut(peer)?;
        let is_new = process.overlay != *peer && !process.is_reported;
        process.is_reported |= is_new;
        is_new.then_some(process.overlay)
    }
}
