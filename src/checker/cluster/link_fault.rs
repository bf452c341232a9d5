//! The faults of links on the real network: partitions into groups, and messages that go missing.

use super::Cluster;
use super::actions::{Action, ActionOf, letter};
use super::extension::ProtocolExtension as _;
use super::network::{Packet, link_bit};
use super::protocol::Protocol;
use super::state::State;

pub(super) const DROP: &str = "drop";

/// The value of [`State::isolated`] while a partition into groups lasts.
pub(super) const SPLIT: u8 = u8::MAX;

impl<P: Protocol> Cluster<P> {
    /// Appends the partitions and the heal, which are listed as actions of node 0.
    pub(super) fn partition_actions(&self, state: &State<P>, actions: &mut Vec<Action<P>>) {
        if state.isolated() != 0 {
            actions.push(ActionOf::Heal { node: 0 });
        }
        if state.node_faults().partitions == 0 {
            return;
        }
        let partition = |group, is_symmetric| ActionOf::PartitionGroups {
            group,
            is_symmetric,
        };
        // Every link between the groups must have a faulty end.
        let is_allowed = |group: &u8| {
            let sides = [*group, !group & self.all_nodes()];
            sides
                .iter()
                .any(|side| side & !self.protocol.extension().faulty_nodes() == 0)
        };
        let groups = (1..self.all_nodes()).filter(is_allowed);
        // A group and its complement give the same symmetric partition.
        actions.extend(
            groups
                .clone()
                .filter(|group| group % 2 == 1)
                .map(|group| partition(group, true)),
        );
        actions.extend(groups.map(|group| partition(group, false)));
    }

    /// Appends the losses and drops of the messages to a node.
    pub(super) fn removal_actions(&self, state: &State<P>, to: u8, actions: &mut Vec<Action<P>>) {
        for (Packet { from, message, .. }, copy) in state.network.removable(to) {
            let from = *from;
            if state.network.is_cut(from, to) || !state.hosts[usize::from(to)].runs() {
                let message = message.clone();
                actions.push(ActionOf::Drop {
                    to,
                    from,
                    message,
                    copy,
                });
            } else if state.message_faults().losses > 0 && self.is_faulty(1 << to | 1 << from) {
                let message = message.clone();
                actions.push(match copy {
                    0 => ActionOf::Lose { to, from, message },
                    _ => ActionOf::LoseCopy {
                        to,
                        from,
                        message,
                        copy,
                    },
                });
            }
        }
    }

    /// Returns whether a partition, heal, loss or drop is enabled on the real network.
    pub(super) fn is_link_action_enabled(&self, state: &State<P>, action: &Action<P>) -> bool {
        let mut enabled = Vec::new();
        match *action {
            ActionOf::Lose { to, .. }
            | ActionOf::LoseCopy { to, .. }
            | ActionOf::Drop { to, .. } => {
                if usize::from(to) < state.hosts.len() {
                    self.removal_actions(state, to, &mut enabled);
                }
            }
            _ => self.partition_actions(state, &mut enabled),
        }
        enabled.contains(action)
    }

    /// Returns the bit mask of the links that a partition cuts.
    pub(super) fn partition_cuts(&self, group: u8, is_symmetric: bool) -> u64 {
        let mut cuts = 0;
        for from in self.members(group) {
            for to in self.members(!group) {
                cuts |= link_bit(from, to);
                if is_symmetric {
                    cuts |= link_bit(to, from);
                }
            }
        }
        cuts
    }

    /// Returns a text such as `partition a, b -/-> c`.
    pub(super) fn partition_text(&self, group: u8, is_symmetric: bool) -> String {
        let names = |nodes| Vec::from_iter(self.members(nodes).map(|it| letter(it).to_string()));
        let arrow = if is_symmetric { "<-/->" } else { "-/->" };
        let from = names(group).join(", ");
        format!("partition {from} {arrow} {}", names(!group).join(", "))
    }

    fn all_nodes(&self) -> u8 {
        ((1_u16 << self.bounds.replicas) - 1) as u8
    }

    fn members(&self, nodes: u8) -> impl Iterator<Item = u8> + use<P> {
        (0..self.bounds.replicas as u8).filter(move |node| nodes >> node & 1 == 1)
    }
}
