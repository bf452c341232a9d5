//! The changes that an action makes to each part of a state.
//!
//! Each part of the next state depends only on its previous value and the change. A change can therefore be applied to
//! a whole state, or be memoized per part.

use std::sync::Arc;

use super::bounds::{ClientProgram, Faults, node_of};
use super::network::{Packet, Timer, links_to};
use super::protocol::{Protocol, call_of, token};
use super::state::{Counts, Host};

/// The changes that an action makes to one node, the network and the counts. History variables are updated separately.
pub(super) struct Change<P: Protocol> {
    /// The changed node and its new state.
    pub(super) host: Option<(usize, Host<P>)>,
    /// The node between its crash and the loss of its disk, if the action does both.
    pub(super) crashed: Option<Arc<Host<P>>>,
    pub(super) traffic: NetworkChange<P::Message>,
    pub(super) tally: CountsChange,
}

/// A change to the network.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct NetworkChange<M> {
    /// The packet that is removed from the network.
    pub(super) taken: Option<Packet<M>>,
    /// The index of `taken` among the equal packets, oldest first.
    pub(super) copy: u8,
    /// The packets that are added to the network, in the order of sending.
    pub(super) sent: Vec<Packet<M>>,
    /// The timer to which the sent packets belong.
    pub(super) owner: Option<Timer>,
    /// Whether each sent packet is merged with an equal one in flight.
    pub(super) merges: bool,
    /// The set of the links that are cut.
    pub(super) cuts: u64,
    /// The set of the links that are repaired.
    pub(super) heals: u64,
    /// A node, and the bit mask of the senders whose packets to it are dropped.
    pub(super) silenced: Option<(u8, u8)>,
}

/// A change to the [`Counts`]: client progress, fault budgets, isolated nodes and recorded crash points.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct CountsChange {
    /// The amount spent from each fault budget.
    pub(super) cost: Faults,
    /// The client that makes its next call.
    pub(super) calls: Option<u8>,
    /// The tokens of the calls that get a reply.
    pub(super) replies: Vec<u32>,
    /// The node that is stopped after the action. Its clients abandon their calls.
    pub(super) stopped: Option<u8>,
    /// The bit mask of the nodes that become isolated.
    pub(super) isolates: u8,
    /// The bit mask of the nodes that are reconnected.
    pub(super) heals: u8,
    pub(super) strikes: CrashUpdate,
}

/// A change to the record of crash points, [`State::struck`](super::State::struck).
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) enum CrashUpdate {
    #[default]
    Kept,
    /// A node starts, which clears the record.
    Forgotten,
    /// Records the crash point with this bit, at which a crash interrupted a step.
    During(u32),
    /// Records the crash point `bit` for a crash between steps, but only if it interrupts work: the node has begun an
    /// operation (`is_busy`), or one of its clients is waiting.
    AtRest { is_busy: bool, bit: u32 },
}

impl CrashUpdate {
    /// Returns whether the change is a crash.
    pub(super) fn is_crash(self) -> bool {
        matches!(self, CrashUpdate::During(_) | CrashUpdate::AtRest { .. })
    }
}

impl<M> Default for NetworkChange<M> {
    fn default() -> Self {
        NetworkChange {
            taken: None,
            copy: 0,
            sent: Vec::new(),
            owner: None,
            merges: false,
            cuts: 0,
            heals: 0,
            silenced: None,
        }
    }
}

impl<M: Clone + Ord> NetworkChange<M> {
    /// Returns the change to one node's inbox, or `None` if the inbox is unchanged.
    pub(super) fn to(&self, node: u8) -> Option<Self> {
        let is_to = |packet: &&Packet<M>| packet.to == node;
        let taken = self.taken.as_ref().filter(is_to).cloned();
        let sent: Vec<_> = self.sent.iter().filter(is_to).cloned().collect();
        let traffic = NetworkChange {
            copy: if taken.is_some() { self.copy } else { 0 },
            owner: self.owner.filter(|_| !sent.is_empty()),
            merges: self.merges && !sent.is_empty(),
            taken,
            sent,
            cuts: self.cuts & links_to(node),
            heals: self.heals & links_to(node),
            silenced: self.silenced.filter(|(to, _)| *to == node),
        };
        (traffic != NetworkChange::default()).then_some(traffic)
    }
}

impl CountsChange {
    /// Applies the change and returns the tokens of the abandoned calls, or `None` if a budget is exceeded.
    pub(super) fn apply<P: Protocol>(
        &self,
        programs: &[ClientProgram<P>],
        counts: &mut Counts,
    ) -> Option<Vec<u32>> {
        counts.left = counts.left.less(&self.cost)?;
        counts.isolated = (counts.isolated | self.isolates) & !self.heals;
        match self.strikes {
            CrashUpdate::Kept => {}
            CrashUpdate::Forgotten => counts.struck = 0,
            CrashUpdate::During(bit) => counts.struck |= bit,
            CrashUpdate::AtRest { is_busy, bit } => {
                let mut clients = programs.iter().zip(&counts.clients);
                let stopped = |node| Some(node as u8) == self.stopped;
                if is_busy || clients.any(|(program, at)| stopped(program.node) && at.waiting) {
                    counts.struck |= bit;
                }
            }
        }
        if let Some(client) = self.calls {
            let client = &mut counts.clients[usize::from(client)];
            client.made += 1;
            client.waiting = true;
        }
        for token in &self.replies {
            let (client, index) = call_of(*token);
            if let Some(client) = counts.clients.get_mut(client)
                && usize::from(client.made) == index + 1
            {
                client.waiting = false;
            }
        }
        let mut abandoned = Vec::new();
        if let Some(node) = self.stopped {
            for (index, client) in counts.clients.iter_mut().enumerate() {
                if client.waiting && node_of(programs, index) == usize::from(node) {
                    client.waiting = false;
                    abandoned.push(token(index, usize::from(client.made) - 1));
                }
            }
        }
        Some(abandoned)
    }

    /// Returns whether the change is empty.
    pub(super) fn is_none(&self) -> bool {
        *self == CountsChange::default()
    }
}
