//! The connected peers, and the names under which the core pulls from them.
//!
//! The core keeps one sequence of ids for each peer. Two processes with the same overlay, such as a node and its clone,
//! assign the same ids to different chunks, so the core must see them as two peers (spec 9.6).

use std::collections::BTreeMap;
use std::sync::MutexGuard;

use concord_systems::pullsync::chunk::proximity;
use concord_systems::pullsync::{Address, Neighbour, Real};
use sha2::{Digest as _, Sha256};

use super::{Event, Shared};
use crate::pullsync::transport::Opener;
use crate::threads::locked;

/// The latest epoch of a peer's store, which identifies its process. `None` if the peer keeps no epochs.
pub(super) type Incarnation = Option<u64>;

/// The node's depth, below which bins are not pulled, and the peer processes that it is connected to.
pub(super) struct Topology {
    depth: u8,
    /// The connected peer processes, keyed by the address under which the core knows each: see [`name`].
    processes: BTreeMap<Address, Process>,
}

struct Process {
    overlay: Address,
    incarnation: Incarnation,
    /// The connections to the process with their IDs, oldest first. Never empty. Both sides may have dialled, and the
    /// loss of an old connection may not have been noticed yet.
    connections: Vec<(u64, Opener)>,
    /// Whether [`Event::Cloned`] was reported for this process.
    is_reported: bool,
}

/// Returns the address under which the core knows a process of `overlay`. The process that connected last has rank 0
/// and keeps the overlay, so a restarted peer finds its interval sets while its old connections linger.
fn name(overlay: Address, rank: u64) -> Address {
    if rank == 0 {
        return overlay;
    }
    let hash = Sha256::new().chain_update(overlay.0);
    let mut alias: [u8; 32] = hash.chain_update(rank.to_be_bytes()).finalize().into();
    // The first 32 bits determine the proximity order.
    alias[..4].copy_from_slice(&overlay.0[..4]);
    Address(alias)
}

impl Topology {
    pub(super) const fn new(depth: u8) -> Self {
        Self {
            depth,
            processes: BTreeMap::new(),
        }
    }

    /// Returns the depth, below which bins are not pulled.
    pub(super) const fn depth(&self) -> u8 {
        self.depth
    }

    /// Returns the incarnation of the process that the core currently knows as `peer`.
    pub(super) fn incarnation(&self, peer: &Address) -> Option<Incarnation> {
        Some(self.processes.get(peer)?.incarnation)
    }
}

impl Shared {
    /// Adds a connection to a peer process whose incarnation is known, and reports the new topology to the core.
    pub(super) fn connected(
        &self,
        overlay: Address,
        incarnation: Incarnation,
        number: u64,
        opener: Opener,
    ) {
        let mut topology = self.topology();
        let mut processes = topology.processes.values_mut();
        if let Some(known) =
            processes.find(|known| (known.overlay, known.incarnation) == (overlay, incarnation))
        {
            known.connections.push((number, opener));
            return self.change(&topology);
        }
        let process = Process {
            overlay,
            incarnation,
            connections: vec![(number, opener)],
            is_reported: false,
        };
        self.rename(&mut topology, overlay, |all| all.insert(0, process));
    }

    /// Removes a connection, whether or not the peer process behind it was identified.
    pub(super) fn disconnected(&self, overlay: Address, number: u64) {
        let mut topology = self.topology();
        if !topology.processes.contains_key(&overlay) {
            // Ends the handlers of the connection. A node that has ended need not be told.
            let _ = self.shell.disconnected(overlay);
        }
        self.rename(&mut topology, overlay, |all| {
            all.retain_mut(|process| {
                process.connections.retain(|(other, _)| *other != number);
                !process.connections.is_empty()
            });
        });
    }

    /// Applies `edit` to the processes that share `overlay`, ordered by rank, and reassigns their aliases. The core
    /// drops all of them and fetches their cursors again, because an alias may now stand for another store.
    fn rename(
        &self,
        topology: &mut Topology,
        overlay: Address,
        edit: impl FnOnce(&mut Vec<Process>),
    ) {
        let names = || (0..).map(|rank| name(overlay, rank));
        let removed = names().map_while(|name| topology.processes.remove_entry(&name));
        let (old_names, mut processes): (Vec<_>, Vec<_>) = removed.unzip();
        for name in old_names {
            // A node that has ended need not be told.
            let _ = self.shell.disconnected(name);
        }
        self.change(topology);
        edit(&mut processes);
        topology.processes.extend(names().zip(processes));
        self.change(topology);
    }

    /// Returns the incarnation and the newest connection of the process that the core knows as `peer`.
    pub(super) fn opener(&self, peer: &Address) -> Option<(Incarnation, Opener)> {
        let topology = self.topology();
        let process = topology.processes.get(peer)?;
        let (_, opener) = process.connections.last()?;
        Some((process.incarnation, opener.clone()))
    }

    /// Emits `Event::Cloned` once if `peer` is an alias. Call it only after `peer` has answered under that alias: a
    /// dead process also gets an alias if its successor connects before its connections time out.
    pub(super) fn report_clone(&self, peer: &Address) {
        let mut topology = self.topology();
        let Some(process) = topology.processes.get_mut(peer) else {
            return;
        };
        if process.overlay != *peer && !process.is_reported {
            process.is_reported = true;
            let (peer, alias) = (process.overlay, *peer);
            drop(topology);
            (self.tell)(Event::Cloned { peer, alias });
        }
    }

    pub(super) fn set_depth(&self, depth: u8) {
        let mut topology = self.topology();
        topology.depth = depth;
        self.change(&topology);
    }

    /// Reports the unchanged topology to the core, which triggers retries.
    pub(super) fn try_again(&self) {
        self.change(&self.topology());
    }

    /// Reports the topology to the core. The caller holds its lock, so changes arrive in order.
    fn change(&self, topology: &Topology) {
        let neighbour = |peer: &Address| Neighbour::<Real> {
            peer: *peer,
            order: proximity(&self.overlay, peer),
        };
        let peers = topology.processes.keys().map(neighbour).collect();
        // The error only means that the node has stopped.
        let _ = self.shell.change(topology.depth, peers);
    }

    pub(super) fn topology(&self) -> MutexGuard<'_, Topology> {
        locked(&self.topology)
    }
}
