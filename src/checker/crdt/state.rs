//! The global state of a CRDT check, and the steps that the network and the bounds allow in it.

use std::fmt::{self, Debug};
use std::hash::{Hash, Hasher};
use std::ops::Range;
use std::sync::Arc;

use serde::{Serialize, Serializer};

use super::action::{Action, Kind, MessageName};
use super::bounds::{Bounds, Delivery, MAX_REPLICAS};
use super::history::{Histories, History, HistoryId, Input, OpSet};
use crate::cluster::letter;

/// A set of replicas, one bit each.
pub(super) type ReplicaSet = u8;

/// A global state of a CRDT check: the input history of each replica. Every sent message stays available for delivery.
#[derive(Clone)]
pub struct State {
    pub(super) table: Arc<Histories>,
    pub(super) histories: [HistoryId; MAX_REPLICAS],
    /// The full states that were sent, by sender and then in the order of sending. It is a single pointer to keep
    /// `State` within 64 bytes, the size up to which the search balances its threads in small batches.
    pub(super) sent_states: Option<Arc<Vec<HistoryId>>>,
    /// The number of steps so far, by [`Kind`].
    pub(super) taken: [u8; Kind::ALL.len()],
    /// The replicas that have taken a [local](Kind::is_local) step since the last non-local step.
    pub(super) active: ReplicaSet,
}

#[derive(Clone, Copy, PartialEq)]
pub(super) struct Step {
    pub(super) kind: Kind,
    pub(super) replica: u8,
    pub(super) input: Input,
}

impl Step {
    pub(super) fn new(replica: u8, input: Input) -> Self {
        Step {
            kind: Kind::of(input),
            replica,
            input,
        }
    }
}

impl State {
    pub(super) fn bounds(&self) -> &Bounds {
        &self.table.bounds
    }

    pub(super) fn replicas(&self) -> Range<u8> {
        0..self.bounds().replicas as u8
    }

    pub(super) fn id(&self, replica: u8) -> HistoryId {
        self.histories[usize::from(replica)]
    }

    pub(super) fn history(&self, replica: u8) -> &History {
        &self.table[self.id(replica)]
    }

    /// Returns the `Debug` text of a replica's value.
    pub(super) fn text(&self, replica: u8) -> &str {
        self.table.text(self.id(replica))
    }

    fn sent_states(&self) -> &[HistoryId] {
        self.sent_states.as_deref().map_or(&[], Vec::as_slice)
    }

    pub(super) fn has_panicked(&self) -> bool {
        self.replicas().any(|r| self.history(r).panic().is_some())
    }

    pub(super) fn has_budget(&self, kind: Kind) -> bool {
        usize::from(self.taken[kind as usize]) < kind.budget(self.bounds())
    }

    /// Returns the set of operations that any replica has applied.
    pub(super) fn issued(&self) -> OpSet {
        let seen = self.replicas().map(|r| self.history(r).inputs.seen);
        seen.fold(0, |all, seen| all | seen)
    }

    /// Returns every message: by sender and then in the order of sending, with full states last.
    pub(super) fn messages(&self) -> Vec<HistoryId> {
        let senders = self.replicas().rev();
        let mut messages = Vec::with_capacity(16);
        senders.for_each(|r| messages.extend(self.table.sends(self.id(r))));
        messages.reverse();
        messages.extend(self.sent_states());
        messages
    }

    /// Returns whether a message is an operation that the network delivers.
    pub(super) fn is_deliverable_operation(&self, message: HistoryId) -> bool {
        let (sent, bounds) = (&self.table[message], self.bounds());
        // Without a sync mechanism, an operation that sends nothing claims to have no effect. It is delivered as an
        // empty message, so that the comparison checks the claim.
        matches!(sent.inputs.last, Input::Apply(_))
            && bounds.delivery != Delivery::Never
            && (sent.has_message || !bounds.has_sync())
    }

    /// Returns whether `delivery` lets a replica with this history receive an operation now.
    pub(super) fn is_in_order(&self, delivery: Delivery, id: HistoryId, op: HistoryId) -> bool {
        let (table, sent) = (&*self.table, &self.table[op].inputs);
        let required = match delivery {
            Delivery::Causal => table[sent.parent].inputs.seen,
            Delivery::PerSender => {
                let earlier = (1..sent.applied).map(|n| 1 << table.bounds.slot(sent.replica, n));
                earlier.sum()
            }
            Delivery::Any | Delivery::Never => 0,
        };
        required & !table[id].inputs.seen == 0
    }

    /// Returns whether the message of an operation can still reach a replica with this history: neither it nor a
    /// message that must follow it has arrived.
    fn is_in_flight(&self, id: HistoryId, op: HistoryId) -> bool {
        let table = &*self.table;
        let sent = &table[op].inputs;
        !table.prefixes(id).any(|prefix| {
            let Input::Receive(message) = table[prefix].inputs.last else {
                return false;
            };
            let other = &table[message].inputs;
            matches!(other.last, Input::Apply(_))
                && match self.bounds().delivery {
                    Delivery::Any => message == op,
                    Delivery::PerSender => {
                        other.replica == sent.replica && other.applied >= sent.applied
                    }
                    Delivery::Causal | Delivery::Never => other.seen & table.operation(sent) != 0,
                }
        })
    }

    /// Returns the step by which a replica with this history receives a message, if it can.
    pub(super) fn receipt(&self, id: HistoryId, message: HistoryId) -> Option<Step> {
        let table = &*self.table;
        let (receiver, sent) = (&table[id].inputs, &table[message].inputs);
        let input = Input::Receive(message);
        let only_overtakes = self.bounds().only_overtakes();
        let is_duplicate = match sent.last {
            _ if sent.replica == receiver.replica => return None,
            Input::Apply(_) if only_overtakes && receiver.seen & table.operation(sent) != 0 => {
                self.is_in_flight(id, message).then_some(true)?
            }
            Input::Apply(_) => {
                let is_enabled = self.is_deliverable_operation(message)
                    && self.is_in_order(self.bounds().delivery, id, message);
                is_enabled.then(|| receiver.seen & table.operation(sent) != 0)?
            }
            Input::Request => return None,
            Input::SendDelta(to) | Input::Reply(to)
                if table[to].inputs.replica != receiver.replica =>
            {
                return None;
            }
            _ => table.prefixes(id).any(|id| table[id].inputs.last == input),
        };
        if is_duplicate && only_overtakes && !matches!(sent.last, Input::Apply(_)) {
            return None;
        }
        let kind = match sent.last {
            _ if is_duplicate => table[message].has_message.then_some(Kind::Duplicate)?,
            Input::SendState => Kind::Merge,
            _ => Kind::Receive,
        };
        self.has_budget(kind).then_some(Step {
            kind,
            replica: receiver.replica,
            input,
        })
    }

    /// Returns the enabled steps. Only `receivers` may take local steps, and any other step must involve all of
    /// `senders`.
    pub(super) fn steps(
        &self,
        messages: &[HistoryId],
        receivers: ReplicaSet,
        senders: ReplicaSet,
    ) -> Vec<Step> {
        let mut steps = Vec::with_capacity(16);
        for replica in self.replicas() {
            if senders & !(1 << replica) == 0 {
                self.add_sends(replica, messages, &mut steps);
            }
            for peer in self.replicas().filter(|peer| *peer != replica) {
                if senders & !(1 << replica | 1 << peer) == 0 {
                    let peer = self.id(peer);
                    self.add(replica, Input::SendDelta(peer), &mut steps);
                    self.add(replica, Input::Session(peer, true), &mut steps);
                }
            }
            if receivers & 1 << replica != 0 {
                let receipt = |message: &_| self.receipt(self.id(replica), *message);
                steps.extend(messages.iter().filter_map(receipt));
                self.add(replica, Input::Reload, &mut steps);
            }
        }
        steps
    }

    fn add_sends(&self, replica: u8, messages: &[HistoryId], steps: &mut Vec<Step>) {
        let ops = self.history(replica).ops.as_deref().unwrap_or_default();
        for index in 0..ops.len() as u32 {
            self.add(replica, Input::Apply(index), steps);
        }
        let is_current = |id: &HistoryId| self.table[*id].inputs.parent == self.id(replica);
        if self.has_budget(Kind::Merge) && !self.sent_states().iter().any(is_current) {
            self.add(replica, Input::SendState, steps);
        }
        self.add(replica, Input::Request, steps);
        let inputs = |id: &HistoryId| &self.table[*id].inputs;
        for request in messages {
            let reply = Input::Reply(*request);
            if inputs(request).last == Input::Request
                && inputs(request).replica != replica
                && messages.iter().all(|other| inputs(other).last != reply)
            {
                self.add(replica, reply, steps);
            }
        }
    }

    fn add(&self, replica: u8, input: Input, steps: &mut Vec<Step>) {
        let step = Step::new(replica, input);
        if self.has_budget(step.kind) {
            steps.push(step);
        }
    }

    pub(super) fn action(&self, step: Step) -> Action {
        Action::new(&self.table, step.kind, self.id(step.replica), step.input)
    }

    /// Resolves an action to a step, or returns `None` if its replica, operation or message does not exist in this
    /// state.
    pub(super) fn step(&self, action: &Action) -> Option<Step> {
        let id = |replica: u8| self.replicas().contains(&replica).then(|| self.id(replica));
        let message = || {
            let name = action.receives?;
            let sent = self.table.sends(id(name.sender)?);
            let mut sent = sent.chain(self.sent_states().iter().copied());
            sent.find(|id| MessageName::of(&self.table, *id) == name)
        };
        let history = &self.table[id(action.replica)?];
        let input = match action.kind {
            Kind::Apply => {
                let index = action.op.as_ref()?.0;
                history.ops.as_ref()?.get(index as usize)?;
                Input::Apply(index)
            }
            Kind::Receive | Kind::Duplicate | Kind::Merge => Input::Receive(message()?),
            Kind::SendState => Input::SendState,
            Kind::SendDelta => Input::SendDelta(id(action.peer?)?),
            Kind::Request => Input::Request,
            Kind::Reply => Input::Reply(message()?),
            Kind::Session => Input::Session(id(action.peer?)?, true),
            Kind::Reload => Input::Reload,
        };
        Some(Step {
            kind: action.kind,
            replica: action.replica,
            input,
        })
    }

    fn digests(&self) -> impl Iterator<Item = &[u8; 16]> {
        let histories = self.histories[..self.bounds().replicas].iter();
        (histories.chain(self.sent_states())).map(|id| &self.table[*id].inputs.digest)
    }
}

impl PartialEq for State {
    fn eq(&self, other: &Self) -> bool {
        self.active == other.active
            && match Arc::ptr_eq(&self.table, &other.table) {
                true => self.histories == other.histories && self.sent_states == other.sent_states,
                false => self.digests().eq(other.digests()),
            }
    }
}

impl Eq for State {}

/// Hashes the histories' digests instead of their ids, which depend on thread timing. Checkpoints and distributed
/// searches need stable hashes.
impl Hash for State {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        self.digests().for_each(|digest| hasher.write(digest));
        hasher.write_u8(self.active);
    }
}

impl Serialize for State {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_seq(self.digests())
    }
}

impl Debug for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut map = f.debug_map();
        for replica in self.replicas() {
            let (name, text) = (letter(replica), self.text(replica));
            map.entry(&format_args!("{name}"), &format_args!("{text}"));
        }
        map.finish()
    }
}
