//! The actions of a cluster, and which of them are enabled in a state.

use std::borrow::Cow;

use concord_search::fingerprint::hash;
use concord_search::identifier::Identifier;

use super::Cluster;
use super::bounds::{Faults, Timers};
use super::exchange::Exchange as _;
use super::extension::ProtocolExtension as _;
use super::interruption::Interruption;
use super::link_fault::DROP;
use super::outage::{BACK_UP, CUT_LINK, DIE};
use super::protocol::Protocol;
use super::state::{Host, State};
use super::transition::{Step, Workload};

/// An action of a cluster running the protocol `P`.
pub type Action<P> = ActionOf<
    <P as Protocol>::Call,
    <P as Protocol>::Message,
    <P as Protocol>::Query,
    <P as Protocol>::Tick,
>;

/// An action of a cluster. It contains its arguments by value, so a saved action can be replayed.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum ActionOf<C, M, Q, T> {
    /// A stopped node starts from its disk.
    Start { node: u8 },
    /// A client makes the next call of its program.
    Call {
        client: u8,
        /// The client's request.
        call: C,
    },
    /// A message is delivered to its receiver.
    Deliver { to: u8, from: u8, message: M },
    /// A message is delivered, and a copy of it stays in flight.
    Duplicate { to: u8, from: u8, message: M },
    /// A message is lost. In a simplified ordered network, only the next message of a link can be lost, because losing
    /// a later one can wait until its turn.
    Lose { to: u8, from: u8, message: M },
    /// A message arrives damaged.
    Damage {
        to: u8,
        from: u8,
        /// The message as it was sent.
        message: M,
        /// The damaged message that the receiver gets.
        damaged: M,
    },
    /// A peer answers an outstanding query.
    Answer {
        node: u8,
        query: Q,
        /// The first peer that can answer the query. All such peers return the same answer.
        from: u8,
    },
    /// A peer answers an outstanding query, and the answer is damaged.
    CorruptAnswer { node: u8, query: Q, from: u8 },
    /// A query ends without an answer because no peer can answer it.
    GiveUp { node: u8, query: Q },
    /// A query ends without an answer although a peer could answer it.
    FailQuery { node: u8, query: Q },
    /// A pending publication (a broadcast whose outcome the node awaits) is sent, and the node is notified.
    Publish { node: u8, ticket: u32 },
    /// A pending publication (a broadcast whose outcome the node awaits) fails, and the node is notified.
    FailPublish { node: u8, ticket: u32 },
    /// A timer fires.
    Tick { node: u8, tick: T },
    /// A node crashes between steps.
    Crash {
        node: u8,
        /// The number of unsynced writes that survive. The disk preserves order, so these are the oldest.
        kept: u8,
    },
    /// A node crashes during a step.
    CrashDuring {
        action: Box<Self>,
        /// The number of the step's effects that are executed before the crash.
        effects: u8,
        /// The number of unsynced writes that survive the crash, oldest first.
        kept: u8,
        /// The crash point, named after the step's last write that reached the disk.
        point: Cow<'static, str>,
        /// The executed messages and replies that have not left, numbered from 1 in ascending order. Only the real
        /// network has any.
        unsent: Vec<usize>,
    },
    /// The disk of a stopped node is wiped, or restored from a backup ([`Protocol::has_backups`]). On the real
    /// network, a running node crashes first.
    LoseData { node: u8 },
    /// A node shuts down gracefully.
    Close { node: u8 },
    /// A node is isolated from all others, on the simplified network.
    Partition { node: u8 },
    /// An isolated node is reconnected. On the real network, all cut links are repaired.
    Heal { node: u8 },
    /// A node crashes at the end of a step and loses its disk, on the real network.
    LoseDataDuring {
        action: Box<Self>,
        /// The number of the step's effects.
        effects: u8,
        /// The messages and replies that have not left, numbered from 1 in ascending order.
        unsent: Vec<usize>,
    },
    /// A node's disk is backed up between steps; see [`Cluster::with_backups`].
    BackUp {
        node: u8,
        /// The number of unsynced writes in the backup, oldest first.
        kept: u8,
    },
    /// A node takes a whole step, and its disk is backed up between two of the step's writes.
    BackUpDuring {
        action: Box<Self>,
        /// The number of the step's effects that precede the backup.
        effects: u8,
        /// The number of unsynced writes in the backup, oldest first.
        kept: u8,
    },
    /// A stopped node loses its disk and never starts again; see [`Cluster::with_deaths`].
    Die { node: u8 },
    /// A link fails forever in one direction; see [`Cluster::with_one_way_links`].
    CutLink { to: u8, from: u8 },
    /// A message is dropped because its link is cut or its receiver is down, on the real network. This spends no budget.
    Drop {
        to: u8,
        from: u8,
        message: M,
        /// The message's index among the equal ones on its link, oldest first.
        copy: u8,
    },
    /// A message is lost while an older, equal one stays in flight, on the real network.
    LoseCopy {
        to: u8,
        from: u8,
        message: M,
        /// The message's index among the equal ones on its link, oldest first. The loss of the oldest is
        /// [`ActionOf::Lose`].
        copy: u8,
    },
    /// The links from a group of nodes to all others are cut, on the real network.
    PartitionGroups {
        /// The nodes of the group, as a bit mask.
        group: u8,
        /// Whether the links into the group are cut too.
        is_symmetric: bool,
    },
}

impl<C, M, Q, T> ActionOf<C, M, Q, T> {
    /// Returns the step during which a crash, a data loss or a backup occurs, or else the action itself.
    pub fn step(&self) -> &Self {
        match self {
            Self::CrashDuring { action, .. }
            | Self::LoseDataDuring { action, .. }
            | Self::BackUpDuring { action, .. } => action,
            _ => self,
        }
    }
}

/// Returns a node's display name: a, b, c and so on.
#[must_use]
pub fn letter(node: u8) -> char {
    char::from(b'a' + node)
}

impl<P: Protocol> Cluster<P> {
    /// Appends every action that is enabled in `state`. The order is fixed, because the search stores a path as indices
    /// into this list.
    pub(super) fn enabled(&self, state: &State<P>, actions: &mut Vec<Action<P>>) {
        let first = actions.len();
        self.all_actions(state, actions);
        debug_assert!(
            self.excluded_kinds().is_empty()
                || actions[first..]
                    .iter()
                    .all(|action| !self.excluded_kinds().contains(&self.kind(action))),
            "an action occurred that the bounds declare never to occur",
        );
    }

    /// Appends every enabled action. Unlike [`Self::enabled`], allows the kinds that the bounds declare never to occur,
    /// because a log can lead to states outside the workload.
    pub(super) fn all_actions(&self, state: &State<P>, actions: &mut Vec<Action<P>>) {
        let first = actions.len();
        self.atomic_actions(state, actions);
        if self.may_interrupt(state) {
            self.crashes_during(state, first, actions, Workload::Programs);
        }
    }

    /// Appends the enabled actions, except crashes and backups during a step.
    pub(super) fn atomic_actions(&self, state: &State<P>, actions: &mut Vec<Action<P>>) {
        for node in 0..state.hosts.len() as u8 {
            for (query, gives_up) in self.outstanding(state, node) {
                self.query_actions(state, node, query, gives_up, actions);
            }
            self.own_actions(state, node, actions);
        }
        self.call_actions(state, actions);
        let pair = self.next_pair(state);
        for to in 0..state.hosts.len() as u8 {
            self.arrivals(state, pair, to, actions);
        }
    }

    /// Returns a node's outstanding queries, each with whether it may time out.
    pub(super) fn outstanding(&self, state: &State<P>, node: u8) -> Vec<(P::Query, bool)> {
        let Some(machine) = state.machine(usize::from(node)) else {
            return Vec::new();
        };
        let queries = self.protocol.exchange().queries(machine).into_iter();
        let outstanding = queries.map(|query| {
            let gives_up = self.protocol.exchange().may_give_up(machine, &query);
            (query, gives_up)
        });
        outstanding.collect()
    }

    /// Appends the enabled local actions and faults of a node, except those that end a query.
    pub(super) fn own_actions(&self, state: &State<P>, node: u8, actions: &mut Vec<Action<P>>) {
        let host = &state.hosts[usize::from(node)];
        // A busy node is in the middle of a step, and nothing else happens until that ends. Its ticks continue the step, so
        // the bounds on timers do not apply to them.
        if let Some(busy) = self.busy_node(state) {
            let machine = (busy == node).then(|| host.machine.as_ref()).flatten();
            let ticks = machine.map_or_else(Vec::new, |it| self.protocol.ticks(it));
            actions.extend(ticks.into_iter().map(|tick| ActionOf::Tick { node, tick }));
            return;
        }
        let open = self.open_faults(state, node);
        match &host.machine {
            None => {
                if self.may_start(state, usize::from(node)) {
                    actions.push(ActionOf::Start { node });
                }
                // A data loss that leaves the disk unchanged would only spend its budget.
                if open.data_losses > 0
                    && *host.durable(&self.protocol)
                        != host.backup_or_blank(&self.protocol, usize::from(node))
                {
                    actions.push(ActionOf::LoseData { node });
                }
            }
            Some(machine) => {
                for (ticket, _) in self.protocol.exchange().publications(machine) {
                    actions.push(ActionOf::Publish { node, ticket });
                    if open.failed_publications > 0 {
                        actions.push(ActionOf::FailPublish { node, ticket });
                    }
                }
                for tick in self.protocol.ticks(machine) {
                    if self.fires(state, node, &tick) {
                        actions.push(ActionOf::Tick { node, tick });
                    }
                }
                for tick in self.connection_ticks(state, node) {
                    actions.push(ActionOf::Tick { node, tick });
                }
                if open.crashes > 0 {
                    let kept = 0..=host.unsynced().len() as u8;
                    actions.extend(kept.map(|kept| ActionOf::Crash { node, kept }));
                }
                if open.data_losses > 0 && self.is_real() {
                    actions.push(ActionOf::LoseData { node });
                }
                if open.closes > 0 {
                    actions.push(ActionOf::Close { node });
                }
            }
        }
        if self.is_real() {
            // A partition concerns the whole cluster, so it is listed only once.
            if node == 0 {
                self.partition_actions(state, actions);
            }
        } else if state.isolated() & (1 << node) != 0 {
            actions.push(ActionOf::Heal { node });
        } else if open.partitions > 0 && self.may_isolate(state, node) {
            actions.push(ActionOf::Partition { node });
        }
        self.outage_actions(state, node, actions);
    }

    /// Returns the steps of connections that are enabled at a running node.
    pub(super) fn connection_ticks(&self, state: &State<P>, node: u8) -> Vec<P::Tick> {
        let may_lose = || state.message_faults().losses > 0;
        let is_cut = |from, to| state.network.is_cut(from, to);
        self.protocol
            .extension()
            .connection_ticks(state, node, &may_lose, &is_cut)
    }

    /// Returns the remaining budgets for the faults of a node, each capped at 1.
    fn open_faults(&self, state: &State<P>, node: u8) -> Faults {
        let mut open = state.node_faults();
        if !self.is_faulty(1 << node) {
            open.crashes = 0;
            open.data_losses = 0;
        }
        open
    }

    /// Returns whether faults can affect any of the nodes in a bit mask.
    pub(super) fn is_faulty(&self, nodes: u8) -> bool {
        self.protocol.extension().faulty_nodes() & nodes != 0
    }

    /// Returns whether the bounds on timers let a node's pending timer fire now.
    pub(super) fn fires(&self, state: &State<P>, node: u8, tick: &P::Tick) -> bool {
        if !self.protocol.extension().is_due(state, node, tick) {
            return false;
        }
        if !self.protocol.is_timer(tick) {
            return true;
        }
        if self.is_throttled(state, node, tick) && !self.preemptions_bound_timers() {
            return false;
        }
        match self.bounds.timers {
            Timers::Anytime => true,
            Timers::AfterOwnDelivery => {
                state.network.senders(|it| self.protocol.delays_timers(it)) & 1 << node == 0
            }
            Timers::AfterDelivery => state.network.is_empty(),
        }
    }

    /// Returns whether a node may be isolated. With two nodes only the first may, as isolating either is equivalent.
    fn may_isolate(&self, state: &State<P>, node: u8) -> bool {
        match state.hosts.len() {
            0 | 1 => false,
            2 => node == 0,
            _ => true,
        }
    }

    /// Appends the actions that end an outstanding query: answers, timeouts and failures.
    pub(super) fn query_actions(
        &self,
        state: &State<P>,
        node: u8,
        query: P::Query,
        gives_up: bool,
        actions: &mut Vec<Action<P>>,
    ) {
        let Some((from, answer)) = self.answerer(state, node, &query) else {
            if gives_up {
                actions.push(ActionOf::GiveUp { node, query });
            }
            return;
        };
        let open = state.node_faults();
        if gives_up && open.failed_queries > 0 {
            let query = query.clone();
            actions.push(ActionOf::FailQuery { node, query });
        }
        if open.corrupt_answers > 0 && self.protocol.exchange().corrupt(answer).is_some() {
            let query = query.clone();
            actions.push(ActionOf::CorruptAnswer { node, query, from });
        }
        actions.push(ActionOf::Answer { node, query, from });
    }

    /// Appends the enabled client calls.
    pub(super) fn call_actions(&self, state: &State<P>, actions: &mut Vec<Action<P>>) {
        if self.busy_node(state).is_some() || !self.has_calls_left(state) {
            return;
        }
        let clients = state.clients();
        for (client, (program, at)) in self.bounds.clients.iter().zip(clients).enumerate() {
            let next = program.calls.get(usize::from(at.made));
            if let Some(call) = next
                && !at.waiting
                && let Some(machine) = state.machine(program.node)
                && self.protocol.may_call(machine, call)
            {
                actions.push(ActionOf::Call {
                    client: client as u8,
                    call: call.clone(),
                });
            }
        }
    }

    /// Appends the deliveries and faults of the messages to a node. With [`Links::InTurn`], only `pair` may deliver.
    pub(super) fn arrivals(
        &self,
        state: &State<P>,
        pair: Option<(u8, u8)>,
        to: u8,
        actions: &mut Vec<Action<P>>,
    ) {
        if self.is_real() && (state.network.to(to).is_empty() || self.busy_node(state).is_some()) {
            return;
        }
        for packet in state.network.next(to, self.bounds.order, self.stream()) {
            let (from, message) = (packet.from, &packet.message);
            let open = state.message_faults();
            if self.deliverable(state, pair, (to, from), message) {
                if open.damages > 0 {
                    let damages = self.protocol.damages(message).into_iter();
                    actions.extend(damages.map(|damaged| ActionOf::Damage {
                        to,
                        from,
                        message: message.clone(),
                        damaged,
                    }));
                }
                let message = message.clone();
                actions.push(ActionOf::Deliver { to, from, message });
                if open.duplicates > 0 && self.is_faulty(1 << to | 1 << from) {
                    let message = packet.message.clone();
                    actions.push(ActionOf::Duplicate { to, from, message });
                }
            }
            // A message can be lost even while it cannot be delivered. The real network lists its losses below.
            if open.losses > 0 && !self.is_real() {
                let message = message.clone();
                actions.push(ActionOf::Lose { to, from, message });
            }
        }
        if self.is_real() {
            self.removal_actions(state, to, actions);
        }
    }

    /// Returns whether a crash or a backup may happen within a step.
    pub(super) fn may_interrupt(&self, state: &State<P>) -> bool {
        let open = state.node_faults();
        open.crashes > 0 || self.is_real() && open.data_losses > 0 || self.may_back_up(state)
    }

    /// Returns the crashes and backups within a step, in a state where [`Self::may_interrupt`] holds.
    pub(super) fn open_interruptions(
        &self,
        state: &State<P>,
        host: &Host<P>,
        step: &Step<P>,
    ) -> Vec<Interruption> {
        let mut open = Vec::new();
        if self.is_real() {
            let faults = self.open_faults(state, step.node as u8);
            for (budget, erases) in [(faults.crashes, false), (faults.data_losses, true)] {
                if budget > 0 {
                    open.extend(self.real_interruptions(host, step, erases));
                }
            }
        } else if self.outages.backups == 0 || state.node_faults().crashes > 0 {
            // Without backups the state is not read, so the result is memoized per step.
            open = self.atomic_interruptions(host, step);
        }
        if self.may_back_up(state) {
            open.extend(Self::backups_during(host, step));
        }
        open
    }

    /// Appends the crashes during the steps in `actions[first..]`.
    pub(super) fn crashes_during(
        &self,
        state: &State<P>,
        first: usize,
        actions: &mut Vec<Action<P>>,
        workload: Workload,
    ) {
        // The range is evaluated once, so the loop does not visit the crashes that it appends.
        for index in first..actions.len() {
            let Some(step) = self.step_in(state, &actions[index], workload) else {
                continue;
            };
            for interruption in self.open_interruptions(state, &state.hosts[step.node], &step) {
                let action = interruption.of(actions[index].clone());
                actions.push(action);
            }
        }
    }

    /// Returns the node that an action changes, if any.
    pub(super) fn actor(&self, action: &Action<P>) -> Option<usize> {
        match action {
            ActionOf::Call { client, .. } => Some(self.node_of(*client)),
            ActionOf::Deliver { to: node, .. }
            | ActionOf::Duplicate { to: node, .. }
            | ActionOf::Damage { to: node, .. }
            | ActionOf::Start { node }
            | ActionOf::Answer { node, .. }
            | ActionOf::CorruptAnswer { node, .. }
            | ActionOf::GiveUp { node, .. }
            | ActionOf::FailQuery { node, .. }
            | ActionOf::Publish { node, .. }
            | ActionOf::FailPublish { node, .. }
            | ActionOf::Tick { node, .. }
            | ActionOf::Crash { node, .. }
            | ActionOf::LoseData { node }
            | ActionOf::Close { node }
            | ActionOf::BackUp { node, .. }
            | ActionOf::Die { node }
            | ActionOf::CutLink { to: node, .. } => Some(usize::from(*node)),
            ActionOf::CrashDuring { action, .. }
            | ActionOf::LoseDataDuring { action, .. }
            | ActionOf::BackUpDuring { action, .. } => self.actor(action),
            ActionOf::Lose { .. }
            | ActionOf::LoseCopy { .. }
            | ActionOf::Drop { .. }
            | ActionOf::Partition { .. }
            | ActionOf::PartitionGroups { .. }
            | ActionOf::Heal { .. } => None,
        }
    }

    /// Returns the name of an action's kind.
    pub(super) fn kind(&self, action: &Action<P>) -> &'static str {
        match action {
            ActionOf::Start { .. } => "start",
            ActionOf::Call { call, .. } => self.protocol.call_name(call),
            ActionOf::Deliver { .. } => "deliver",
            ActionOf::Duplicate { .. } => "duplicate",
            ActionOf::Lose { .. } | ActionOf::LoseCopy { .. } => "lose",
            ActionOf::Drop { .. } => DROP,
            ActionOf::Damage { damaged, .. } => self.protocol.damage_name(damaged),
            ActionOf::Answer { .. } => "answer",
            ActionOf::CorruptAnswer { .. } => "corrupt_answer",
            ActionOf::GiveUp { .. } => "give_up",
            ActionOf::FailQuery { .. } => "fail_query",
            ActionOf::Publish { .. } => "publish",
            ActionOf::FailPublish { .. } => "fail_publish",
            ActionOf::Tick { tick, .. } => self.protocol.tick_name(tick),
            ActionOf::Crash { .. } => "crash",
            ActionOf::CrashDuring { point, .. } => self
                .crash_points
                .iter()
                .find(|name| **name == point)
                .map_or("crash", |name| name),
            ActionOf::LoseData { .. } | ActionOf::LoseDataDuring { .. } => "lose_data",
            ActionOf::Close { .. } => "close",
            ActionOf::Partition { .. } | ActionOf::PartitionGroups { .. } => "partition",
            ActionOf::Heal { .. } => "heal",
            ActionOf::BackUp { .. } | ActionOf::BackUpDuring { .. } => BACK_UP,
            ActionOf::Die { .. } => DIE,
            ActionOf::CutLink { .. } => CUT_LINK,
        }
    }

    /// Returns the key that, together with the action's kind, identifies its fairness constraint.
    pub(super) fn instance(&self, action: &Action<P>, keys: &Identifier) -> u64 {
        match action {
            ActionOf::Start { node }
            | ActionOf::Crash { node, .. }
            | ActionOf::LoseData { node }
            | ActionOf::Close { node }
            | ActionOf::Partition { node }
            | ActionOf::Heal { node }
            | ActionOf::BackUp { node, .. }
            | ActionOf::Die { node }
            | ActionOf::CutLink { to: node, .. } => hash(node),
            // All of these partitions share one constraint.
            ActionOf::PartitionGroups { .. } => 0,
            ActionOf::Call { client, .. } => hash(client),
            // `keys` compares by `==`, so unequal messages do not share a constraint even if `Hash` ignores a
            // difference.
            ActionOf::Deliver { to, from, message }
            | ActionOf::Duplicate { to, from, message }
            | ActionOf::Lose { to, from, message }
            | ActionOf::LoseCopy {
                to, from, message, ..
            }
            | ActionOf::Drop {
                to, from, message, ..
            }
            | ActionOf::Damage {
                to, from, message, ..
            } => hash(&(to, from, keys.number(message))),
            ActionOf::Answer { node, query, .. }
            | ActionOf::CorruptAnswer { node, query, .. }
            | ActionOf::GiveUp { node, query }
            | ActionOf::FailQuery { node, query } => hash(&(node, keys.number(query))),
            ActionOf::Publish { node, ticket } | ActionOf::FailPublish { node, ticket } => {
                hash(&(node, ticket))
            }
            ActionOf::Tick { node, tick } => hash(&(node, keys.number(tick))),
            ActionOf::CrashDuring { action, .. }
            | ActionOf::LoseDataDuring { action, .. }
            | ActionOf::BackUpDuring { action, .. } => self.instance(action, keys),
        }
    }
}

/// Returns the amount that an action spends from each budget in [`Faults`], without the cost of an interrupted step.
pub(super) fn cost<C, M, Q, T>(action: &ActionOf<C, M, Q, T>) -> Faults {
    let mut cost = Faults::default();
    match action {
        ActionOf::Duplicate { .. } => cost.duplicates = 1,
        ActionOf::Lose { .. } | ActionOf::LoseCopy { .. } => cost.losses = 1,
        ActionOf::Damage { .. } => cost.damages = 1,
        ActionOf::CorruptAnswer { .. } => cost.corrupt_answers = 1,
        ActionOf::FailQuery { .. } => cost.failed_queries = 1,
        ActionOf::FailPublish { .. } => cost.failed_publications = 1,
        ActionOf::Crash { .. } | ActionOf::CrashDuring { .. } => cost.crashes = 1,
        ActionOf::LoseData { .. } | ActionOf::LoseDataDuring { .. } => cost.data_losses = 1,
        ActionOf::Close { .. } => cost.closes = 1,
        ActionOf::Partition { .. } | ActionOf::PartitionGroups { .. } => cost.partitions = 1,
        ActionOf::Start { .. }
        | ActionOf::Call { .. }
        | ActionOf::Deliver { .. }
        | ActionOf::Answer { .. }
        | ActionOf::GiveUp { .. }
        | ActionOf::Publish { .. }
        | ActionOf::Tick { .. }
        | ActionOf::Heal { .. }
        | ActionOf::Drop { .. }
        | ActionOf::BackUp { .. }
        | ActionOf::BackUpDuring { .. }
        | ActionOf::Die { .. }
        | ActionOf::CutLink { .. } => {}
    }
    cost
}
