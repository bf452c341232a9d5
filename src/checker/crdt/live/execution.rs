//! One execution of a replicated type on live replicas.
//!
//! Invariant: a replica's [`Knowledge`] has exactly the operations that it has applied or received. Two readings with
//! equal, causally closed sets of operations must be equal.

use std::any::Any;
use std::rc::Rc;

use concord_search::panics::catch_panic;
use concord_search::simulator::{
    self, ASCII_FRESH, Candidate, Effect, Event, EventKind, Execution, Fact, Frame, Log, Matching,
    MessageId, Purpose, Random, Scheduler, Setup, find_operation,
};

use super::network::{Knowledge, Link, Message, position};
use super::observer::{Observer, Operation, Reading};
use super::operation_set::OperationSet;
use super::replicas::{PROBES, Payload, Replicas};
use super::report::Record;
use super::{LiveSimulator, WalkOptions};
use crate::cluster::letter;
use crate::crdt::bounds::{Bounds, Delivery};
use crate::crdt::coverage::NO_CONCURRENCY;
use crate::crdt::diagnosis;
use crate::crdt::invariant::InvariantInfo;
use crate::crdt::properties::{COMPARED, CONVERGES, NO_PANIC};
use crate::crdt::spec::SpecificationInfo;

/// The maximum number of readings that wait for their comparison.
const MAX_PENDING: usize = 64;

pub(in crate::crdt) struct LiveExecution {
    pub(super) replicas: Box<dyn Replicas>,
    pub(super) members: Vec<Member>,
    /// The links, by sender and then by receiver.
    pub(super) links: Vec<Link>,
    /// The remaining number of steps of each kind.
    pub(super) budgets: Bounds,
    /// Whether operations can also travel in states, deltas or sync messages.
    pub(super) has_sync: bool,
    /// The budgets at the start.
    pub(super) bounds: Bounds,
    pub(super) options: WalkOptions,
    specifications: Vec<SpecificationInfo>,
    invariants: Vec<InvariantInfo>,
    properties: Vec<&'static str>,
    observer: Observer,
    /// The number of indices that [`OperationSet`]s have used.
    issued: usize,
    /// The number of operations that have used a character.
    fresh: usize,
    /// The operation that was drawn, unless the replica offered none or panicked.
    pub(super) drawn: Option<Option<usize>>,
    pub(super) step: u32,
    pub(super) log: Log,
    pub(super) record: Option<Record>,
}

/// The data that the execution keeps about one replica.
pub(super) struct Member {
    pub(super) knowledge: Knowledge,
    /// The latest causally closed set of operations, if a specification needs it.
    visible: OperationSet,
    /// The operations that the replica itself has applied.
    pub(super) own: OperationSet,
    /// The message of the open transaction.
    pub(super) transaction: Option<Message>,
    /// The reading since the last input, if there is one.
    pub(super) reading: Option<Rc<Reading>>,
    /// Whether the specifications were evaluated on that reading.
    is_checked: bool,
    /// Whether the invariants were evaluated on that reading.
    has_checked_invariants: bool,
    /// Whether the replica has offered no operation since its last input.
    pub(super) is_stuck: bool,
    /// Whether the replica has collected garbage since its last operation or receipt.
    pub(super) has_collected: bool,
    has_received: bool,
}

impl LiveExecution {
    pub(super) fn start(simulator: &LiveSimulator, budgets: Bounds, setup: Setup<'_>) -> Self {
        let count = usize::from(setup.nodes);
        let member = |_| Member {
            knowledge: Knowledge::new(),
            visible: OperationSet::default(),
            own: OperationSet::default(),
            transaction: None,
            reading: None,
            is_checked: false,
            has_checked_invariants: false,
            is_stuck: false,
            has_collected: false,
            has_received: false,
        };
        let mut execution = LiveExecution {
            replicas: std::sync::Arc::clone(&simulator.data_type).replicas(),
            members: (0..count).map(member).collect(),
            links: (0..count * count).map(|_| Link::default()).collect(),
            has_sync: budgets.has_sync(),
            bounds: budgets,
            budgets,
            options: simulator.options.clone(),
            specifications: simulator.specifications.clone(),
            invariants: simulator.invariants.clone(),
            properties: setup.scope.properties.clone(),
            observer: Observer::default(),
            issued: 0,
            fresh: 0,
            drawn: None,
            step: 0,
            log: Log::default(),
            record: (setup.purpose == Purpose::Recording).then(|| Record::new(setup.nodes)),
        };
        for replica in 0..setup.nodes {
            execution.guard([replica; 2], |replicas| replicas.push(setup.nodes));
            execution.read(replica);
        }
        execution.check_invariants();
        execution
    }

    pub(super) fn count(&self) -> u8 {
        self.members.len() as u8
    }

    pub(super) fn member(&self, replica: u8) -> &Member {
        &self.members[usize::from(replica)]
    }

    fn member_mut(&mut self, replica: u8) -> &mut Member {
        &mut self.members[usize::from(replica)]
    }

    pub(super) fn link(&self, from: u8, to: u8) -> &Link {
        &self.links[usize::from(from * self.count() + to)]
    }

    fn link_mut(&mut self, from: u8, to: u8) -> &mut Link {
        let index = usize::from(from * self.count() + to);
        &mut self.links[index]
    }

    /// Runs the user's code on two replicas, which may be one. A panic ends the execution.
    pub(super) fn guard<T>(
        &mut self,
        [replica, peer]: [u8; 2],
        call: impl FnOnce(&mut dyn Replicas) -> T,
    ) -> Option<T> {
        if self.log.has_ended {
            return None;
        }
        let panic = match catch_panic(|| call(&mut *self.replicas)) {
            Ok(result) => return Some(result),
            Err(panic) => panic,
        };
        // An earlier reading may be wrong, or may be the one that has failed.
        self.compare();
        self.replicas.leak(peer);
        self.end(replica, &panic);
        None
    }

    fn end(&mut self, replica: u8, panic: &str) {
        self.replicas.leak(replica);
        if !std::mem::replace(&mut self.log.has_ended, true) {
            let text = format!("{} panics: {panic}", letter(replica));
            self.log.fail(NO_PANIC, panic, text);
            if let Some(record) = &mut self.record {
                record.panicked(replica);
            }
        }
    }

    fn is_open(&self, property: &str) -> bool {
        self.properties.contains(&property) && !self.log.violates(property)
    }

    /// Returns the replica's reading since its last input, and takes one if there is none.
    pub(super) fn read(&mut self, replica: u8) -> Option<Rc<Reading>> {
        if let Some(reading) = &self.member(replica).reading {
            return Some(Rc::clone(reading));
        }
        if let Some(record) = self.record.as_mut().filter(|_| !self.log.has_ended) {
            record.read(replica, self.step);
        }
        let value = self.guard([replica; 2], |replicas| replicas.read(replica))?;
        let member = &mut self.members[usize::from(replica)];
        let reading = Rc::new(Reading {
            replica,
            step: self.step,
            seen: member.knowledge.seen.clone(),
            visible: member.visible.clone(),
            is_comparable: member.knowledge.is_closed() && member.transaction.is_none(),
            value,
        });
        member.reading = Some(Rc::clone(&reading));
        member.is_checked = false;
        member.has_checked_invariants = false;
        self.observer.pending.push_back(Rc::clone(&reading));
        if self.uses_reads() {
            self.observer.readings[usize::from(replica)].push(Rc::clone(&reading));
        }
        Some(reading)
    }

    fn uses_reads(&self) -> bool {
        self.specifications.iter().any(|it| it.uses_reads)
    }

    /// Compares each pending reading with an earlier one that has the same operations.
    fn compare(&mut self) {
        while let Some(reading) = self
            .observer
            .pending
            .pop_front()
            .filter(|_| !self.log.has_ended)
        {
            let other = self.observer.counterpart(&reading);
            let first = self
                .observer
                .first
                .get_or_insert_with(|| Rc::clone(&reading));
            let activity = &mut self.log.activity;
            let differs = |other: &Rc<Reading>| !other.value.equals(&*reading.value);
            let compared = catch_panic(|| {
                if !activity.has(&Fact::Changed) && differs(first) {
                    activity.add(Fact::Changed);
                }
                (
                    reading.value.hash_value(),
                    other.as_ref().is_some_and(differs),
                )
            });
            let (hash, differs) = match compared {
                Ok(compared) => compared,
                Err(panic) => return self.end(reading.replica, &panic),
            };
            self.log.states.push(hash);
            self.log.outputs.push((reading.step, hash));
            let Some(other) = other else {
                continue;
            };
            let replicas = [other.replica, reading.replica];
            let has_received = replicas.iter().any(|it| self.member(*it).has_received);
            if other.replica != reading.replica
                && has_received
                && !reading.seen.is_empty()
                && self.log.reached.is_empty()
            {
                self.log.reached.push(COMPARED);
                self.log.activity.add(Fact::Compared);
            }
            if self.log.reached == [COMPARED]
                && self.log.activity.has(&Fact::Changed)
                && self.observer.were_concurrent(replicas)
            {
                self.log.reached.push(NO_CONCURRENCY);
            }
            if differs && self.is_open(CONVERGES) {
                let operations = self
                    .record
                    .as_mut()
                    .map(|record| record.diverged(&other, &reading));
                let values = [&other, &reading].map(|it| (it.replica, format!("{:?}", it.value)));
                let operations = operations.as_deref().unwrap_or("the same operations");
                self.log.fail(
                    CONVERGES,
                    "",
                    diagnosis::divergence_text(operations, values),
                );
            }
        }
    }

    fn check_specifications(&mut self, replica: u8) {
        let member = &self.members[usize::from(replica)];
        let reading = member.reading.clone();
        let checks_gaps = self.bounds.checks_gaps && member.transaction.is_none();
        let is_due = |it: &Rc<Reading>| (it.is_comparable || checks_gaps) && !member.is_checked;
        let Some(reading) = reading.filter(is_due) else {
            return;
        };
        for (index, specification) in self.specifications.iter().enumerate() {
            let name = specification.name;
            if !self.is_open(name) {
                continue;
            }
            let result = self.observer.evaluate(
                &*self.replicas,
                (index, specification),
                &reading,
                &member.knowledge,
                checks_gaps,
            );
            self.log.activity.add(Fact::Specified(name.into()));
            if result == Ok(true) {
                self.log.activity.add(Fact::Constrained(name.into()));
            }
            if let Err(why) = result {
                let value = format!("{:?}", reading.value);
                if let Some(record) = &mut self.record {
                    record.mismatched(name, std::slice::from_ref(&reading), &why);
                }
                self.log.fail(
                    name,
                    "",
                    diagnosis::mismatch_text(replica, &value, name, &why),
                );
            }
        }
        self.member_mut(replica).is_checked = true;
    }

    pub(super) fn check_invariants(&mut self) {
        if self.invariants.is_empty() {
            return;
        }
        let readings = (0..self.count()).map(|replica| self.read(replica));
        let readings: Option<Vec<_>> = readings.collect();
        self.compare();
        let Some(readings) = readings.filter(|_| !self.log.has_ended) else {
            return;
        };
        for (index, invariant) in self.invariants.iter().enumerate() {
            for group in invariant.groups(self.count()) {
                let is_known = |replica| self.member(replica).has_checked_invariants;
                if group.clone().all(is_known) || !self.is_open(invariant.name) {
                    continue;
                }
                let read = &readings[group.start.into()..group.end.into()];
                let values = Vec::from_iter(read.iter().map(|reading| &*reading.value));
                let Some(why) = self.replicas.invariant(index, &values) else {
                    continue;
                };
                let value = |replica| format!("{:?}", readings[usize::from(replica)].value);
                let cause = invariant.cause(group, value, &why);
                if let Some(record) = &mut self.record {
                    record.mismatched(invariant.name, read, &cause);
                }
                self.log.fail(invariant.name, "", cause);
            }
        }
        for member in &mut self.members {
            member.has_checked_invariants = true;
        }
    }

    /// Lists a replica's operations, and returns their number.
    pub(super) fn offer(&mut self, replica: u8, fresh: Option<char>) -> usize {
        // A specification needs the value on which the operation is applied.
        if !self.specifications.is_empty() {
            self.read(replica);
        }
        if let Some(record) = &mut self.record {
            record.offered(replica, fresh);
        }
        let count = self.guard([replica; 2], |replicas| replicas.offer(replica, fresh));
        // A replica in another process has just caught up, so this costs no wait.
        self.compare();
        count.filter(|_| !self.log.has_ended).unwrap_or(0)
    }

    /// Draws an operation, or none if the replica offers none.
    pub(super) fn draw_operation(&mut self, replica: u8, scheduler: &mut Scheduler) -> Event {
        let has_fresh = self.options.is_unicode || self.fresh < ASCII_FRESH;
        let mut event = Event {
            fresh: has_fresh.then(|| simulator::fresh(self.fresh)),
            ..Event::new(EventKind::Apply, replica)
        };
        let offers = self.offer(replica, event.fresh) > 0;
        let index = offers
            .then(|| scheduler.operation(&self.replicas.shapes()))
            .flatten();
        self.drawn = Some(index);
        if let Some(index) = index {
            event.name = Some(self.replicas.text(index).into());
            if has_fresh && self.is_offered(replica, index, PROBES[0]) {
                event.fresh = None;
            }
            self.fresh += usize::from(event.fresh.is_some());
        }
        event
    }

    /// Returns whether a listed operation is also offered for another character.
    fn is_offered(&self, replica: u8, index: usize, probe: char) -> bool {
        catch_panic(|| self.replicas.is_offered(replica, index, probe)) == Ok(true)
    }

    /// Lists the operations, and returns the index of the one that matches an event.
    fn find(&mut self, event: &mut Event, matching: Matching) -> Option<usize> {
        // The character cannot matter if the operation needed none.
        let fresh = event.fresh.or(event.name.as_ref().map(|_| PROBES[0]));
        let count = self.offer(event.node, fresh);
        let wanted = event.name.as_deref()?;
        let index = find_operation(wanted, matching, count, &|index| self.replicas.text(index))?;
        let text = self.replicas.text(index);
        // A substitute must not keep the probe, which is not fresh.
        if event.fresh.is_none() && text != wanted && !self.is_offered(event.node, index, PROBES[1])
        {
            return None;
        }
        event.name = Some(text.into());
        Some(index)
    }

    /// Applies the operation of an event. An event without a name only lists the operations.
    fn apply(&mut self, event: &mut Event, matching: Matching) -> Effect {
        let replica = event.node;
        let drawn = self.drawn.take();
        let index = drawn.unwrap_or_else(|| self.find(event, matching));
        let Some(index) = index else {
            if matching == Matching::Exact && event.name.is_some() && !self.log.has_ended {
                return Effect::Disabled;
            }
            event.name = None;
            self.step += 1;
            self.member_mut(replica).is_stuck = true;
            return Effect::Invisible;
        };
        self.step += 1;
        let before = self.member(replica).reading.clone();
        let output = self.guard([replica; 2], |replicas| replicas.apply(replica, index));
        self.log.operations += 1;
        self.log.activity.add(Fact::MaybeUpdated);
        let name = self.record.as_mut().map(|record| record.applied(event));
        let Some((op, payload)) = output else {
            return Effect::Visible;
        };
        let transaction = self.member_mut(replica).transaction.take();
        let is_in_transaction = transaction.is_some();
        let mut message = transaction.unwrap_or_else(|| self.open_message(replica, event.kind));
        message.payloads.extend(payload);
        let index = self.issue(&mut message);
        if is_in_transaction {
            self.member_mut(replica).transaction = Some(message);
        } else {
            message.name = name.unwrap_or_default();
            self.send_operations(message);
        }
        self.changed(replica);
        if let (Some(before), false) = (before, self.specifications.is_empty())
            && let Some(after) = self.read(replica)
        {
            self.observer.operations.push(Operation {
                index,
                op,
                before,
                after,
            });
        }
        Effect::Visible
    }

    /// Adds a new operation to a message and to its sender, and returns its index.
    fn issue(&mut self, message: &mut Message) -> usize {
        let index = self.issued;
        self.issued += 1;
        let member = self.member_mut(message.sender);
        let knowledge = &mut member.knowledge;
        knowledge.is_causal &= knowledge.is_closed();
        for set in [&mut knowledge.seen, &mut knowledge.past, &mut member.own] {
            set.insert(index);
        }
        message.knowledge.seen.insert(index);
        message.knowledge.past.clone_from(&knowledge.past);
        message.knowledge.is_causal = knowledge.is_causal;
        index
    }

    /// Sends the open transaction together with the message of its commit.
    fn commit(&mut self, commit: Message) {
        let open = self.member_mut(commit.sender).transaction.take();
        let mut message = Message {
            id: commit.id,
            name: commit.name,
            kind: commit.kind,
            ..open.expect("it is open")
        };
        let operations = message.knowledge.seen.iter().count();
        if commit.payloads.is_empty() {
            // An operation without a message travels only by sync, and a transaction cannot arrive in part.
            if self.has_sync && message.payloads.len() < operations {
                return;
            }
        } else if operations == 0 {
            // Later messages may depend on this one, as by a sequence number, so it counts as an operation.
            self.issue(&mut message);
            if let Some(record) = &mut self.record {
                record.names.push(None);
            }
        }
        message.payloads.extend(commit.payloads);
        self.send_operations(message);
    }

    /// Returns an empty message of the current step, for operations that follow those that a replica has.
    fn open_message(&self, sender: u8, kind: EventKind) -> Message {
        let member = self.member(sender);
        Message {
            id: MessageId {
                step: self.step,
                index: 0,
            },
            sender,
            kind,
            name: String::new(),
            payloads: Vec::new(),
            knowledge: Knowledge::new(),
            predecessors: member.knowledge.seen.clone(),
            own_predecessors: member.own.clone(),
        }
    }

    fn send_operations(&mut self, message: Message) {
        // Without a sync mechanism, an operation that sends nothing claims to have no effect. It is delivered as an
        // empty message, so that the comparison checks the claim.
        let is_sent = !message.payloads.is_empty() || !self.has_sync;
        let can_arrive = self.bounds.delivery != Delivery::Never || self.bounds.only_overtakes();
        if !message.payloads.is_empty() {
            self.options.has_messages.get_or_init(|| ());
        }
        if is_sent && can_arrive && !message.knowledge.seen.is_empty() {
            self.send(&Rc::new(message), None);
        }
    }

    /// Sends a message to one replica, or else to all others.
    fn send(&mut self, message: &Rc<Message>, receiver: Option<u8>) {
        if let Some(record) = &mut self.record {
            record.sent.push(Rc::clone(message));
        }
        for to in (0..self.count()).filter(|to| *to != message.sender) {
            if receiver.is_none_or(|receiver| receiver == to) {
                self.link_mut(message.sender, to).send(Rc::clone(message));
            }
        }
    }

    /// Records that a replica has had an input.
    fn changed(&mut self, replica: u8) {
        let uses_reads = self.uses_reads();
        let member = self.member_mut(replica);
        member.reading = None;
        member.is_stuck = false;
        member.has_collected = false;
        if uses_reads && member.knowledge.is_closed() {
            member.visible.clone_from(&member.knowledge.seen);
        }
    }

    /// Removes the messages of an event from their link, as far as they can arrive now.
    fn arrivals(&mut self, event: &Event) -> Vec<Rc<Message>> {
        let delivery = self.budgets.delivery;
        let only_overtakes = self.bounds.only_overtakes();
        let mut seen = self.member(event.node).knowledge.seen.clone();
        let link = self.link_mut(event.peer, event.node);
        let mut messages: Vec<Rc<Message>> = Vec::new();
        for id in &event.messages {
            let queue = match event.kind {
                EventKind::Duplicate => &mut link.delivered,
                EventKind::Merge => &mut link.states,
                EventKind::Reply => &mut link.requests,
                EventKind::Receive if position(&link.changes, *id).is_some() => &mut link.changes,
                _ if delivery == Delivery::Never => continue,
                _ => &mut link.operations,
            };
            let index = position(queue, *id).filter(|index| {
                let message = &queue[*index];
                message.is_in_order(delivery, &seen)
                    && messages.last().is_none_or(|last| message.follows(last))
            });
            if let Some(message) = index.and_then(|index| queue.remove(index)) {
                seen.union_with(&message.knowledge.seen);
                if event.kind != EventKind::Reply && !only_overtakes {
                    link.remember(Rc::clone(&message));
                }
                messages.push(message);
            }
        }
        // An overtaken operation is no copy, so it keeps its place in the delivery order.
        if let Some(last) = messages.last().filter(|_| only_overtakes) {
            for from in 0..self.count() {
                let overtaken = &mut self.link_mut(from, event.node).delivered;
                overtaken.retain(|message| !message.must_precede(delivery, last));
            }
        }
        messages
    }

    /// Returns whether the type and the state allow an input, apart from its budget and its messages.
    pub(super) fn allows(&self, kind: EventKind, replica: u8, peer: u8) -> bool {
        let is_idle = |member: &Member| member.transaction.is_none();
        let member = self.member(replica);
        let is_pair = replica != peer && is_idle(self.member(peer));
        match kind {
            EventKind::Apply => true,
            EventKind::Commit => !is_idle(member),
            EventKind::Read => member.reading.is_none(),
            _ if !is_idle(member) => false,
            EventKind::Receive | EventKind::Merge | EventKind::Duplicate | EventKind::Reply => true,
            EventKind::Batch => self.options.has_batches,
            EventKind::Begin => self.options.has_transactions,
            EventKind::SendState => self.bounds.merges.is_some(),
            EventKind::Request => self.bounds.requests.is_some(),
            EventKind::Reload => self.bounds.reloads.is_some(),
            EventKind::SendDelta => self.bounds.deltas.is_some() && is_pair,
            EventKind::Session => self.bounds.sessions.is_some() && is_pair,
            EventKind::Collect => {
                let has_all = |other: &Member| other.knowledge.seen == member.knowledge.seen;
                self.options.collects && self.members.iter().all(|it| is_idle(it) && has_all(it))
            }
            _ => false,
        }
    }

    /// Gives an input other than an operation to a replica, and sends its output.
    pub(super) fn input(&mut self, event: &Event, messages: &[Rc<Message>]) {
        let Event {
            kind, node, peer, ..
        } = *event;
        let name = self
            .record
            .as_mut()
            .map(|record| record.input(event, messages, &self.members));
        let payloads = messages.iter().flat_map(|message| &message.payloads);
        let received: Vec<&dyn Any> = payloads.map(Payload::as_ref).collect();
        let involved = if matches!(kind, EventKind::SendDelta | EventKind::Session) {
            peer
        } else {
            node
        };
        let output = self.guard([node, involved], |replicas| {
            replicas.call(kind, node, peer, &received)
        });
        let Some(output) = output else {
            return;
        };
        let mut message = Message {
            name: name.unwrap_or_default(),
            payloads: Vec::from_iter(output),
            ..self.open_message(node, kind)
        };
        match kind {
            EventKind::Begin => self.member_mut(node).transaction = Some(message),
            EventKind::Commit => self.commit(message),
            EventKind::SendState | EventKind::SendDelta | EventKind::Request | EventKind::Reply => {
                message.predecessors = OperationSet::default();
                message.own_predecessors = OperationSet::default();
                message.knowledge.clone_from(&self.member(node).knowledge);
                let is_addressed = matches!(kind, EventKind::SendDelta | EventKind::Reply);
                self.send(&Rc::new(message), is_addressed.then_some(peer));
                // One peer answers a request.
                for request in messages {
                    for to in 0..self.count() {
                        let requests = &mut self.link_mut(peer, to).requests;
                        requests.retain(|other| other.id != request.id);
                    }
                }
            }
            EventKind::Session => {
                for (to, from) in [(node, peer), (peer, node)] {
                    let knowledge = self.member(from).knowledge.clone();
                    self.learn(to, &knowledge, true);
                }
                self.changed(peer);
            }
            // Every message in flight is older than the collection, and the peers have acknowledged its content.
            EventKind::Collect => {
                (0..self.count()).for_each(|from| *self.link_mut(from, node) = Link::default())
            }
            _ => {
                for message in messages {
                    self.learn(node, &message.knowledge, !message.is_operation());
                }
            }
        }
        self.changed(node);
        self.member_mut(node).has_collected = kind == EventKind::Collect;
    }

    /// Takes an allowed event whose messages have arrived, and reads the replicas that it has changed.
    pub(super) fn perform(
        &mut self,
        event: &mut Event,
        matching: Matching,
        messages: &[Rc<Message>],
    ) -> Effect {
        let Event {
            kind, node, peer, ..
        } = *event;
        if kind == EventKind::Apply {
            if self.apply(event, matching) == Effect::Disabled {
                return Effect::Disabled;
            }
        } else {
            self.step += 1;
            if kind != EventKind::Read {
                self.input(event, messages);
            }
        }
        self.spend(event);
        event.is_unread &= self.member(node).reading.is_none() && self.invariants.is_empty();
        if !event.is_unread {
            self.read(node);
            if kind == EventKind::Session {
                self.read(peer);
            }
        }
        if let Some(record) = &mut self.record {
            record.finish(event);
        }
        self.check_invariants();
        if self.observer.pending.len() >= MAX_PENDING {
            self.compare();
        }
        Effect::Visible
    }

    /// Clears the failures, so that the specifications and invariants are checked again, and returns the log with them.
    pub(super) fn reset_failures(&mut self) -> Log {
        self.observer.pending.clear();
        for member in &mut self.members {
            member.is_checked = false;
            member.has_checked_invariants = false;
        }
        self.properties.retain(|name| *name != CONVERGES);
        std::mem::take(&mut self.log)
    }

    fn learn(&mut self, replica: u8, knowledge: &Knowledge, is_sync: bool) {
        let count = self.members.len();
        let member = &mut self.members[usize::from(replica)];
        member.knowledge.add(knowledge);
        member.has_received = true;
        if is_sync {
            let links = self.links.iter_mut().skip(replica.into()).step_by(count);
            links.for_each(|link| link.sweep(&member.knowledge.seen));
        }
    }
}

impl Execution for LiveExecution {
    fn candidates(&self, candidates: &mut Vec<Candidate>) {
        self.add_candidates(candidates);
    }

    fn draw(&mut self, candidate: &Candidate, scheduler: &mut Scheduler) -> Event {
        self.draw_event(candidate, scheduler)
    }

    fn fair_event(&mut self, _: &mut Random) -> Option<Event> {
        self.next_fair_event()
    }

    fn take(&mut self, event: &mut Event, matching: Matching) -> Effect {
        let Event {
            kind, node, peer, ..
        } = *event;
        if !self.allows(kind, node, peer) {
            return Effect::Disabled;
        }
        let is_receipt = matches!(
            kind,
            EventKind::Receive
                | EventKind::Merge
                | EventKind::Duplicate
                | EventKind::Batch
                | EventKind::Reply
        );
        let messages = if is_receipt {
            self.arrivals(event)
        } else {
            Vec::new()
        };
        if is_receipt && messages.is_empty() {
            return Effect::Disabled;
        }
        event.messages = messages.iter().map(|message| message.id).collect();
        self.perform(event, matching, &messages)
    }

    fn backlog(&self) -> usize {
        // A fair schedule makes progress in every step.
        usize::MAX
    }

    fn check(&mut self, is_final: bool) {
        if !is_final && self.specifications.is_empty() {
            return;
        }
        self.compare();
        for replica in (0..self.count()).filter(|_| is_final) {
            self.guard([replica; 2], |replicas| replicas.flush(replica));
        }
        for replica in 0..self.count() {
            if !self.log.has_ended {
                self.check_specifications(replica);
            }
        }
    }

    fn log(&self) -> &Log {
        &self.log
    }

    fn frame(&self) -> Frame {
        self.describe()
    }

    fn conclusion(&mut self) -> Vec<String> {
        self.conclude()
    }
}
