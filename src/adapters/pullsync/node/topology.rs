//! Runs the core's [`Topology`] on real connections (spec 9.6).

use std::sync::MutexGuard;

use concord_systems::pullsync::chunk::proximity;
use concord_systems::pullsync::process::topology::{self, Transport};
use concord_systems::pullsync::{Address, Input, Real};
use sha2::{Digest as _, Sha256};

use super::{Event, Shared};
use crate::pullsync::transport::Opener;
use crate::threads::locked;

pub(super) type Topology = topology::Topology<Real, Link>;

/// A connection to a peer process.
pub(super) struct Link(pub(super) Opener);

impl Transport<Real> for Link {
    fn proximity(own: &Address, peer: &Address) -> u8 {
        proximity(own, peer)
    }

    fn alias(overlay: &Address, rank: u64) -> Address {
        let hash = Sha256::new().chain_update(overlay.0);
        let mut alias: [u8; 32] = hash.chain_update(rank.to_be_bytes()).finalize().into();
        // The first 32 bits determine the proximity order.
        alias[..4].copy_from_slice(&overlay.0[..4]);
        Address(alias)
    }
}

impl Shared {
    /// Changes the topology, and passes the resulting inputs to the core.
    pub(super) fn update(&self, change: impl FnOnce(&mut Topology) -> Vec<Input<Real>>) {
        // The lock is held to the end, so changes arrive in order.
        let mut topology = self.topology();
        for input in change(&mut topology) {
            // An error only means that the node has stopped.
            let _ = match input {
                Input::Change { depth, peers } => self.shell.change(depth, peers),
                Input::Disconnected { peer } => self.shell.disconnected(peer),
                _ => unreachable!("a topology has no other inputs"),
            };
        }
    }

    /// Emits `Event::Cloned` once if `peer` is an alias. Call it only after `peer` has answered under that alias: a
    /// dead process also gets an alias if its successor connects before its connections time out.
    pub(super) fn report_clone(&self, alias: Address) {
        let overlay = self.topology().report_clone(&alias);
        if let Some(peer) = overlay {
            (self.tell)(Event::Cloned { peer, alias });
        }
    }

    pub(super) fn topology(&self) -> MutexGuard<'_, Topology> {
        locked(&self.topology)
    }
}
