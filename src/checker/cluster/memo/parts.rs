//! Interns the parts of cluster states.

use std::any::Any;
use std::sync::Arc;

use concord_search::memo::{Budgets, Contents, Decoder, Interner, Machine, View as Seen};
use concord_search::reads::cluster::{MAX_NODES, View};

use super::super::Cluster;
use super::super::bounds::Faults;
use super::super::network::{Network, Timer};
use super::super::protocol::Protocol;
use super::super::schedule::Schedule;
use super::super::state::{Client, Counts, Host, State};

/// The interners for the parts of cluster states, and for the coarser values (classes) derived from them.
///
/// A state is stored as a row of ids: one per node, one per inbox, one for the history variables and one for the
/// counts.
pub(super) struct Parts<P: Protocol> {
    nodes: usize,
    initial: State<P>,
    /// One interner per node, because machine equality ignores per-node constants.
    pub(super) hosts: Vec<Interner<Arc<Host<P>>>>,
    disks: Vec<Interner<P::Disk>>,
    pub(super) inboxes: Vec<Interner<Arc<Network<P::Message>>>>,
    pub(super) ghosts: Interner<Arc<P::Ghost>>,
    pub(super) counts: Interner<Counts>,
    /// The counts without their budgets.
    bases: Interner<Counts>,
    /// The counts without their schedule.
    unscheduled: Interner<Counts>,
    left: Interner<Faults>,
    clients: Interner<Vec<Client>>,
    /// The sets of timers that wait for their messages.
    throttled: Interner<Vec<Timer>>,
    timer_messages: u8,
}

/// The first of the indices under which the memoization tables store values derived from hosts, inboxes and counts.
const DISK: usize = 0;
const RUNS: usize = MAX_NODES;
const SENDERS: usize = 2 * MAX_NODES;
const LEFT: usize = 3 * MAX_NODES;
const NODE_FAULTS: usize = LEFT + 1;
const ISOLATED: usize = LEFT + 2;
const CLIENTS: usize = LEFT + 3;
const STRUCK: usize = LEFT + 4;
const MESSAGE_FAULTS: usize = LEFT + 5;
const UNSCHEDULED: usize = LEFT + 6;
const FREEDOM: usize = LEFT + 7;
const TURN: usize = LEFT + 8;
const CLASSES: usize = LEFT + 9;

impl<P: Protocol> Parts<P> {
    pub(super) fn new(cluster: &Cluster<P>, initial: State<P>, machine: &mut Machine) -> Self {
        let bounds = &cluster.bounds;
        let nodes = bounds.replicas;
        let parts = Parts {
            nodes,
            initial,
            hosts: (0..nodes).map(|_| Interner::default()).collect(),
            disks: (0..nodes).map(|_| Interner::default()).collect(),
            inboxes: (0..nodes).map(|_| Interner::default()).collect(),
            ghosts: Interner::default(),
            counts: Interner::default(),
            bases: Interner::default(),
            unscheduled: Interner::default(),
            left: Interner::default(),
            clients: Interner::default(),
            throttled: Interner::default(),
            timer_messages: cluster.environment.timer_messages,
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
        set(View::SCHEDULED_COUNTS, Seen::Part(parts.count()));
        // A value that is constant under these bounds needs no view.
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
        let is_scheduled = cluster.preemptions.is_some() || cluster.script.is_used();
        class(is_scheduled, View::COUNTS, UNSCHEDULED);
        class(is_scheduled, View::FREEDOM, FREEDOM);
        class(is_scheduled, View::TURN, TURN);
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

    /// Returns the bit mask of the state parts on which a view depends.
    pub(super) fn of(&self, machine: &Machine, view: u8) -> u64 {
        match machine.tables.views[usize::from(view)] {
            Seen::Part(part) | Seen::Class(part, _) => 1 << part,
            // The only computed view that predicates read is the set of senders of in-flight messages.
            Seen::Answer(_) => (0..self.nodes).map(|node| 1 << self.inbox(node)).sum(),
            Seen::Nothing => 0,
        }
    }

    pub(super) fn number_host(
        &mut self,
        protocol: &P,
        node: usize,
        mut host: Host<P>,
        machine: &mut Machine,
    ) -> u32 {
        // Only an unfinished start needs to know whether it is the node's first.
        if machine.is_reduced && !host.is_busy(protocol) {
            host.lives = host.lives.min(1);
        }
        let (number, is_new) = self.hosts[node].insert(Arc::new(host.watched(node)));
        if is_new {
            let host = &self.hosts[node][number];
            let (disk, _) = self.disks[node].insert(host.durable(protocol).clone());
            let classes = &mut machine.tables.classes;
            classes[DISK + node].push(disk);
            let flags = u32::from(host.runs()) | u32::from(host.is_busy(protocol)) << 3;
            classes[RUNS + node].push(flags | host.outages().packed());
        }
        number
    }

    pub(super) fn number_inbox(
        &mut self,
        protocol: &P,
        node: usize,
        inbox: Arc<Network<P::Message>>,
        machine: &mut Machine,
    ) -> u32 {
        let (number, is_new) = self.inboxes[node].insert(inbox);
        if is_new {
            let senders = self.number_senders(protocol, &[(node, number)]);
            machine.tables.classes[SENDERS + node].push(senders);
        }
        number
    }

    /// Returns the id of all that timers read of these inboxes: the senders, and the timers that wait.
    pub(super) fn number_senders(&mut self, protocol: &P, inboxes: &[(usize, u32)]) -> u32 {
        let mut senders = 0;
        let mut throttled = Vec::new();
        for (node, number) in inboxes {
            let inbox = &self.inboxes[*node][*number];
            senders |= inbox.senders(|it| protocol.delays_timers(it));
            throttled.extend(inbox.throttled(self.timer_messages));
        }
        throttled.sort_unstable();
        throttled.dedup();
        u32::from(senders) | self.throttled.intern(throttled) << 9
    }

    pub(super) fn number_counts(&mut self, mut counts: Counts, machine: &mut Machine) -> u32 {
        if machine.is_reduced {
            counts.struck = 0;
        }
        let (number, is_new) = self.counts.insert(counts);
        if is_new {
            let counts = &self.counts[number];
            let classes = &mut machine.tables.classes;
            classes[LEFT].push(self.left.intern(counts.left));
            let open = counts.left.open();
            classes[NODE_FAULTS].push(self.left.intern(open.of_nodes()));
            classes[MESSAGE_FAULTS].push(self.left.intern(open.of_messages()));
            classes[ISOLATED].push(counts.isolated.into());
            classes[CLIENTS].push(self.clients.intern(counts.clients.clone()));
            classes[STRUCK].push(counts.struck);
            let schedule = counts.schedule;
            classes[UNSCHEDULED].push(self.unscheduled.intern(Counts {
                schedule: Schedule::default(),
                ..counts.clone()
            }));
            classes[FREEDOM]
                .push(u32::from(schedule.scripted) << 1 | u32::from(schedule.preemptions > 0));
            classes[TURN].push(schedule.turn());
            if machine.is_reduced {
                let mut base = counts.clone();
                base.left = Faults::default();
                base.schedule.preemptions = 0;
                let base = self.bases.intern(base);
                let mut left = [schedule.preemptions; 11];
                left[..10].copy_from_slice(&counts.left.named().map(|(_, left)| left));
                machine.budgets.push(Budgets { base, left });
            }
        }
        number
    }

    /// Interns the parts of a state and returns their ids.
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
            row.push(self.number_inbox(protocol, node, inbox, machine));
        }
        row.push(self.ghosts.intern(Arc::clone(&state.ghost)));
        row.push(self.number_counts(state.counts(), machine));
        row
    }
}

/// A state that is rebuilt from interned parts, with the row of ids that it was last loaded from.
pub(super) struct LoadedState<P: Protocol> {
    pub(super) state: State<P>,
    pub(super) row: Vec<u32>,
    in_flight: Vec<u32>,
}

impl<P: Protocol> LoadedState<P> {
    pub(super) fn new(state: State<P>) -> Self {
        LoadedState {
            state,
            row: Vec::new(),
            in_flight: Vec::new(),
        }
    }

    /// Loads the state with the part ids in `row`, except its network, which few computations read.
    pub(super) fn load(&mut self, parts: &Parts<P>, row: &[u32]) {
        let changed = |part: u8| {
            let value = row[usize::from(part)];
            (self.row.get(usize::from(part)) != Some(&value)).then_some(value)
        };
        for node in 0..parts.nodes {
            if let Some(host) = changed(parts.host(node)) {
                self.state.hosts[node] = Arc::clone(&parts.hosts[node][host]);
            }
        }
        if let Some(ghost) = changed(parts.ghost()) {
            self.state.ghost = Arc::clone(&parts.ghosts[ghost]);
        }
        if let Some(counts) = changed(parts.count()) {
            self.state.set_counts(parts.counts[counts].clone());
        }
        row.clone_into(&mut self.row);
    }

    pub(super) fn load_network(&mut self, parts: &Parts<P>, row: &[u32]) {
        let inboxes = &row[usize::from(parts.inbox(0))..][..parts.nodes];
        if self.in_flight != inboxes {
            inboxes.clone_into(&mut self.in_flight);
            let inboxes = inboxes.iter().zip(&parts.inboxes);
            let inboxes = inboxes.map(|(inbox, all)| &*all[*inbox]);
            self.state.network = Arc::new(Network::watched(inboxes));
        }
    }
}

impl<P: Protocol> Decoder for Parts<P> {
    fn scratch(&self) -> Box<dyn Any + Send> {
        Box::new(LoadedState::new(self.initial.clone()))
    }

    fn decode<'s>(&self, row: &[u32], scratch: &'s mut dyn Any) -> &'s dyn Any {
        let loaded: &mut LoadedState<P> = scratch.downcast_mut().expect("it comes from `scratch`");
        loaded.load(self, row);
        loaded.load_network(self, row);
        &loaded.state
    }

    fn visit(&self, part: usize, value: u32, visit: &mut dyn FnMut(&dyn Contents)) {
        let contents: Option<&dyn Contents> = match part.checked_sub(self.nodes) {
            None => self.hosts[part].get(value).map(|it| it as _),
            Some(node) if node < self.nodes => self.inboxes[node].get(value).map(|it| it as _),
            _ if part == usize::from(self.ghost()) => self.ghosts.get(value).map(|it| it as _),
            _ => self.counts.get(value).map(|it| it as _),
        };
        contents.into_iter().for_each(visit);
    }
}
