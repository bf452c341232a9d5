//! The transition function of a cluster.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use concord_search::invalid::ENDLESS;

use super::Cluster;
use super::actions::{Action, ActionOf, cost};
use super::bounds::{Links, Order, Publications};
use super::change::{Change, CountsChange, CrashUpdate, NetworkChange};
use super::exchange::Exchange as _;
use super::extension::ProtocolExtension as _;
use super::interruption::{Fault, Interruption};
use super::link_fault::SPLIT;
use super::network::{Network, Packet, Timer};
use super::protocol::{Cause, Effect, Event, Protocol, Seen, token};
use super::schedule::Schedule;
use super::state::{Client, Host, State, StepEnd, Writes};

/// The maximum number of effects of one step, if its publications succeed at once.
const MAX_EFFECTS: usize = 100_000;

/// A node's step whose effects have not been executed yet.
pub(super) struct Step<P: Protocol> {
    pub(super) node: usize,
    /// The cause of the step.
    pub(super) cause: Cause<P>,
    /// The machine after the step.
    machine: P::Machine,
    /// The effects to execute, in order.
    pub(super) effects: Vec<Effect<P>>,
    /// The timer to which the step's messages belong.
    owner: Option<Timer>,
}

/// The set of calls, timeouts and deliveries that are allowed: those within the bounds, or any.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Workload {
    /// Allows each client's next programmed call, and the actions that [`Timers`](super::Timers) and [`Links`] permit.
    Programs,
    /// Allows any call, timeout or delivery. Used to validate logs.
    Any,
}

/// The details of a transition that the history variables observe.
pub(super) struct Observation<'a, P: Protocol> {
    pub(super) cause: &'a Cause<P>,
    pub(super) crashed: bool,
    /// The effects that were executed.
    pub(super) effects: &'a [Effect<P>],
    /// The message that the step took from the network, if the protocol observes removals.
    pub(super) delivered: Option<&'a Packet<P::Message>>,
    /// The tokens of the abandoned calls.
    pub(super) abandoned: &'a [u32],
    /// The crashed node before its disk was erased, if the transition does both. They are observed in turn.
    pub(super) before_data_loss: Option<&'a Arc<Host<P>>>,
}

impl<P: Protocol> Cluster<P> {
    pub(super) fn initial_states(&self) -> Vec<State<P>> {
        let mut states = if self.script.is_used() {
            vec![self.scripted_start()]
        } else {
            self.unscripted_starts()
        };
        for state in &mut states {
            state.schedule.preemptions = self.preemptions.unwrap_or(0);
            self.protocol.extension().observe_transition(None, state);
        }
        states
    }

    /// Returns the state in which all nodes have started. If a crash can cut a first start short, a state before those
    /// starts follows. Its paths are longer, so a shortest counterexample begins there only if it needs such a crash.
    pub(super) fn unscripted_starts(&self) -> Vec<State<P>> {
        let mut states = vec![self.initial()];
        if (0..self.bounds.replicas).any(|node| self.before_first_start(node).is_some()) {
            states.push(self.start_nodes(true));
        }
        states
    }

    /// Returns whether a crash or a data loss could strike a node during the start that precedes the initial state.
    pub(super) fn may_crash_at_first_start(&self, node: usize) -> bool {
        let faults = self.bounds.faults;
        self.is_real()
            && self.bounds.started
            && self.is_faulty(1 << node)
            && (faults.crashes > 0 || faults.data_losses > 0)
    }

    pub(super) fn before_first_start(&self, node: usize) -> Option<P::Machine> {
        if !self.may_crash_at_first_start(node) {
            return None;
        }
        self.protocol.extension().before_first_start(node)
    }

    /// Returns the first initial state.
    pub(super) fn initial(&self) -> State<P> {
        self.start_nodes(false)
    }

    /// Returns an initial state. With `postpones`, the starts that a crash can cut short are yet to happen.
    fn start_nodes(&self, postpones: bool) -> State<P> {
        let blank = |node| Arc::new(Host::blank(&self.protocol, node));
        let mut state = State {
            hosts: (0..self.bounds.replicas).map(blank).collect(),
            network: Arc::default(),
            clients: vec![Client::default(); self.bounds.clients.len()],
            left: self.bounds.faults,
            isolated: 0,
            struck: 0,
            ghost: Arc::default(),
            schedule: Schedule::default(),
        };
        if self.bounds.started {
            for node in 0..self.bounds.replicas {
                let action = ActionOf::Start { node: node as u8 };
                let mut step = self.step(&state, &action).expect("the node is stopped");
                if postpones && let Some(machine) = self.before_first_start(node) {
                    step.machine = machine;
                    step.effects.clear();
                }
                // These starts precede the initial state, so no later crash may undo their writes.
                step.effects.push(Effect::Sync);
                let change = self.whole(&state.hosts[node], &action, &step);
                let next = self.apply(&state, change, Some(&step.cause), &step.effects);
                state = next.expect("a start costs nothing");
            }
        }
        state
    }

    /// Returns the state after `action`, or `None` if the action is not enabled in `last`.
    pub(super) fn execute(&self, last: &State<P>, action: &Action<P>) -> Option<State<P>> {
        let schedule = self.schedule_after(last, action)?;
        let mut next = self.execute_in(last, action, Workload::Programs)?;
        next.schedule = schedule;
        self.protocol
            .extension()
            .observe_transition(Some(last), &mut next);
        Some(next)
    }

    /// Returns the state after `action`, or `None` if `workload` does not enable the action in `last`.
    pub(super) fn execute_in(
        &self,
        last: &State<P>,
        action: &Action<P>,
        workload: Workload,
    ) -> Option<State<P>> {
        if let Some(busy) = self.busy_node(last)
            && !matches!(action.step(), ActionOf::Tick { node, .. } if *node == busy)
        {
            return None;
        }
        if self.actor(action).is_none() {
            if !self.may_befall(last, action) {
                return None;
            }
            return self.apply(last, self.outside(action), None, &[]);
        }
        match action {
            ActionOf::LoseData { node } | ActionOf::Crash { node, .. } => {
                let host = last.hosts.get(usize::from(*node))?;
                let change = self.at_rest(host, action)?;
                self.apply(last, change, self.at_rest_cause(action).as_ref(), &[])
            }
            ActionOf::BackUp { node, .. }
            | ActionOf::Die { node }
            | ActionOf::CutLink { to: node, .. } => {
                let host = last.hosts.get(usize::from(*node))?;
                let mut enabled = Vec::new();
                self.outage_actions(last, *node, &mut enabled);
                if !enabled.contains(action) {
                    return None;
                }
                let change = self.outage_change(host, action)?;
                self.apply(last, change, self.at_rest_cause(action).as_ref(), &[])
            }
            ActionOf::BackUpDuring { .. } if !self.may_back_up(last) => None,
            ActionOf::CrashDuring { action: inner, .. }
            | ActionOf::LoseDataDuring { action: inner, .. }
            | ActionOf::BackUpDuring { action: inner, .. } => {
                let step = self.step_in(last, inner, workload)?;
                let host = &last.hosts[step.node];
                let interruption = self.interruption_by(host, &step, action)?;
                let change = self.cut_short(host, inner, &step, &interruption);
                let executed = self.executed(&step, &interruption);
                self.apply(last, change, Some(&step.cause), &executed)
            }
            _ => {
                let step = self.step_in(last, action, workload)?;
                let change = self.whole(&last.hosts[step.node], action, &step);
                self.apply(last, change, Some(&step.cause), &step.effects)
            }
        }
    }

    /// Returns the [`Cause`] of a crash between steps, a data loss or a death, or `None` for any other action.
    pub(super) fn at_rest_cause(&self, action: &Action<P>) -> Option<Cause<P>> {
        match action {
            ActionOf::LoseData { .. } | ActionOf::Die { .. } => Some(Cause::DataLoss),
            ActionOf::Crash { .. } => Some(Cause::Crash),
            _ => None,
        }
    }

    /// Returns whether a network fault or a heal is enabled, ignoring its budget.
    fn may_befall(&self, state: &State<P>, action: &Action<P>) -> bool {
        if self.is_real() {
            return self.is_link_action_enabled(state, action);
        }
        match action {
            ActionOf::Lose { to, from, message } => {
                let order = self.bounds.order;
                let network = &state.network;
                network
                    .find(order, self.stream(), *to, *from, message)
                    .is_some()
            }
            ActionOf::Partition { node } => {
                usize::from(*node) < state.hosts.len() && state.isolated() & 1 << node == 0
            }
            ActionOf::Heal { node } => {
                usize::from(*node) < state.hosts.len() && state.isolated() & 1 << node != 0
            }
            _ => false,
        }
    }

    /// Returns the change made by a message loss, a partition or a heal.
    pub(super) fn outside(&self, action: &Action<P>) -> Change<P> {
        let mut change = Change {
            host: None,
            crashed: None,
            traffic: NetworkChange::default(),
            tally: CountsChange {
                cost: cost(action),
                ..CountsChange::default()
            },
        };
        match action {
            ActionOf::Lose { to, from, message } => {
                change.traffic.taken = Some(packet(*to, *from, message));
            }
            ActionOf::LoseCopy {
                to,
                from,
                message,
                copy,
            }
            | ActionOf::Drop {
                to,
                from,
                message,
                copy,
            } => {
                change.traffic.taken = Some(packet(*to, *from, message));
                change.traffic.copy = *copy;
            }
            ActionOf::Partition { node } => change.tally.isolates = 1 << node,
            ActionOf::PartitionGroups {
                group,
                is_symmetric,
            } => {
                change.traffic.cuts = self.partition_cuts(*group, *is_symmetric);
                change.tally.isolates = SPLIT;
            }
            ActionOf::Heal { .. } if self.is_real() => {
                change.traffic.heals = u64::MAX;
                change.tally.heals = SPLIT;
            }
            ActionOf::Heal { node } => change.tally.heals = 1 << node,
            _ => {}
        }
        change
    }

    /// Returns the change made by a fault of a node between its steps, or `None` if the action is not enabled.
    pub(super) fn at_rest(&self, host: &Host<P>, action: &Action<P>) -> Option<Change<P>> {
        let (node, after, strikes) = match (action, &host.machine) {
            (ActionOf::LoseData { node }, None) => (
                *node,
                self.wiped(host, usize::from(*node)),
                CrashUpdate::Kept,
            ),
            (&ActionOf::LoseData { node }, Some(_)) if self.is_real() => {
                let crash = self.at_rest(host, &ActionOf::Crash { node, kept: 0 })?;
                return Some(self.erasing(crash));
            }
            (ActionOf::Crash { node, kept }, Some(machine)) => {
                let kept = usize::from(*kept);
                if kept > host.unsynced().len() {
                    return None;
                }
                let end = StepEnd::Crashed(kept);
                let machine = machine.clone();
                let after = host.after(&self.protocol, machine, host.lives, &[], end);
                let is_busy = self.has_begun(host);
                let bit = self.struck_bit("crash");
                (*node, after, CrashUpdate::AtRest { is_busy, bit })
            }
            _ => return self.outage_change(host, action),
        };
        Some(Change {
            host: Some((usize::from(node), after)),
            crashed: None,
            traffic: NetworkChange::default(),
            tally: CountsChange {
                cost: cost(action),
                stopped: Some(node),
                strikes,
                ..CountsChange::default()
            },
        })
    }

    fn wiped(&self, host: &Host<P>, node: usize) -> Host<P> {
        let wiped = host.wiped(&self.protocol, node);
        // A restored backup is spent. Otherwise it would keep equal later states apart.
        if self.outages.backups > 0 {
            return wiped.with_backup(None);
        }
        wiped
    }

    /// Turns the change of a crash into that of a data loss.
    fn erasing(&self, mut crash: Change<P>) -> Change<P> {
        if let Some((node, crashed)) = crash.host.take() {
            crash.host = Some((node, self.wiped(&crashed, node)));
            crash.crashed = Some(Arc::new(crashed));
        }
        crash.tally.cost.crashes -= 1;
        crash.tally.cost.data_losses += 1;
        crash.tally.strikes = CrashUpdate::During(0);
        crash
    }

    /// Returns whether a node has an unsynced write, a query or a publication pending. Client calls do not count.
    fn has_begun(&self, host: &Host<P>) -> bool {
        !host.unsynced().is_empty() || host.machine.as_ref().is_some_and(|it| self.is_waiting(it))
    }

    /// Returns whether a machine has an outstanding query or publication.
    pub(super) fn is_waiting(&self, machine: &P::Machine) -> bool {
        !self.protocol.exchange().queries(machine).is_empty()
            || !self.protocol.exchange().publications(machine).is_empty()
    }

    /// Returns the state change of a step that runs to completion.
    pub(super) fn whole(&self, host: &Host<P>, action: &Action<P>, step: &Step<P>) -> Change<P> {
        let end = match action {
            ActionOf::Close { .. } => StepEnd::Closed,
            _ if self.protocol.has_failed(&step.machine) => StepEnd::Closed,
            _ => StepEnd::Runs,
        };
        let strikes = match step.cause {
            Cause::Start => CrashUpdate::Forgotten,
            _ => CrashUpdate::Kept,
        };
        self.conclude(host, action, step, &step.effects, end, strikes)
    }

    /// Returns the state change of a step during which a crash or a backup occurs.
    pub(super) fn cut_short(
        &self,
        host: &Host<P>,
        action: &Action<P>,
        step: &Step<P>,
        interruption: &Interruption,
    ) -> Change<P> {
        let crash = |bit| {
            let end = StepEnd::Crashed(interruption.kept);
            let effects = self.executed(step, interruption);
            let mut change =
                self.conclude(host, action, step, &effects, end, CrashUpdate::During(bit));
            change.tally.cost.crashes += 1;
            change
        };
        match interruption.fault {
            Fault::Crash(point) => crash(self.struck_bit(point)),
            Fault::DataLoss => self.erasing(crash(0)),
            Fault::Backup => {
                let effects = &step.effects[..interruption.effects];
                // A backup does not stop the node: the whole step runs, and only the copy ends at the interruption.
                let mut change = self.whole(host, action, step);
                change.host = change.host.map(|(node, after)| {
                    let mut outages = after.outages();
                    outages.backups += 1;
                    let image = host.image(&self.protocol, effects, interruption.kept);
                    (node, after.with_backup(Some(image)).with_outages(outages))
                });
                change
            }
        }
    }

    /// Returns the state change of a step that executes `effects` and then ends as `end` says. After a crash, `effects`
    /// are only some of the step's.
    fn conclude(
        &self,
        host: &Host<P>,
        action: &Action<P>,
        step: &Step<P>,
        effects: &[Effect<P>],
        end: StepEnd,
        strikes: CrashUpdate,
    ) -> Change<P> {
        let node = step.node as u8;
        let mut traffic = NetworkChange {
            owner: step.owner,
            merges: !self.is_real()
                && self.bounds.order == Order::Unordered
                && self
                    .protocol
                    .extension()
                    .retransmissions()
                    .is_none_or(|test| test(&step.cause, &step.machine, &step.effects)),
            ..NetworkChange::default()
        };
        let mut tally = CountsChange {
            cost: cost(action),
            stopped: (end != StepEnd::Runs).then_some(node),
            strikes,
            ..CountsChange::default()
        };
        match action {
            ActionOf::Call { client, .. } => tally.calls = Some(*client),
            ActionOf::Tick { tick, .. } if self.protocol.extension().is_loss(tick) => {
                tally.cost.losses = 1
            }
            ActionOf::Deliver { to, from, message }
            | ActionOf::Damage {
                to, from, message, ..
            } => traffic.taken = Some(packet(*to, *from, message)),
            ActionOf::Publish { ticket, .. } => {
                let machine = host.machine.as_ref();
                if let Some(message) = machine.and_then(|m| self.publication(m, *ticket)) {
                    traffic.sent.extend(self.to_others(node, &message));
                }
            }
            _ => {}
        }
        for effect in effects {
            match effect {
                Effect::Send { to, message } => {
                    let exists = *to < self.bounds.replicas;
                    assert!(exists, "a message has an invalid receiver: {message:?}");
                    traffic.sent.push(packet(*to as u8, node, message));
                }
                Effect::Broadcast(message) => traffic.sent.extend(self.to_others(node, message)),
                Effect::Reply { token, .. } => tally.replies.push(*token),
                Effect::Write(_) | Effect::Sync => {}
            }
        }
        let lives = match step.cause {
            Cause::Start => host.lives + 1,
            _ => host.lives,
        };
        let machine = step.machine.clone();
        let mut after = host.after(&self.protocol, machine, lives, effects, end);
        let mut outages = host.outages();
        if matches!(step.cause, Cause::Start) {
            outages.restarts += u8::from(outages.has_failed);
            // Without a budget for backups, a data loss restores the disk as it was at the last start.
            if self.protocol.has_backups() && self.outages.backups == 0 {
                after = after.with_backup(Some(host.durable(&self.protocol).clone()));
            }
        }
        outages.has_failed = end == StepEnd::Closed && self.protocol.has_failed(&step.machine);
        let owner = step.owner.filter(|_| after.is_busy(&self.protocol));
        Change {
            host: Some((step.node, after.with_outages(outages).with_owner(owner))),
            crashed: None,
            traffic,
            tally,
        }
    }

    fn to_others<'a>(
        &self,
        from: u8,
        message: &'a P::Message,
    ) -> impl Iterator<Item = Packet<P::Message>> + use<'a, P> {
        let others = (0..self.bounds.replicas as u8).filter(move |to| *to != from);
        others.map(move |to| packet(to, from, message))
    }

    /// Applies a change and updates the history variables. Returns `None` if a budget is exceeded.
    fn apply(
        &self,
        last: &State<P>,
        change: Change<P>,
        cause: Option<&Cause<P>>,
        effects: &[Effect<P>],
    ) -> Option<State<P>> {
        let mut state = last.clone();
        let clients = std::mem::take(&mut state.clients);
        let mut counts = state.counts_with(clients);
        let abandoned = change.tally.apply(&self.bounds.clients, &mut counts)?;
        state.set_counts(counts);
        self.carry(last, &change.traffic, &mut state.network);
        if let Some((node, host)) = change.host {
            let crashed = change.tally.strikes.is_crash();
            state.hosts[node] = Arc::new(host);
            let Some(cause) = cause else {
                return Some(state);
            };
            let observation = Observation {
                cause,
                crashed,
                effects,
                delivered: self.observed_removal(&change.traffic),
                abandoned: &abandoned,
                before_data_loss: change.crashed.as_ref(),
            };
            let before = &last.hosts[node];
            let mut ghost = self.remember(&state.ghost, node, before, &state.hosts, &observation);
            if self.surveys(&observation) {
                self.protocol.survey(&mut ghost, &state.hosts);
            }
            // Unchanged history variables stay shared with the previous state.
            if ghost != *state.ghost {
                state.ghost = Arc::new(ghost);
            }
        } else if let Some(packet) = self.observed_removal(&change.traffic) {
            let ghost = Arc::make_mut(&mut state.ghost);
            self.protocol
                .extension()
                .observe_removal(ghost, packet, change.traffic.copy, false);
        }
        Some(state)
    }

    /// Returns the packet that a change removes, if the history variables observe that.
    pub(super) fn observed_removal<'a>(
        &self,
        traffic: &'a NetworkChange<P::Message>,
    ) -> Option<&'a Packet<P::Message>> {
        traffic
            .taken
            .as_ref()
            .filter(|_| self.protocol.extension().observes_removals())
    }

    /// Applies a network change to the whole network or to one inbox.
    pub(super) fn carry(
        &self,
        last: &State<P>,
        traffic: &NetworkChange<P::Message>,
        network: &mut Arc<Network<P::Message>>,
    ) {
        if let Some((to, senders)) = traffic.silenced {
            Arc::make_mut(network).silence(to, senders);
        }
        if traffic.cuts | traffic.heals != 0 {
            Arc::make_mut(network).change_cuts(traffic.cuts, traffic.heals);
        }
        if let Some(Packet { to, from, message }) = &traffic.taken {
            let place = network.copies(*to, *from, message).nth(traffic.copy.into());
            if let Some(place) = place {
                Arc::make_mut(network).remove(place);
            }
        }
        let is_absorbed = |network: &Network<P::Message>, packet: &Packet<P::Message>| {
            let coalesces = (self.environment.timer_messages == 0
                || self.protocol.extension().always_coalesces())
                && self.protocol.coalesces(&packet.message);
            (traffic.merges || coalesces) && network.to(packet.to).contains(packet)
        };
        // Merging only some messages of a step would leave a gap in a real FIFO link.
        let mut unmerged = 0_u8;
        if self.is_real() && self.bounds.order == Order::Fifo {
            let new = traffic.sent.iter().filter(|it| !is_absorbed(network, it));
            unmerged = new.fold(0, |receivers, packet| receivers | 1 << packet.to);
        }
        for packet in &traffic.sent {
            if self.drops(last, packet.from, packet.to) {
                continue;
            }
            if unmerged >> packet.to & 1 == 1 || !is_absorbed(network, packet) {
                let order = self.bounds.order;
                Arc::make_mut(network).insert(order, self.stream(), packet.clone(), traffic.owner);
            } else if !self.has_merged.load(Ordering::Relaxed) {
                // All threads share the flag. Storing only once keeps them from contending for its cache line.
                self.has_merged.store(true, Ordering::Relaxed);
            }
        }
    }

    /// Returns the history variables after `node` changed from `before` to its state in `hosts`.
    pub(super) fn remember(
        &self,
        ghost: &P::Ghost,
        node: usize,
        before: &Host<P>,
        hosts: &[Arc<Host<P>>],
        observation: &Observation<'_, P>,
    ) -> P::Ghost {
        if let Some(crashed) = observation.before_data_loss {
            let crash = Observation {
                cause: match observation.cause {
                    Cause::DataLoss => &Cause::Crash,
                    cause => cause,
                },
                before_data_loss: None,
                ..*observation
            };
            let loss = Observation {
                cause: &Cause::DataLoss,
                crashed: false,
                effects: &[],
                delivered: None,
                abandoned: &[],
                before_data_loss: None,
            };
            let mut between = hosts.to_vec();
            between[node] = Arc::clone(crashed);
            let ghost = self.remember(ghost, node, before, &between, &crash);
            return self.remember(&ghost, node, crashed, hosts, &loss);
        }
        let after = &hosts[node];
        let mut ghost = ghost.clone();
        if let Some(packet) = observation.delivered {
            self.protocol
                .extension()
                .observe_removal(&mut ghost, packet, 0, true);
        }
        let seen = Seen {
            node,
            life: after.life(),
            cause: observation.cause,
            crashed: observation.crashed,
            before: before.machine.as_ref(),
            after: after.machine.as_ref(),
            effects: observation.effects,
            disk_before: before.durable(&self.protocol),
            disk: after.durable(&self.protocol),
            abandoned: observation.abandoned,
            hosts,
            faults: self.bounds.faults,
        };
        self.protocol.observe(&mut ghost, &seen);
        ghost
    }

    /// Returns whether [`Protocol::survey`] follows a transition.
    pub(super) fn surveys(&self, observation: &Observation<'_, P>) -> bool {
        self.protocol
            .surveys(observation.cause, observation.crashed, observation.effects)
            || observation.before_data_loss.is_some()
                && (self.protocol.surveys(&Cause::Crash, true, &[])
                    || self.protocol.surveys(&Cause::DataLoss, false, &[]))
    }

    /// Returns the node's step for `action`, or `None` if the action is not enabled or is not a node's step.
    pub(super) fn step_in(
        &self,
        state: &State<P>,
        action: &Action<P>,
        workload: Workload,
    ) -> Option<Step<P>> {
        if !self.is_possible(state, action, workload) {
            return None;
        }
        self.step(state, action)
    }

    /// Returns the node's step for an enabled action.
    pub(super) fn step(&self, state: &State<P>, action: &Action<P>) -> Option<Step<P>> {
        let (node, cause) = self.cause(state, action)?;
        let (machine, effects) = self.react(&state.hosts[node], node, &cause);
        // `CrashDuring` counts the executed effects in a `u8`.
        assert!(
            effects.len() <= 255,
            "at most 255 effects per step are supported"
        );
        Some(Step {
            node,
            cause,
            machine,
            effects,
            owner: self.owner(state, action),
        })
    }

    /// Returns the first pair of nodes with a deliverable message, if pairs deliver in turn.
    pub(super) fn next_pair(&self, state: &State<P>) -> Option<(u8, u8)> {
        if self.bounds.links == Links::Concurrent {
            return None;
        }
        let takes = (0..state.hosts.len() as u8).map(|to| self.takes(state, to));
        first_pair(takes, |to, from| {
            self.is_real() || state.connected(to, from)
        })
    }

    /// Returns the bit mask of the senders from which `to` can receive a message now, ignoring isolation.
    pub(super) fn takes(&self, state: &State<P>, to: u8) -> u8 {
        let Some(machine) = state.machine(usize::from(to)) else {
            return 0;
        };
        let packets = state.network.to(to).iter();
        let ready = packets.filter(|packet| {
            self.protocol.ready(machine, &packet.message) && !state.network.is_cut(packet.from, to)
        });
        ready.fold(0, |senders, packet| senders | 1 << packet.from)
    }

    /// Returns whether a message in flight can be delivered, ignoring the order within its link. With
    /// [`Links::InTurn`], only the pair of nodes `next` may deliver.
    pub(super) fn deliverable(
        &self,
        state: &State<P>,
        next: Option<(u8, u8)>,
        (to, from): (u8, u8),
        message: &P::Message,
    ) -> bool {
        let is_on = match self.bounds.links {
            Links::Concurrent => true,
            Links::InTurn => next == Some(pair(to, from)),
        };
        let is_connected = || {
            if self.is_real() {
                !state.network.is_cut(from, to)
            } else {
                state.connected(to.into(), from.into())
            }
        };
        is_on
            && is_connected()
            && state
                .machine(to.into())
                .is_some_and(|machine| self.protocol.ready(machine, message))
    }

    /// Returns the first reachable peer that can answer a query of `node`, with its answer.
    pub(super) fn answerer(
        &self,
        state: &State<P>,
        node: u8,
        query: &P::Query,
    ) -> Option<(u8, P::Answer)> {
        if !self.bounds.exchange {
            return None;
        }
        let node = usize::from(node);
        let mut peers = (0..state.hosts.len()).filter(|&peer| {
            peer != node
                && state.connected(peer, node)
                && !(self.is_cut(state, peer, node) || self.is_cut(state, node, peer))
        });
        peers.find_map(|peer| {
            let answer = self
                .protocol
                .exchange()
                .answer(state.machine(peer)?, query)?;
            Some((peer as u8, answer))
        })
    }

    /// Returns whether a node can take the step of `action`, ignoring its fault budget.
    pub(super) fn is_possible(
        &self,
        state: &State<P>,
        action: &Action<P>,
        workload: Workload,
    ) -> bool {
        let running = |node: u8| state.hosts.get(usize::from(node))?.machine.as_ref();
        match action {
            ActionOf::Start { node } => state.hosts.get(usize::from(*node)).is_some_and(|host| {
                host.machine.is_none() && self.may_start(state, usize::from(*node))
            }),
            ActionOf::Call { client, call } => {
                let Some(at) = state.clients().get(usize::from(*client)) else {
                    return false;
                };
                let program = self.bounds.clients.get(usize::from(*client));
                let next = program.and_then(|program| program.calls.get(usize::from(at.made)));
                !at.waiting
                    && (workload == Workload::Any
                        || next == Some(call) && self.has_calls_left(state))
                    && state
                        .machine(self.node_of(*client))
                        .is_some_and(|machine| self.protocol.may_call(machine, call))
            }
            ActionOf::Deliver { to, from, message } | ActionOf::Duplicate { to, from, message } => {
                self.arrives(state, (*to, *from), message, workload)
            }
            ActionOf::Damage {
                to,
                from,
                message,
                damaged,
            } => {
                self.arrives(state, (*to, *from), message, workload)
                    && self.protocol.damages(message).contains(damaged)
            }
            ActionOf::Answer { node, query, from }
            | ActionOf::CorruptAnswer { node, query, from } => {
                running(*node).is_some_and(|machine| self.asks(machine, query))
                    && self
                        .answerer(state, *node, query)
                        .is_some_and(|(peer, _)| peer == *from)
            }
            // An unanswered query is a fault if some peer could have answered it, and otherwise an ordinary timeout.
            ActionOf::GiveUp { node, query } | ActionOf::FailQuery { node, query } => {
                let is_fault = matches!(action, ActionOf::FailQuery { .. });
                running(*node).is_some_and(|machine| {
                    self.asks(machine, query)
                        && self.protocol.exchange().may_give_up(machine, query)
                }) && self.answerer(state, *node, query).is_some() == is_fault
            }
            ActionOf::Publish { node, ticket } | ActionOf::FailPublish { node, ticket } => {
                running(*node).is_some_and(|machine| self.publication(machine, *ticket).is_some())
            }
            ActionOf::Tick { node, tick } => {
                running(*node).is_some_and(|machine| self.protocol.ticks(machine).contains(tick))
                    && (workload == Workload::Any || self.fires(state, *node, tick))
                    || running(*node).is_some()
                        && self.connection_ticks(state, *node).contains(tick)
            }
            ActionOf::Close { node } => running(*node).is_some(),
            // No node handles these actions as a step of its own.
            ActionOf::Lose { .. }
            | ActionOf::Crash { .. }
            | ActionOf::CrashDuring { .. }
            | ActionOf::LoseData { .. }
            | ActionOf::Partition { .. }
            | ActionOf::Heal { .. }
            | ActionOf::LoseDataDuring { .. }
            | ActionOf::BackUp { .. }
            | ActionOf::BackUpDuring { .. }
            | ActionOf::Die { .. }
            | ActionOf::CutLink { .. }
            | ActionOf::Drop { .. }
            | ActionOf::LoseCopy { .. }
            | ActionOf::PartitionGroups { .. } => false,
        }
    }

    fn arrives(
        &self,
        state: &State<P>,
        (to, from): (u8, u8),
        message: &P::Message,
        workload: Workload,
    ) -> bool {
        let order = self.bounds.order;
        let turn = || match workload {
            Workload::Programs => self.next_pair(state),
            // A log need not follow the turns, so the turn is that of the message's own pair.
            Workload::Any => Some(pair(to, from)),
        };
        let found = state.network.find(order, self.stream(), to, from, message);
        usize::from(to) < state.hosts.len()
            && found.is_some()
            && self.deliverable(state, turn(), (to, from), message)
    }

    /// Returns the node that handles an enabled action and the cause of its step, or `None` if no node handles it.
    pub fn cause(&self, state: &State<P>, action: &Action<P>) -> Option<(usize, Cause<P>)> {
        let (node, event) = match action {
            ActionOf::Start { node } => return Some((usize::from(*node), Cause::Start)),
            ActionOf::Call { client, call } => {
                let (node, client) = (self.node_of(*client), usize::from(*client));
                let made = state.clients()[client].made;
                let event = Event::Call {
                    token: token(client, usize::from(made)),
                    call: call.clone(),
                };
                (node as u8, event)
            }
            ActionOf::Deliver { to, from, message }
            | ActionOf::Duplicate { to, from, message }
            | ActionOf::Damage {
                to,
                from,
                damaged: message,
                ..
            } => {
                let event = Event::Deliver {
                    from: usize::from(*from),
                    message: message.clone(),
                };
                (*to, event)
            }
            ActionOf::Answer { node, query, from }
            | ActionOf::CorruptAnswer { node, query, from } => {
                let peer = state.machine(usize::from(*from))?;
                let mut answer = self.protocol.exchange().answer(peer, query)?;
                if matches!(action, ActionOf::CorruptAnswer { .. }) {
                    answer = self.protocol.exchange().corrupt(answer)?;
                }
                (*node, self.answered(query, Some(answer)))
            }
            ActionOf::GiveUp { node, query } | ActionOf::FailQuery { node, query } => {
                (*node, self.answered(query, None))
            }
            ActionOf::Publish { node, ticket } | ActionOf::FailPublish { node, ticket } => {
                let event = Event::Published {
                    ticket: *ticket,
                    ok: matches!(action, ActionOf::Publish { .. }),
                };
                (*node, event)
            }
            ActionOf::Tick { node, tick } => (*node, Event::Tick(tick.clone())),
            ActionOf::Close { node } => (*node, Event::Close),
            ActionOf::Lose { .. }
            | ActionOf::Crash { .. }
            | ActionOf::CrashDuring { .. }
            | ActionOf::LoseData { .. }
            | ActionOf::Partition { .. }
            | ActionOf::Heal { .. }
            | ActionOf::LoseDataDuring { .. }
            | ActionOf::BackUp { .. }
            | ActionOf::BackUpDuring { .. }
            | ActionOf::Die { .. }
            | ActionOf::CutLink { .. }
            | ActionOf::Drop { .. }
            | ActionOf::LoseCopy { .. }
            | ActionOf::PartitionGroups { .. } => return None,
        };
        Some((usize::from(node), Cause::Event(event)))
    }

    pub(super) fn stream(&self) -> impl Fn(&P::Message) -> u64 + Copy {
        |message| self.protocol.stream(message)
    }

    fn asks(&self, machine: &P::Machine, query: &P::Query) -> bool {
        self.protocol.exchange().queries(machine).contains(query)
    }

    fn answered(&self, query: &P::Query, answer: Option<P::Answer>) -> Event<P> {
        let query = query.clone();
        Event::Answered { query, answer }
    }

    fn publication(&self, machine: &P::Machine, ticket: u32) -> Option<P::Message> {
        let publications = self.protocol.exchange().publications(machine);
        let found = publications.into_iter().find(|(t, _)| *t == ticket);
        found.map(|(_, message)| message)
    }

    /// Starts a node or passes an event to it, and returns its new machine and the effects.
    fn react(&self, host: &Host<P>, node: usize, cause: &Cause<P>) -> (P::Machine, Vec<Effect<P>>) {
        let mut effects = Vec::new();
        let mut machine = match (cause, &host.machine) {
            (Cause::Event(event), Some(machine)) => {
                let mut machine = machine.clone();
                self.protocol
                    .step(&mut machine, event.clone(), &mut effects);
                machine
            }
            _ => {
                let disk = host.durable(&self.protocol);
                self.protocol.start(node, host.lives, disk, &mut effects)
            }
        };
        if self.bounds.publications == Publications::AtOnce {
            // The end of one publication can begin another, so the list is read again each time.
            while let Some((ticket, message)) =
                self.protocol.exchange().publications(&machine).pop()
            {
                assert!(
                    effects.len() < MAX_EFFECTS,
                    "{ENDLESS}a node never stops publishing"
                );
                effects.push(Effect::Broadcast(message));
                let event = Event::Published { ticket, ok: true };
                self.protocol.step(&mut machine, event, &mut effects);
            }
        }
        debug_assert!(
            self.believes_its_disk(host, &machine, &effects),
            "the disk image of node {node} differs from its writes, after {cause:?}: {effects:?}",
        );
        (machine, effects)
    }

    /// Returns whether the machine's own image of its disk equals the result of all writes so far, synced or not.
    fn believes_its_disk(
        &self,
        host: &Host<P>,
        machine: &P::Machine,
        effects: &[Effect<P>],
    ) -> bool {
        let disk = host.image(
            &self.protocol,
            effects,
            Writes::of(host, effects).unsynced(),
        );
        *self.protocol.disk(machine) == disk
    }
}

pub(super) fn packet<M: Clone>(to: u8, from: u8, message: &M) -> Packet<M> {
    let message = message.clone();
    Packet { to, from, message }
}

/// Returns the first pair of connected nodes with a deliverable message, lowest node first. `takes` yields each node's
/// bit mask of the senders that it can receive from.
pub(super) fn first_pair(
    takes: impl Iterator<Item = u8>,
    connected: impl Fn(usize, usize) -> bool,
) -> Option<(u8, u8)> {
    let pairs = (0_u8..).zip(takes).flat_map(|(to, takes)| {
        let senders = (0..8_u8).filter(move |from| takes >> from & 1 == 1);
        senders.map(move |from| (to, from))
    });
    pairs
        .filter(|(to, from)| connected(usize::from(*to), usize::from(*from)))
        .map(|(to, from)| pair(to, from))
        .min()
}

/// Returns two nodes as an unordered pair, lower number first.
pub(super) fn pair(one: u8, other: u8) -> (u8, u8) {
    (one.min(other), one.max(other))
}
