//! The parts of the states of a cluster, by number.

use std::hash::Hash;
use std::sync::Arc;

use foldhash::fast::FixedState;
use indexmap::IndexSet;

use super::super::bounds::{ClusterBounds, Faults};
use super::super::network::Network;
use super::super::protocol::Protocol;
use super::super::reads::{MAX_NODES, View};
use super::super::state::{Client, Counts, Host, State};
use crate::search::memo::{Machine, View as Seen};

/// Different values by number.
pub(super) struct Numbered<T>(IndexSet<T, FixedState>);

impl<T: Eq + Hash> Numbered<T> {
    fn new() -> Self {
        Numbered(IndexSet::with_hasher(FixedState::default()))
    }

    /// The number of a value, and whether it is new.
    fn number(&mut self, value: T) -> (u32, bool) {
        let (number, is_new) = self.0.insert_full(value);
        (number as u32, is_new)
    }

    pub(super) fn get(&self, number: u32) -> &T {
        &self.0[number as usize]
    }
}

/// All values that the parts of a state ever had, and what follows from each.
///
/// A row has a part for each node, one for what is in flight to each, history, and counts.
pub(super) struct Parts<P: Protocol> {
    nodes: usize,
    /// By node: equality of machines leaves out what is constant at a node.
    pub(super) hosts: Vec<Numbered<Arc<Host<P>>>>,
    disks: Vec<Numbered<P::Disk>>,
    pub(super) inboxes: Vec<Numbered<Arc<Network<P::Message>>>>,
    pub(super) ghosts: Numbered<Arc<P::Ghost>>,
    pub(super) counts: Numbered<Counts>,
    left: Numbered<Faults>,
    clients: Numbered<Vec<Client>>,
}

/// Classes of a host, of an inbox and of counts, in the tables of a machine.
const DISK: usize = 0;
const RUNS: usize = MAX_NODES;
const SENDERS: usize = 2 * MAX_NODES;
const LEFT: usize = 3 * MAX_NODES;
const NODE_FAULTS: usize = LEFT + 1;
const ISOLATED: usize = LEFT + 2;
const CLIENTS: usize = LEFT + 3;
const STRUCK: usize = LEFT + 4;
const MESSAGE_FAULTS: usize = LEFT + 5;
const CLASSES: usize = LEFT + 6;

impl<P: Protocol> Parts<P> {
    pub(super) fn new(bounds: &ClusterBounds<P>, machine: &mut Machine) -> Self {
        let nodes = bounds.replicas;
        let parts = Parts {
            nodes,
            hosts: (0..nodes).map(|_| Numbered::new()).collect(),
            disks: (0..nodes).map(|_| Numbered::new()).collect(),
            inboxes: (0..nodes).map(|_| Numbered::new()).collect(),
            ghosts: Numbered::new(),
            counts: Numbered::new(),
            left: Numbered::new(),
            clients: Numbered::new(),
        };
        machine.tables.classes = vec![Vec::new(); CLASSES];
        let views = &mut machine.tables.views;
        views.resize(View::COUNT, Seen::Nothing);
        let mut set = |view: View, seen| views[usize::from(view.number())] = seen;
        for node in 0..nodes {
            let class = |part, class| Seen::Class(part, (class + node) as u8);
            set(View::host(node), Seen::Part(parts.host(node)));
            set(View::inbox(node), Seen::Part(parts.inbox(node)));
            set(View::disk(node), class(parts.host(node), DISK));
            set(View::runs(node), class(parts.host(node), RUNS));
            set(View::senders(node), class(parts.inbox(node), SENDERS));
        }
        set(View::GHOST, Seen::Part(parts.ghost()));
        set(View::COUNTS, Seen::Part(parts.count()));
        // What the bounds leave one value is no view.
        let mut class = |can_change, view, class| {
            if can_change {
                set(view, Seen::Class(parts.count(), class as u8));
            }
        };
        let faults = &bounds.faults;
        class(*faults != Faults::default(), View::LEFT, LEFT);
        let (nodes, messages) = (faults.of_nodes(), faults.of_messages());
        let none = Faults::default();
        class(nodes != none, View::NODE_FAULTS, NODE_FAULTS);
        class(messages != none, View::MESSAGE_FAULTS, MESSAGE_FAULTS);
        class(faults.partitions > 0, View::ISOLATED, ISOLATED);
        class(!bounds.clients.is_empty(), View::CLIENTS, CLIENTS);
        class(faults.crashes > 0, View::STRUCK, STRUCK);
        parts
    }

    pub(super) fn width(&self) -> usize {
        2 * self.nodes + 2
    }

    pub(super) fn host(&self, node: usize) -> u8 {
        node as u8
    }

    pub(super) fn inbox(&self, node: usize) -> u8 {
        (self.nodes + node) as u8
    }

    pub(super) fn ghost(&self) -> u8 {
        2 * self.nodes as u8
    }

    pub(super) fn count(&self) -> u8 {
        self.ghost() + 1
    }

    /// The parts that a view looks at, one bit each.
    pub(super) fn of(&self, machine: &Machine, view: u8) -> u32 {
        match machine.tables.views[usize::from(view)] {
            Seen::Part(part) | Seen::Class(part, _) => 1 << part,
            // Predicates see no other answer than who sent what is in flight.
            Seen::Answer(_) => (0..self.nodes).map(|node| 1 << self.inbox(node)).sum(),
            Seen::Nothing => 0,
        }
    }

    pub(super) fn number_host(
        &mut self,
        protocol: &P,
        node: usize,
        host: Host<P>,
        machine: &mut Machine,
    ) -> u32 {
        let (number, is_new) = self.hosts[node].number(Arc::new(host.watched(node)));
        if is_new {
            let host = self.hosts[node].get(number);
            let (disk, _) = self.disks[node].number(host.durable(protocol).clone());
            let classes = &mut machine.tables.classes;
            classes[DISK + node].push(disk);
            classes[RUNS + node].push(u32::from(host.runs()));
        }
        number
    }

    pub(super) fn number_inbox(
        &mut self,
        node: usize,
        inbox: Arc<Network<P::Message>>,
        machine: &mut Machine,
    ) -> u32 {
        let (number, is_new) = self.inboxes[node].number(inbox);
        if is_new {
            let senders = self.inboxes[node].get(number).senders();
            machine.tables.classes[SENDERS + node].push(senders.into());
        }
        number
    }

    pub(super) fn number_ghost(&mut self, ghost: Arc<P::Ghost>) -> u32 {
        self.ghosts.number(ghost).0
    }

    pub(super) fn number_counts(&mut self, counts: Counts, machine: &mut Machine) -> u32 {
        let (number, is_new) = self.counts.number(counts);
        if is_new {
            let counts = self.counts.get(number);
            let classes = &mut machine.tables.classes;
            classes[LEFT].push(self.left.number(counts.left).0);
            let open = counts.left.open();
            classes[NODE_FAULTS].push(self.left.number(open.of_nodes()).0);
            classes[MESSAGE_FAULTS].push(self.left.number(open.of_messages()).0);
            classes[ISOLATED].push(counts.isolated.into());
            classes[CLIENTS].push(self.clients.number(counts.clients.clone()).0);
            classes[STRUCK].push(counts.struck);
        }
        number
    }

    /// The row of a state.
    pub(super) fn row(
        &mut self,
        protocol: &P,
        state: &State<P>,
        machine: &mut Machine,
    ) -> Vec<u32> {
        let mut row = Vec::with_capacity(self.width());
        for (node, host) in state.hosts.iter().enumerate() {
            row.push(self.number_host(protocol, node, Host::clone(host), machine));
        }
        for node in 0..self.nodes {
            let inbox = Arc::new(state.network.inbox(node as u8));
            row.push(self.number_inbox(node, inbox, machine));
        }
        row.push(self.number_ghost(Arc::clone(&state.ghost)));
        row.push(self.number_counts(state.counts(), machine));
        row
    }
}
