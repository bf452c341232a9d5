//! Repeats a path of the search on live replicas, which then confirm and describe its violation.

use std::rc::Rc;

use concord_search::model::Checkable as _;
use concord_search::simulator::{Effect, Event, Execution as _, Matching, Purpose, Scope, Setup};

use super::{LiveExecution, Reach};
use crate::crdt::action::{Action, MessageName};
use crate::crdt::model::ConvergenceModel;

impl LiveExecution {
    /// Takes the actions on new replicas that are never rebuilt. Returns `None` if one of them is not enabled.
    pub(in crate::crdt) fn replay(model: &ConvergenceModel, actions: &[Action]) -> Option<Self> {
        let scope = Scope {
            bounds: model.bounds(),
            fixed: Vec::new(),
            properties: model.claims().iter().map(|claim| claim.name).collect(),
        };
        let mut execution = model.simulator(Reach::Bounds).execution(Setup {
            scope: &scope,
            nodes: model.bounds.replicas as u8,
            seed: 0,
            purpose: Purpose::Recording,
        });
        for replica in 0..execution.count() {
            execution.observe(replica);
        }
        for action in actions {
            if execution.log.has_ended {
                break;
            }
            execution.repeat(action)?;
        }
        execution.check(true);
        Some(execution)
    }

    /// Takes an action of the search. It bypasses the links, because the search keeps every message available.
    fn repeat(&mut self, action: &Action) -> Option<()> {
        let sender = action.receives.map(|name| name.sender);
        let mut event = Event {
            peer: action.peer.or(sender).unwrap_or_default(),
            ..Event::new(action.kind.event(), action.replica)
        };
        let mut messages = Vec::new();
        if let Some(name) = action.receives.map(|name| name.to_string()) {
            let mut sent = self.recorded().sent.iter();
            messages.push(Rc::clone(sent.find(|message| message.name == name)?));
        }
        if let Some(MessageName { number, .. }) = action.sends {
            // The search numbers a state by the inputs of its sender.
            self.record.as_mut()?.renumber(&event, number.into());
        }
        if let Some((index, _)) = action.op {
            let index = index as usize;
            event.fresh = Some(self.next_fresh(action.replica));
            if index >= self.offer(action.replica, event.fresh) {
                return None;
            }
            event.name = Some(self.replicas.text(index).into());
            self.drawn = Some(Some(index));
        }
        if self.perform(&mut event, Matching::Exact, &messages) == Effect::Disabled {
            return None;
        }
        for replica in [action.replica].into_iter().chain(action.peer) {
            self.observe(replica);
        }
        Some(())
    }

    /// Checks a replica's value and lists its operations, as the search does after each input.
    fn observe(&mut self, replica: u8) {
        self.check(false);
        if self.log.has_ended
            || self.member(replica).knowledge.past.iter().count() >= self.bounds.operations
        {
            return;
        }
        let fresh = Some(self.next_fresh(replica));
        let offered = self.guard([replica; 2], |replicas| replicas.offer(replica, fresh));
        if let (None, Some(record)) = (offered, &mut self.record) {
            record.offered(replica, fresh);
        }
    }

    /// Returns the character that the search offers to a replica's next operation.
    fn next_fresh(&self, replica: u8) -> char {
        let applied = self.member(replica).own.iter().count();
        self.bounds.fresh(replica, applied as u8 + 1)
    }
}
