//! Describes a live execution: its steps, its values, whether a sync heals it, and the calls that repeat it in a test.

use std::rc::Rc;

use concord_search::invalid::catch_mistake;
use concord_search::readable;
use concord_search::simulator::{Event, EventKind, Execution as _, Frame};

use super::LiveExecution;
use super::execution::Member;
use super::network::Message;
use super::observer::Reading;
use super::operation_set::OperationSet;
use super::replicas::PROBES;
use crate::cluster::letter;
use crate::crdt::bounds::Delivery;
use crate::crdt::diagnosis::{self, Healing};
use crate::crdt::networks::Network;
use crate::crdt::overtaking;
use crate::crdt::properties::{CONVERGES, NO_PANIC};
use crate::crdt::test_code::TestCode;

/// The number of rounds of a full sync, in each of which every replica sends to every other. The second round shows
/// that the result is stable.
const SYNC_ROUNDS: usize = 2;

/// The data that only the report of an execution needs.
pub(super) struct Record {
    /// The steps of each replica, without its name.
    histories: Vec<Vec<String>>,
    /// The last step without its replica's name, and then with it.
    predicate: String,
    text: String,
    /// The names of the last step's messages.
    received: Vec<String>,
    /// The number of each replica's next message of each kind.
    numbers: Vec<[usize; EventKind::COUNT]>,
    /// The author and the number of each operation, or `None` for the commit of an empty transaction.
    pub(super) names: Vec<Option<(u8, usize)>>,
    /// The names of the messages of each replica's open transaction.
    transactions: Vec<Vec<String>>,
    /// All messages, in the order of sending.
    pub(super) sent: Vec<Rc<Message>>,
    /// The name of the first operation that was delivered as an empty message.
    unsent: Option<String>,
    /// The delivery orders that the execution has kept.
    orders: Vec<Delivery>,
    has_duplicates: bool,
    panicked: Option<u8>,
    /// The calls so far, as Rust statements.
    statements: Vec<String>,
    /// The statement that fails for each violated property.
    assertions: Vec<(&'static str, String)>,
}

fn variable(replica: u8, step: u32) -> String {
    format!("{}_after{step}", letter(replica))
}

impl Record {
    pub(super) fn new(replicas: u8) -> Self {
        let count = usize::from(replicas);
        Record {
            histories: vec![Vec::new(); count],
            predicate: String::new(),
            text: String::new(),
            received: Vec::new(),
            numbers: vec![[1; EventKind::COUNT]; count],
            names: Vec::new(),
            transactions: vec![Vec::new(); count],
            sent: Vec::new(),
            unsent: None,
            orders: vec![Delivery::Causal, Delivery::PerSender, Delivery::Any],
            has_duplicates: false,
            panicked: None,
            statements: Vec::new(),
            assertions: Vec::new(),
        }
    }

    /// Returns the number of a replica's next message of a kind.
    fn next_number(&mut self, replica: u8, kind: EventKind) -> usize {
        let next = &mut self.numbers[usize::from(replica)][kind as usize];
        std::mem::replace(next, *next + 1)
    }

    /// Sets the number of the message that an event will send.
    pub(super) fn renumber(&mut self, event: &Event, number: usize) {
        self.numbers[usize::from(event.node)][event.kind as usize] = number;
    }

    pub(super) fn read(&mut self, replica: u8, step: u32) {
        let variable = variable(replica, step);
        self.statements
            .push(format!("let {variable} = value(&{});", letter(replica)));
    }

    pub(super) fn offered(&mut self, replica: u8, fresh: Option<char>) {
        let fresh = fresh.unwrap_or(PROBES[0]);
        self.statements
            .push(format!("Replicated::ops(&{}, {fresh:?});", letter(replica)));
        self.predicate = "lists its operations".to_owned();
        self.received.clear();
    }

    /// Records an operation, and returns the name of its message.
    pub(super) fn applied(&mut self, event: &Event) -> String {
        let replica = letter(event.node);
        let number = self.next_number(event.node, EventKind::Apply);
        let name = format!("{replica}{number}");
        let op = event.name.as_deref().unwrap_or_default();
        let fresh = event.fresh.unwrap_or(PROBES[0]);
        self.names.push(Some((event.node, number)));
        self.transactions[usize::from(event.node)].push(name.clone());
        self.predicate = format!("applies {name} = {op}");
        // The helper lists the operations itself.
        self.statements.pop();
        self.statements.push(format!(
            "let {name} = apply(&mut {replica}, {fresh:?}, {op:?});"
        ));
        name
    }

    /// Records any other input, and returns the name of the message that it sends.
    pub(super) fn input(
        &mut self,
        event: &Event,
        messages: &[Rc<Message>],
        members: &[Member],
    ) -> String {
        let replica = letter(event.node);
        let peer = letter(event.peer);
        let suffix = match event.kind {
            EventKind::SendState => "state",
            EventKind::SendDelta => "delta",
            EventKind::Request => "request",
            EventKind::Reply => "reply",
            _ => "commit",
        };
        let sent = format!(
            "{replica}_{suffix}{}",
            self.next_number(event.node, event.kind)
        );
        self.received = messages
            .iter()
            .map(|message| message.name.clone())
            .collect();
        let received = self.received.join(", ");
        let mut seen = members[usize::from(event.node)].knowledge.seen.clone();
        for message in messages {
            self.orders
                .retain(|order| message.is_in_order(*order, &seen));
            seen.union_with(&message.knowledge.seen);
            if message.payloads.is_empty() {
                self.unsent.get_or_insert_with(|| message.name.clone());
            }
        }
        self.has_duplicates |= event.kind == EventKind::Duplicate;
        let transaction = &mut self.transactions[usize::from(event.node)];
        let receipt = format!("receive(&mut {replica}, &{received});");
        let (predicate, statement) = match event.kind {
            EventKind::Duplicate => (format!("receives {received} again"), receipt),
            EventKind::Batch => {
                let all = self.received.join(").chain(&");
                let merged = format!("batch(&Vec::from_iter([].into_iter().chain(&{all})))");
                let is_empty = messages.iter().all(|message| message.payloads.is_empty());
                let statement = if is_empty {
                    format!("// The batch of {received} is empty.")
                } else {
                    format!("receive(&mut {replica}, &Some({merged}));")
                };
                (format!("receives {received} as one batch"), statement)
            }
            EventKind::SendState => (
                format!("sends {sent}"),
                format!("let {sent} = Some(state(&{replica}));"),
            ),
            EventKind::SendDelta => (
                format!("sends {sent} to {peer}"),
                format!("let {sent} = Some(delta(&mut {replica}, &{peer}));"),
            ),
            EventKind::Request => (
                format!("sends {sent}"),
                format!("let {sent} = request(&mut {replica});"),
            ),
            EventKind::Reply => (
                format!("answers {received} with {sent}"),
                format!("let {sent} = Some(reply(&mut {replica}, &{received}));"),
            ),
            EventKind::Session => (
                format!("syncs with {peer}"),
                format!("session(&mut {replica}, &mut {peer});"),
            ),
            EventKind::Reload => (
                "reloads".to_owned(),
                format!("{replica} = reload({replica});"),
            ),
            EventKind::Collect => (
                "collects garbage".to_owned(),
                format!("collect(&mut {replica});"),
            ),
            EventKind::Begin => {
                transaction.clear();
                (
                    "begins a transaction".to_owned(),
                    format!("begin(&mut {replica});"),
                )
            }
            EventKind::Commit => {
                transaction.push(format!("commit(&mut {replica})"));
                let parts = transaction.join(", ");
                let statement =
                    format!("let {sent} = Vec::from_iter([{parts}].into_iter().flatten());");
                (format!("commits {sent}"), statement)
            }
            _ => (format!("receives {received}"), receipt),
        };
        self.predicate = predicate;
        self.statements.push(statement);
        sent
    }

    /// Completes the text of a step.
    pub(super) fn finish(&mut self, event: &Event) {
        if event.kind == EventKind::Read {
            self.predicate = "is read".to_owned();
            self.received.clear();
        }
        if event.is_unread {
            self.predicate += ", and is not read";
        }
        self.text = format!("{} {}", letter(event.node), self.predicate);
        self.histories[usize::from(event.node)].push(self.predicate.clone());
        if event.kind == EventKind::Session {
            let predicate = format!("syncs with {}", letter(event.node));
            self.histories[usize::from(event.peer)].push(predicate);
        }
    }

    pub(super) fn panicked(&mut self, replica: u8) {
        self.panicked = Some(replica);
    }

    /// Records that two readings differ, and returns the names of their operations.
    pub(super) fn diverged(&mut self, one: &Reading, other: &Reading) -> String {
        let [one_name, other_name] = [one, other].map(|it| variable(it.replica, it.step));
        let assertion = format!("assert_eq!({one_name}, {other_name});");
        self.assertions.push((CONVERGES, assertion));
        self.operation_names(&one.seen)
    }

    /// Records that these readings together violate a property.
    pub(super) fn mismatched(
        &mut self,
        property: &'static str,
        readings: &[Rc<Reading>],
        why: &str,
    ) {
        let list =
            |text: fn(&Rc<Reading>) -> String| Vec::from_iter(readings.iter().map(text)).join(", ");
        let actual = list(|it| format!("{{{}:?}}", variable(it.replica, it.step)));
        let wrong = list(|it| format!("{:?}", it.value));
        let assertion = format!("assert_ne!(format!({actual:?}), {wrong:?}, \"{{}}\", {why:?});");
        self.assertions.push((property, assertion));
    }

    /// Lists operations, with five or more consecutive ones of an author as a range.
    fn operation_names(&self, operations: &OperationSet) -> String {
        let mut names = Vec::from_iter(operations.iter().filter_map(|index| self.names[index]));
        names.sort_unstable();
        let name = |(replica, number): &(u8, usize)| format!("{}{number}", letter(*replica));
        let runs = names.chunk_by(|one, next| (one.0, one.1 + 1) == *next);
        diagnosis::operations_text(runs.flat_map(|run| match run {
            [first, _, _, _, .., last] => vec![format!("{} to {}", name(first), name(last))],
            _ => run.iter().map(name).collect(),
        }))
    }
}

impl LiveExecution {
    pub(super) fn recorded(&self) -> &Record {
        self.record
            .as_ref()
            .expect("only a recorded execution is described")
    }

    /// Returns the `Debug` text of each replica's value.
    pub(in crate::crdt) fn values(&self) -> Vec<String> {
        let panicked = self.recorded().panicked;
        let value = |(replica, member): (u8, &Member)| match &member.reading {
            _ if panicked == Some(replica) => diagnosis::PANICKED.to_owned(),
            Some(reading) => format!("{:?}", reading.value),
            None => "(not read)".to_owned(),
        };
        (0..).zip(&self.members).map(value).collect()
    }

    pub(super) fn describe(&self) -> Frame {
        let views = Vec::from_iter(
            (0..)
                .map(|replica| letter(replica).to_string())
                .zip(self.values()),
        );
        Frame {
            text: self.recorded().text.clone(),
            messages: self.recorded().received.clone(),
            state: readable::parts(
                views
                    .iter()
                    .map(|(name, value)| (name, value.as_str().into())),
            ),
            views,
        }
    }

    /// Returns the strongest network assumption under which the execution is possible.
    pub(in crate::crdt) fn network(&self) -> Network {
        let is_unsent = self.bounds.delivery == Delivery::Never;
        Network {
            delivery: if is_unsent {
                Delivery::Never
            } else {
                self.recorded().orders[0]
            },
            duplicates: self.recorded().has_duplicates,
        }
    }

    pub(in crate::crdt) fn test_code(&self, property: &str) -> TestCode {
        let record = self.recorded();
        let assertions = record
            .assertions
            .iter()
            .filter(|(name, _)| *name == property);
        let statements = record
            .statements
            .iter()
            .chain(assertions.map(|(_, text)| text));
        TestCode::new(property, self.count(), statements.cloned().collect())
    }

    /// Returns the lines on each replica's history, the network, and the result of a full sync.
    pub(super) fn conclude(&mut self) -> Vec<String> {
        let Record {
            histories, unsent, ..
        } = self.recorded();
        let mut lines = Vec::new();
        if let Some(name) = unsent.as_ref().filter(|_| self.bounds.has_sync_callback()) {
            lines.push(format!(
                "{name} sent no message, and the bounds allow no sync that could carry it"
            ));
        }
        if self.recorded().has_duplicates && self.bounds.only_overtakes() {
            lines.push(overtaking::REMEDY.to_owned());
        }
        lines.push("histories:".to_owned());
        for (replica, steps) in (0..).zip(histories) {
            lines.push(format!(
                "  {} {}",
                letter(replica),
                diagnosis::inputs_text(steps)
            ));
        }
        lines.push(format!("network needed: {}", self.network()));
        lines.extend(self.heal().map(|healing| healing.text));
        lines
    }

    /// Tests whether a full sync repairs a violation. Without a sync mechanism, delivers every operation again. Returns
    /// `None` if a replica has panicked.
    pub(in crate::crdt) fn heal(&mut self) -> Option<Healing> {
        if self.log.violates(NO_PANIC) {
            return None;
        }
        // A node that fails only now must not hide the counterexample.
        catch_mistake(|| self.sync_all()).ok()
    }

    fn sync_all(&mut self) -> Healing {
        let log = self.reset_failures();
        let replicas = 0..self.count();
        for replica in replicas.clone() {
            if self.allows(EventKind::Commit, replica, replica) {
                self.input(&Event::new(EventKind::Commit, replica), &[]);
            }
        }
        let pairs = replicas
            .clone()
            .flat_map(|from| replicas.clone().map(move |to| (from, to)));
        let pairs = pairs.filter(|(from, to)| from != to);
        let has_sync = self.bounds.has_sync_callback();
        if has_sync {
            (0..SYNC_ROUNDS)
                .flat_map(|_| pairs.clone())
                .for_each(|(from, to)| self.sync(from, to));
        } else {
            for message in self.recorded().sent.clone() {
                for (from, to) in pairs.clone().filter(|(from, _)| *from == message.sender) {
                    self.input(
                        &Event::with_message(EventKind::Receive, to, from, message.id),
                        &[Rc::clone(&message)],
                    );
                }
            }
        }
        let readings = Vec::from_iter(replicas.map(|replica| self.read(replica)));
        self.check_invariants();
        self.check(true);
        let readings: Option<Vec<_>> = readings.into_iter().collect();
        let readings = readings.filter(|_| !self.log.has_ended);
        let are_equal =
            readings.is_some_and(|all| all.iter().all(|it| it.value.equals(&*all[0].value)));
        let has_failure = !std::mem::replace(&mut self.log, log).failures.is_empty();
        Healing::new(has_sync, &self.values(), are_equal, has_failure)
    }

    /// Transfers the operations of one replica to another, by the type's first sync mechanism.
    fn sync(&mut self, from: u8, to: u8) {
        let step = |execution: &mut Self, kind, node, peer, received: Option<Rc<Message>>| {
            execution.step += 1;
            let event = Event {
                peer,
                ..Event::new(kind, node)
            };
            let known = execution.recorded().sent.len();
            execution.input(&event, received.as_slice());
            execution.recorded().sent.get(known).cloned()
        };
        let sent = if self.bounds.merges.is_some() {
            step(self, EventKind::SendState, from, to, None)
        } else if self.bounds.deltas.is_some() {
            step(self, EventKind::SendDelta, from, to, None)
        } else if self.bounds.requests.is_some() {
            let request = step(self, EventKind::Request, to, from, None);
            step(self, EventKind::Reply, from, to, request)
        } else {
            step(self, EventKind::Session, from, to, None)
        };
        if sent.is_some() {
            step(self, EventKind::Receive, to, from, sent);
        }
    }
}
