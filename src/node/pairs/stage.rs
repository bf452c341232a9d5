//! The part of a state that belongs to no node. The invariant tracks it exactly.

use concord_checker::cluster::{call_of, token};

use super::defects::{self, Defect};
use super::system::{Fact, Input, Move, System};

/// The progress of the clients, and the faults so far. No move leads back to an earlier stage.
#[derive(Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Stage {
    /// The number of calls, ends of calls and counted faults. It orders the stages, so it is the first field.
    progress: u16,
    /// The number of calls that each node has taken.
    made: [u8; 8],
    /// The bit mask of the nodes whose client waits.
    pub(super) waiting: u8,
    /// Whether a fault has ended a call, if a property reads that.
    pub(super) has_unknown_outcome: bool,
    /// The numbers of faults that have changed a node or ended a call. The others can strike any number of times.
    pub(super) crashes: u8,
    pub(super) data_losses: u8,
}

impl Stage {
    /// Returns the next call of a node's client, if it is possible in a local state.
    pub(super) fn call(&self, system: &System, state: Fact) -> Option<Input> {
        let node = system.local(state).node;
        let made = self.made.iter().map(|made| usize::from(*made));
        let is_left = (system.adapter.max_calls).is_none_or(|max| made.sum::<usize>() < max);
        let mut clients = system.bounds.clients.iter();
        let client = clients.position(|client| client.node == node)?;
        let token = token(client, self.made[node].into());
        let is_possible = is_left && !self.waits(node) && system.may_call(state, token);
        is_possible.then_some(Input::Call(token))
    }

    /// Returns the faults that can strike a node.
    pub(super) fn faults(
        &self,
        system: &System,
        node: usize,
    ) -> impl Iterator<Item = Input> + use<> {
        let budgets = system.bounds.faults;
        let crash = system.is_faulty(node) && self.crashes < budgets.crashes;
        let data_loss = system.is_faulty(node) && self.data_losses < budgets.data_losses;
        let crash = crash.then_some(Input::Crash).into_iter();
        crash.chain(data_loss.then_some(Input::DataLoss))
    }

    /// Returns the stages that can follow a move. The first is the one in which all its replies arrive.
    pub(super) fn after(
        mut self,
        system: &System,
        state: Fact,
        input: Input,
        result: &Move,
    ) -> Vec<Stage> {
        let node = system.local(state).node;
        match input {
            Input::Call(_) => {
                self.progress += 1;
                self.made[node] += 1;
                self.waiting |= u8::from(!defects::has(Defect::CallsReturnAtOnce)) << node;
            }
            Input::Crash | Input::DataLoss if result.after != state || self.waits(node) => {
                self.progress += 1;
                self.crashes += u8::from(input == Input::Crash);
                self.data_losses += u8::from(input == Input::DataLoss);
                self.has_unknown_outcome |=
                    self.waits(node) && system.adapter.records_unknown_outcomes;
                self.end_call(node);
            }
            _ => {}
        }
        let mut stages = vec![self];
        for (client, index) in result.replies.iter().map(|token| call_of(*token)) {
            let Some(caller) = system.bounds.clients.get(client).map(|it| it.node) else {
                continue;
            };
            if usize::from(self.made[caller]) != index + 1 || !stages[0].waits(caller) {
                continue;
            }
            // A crash within the step can keep the reply back, and ends only the call at its own node.
            let may_be_lost = caller != node
                && self.faults(system, node).next().is_some()
                && !defects::has(Defect::RepliesAlwaysLeave);
            let unanswered = if may_be_lost {
                stages.clone()
            } else {
                Vec::new()
            };
            stages.iter_mut().for_each(|stage| stage.end_call(caller));
            stages.extend(unanswered);
        }
        stages
    }

    pub(super) fn waits(&self, node: usize) -> bool {
        self.waiting >> node & 1 == 1
    }

    fn end_call(&mut self, node: usize) {
        self.progress += u16::from(self.waits(node));
        self.waiting &= !(1 << node);
    }
}
