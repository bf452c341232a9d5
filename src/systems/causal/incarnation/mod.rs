//! Which of its lives a node is in, so that one whose directory was lost or set back is not taken for the one
//! that its peers knew (6.8).
//!
//! This is the handshake of release ce9eec1. It misses a copy of a running node, and a loss that is first heard by a
//! peer that never met the lost directory. Nodes run [`Replica`](super::replica::Replica) instead.

mod member;
mod wire;

use serde::{Deserialize, Serialize};

pub use member::{Member, Rejoin, Save, TakeOverError};
pub(in crate::causal) use wire::Held;
pub use wire::{Element, Greeting, Holdings, Unreadable, Welcome};

use super::clock::Node;

/// How many of its latest incarnations a node remembers. A peer that met none of them takes the node to be
/// behind, which costs a transfer of what it holds.
const REMEMBERED: usize = 64;

/// What a node keeps beside its state: its own incarnations, and whom it met.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize, Deserialize)]
pub struct Incarnations {
    /// Its own, the present one last.
    pub own: Vec<u64>,
    /// For each member the last incarnation that was met; 0 if none.
    pub met: Vec<u64>,
    /// Own messages up to this one were submitted in the life that peers know.
    pub common: u64,
    /// Whether any peer welcomed the present incarnation.
    pub welcomed: bool,
    /// Members that must be handed what this node holds, since it has not all the messages that they miss.
    pub owed: Vec<bool>,
}

impl Incarnations {
    /// Of a node in a group of `members` that never met anybody.
    pub fn new(members: usize) -> Self {
        Self {
            own: Vec::new(),
            met: vec![0; members],
            common: 0,
            welcomed: true,
            owed: vec![false; members],
        }
    }

    /// Whether these can be of a node in a group of so many members.
    pub fn fits(&self, members: usize) -> bool {
        self.met.len() == members && self.owed.len() == members
    }

    /// A new life begins, with `last` own messages submitted.
    fn begin(&mut self, incarnation: u64, last: u64) {
        if self.welcomed {
            self.common = last;
            self.welcomed = false;
        }
        self.own.push(incarnation);
        self.forget_oldest();
    }

    /// Counts `lives` among the own ones, which the directory did not know of.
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

    /// Notes that a member is in this life.
    fn meet(&mut self, node: Node, incarnation: u64) {
        self.met[node.index()] = incarnation;
    }
}
