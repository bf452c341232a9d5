//! What an action changes, part by part.
//!
//! Each part of the next state follows from the same part of the last one and from what happened. So
//! a change can be applied to a whole state, or be looked up for each part alone.

use std::sync::Arc;

use super::bounds::{ClientProgram, Faults, Order, node_of};
use super::network::{Network, Packet};
use super::protocol::{Protocol, call_of, token};
use super::state::{Counts, Host};

/// What an action changes; history apart, which is told of it.
pub(super) struct Change<P: Protocol> {
    /// The node that changes, and what it becomes.
    pub(super) host: Option<(usize, Host<P>)>,
    pub(super) traffic: Traffic<P::Message>,
    pub(super) tally: Tally,
}

/// What changes in the network.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct Traffic<M> {
    /// What leaves it.
    pub(super) taken: Option<Packet<M>>,
    /// What enters it, in the order of sending.
    pub(super) sent: Vec<Packet<M>>,
    /// A node, and the senders whose packets to it are dropped, one bit each.
    pub(super) silenced: Option<(u8, u8)>,
}

/// What changes in the counts.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default)]
pub(super) struct Tally {
    /// What is drawn from each budget.
    pub(super) cost: Faults,
    /// The client that makes its next call.
    pub(super) calls: Option<u8>,
    /// Tokens of calls that are answered.
    pub(super) replies: Vec<u32>,
    /// The node that does not run afterwards: its clients give up.
    pub(super) stopped: Option<u8>,
    /// Nodes that are cut off and connected again, one bit each.
    pub(super) isolates: u8,
    pub(super) heals: u8,
    pub(super) strikes: Strikes,
}

/// What becomes of the notes where crashes struck.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub(super) enum Strikes {
    #[default]
    Kept,
    /// A node starts.
    Forgotten,
    /// A crash struck there, in the midst of a step.
    During(u32),
    /// A crash struck a node at rest. It counts if the node `is_busy` or a client of it waits.
    AtRest { is_busy: bool, bit: u32 },
}

impl Strikes {
    /// Whether a crash struck.
    pub(super) fn is_crash(self) -> bool {
        matches!(self, Strikes::During(_) | Strikes::AtRest { .. })
    }
}

impl<M> Default for Traffic<M> {
    fn default() -> Self {
        Traffic {
            taken: None,
            sent: Vec::new(),
            silenced: None,
        }
    }
}

impl<M: Clone + Ord> Traffic<M> {
    /// Carries the changes out.
    pub(super) fn apply(
        &self,
        network: &mut Arc<Network<M>>,
        order: Order,
        stream: impl Fn(&M) -> u64 + Copy,
        is_dropped: impl Fn(&Packet<M>) -> bool,
    ) {
        if let Some((to, senders)) = self.silenced {
            Arc::make_mut(network).silence(to, senders);
        }
        if let Some(Packet { to, from, message }) = &self.taken
            && let Some(place) = network.find(order, stream, *to, *from, message)
        {
            Arc::make_mut(network).remove(place);
        }
        for packet in self.sent.iter().filter(|packet| !is_dropped(packet)) {
            if let Some(place) = network.place(order, stream, packet) {
                Arc::make_mut(network).insert(place, packet.clone());
            }
        }
    }

    /// The changes of what is in flight to one node, none if there are none.
    pub(super) fn to(&self, node: u8) -> Option<Self> {
        let is_to = |packet: &&Packet<M>| packet.to == node;
        let traffic = Traffic {
            taken: self.taken.as_ref().filter(is_to).cloned(),
            sent: self.sent.iter().filter(is_to).cloned().collect(),
            silenced: self.silenced.filter(|(to, _)| *to == node),
        };
        (traffic != Traffic::default()).then_some(traffic)
    }
}

impl Tally {
    /// Carries the changes out and gives the tokens of the calls that were given up. None if a budget
    /// does not suffice.
    pub(super) fn apply<P: Protocol>(
        &self,
        programs: &[ClientProgram<P>],
        counts: &mut Counts,
    ) -> Option<Vec<u32>> {
        counts.left = counts.left.less(&self.cost)?;
        counts.isolated = (counts.isolated | self.isolates) & !self.heals;
        match self.strikes {
            Strikes::Kept => {}
            Strikes::Forgotten => counts.struck = 0,
            Strikes::During(bit) => counts.struck |= bit,
            Strikes::AtRest { is_busy, bit } => {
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

    /// Whether anything changes.
    pub(super) fn is_none(&self) -> bool {
        *self == Tally::default()
    }
}
