//! Incarnation numbers, which let peers detect a node whose directory was lost or restored from a backup (spec 6.8).
//!
//! This is the handshake of storage format 2. It does not detect a copy of a running node, or a data loss when the first
//! peer reached never knew the lost directory. Nodes run [`Replica`](crate::replica::Replica) instead.

mod member;
mod wire;

pub use member::{Member, Rejoin, Save, TakeOverError};
use serde::{Deserialize, Serialize};
pub(crate) use wire::Held;
pub use wire::{Element, Greeting, Holdings, Unreadable, Welcome};

use crate::Node;

/// The number of its own recent incarnations that a node remembers. A peer that knows only an older one assumes a data
/// loss, which costs a state transfer.
const REMEMBERED: usize = 64;

/// A node's durable record of its own incarnations and those of its peers.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Incarnations {
    /// The node's own incarnations, ending with the current one.
    pub own: Vec<u64>,
    /// For each member, its latest known incarnation, or 0.
    pub met: Vec<u64>,
    /// The sequence number of this node's last message from an earlier incarnation that peers know.
    pub common: u64,
    /// Whether any peer has accepted a handshake of the current incarnation.
    pub welcomed: bool,
    /// For each member, whether it needs a state snapshot because the messages that it lacks are no longer kept.
    pub owed: Vec<bool>,
}

impl Incarnations {
    /// Creates the record of a node that has contacted no peer yet, in a group of size `members`.
    pub fn new(members: usize) -> Self {
        Self {
            own: Vec::new(),
            met: vec![0; members],
            common: 0,
            welcomed: true,
            owed: vec![false; members],
        }
    }

    /// Returns whether the record fits a group of size `members`.
    pub fn fits(&self, members: usize) -> bool {
        self.met.len() == members && self.owed.len() == members
    }

    /// Starts an incarnation. `last` is the number of messages that the node has submitted so far.
    fn begin(&mut self, incarnation: u64, last: u64) {
        if self.welcomed {
            self.common = last;
            self.welcomed = false;
        }
        self.own.push(incarnation);
        self.forget_oldest();
    }

    /// Adds earlier incarnations of this node that peers remember but its directory had lost.
    fn recall(&mut self, lives: impl IntoIterator<Item = u64>) {
        let present = self.own.pop();
        for life in lives {
            if life != 0 && !self.own.contains(&life) {
                self.own.push(life);
            }
        }
        self.own.extend(present);
        self.forget_oldest();
    }

    fn forget_oldest(&mut self) {
        let surplus = self.own.len().saturating_sub(REMEMBERED);
        self.own.drain(..surplus);
    }

    fn present(&self) -> u64 {
        self.own.last().copied().unwrap_or_default()
    }

    /// Records a member's current incarnation.
    fn meet(&mut self, node: Node, incarnation: u64) {
        self.met[node.index()] = incarnation;
    }
}
