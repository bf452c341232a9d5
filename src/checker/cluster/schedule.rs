//! Restricts the order of a cluster's steps: to a [script](super::script), and then to a default order with a bounded
//! number of preemptions.
//!
//! The *default order* delivers the messages of the first link that has any. Once there are none, the cluster is
//! *quiet*, and the nodes take turns to fire a timer. Calls, faults, restarts and heals wait for a quiet cluster, and the
//! turn waits at a node that is down. Any other step is a *preemption*, as are a crash within a step and the firing of a
//! timer that would wait for its messages.
//!
//! The messages of one link, and the timers of one node, have no order among them, so each is a default step.

use concord_search::model::PREEMPTIONS;
use concord_search::reads::cluster::{View, note};

use super::Cluster;
use super::actions::{Action, ActionOf};
use super::extension::ProtocolExtension as _;
use super::protocol::Protocol;
use super::state::State;

/// The number of deliveries in a row after which any step may follow without a preemption. An endless exchange would
/// otherwise starve all others.
const MAX_DELIVERIES: u8 = 32;

/// The part of a state that decides which steps may follow. It stays the default without a script and a bound.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct Schedule {
    /// The number of the script's steps that are yet to be taken.
    pub(super) scripted: u16,
    /// The number of preemptions that are left.
    pub(super) preemptions: u8,
    /// The number of the default deliveries since any other step.
    deliveries: u8,
    /// The first node that may fire a timer.
    turn: u8,
}

/// The first step that the default order can take at one node.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Ready {
    Message {
        from: u8,
    },
    /// The node can fire a timer, or must start.
    Turn,
    Nothing,
}

/// The next step of the default order.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Next {
    Delivery { from: u8, to: u8 },
    Timer { node: u8 },
    Any,
}

/// The part that an action plays in a schedule.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Role {
    Scripted,
    /// It continues an unfinished step.
    Continuation,
    /// It delivers, duplicates or loses a message.
    Message {
        from: u8,
        to: u8,
    },
    /// It fires a timer, and passes the turn to the node `following`.
    Timer {
        node: u8,
        following: u8,
    },
    /// It is a preemption in any state.
    Preemption,
    Disturbance,
}

impl Role {
    /// Returns whether the role depends on the default order.
    pub(super) fn is_ordered(self) -> bool {
        !matches!(self, Role::Scripted | Role::Continuation | Role::Preemption)
    }

    pub(super) fn preempts(self, next: Next) -> bool {
        match (self, next) {
            (Role::Preemption, _) => true,
            (Role::Scripted | Role::Continuation, _) | (_, Next::Any) => false,
            (Role::Message { from, to }, _) => next != Next::Delivery { from, to },
            (Role::Timer { node, .. }, _) => next != Next::Timer { node },
            (Role::Disturbance, _) => matches!(next, Next::Delivery { .. }),
        }
    }
}

impl Schedule {
    /// Returns a number for all that [`Schedule::next`] reads of the schedule.
    pub(super) fn turn(self) -> u32 {
        u32::from(self.turn) << 1 | u32::from(self.deliveries == MAX_DELIVERIES)
    }

    /// Returns the next step of the default order. It asks `ready` about as few of the nodes as it can.
    pub(super) fn next(self, nodes: u8, mut ready: impl FnMut(u8) -> Ready) -> Next {
        if self.deliveries == MAX_DELIVERIES {
            return Next::Any;
        }
        let mut timers = 0_u8;
        for to in 0..nodes {
            match ready(to) {
                Ready::Message { from } => return Next::Delivery { from, to },
                Ready::Turn => timers |= 1 << to,
                Ready::Nothing => {}
            }
        }
        let node = (self.turn..nodes)
            .chain(0..self.turn)
            .find(|node| timers >> node & 1 == 1);
        node.map_or(Next::Any, |node| Next::Timer { node })
    }

    /// Returns the schedule after an action, or `None` if that is a preemption and none is left.
    pub(super) fn after(mut self, role: Role, next: Next) -> Option<Self> {
        let is_preemption = role.preempts(next);
        self.preemptions = self.preemptions.checked_sub(is_preemption.into())?;
        match role {
            Role::Scripted => self.scripted -= 1,
            Role::Continuation => {}
            Role::Message { .. } if !is_preemption && next != Next::Any => self.deliveries += 1,
            Role::Timer { following, .. } => {
                self.deliveries = 0;
                self.turn = following;
            }
            Role::Message { .. } | Role::Preemption | Role::Disturbance => self.deliveries = 0,
        }
        Some(self)
    }
}

impl<P: Protocol> State<P> {
    /// Returns whether the next step is one of the script.
    #[must_use]
    #[doc(hidden)]
    pub fn is_scripted(&self) -> bool {
        note(View::FREEDOM);
        self.schedule.scripted > 0
    }
}

impl<P: Protocol> Cluster<P> {
    /// Bounds the preemptions of the default order. Only nodes on the real network have such an order.
    #[must_use]
    #[doc(hidden)]
    pub fn with_preemptions(self, preemptions: Option<u8>) -> Self {
        Cluster {
            preemptions,
            ..self
        }
    }

    /// Returns the role of an action, unless nothing restricts the order of the steps in this state.
    pub(super) fn role(&self, state: &State<P>, action: &Action<P>) -> Option<Role> {
        if state.schedule.scripted > 0 && self.script.is_used() {
            return Some(Role::Scripted);
        }
        self.preemptions?;
        let extension = self.protocol.extension();
        Some(match *action {
            ActionOf::Deliver { to, from, .. }
            | ActionOf::Duplicate { to, from, .. }
            | ActionOf::Lose { to, from, .. }
            | ActionOf::LoseCopy { to, from, .. } => Role::Message { from, to },
            ActionOf::Tick { node, ref tick } => {
                if state.hosts[usize::from(node)].is_busy(&self.protocol) {
                    Role::Continuation
                } else if let Some(from) = extension.segment_sender(tick) {
                    Role::Message { from, to: node }
                } else if extension.is_connection_tick(tick) {
                    Role::Disturbance
                } else if self.waits(state, node, tick) {
                    Role::Preemption
                } else {
                    let following = (node + 1) % self.bounds.replicas as u8;
                    Role::Timer { node, following }
                }
            }
            ActionOf::CrashDuring { .. }
            | ActionOf::LoseDataDuring { .. }
            | ActionOf::BackUpDuring { .. } => Role::Preemption,
            _ => Role::Disturbance,
        })
    }

    /// Returns whether a tick is a timer that waits for its messages in the default order.
    fn waits(&self, state: &State<P>, node: u8, tick: &P::Tick) -> bool {
        self.protocol.is_timer(tick) && self.is_throttled(state, node, tick)
    }

    pub(super) fn ready(&self, state: &State<P>, node: u8) -> Ready {
        let Some(machine) = state.machine(node.into()) else {
            return Ready::Turn;
        };
        let extension = self.protocol.extension();
        let is_cut = |from, to| state.network.is_cut(from, to);
        let segments = extension.connection_ticks(state, node, &|| false, &is_cut);
        let senders = segments
            .iter()
            .filter_map(|tick| extension.segment_sender(tick));
        let senders = senders.fold(self.takes(state, node), |all, from| all | 1 << from);
        if let Some(from) = senders.lowest_one() {
            return Ready::Message { from: from as u8 };
        }
        let mut ticks = self.protocol.ticks(machine).into_iter();
        if ticks.any(|tick| self.fires(state, node, &tick) && !self.waits(state, node, &tick)) {
            Ready::Turn
        } else {
            Ready::Nothing
        }
    }

    /// Returns the schedule after an action, or `None` if the script or the bound rules the action out.
    pub(super) fn schedule_after(&self, state: &State<P>, action: &Action<P>) -> Option<Schedule> {
        let Some(role) = self.role(state, action) else {
            return Some(state.schedule);
        };
        if role == Role::Scripted && action != self.scripted_action(state) {
            return None;
        }
        let next = (state.schedule).next(state.hosts.len() as u8, |node| self.ready(state, node));
        state.schedule.after(role, next)
    }

    /// Describes a step that fairness demands in a cycle, but that is a preemption wherever it is possible. An example is
    /// a timer that is set only while a reply is on its way.
    pub(super) fn starved_step(&self, cycle: &[State<P>]) -> Option<String> {
        self.preemptions?;
        let mut allowed = Vec::new();
        let mut refused = Vec::new();
        for state in cycle {
            let mut actions = Vec::new();
            self.atomic_actions(state, &mut actions);
            for action in actions.into_iter().filter(|it| self.may_be_fair(it)) {
                match self.schedule_after(state, &action) {
                    Some(_) => allowed.push(action),
                    None => refused.push(action),
                }
            }
        }
        let starved = refused.iter().find(|action| !allowed.contains(action))?;
        Some(format!(
            "in this cycle only the bound `{PREEMPTIONS}` rules out the step: {}",
            self.text(starved)
        ))
    }

    fn may_be_fair(&self, action: &Action<P>) -> bool {
        match action {
            ActionOf::Tick { tick, .. } => self.protocol.extension().is_fair(tick),
            ActionOf::Deliver { .. }
            | ActionOf::Call { .. }
            | ActionOf::Start { .. }
            | ActionOf::Heal { .. } => true,
            _ => false,
        }
    }
}
