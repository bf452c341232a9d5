//! The faults of links on the real network: partitions into groups, and messages that go missing.
//!
//! [`ActionOf`] is an exhaustive public type, so these actions are [`ActionOf::CrashDuring`] with reserved points.

use super::Cluster;
use super::actions::{Action, ActionOf, letter};
use super::change::{Change, CountsChange, NetworkChange};
use super::network::{Packet, link_bit};
use super::outage::encode;
use super::protocol::Protocol;
use super::state::State;

pub(super) const DROP: &str = "drop";
pub(super) const LOSE: &str = "lose";
pub(super) const PARTITION: &str = "partition";

/// The value of [`State::isolated`] while a partition into groups lasts.
pub(super) const SPLIT: u8 = u8::MAX;

/// A fault of links, decoded from an action.
pub(super) enum LinkFault<'a, M> {
    /// Removes a message. `copy` is its index among the equal messages on its link, oldest first.
    Remove {
        to: u8,
        from: u8,
        message: &'a M,
        copy: u8,
        /// Whether the link is cut or the receiver is down, so that no budget is spent.
        is_free: bool,
    },
    /// Cuts the links from the nodes in the bit mask `group` to the others.
    Partition { group: u8, is_symmetric: bool },
}

pub(super) fn link_fault<C, M, Q, T>(action: &ActionOf<C, M, Q, T>) -> Option<LinkFault<'_, M>> {
    let ActionOf::CrashDuring {
        action,
        effects,
        kept,
        point,
    } = action
    else {
        return None;
    };
    match (&**action, &**point) {
        (ActionOf::Lose { to, from, message }, DROP | LOSE) => Some(LinkFault::Remove {
            to: *to,
            from: *from,
            message,
            copy: *effects,
            is_free: point == DROP,
        }),
        (ActionOf::Partition { .. }, PARTITION) => Some(LinkFault::Partition {
            group: *effects,
            is_symmetric: *kept == 1,
        }),
        _ => None,
    }
}

impl<P: Protocol> Cluster<P> {
    /// Appends the partitions and the heal, which are listed as actions of node 0.
    pub(super) fn partition_actions(&self, state: &State<P>, actions: &mut Vec<Action<P>>) {
        if state.isolated() != 0 {
            actions.push(ActionOf::Heal { node: 0 });
        }
        if state.node_faults().partitions == 0 {
            return;
        }
        let partition =
            |group, kept| encode(PARTITION, ActionOf::Partition { node: 0 }, group, kept);
        // Every link between the groups must have a faulty end.
        let is_allowed = |group: &u8| {
            let sides = [*group, !group & self.all_nodes()];
            sides
                .iter()
                .any(|side| side & !self.protocol.faulty_nodes() == 0)
        };
        let groups = (1..self.all_nodes()).filter(is_allowed);
        // A group and its complement give the same symmetric partition.
        actions.extend(
            groups
                .clone()
                .filter(|group| group % 2 == 1)
                .map(|group| partition(group, 1)),
        );
        actions.extend(groups.map(|group| partition(group, 0)));
    }

    /// Appends the losses and drops of the messages to a node.
    pub(super) fn removal_actions(&self, state: &State<P>, to: u8, actions: &mut Vec<Action<P>>) {
        for (Packet { from, message, .. }, copy) in state.network.removable(to) {
            if !self.protocol.may_lose(message) {
                continue;
            }
            let lose = || ActionOf::Lose {
                to,
                from: *from,
                message: message.clone(),
            };
            if state.network.is_cut(*from, to) || !state.hosts[usize::from(to)].runs() {
                actions.push(encode(DROP, lose(), copy, 0));
            } else if state.message_faults().losses > 0 && self.is_faulty(1 << to | 1 << from) {
                actions.push(match copy {
                    0 => lose(),
                    _ => encode(LOSE, lose(), copy, 0),
                });
            }
        }
    }

    /// Returns whether a partition, heal, loss or drop is enabled on the real network.
    pub(super) fn is_link_action_enabled(&self, state: &State<P>, action: &Action<P>) -> bool {
        let mut enabled = Vec::new();
        match (action, link_fault(action)) {
            (&ActionOf::Lose { to, .. }, _) | (_, Some(LinkFault::Remove { to, .. })) => {
                if usize::from(to) < state.hosts.len() {
                    self.removal_actions(state, to, &mut enabled);
                }
            }
            _ => self.partition_actions(state, &mut enabled),
        }
        enabled.contains(action)
    }

    /// Adds the effect of a link fault to a change.
    pub(super) fn apply_link_fault(
        &self,
        fault: &LinkFault<'_, P::Message>,
        change: &mut Change<P>,
    ) {
        match *fault {
            LinkFault::Remove {
                to,
                from,
                message,
                copy,
                ..
            } => {
                let message = message.clone();
                change.traffic = NetworkChange {
                    taken: Some(Packet { to, from, message }),
                    copy,
                    ..NetworkChange::default()
                };
            }
            LinkFault::Partition {
                group,
                is_symmetric,
            } => {
                for from in self.members(group) {
                    for to in self.members(!group) {
                        change.traffic.cuts |= link_bit(from, to);
                        if is_symmetric {
                            change.traffic.cuts |= link_bit(to, from);
                        }
                    }
                }
                change.tally = CountsChange {
                    cost: change.tally.cost,
                    isolates: SPLIT,
                    ..CountsChange::default()
                };
            }
        }
    }

    /// Returns a text such as `partition a, b -/-> c`.
    pub(super) fn partition_text(&self, group: u8, is_symmetric: bool) -> String {
        let names = |nodes| Vec::from_iter(self.members(nodes).map(|it| letter(it).to_string()));
        let arrow = if is_symmetric { "<-/->" } else { "-/->" };
        let from = names(group).join(", ");
        format!("{PARTITION} {from} {arrow} {}", names(!group).join(", "))
    }

    fn all_nodes(&self) -> u8 {
        ((1_u16 << self.bounds.replicas) - 1) as u8
    }

    fn members(&self, nodes: u8) -> impl Iterator<Item = u8> + use<P> {
        (0..self.bounds.replicas as u8).filter(move |node| nodes >> node & 1 == 1)
    }
}
