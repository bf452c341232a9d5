//! A running process, whose every step is compared with the expected one.

use std::collections::BTreeMap;
use std::{fmt, iter, mem};

use concord_causal::framed::{self, Msg};
use concord_causal::process::layout::CHECKPOINT;
use concord_causal::process::{self, Append, Error, Position, Stepped, checkpoint};
use concord_causal::replica::transfer::{self, Connection, MIN_WINDOW};
use concord_causal::replica::{Commit, MessageId, Replica, Store, Update, UpdateError};
use concord_causal::{Clock, FramedRequest, Name, Node, SubmitError};
use concord_model_harness::story;
use concord_model_harness::world::{Violation, Witnessed, require};

use super::calls::{Call, Element, Operation};
use super::disk::{Disk, Fault, POWER_LOSSES};
use super::expected::{Change, Expected, Missing, Trim};
use super::ledger::{Ledger, MAX_MEMBERS, Messages, is_subset, last};
use super::network::{Kind, Packet};
use super::properties::{
    BOUNDED_FILES, BOUNDED_TRANSFERS, CAUSAL_DELIVERY, CODEC_ROUND_TRIP, DETECTS_DAMAGE,
    EXCHANGE_ENDS, KEEPS_MISSING, MATCHES_OR_SET, NO_LOSS, NO_POISON, SENDS_MISSING, STAMP_UNIQUE,
    TRACKS_PEERS,
};
use super::recovery::{check_floor_is_reached, check_power_loss, repair_text};
use crate::text::name;

pub(super) type Driver = process::Process<Disk>;

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Process {
    pub(super) driver: Driver,
    pub(super) expected: Expected,
    /// The messages in the replica's log.
    pub(super) log: Messages,
    /// One bit for each member that the process has heard from.
    pub(super) heard: u8,
    /// The incarnations whose transfers the process may keep, each with whether it was heard since the last expiry.
    pub(super) contacts: BTreeMap<(Node, Option<u64>), bool>,
    /// The maximum size of the log.
    pub(super) backlog: usize,
    /// The number of further snapshots from each member that the faults so far may cost.
    pub(super) spare_snapshots: [u8; MAX_MEMBERS],
    /// Whether a write has failed, so that the process ends with this step.
    pub(super) has_failed: bool,
}

/// The environment of one operation of a process.
pub(super) struct Environment {
    journal_id: u64,
    fault: Option<Fault>,
    /// The commit of an append that may fail, which the process would then not return.
    commit: Option<Commit>,
}

impl process::Environment for Environment {
    type Error = Error;

    fn journal_id(&mut self) -> Result<u64, Error> {
        Ok(self.journal_id)
    }

    fn before_append(&mut self, append: &Append<'_>) -> Result<(), Error> {
        self.commit = self.fault.map(|_| append.commit.clone());
        self.permit_write()
    }

    fn before_checkpoint(&mut self, _: Position) -> Result<(), Error> {
        self.permit_write()
    }
}

impl Environment {
    fn permit_write(&self) -> Result<(), Error> {
        if self.fault == Some(Fault::Refusal) {
            let directory = "trace".to_owned();
            return Err(Error::Stopped { directory });
        }
        Ok(())
    }
}

/// An operation that may write a checkpoint, and leaves the replica unchanged.
type Maintenance<'a> = &'a dyn Fn(&mut Driver, &mut Environment) -> Result<(), Error>;

/// The core's result of a step, with the meaning of the step's input.
#[derive(Default)]
pub(super) struct Outcome {
    pub(super) commit: Option<Commit>,
    pub(super) change: Change,
}

pub(super) fn rejected(error: UpdateError) -> Violation {
    Violation::new(&NO_POISON, format!("a valid update is rejected: {error}"))
}

impl Process {
    pub(super) const fn replica(&self) -> &Replica {
        self.driver.replica()
    }

    pub(super) const fn disk(&mut self) -> &mut Disk {
        self.driver.directory_mut()
    }

    fn environment(&self) -> Environment {
        Environment {
            // Like a random id, this one has no run of zeros.
            journal_id: !((self.replica().incarnation() << 32) + self.driver.position().generation),
            fault: self.driver.directory().fault,
            commit: None,
        }
    }

    /// Checks that an operation fails only by a fault of the disk, and that the process then refuses all steps.
    fn check_failure(&mut self, error: Option<&Error>) -> Result<(), Violation> {
        let disk = self.disk();
        let had_fault = mem::take(&mut disk.has_failed) || disk.fault == Some(Fault::Refusal);
        let Some(error) = error else {
            return Ok(());
        };
        self.has_failed = true;
        require!(
            NO_LOSS,
            had_fault,
            "the process fails on a sound disk: {error:?}"
        );
        // These steps write nothing, but their answers would come from a state that may not be durable.
        let environment = &mut self.environment();
        let driver = &mut self.driver;
        let own = driver.request(&Connection::new(driver.replica().settings().me, MIN_WINDOW));
        let absent = FramedRequest::Delete {
            user: Name::default(),
            mailbox: Name::default(),
        };
        let nothing = |_: &mut Replica| Stepped::<(), ()>::Ok((None, ()));
        require!(
            NO_LOSS,
            driver.check_running().is_err()
                && driver.step(nothing, environment).is_err()
                && driver.receive(own, MIN_WINDOW, environment).is_err()
                && driver.submit(&absent, environment).is_err()
                && driver.finish_repair(environment).is_err(),
            "the process goes on after a failure: {error:?}"
        );
        Ok(())
    }

    /// Runs a step of the replica. Its result is `None` if the write has failed.
    fn step<T, E>(
        &mut self,
        step: impl FnOnce(&mut Driver, &mut Environment) -> Result<Stepped<T, E>, Error>,
    ) -> Result<Stepped<Option<T>, E>, Violation> {
        let mut environment = self.environment();
        let result = step(&mut self.driver, &mut environment);
        self.check_failure(result.as_ref().err())?;
        Ok(match result {
            Ok(stepped) => stepped.map(|(commit, result)| (commit, Some(result))),
            Err(_) => Ok((environment.commit, None)),
        })
    }

    /// Runs an operation that must leave a pending repair as it is.
    pub(super) fn maintain(
        &mut self,
        ledger: &Ledger,
        operation: Maintenance<'_>,
    ) -> Result<(), Violation> {
        self.write(ledger, self.driver.floor().cloned(), operation)
    }

    /// Runs an operation after which the pending repair must have this `floor`, and checks its checkpoint.
    pub(super) fn write(
        &mut self,
        ledger: &Ledger,
        floor: Option<Clock>,
        operation: Maintenance<'_>,
    ) -> Result<(), Violation> {
        let mut environment = self.environment();
        let result = operation(&mut self.driver, &mut environment);
        self.check_failure(result.as_ref().err())?;
        let disk = self.driver.directory_mut();
        let has_written = disk.describe_files(&self.expected, floor.as_ref());
        // A random power loss would rarely strike at the one operation at which the order matters.
        for disk in disk.take_reorderable_states() {
            for mask in POWER_LOSSES {
                check_power_loss(ledger, &disk, self.replica().settings(), mask)?;
            }
        }
        if self.has_failed {
            return Ok(());
        }
        let actual = self.driver.floor();
        require!(
            DETECTS_DAMAGE,
            actual == floor.as_ref(),
            "the process has {}, expected {}",
            repair_text(actual.map(Clock::entries)),
            repair_text(floor.as_ref().map(Clock::entries))
        );
        if let (None, Some(floor)) = (actual, &floor) {
            check_floor_is_reached(floor.entries(), ledger.clock(self.expected.delivered))?;
        }
        let saved = self.driver.directory().saved(CHECKPOINT);
        require!(
            DETECTS_DAMAGE,
            saved.is_some_and(|saved| saved.floor == floor),
            "the process has {}, but its checkpoint does not",
            repair_text(floor.as_ref().map(Clock::entries))
        );
        if has_written {
            self.check_checkpoint(ledger)
        } else {
            Ok(())
        }
    }

    /// Checks that the checkpoint on the disk has the replica's store, and has replaced all earlier journals.
    fn check_checkpoint(&self, ledger: &Ledger) -> Result<(), Violation> {
        let journals = self.driver.directory().journals().count();
        require!(
            BOUNDED_FILES,
            journals == 1,
            "a checkpoint leaves {journals} journals, expected 1"
        );
        let settings = self.replica().settings();
        let file = self.driver.directory().file(CHECKPOINT);
        let bytes = file.map(|file| file.bytes.clone()).unwrap_or_default();
        let (_, store) = checkpoint::decode_store(&bytes, settings).map_err(|error| {
            Violation::new(
                &CODEC_ROUND_TRIP,
                format!("the new checkpoint is unreadable: {error:?}"),
            )
        })?;
        let after = ledger.identify(self.log, &mut store.logged())?;
        if after != self.log {
            // Reading trims the log again, which drops the messages that an overflow has made useless.
            let trim = Trim {
                before: self.log,
                after,
                backlog: usize::MAX,
                late: &[],
            };
            return self.expected.check_log(ledger, settings, &trim);
        }
        let written = self.replica().store();
        let store = store.with_backlog(self.backlog);
        require!(
            CODEC_ROUND_TRIP,
            store == *written,
            "the checkpoint of {written:?} is read as {store:?}"
        );
        Ok(())
    }

    pub(super) fn submit(
        &mut self,
        ledger: &mut Ledger,
        operation: Operation,
        element: Element,
        witnessed: &mut Witnessed,
    ) -> Result<Outcome, Violation> {
        let me = self.replica().settings().me;
        let incarnation = self.replica().incarnation();
        let past = self.expected.delivered;
        let mut call = call_after(ledger, past, operation, element);
        let queued = Vec::from_iter(self.driver.transfers.queued_bytes());
        let result = self.step(|driver, environment| driver.submit(&call.request, environment))?;
        let error = result.as_ref().err();
        if let Some(error) = error {
            story::outcome(&format_args!("but the call is refused: {error}"));
        }
        let answer = |error: Option<&SubmitError>| {
            error.map_or_else(
                || "accepted".to_owned(),
                |error| format!("refused ({error})"),
            )
        };
        require!(
            MATCHES_OR_SET,
            error == call.error.as_ref(),
            "the call is {}, but should be {}",
            answer(error),
            answer(call.error.as_ref())
        );
        let Ok((Some(commit), submitted)) = result else {
            return Ok(Outcome::default());
        };
        for (before, after) in iter::zip(queued, self.driver.transfers.queued_bytes()) {
            require!(
                BOUNDED_TRANSFERS,
                before <= self.backlog || after == before,
                "a queue grows from {before} to {after} bytes, although it exceeds its limit (spec 6.12)"
            );
            witnessed.record("queue_overflowed", before > self.backlog);
        }
        let stamp = ledger.next_stamp(me, incarnation, past);
        self.stamp(&mut call.payload, me, &stamp);
        let record = commit
            .update
            .messages()
            .first()
            .cloned()
            .unwrap_or_default();
        if let Some(submitted) = submitted {
            let id = |seq: u64| fmt::from_fn(move |f| write!(f, "{}{seq}@{incarnation}", name(me)));
            story::outcome(&format_args!(
                "and issues the message {}",
                id(submitted.seq)
            ));
            require!(
                STAMP_UNIQUE,
                submitted.seq == stamp[me.index()] && stamp.starts_with(submitted.clock.entries()),
                "the new message is {} with the clock {:?}, but the next unused id is {} with the clock {:?}",
                id(submitted.seq),
                submitted.clock.entries(),
                id(stamp[me.index()]),
                &stamp[..submitted.clock.entries().len()]
            );
            require!(
                CODEC_ROUND_TRIP,
                Msg::decode(&record).as_ref() == Ok(&call.payload)
                    && framed::unframe(&submitted.wire).is_ok_and(|bodies| bodies == [&record]),
                "{:?} does not encode {:?}",
                submitted.wire,
                call.payload
            );
        }
        let messages = ledger.push(
            self.find_id(me, incarnation, stamp[me.index()])?,
            record,
            past,
            call,
        );
        Ok(Outcome {
            commit: Some(commit),
            change: Change {
                messages,
                ..Change::default()
            },
        })
    }

    fn stamp(&self, payload: &mut Msg, sender: Node, stamp: &[u64]) {
        let names = self.replica().settings().group.names();
        payload.replica = names[sender.index()].clone();
        payload.vclock.clear();
        for (name, seq) in names.iter().zip(stamp) {
            payload.vclock.insert(name.clone(), *seq as u32);
        }
    }

    /// Returns the identity of a new message, which only the core can construct.
    fn find_id(&self, member: Node, incarnation: u64, seq: u64) -> Result<MessageId, Violation> {
        let store = self.replica().store();
        let mut ids = store.heads().iter().copied().chain(store.waiting());
        ids.find(|id| (id.member, id.incarnation, id.seq) == (member, incarnation, seq))
            .ok_or_else(|| {
                Violation::new(
                    &STAMP_UNIQUE,
                    format!(
                        "the new message {}{seq}@{incarnation} is neither the latest delivered one nor waiting",
                        name(member)
                    ),
                )
            })
    }

    /// Advances the expected state by a step that the replica has taken, and compares the two.
    pub(super) fn check(
        &mut self,
        ledger: &Ledger,
        Outcome { commit, change }: &Outcome,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let before = self.expected;
        self.expected.apply(ledger, change);
        let settings = self.driver.replica().settings();
        let store = self.driver.replica().store();
        let after = &self.expected;
        let has_new_messages = after.messages() != before.messages();
        let count: u64 = store.clock().entries().iter().sum();
        if has_new_messages
            || count != u64::from(after.delivered.count_ones())
            || commit.as_ref().is_some_and(|commit| commit.needs_sync)
        {
            after.check_messages(ledger, store)?;
        }
        let Some(commit) = commit else {
            require!(
                NO_LOSS,
                !has_new_messages,
                "new messages are accepted without an entry in the journal"
            );
            require!(
                TRACKS_PEERS,
                *after == before,
                "a new report is not journaled"
            );
            return Ok(());
        };
        require!(
            TRACKS_PEERS,
            *after != before,
            "a stale or repeated update is journaled"
        );
        require!(
            NO_LOSS,
            commit.needs_sync || !has_new_messages,
            "the update is acknowledged without a sync"
        );
        let adopted = change.snapshot & !before.delivered;
        after.check_order(ledger, before.delivered | adopted, &commit.delivered)?;

        let new = after.delivered & !before.delivered & !adopted;
        // A snapshot has no records, so it leaves a gap after the logged messages of an incarnation.
        let available = (self.log & !ledger.widened(adopted)) | new;
        self.log = ledger.identify(self.log | new, &mut store.logged())?;
        after.check_log(
            ledger,
            settings,
            &Trim {
                before: available,
                after: self.log,
                backlog: self.backlog,
                late: &commit.late,
            },
        )?;
        if let Some((peer, _)) = change.report {
            after.check_peer(ledger, settings, store, self.log, peer)?;
        } else {
            let own = self.log & ledger.by_member[settings.me.index()];
            let mut seqs = Vec::from_iter(ledger.each(own).map(|message| message.id.seq));
            seqs.sort_unstable();
            let listed = store.unconfirmed(settings);
            require!(
                KEEPS_MISSING,
                listed == seqs,
                "the send log lists {listed:?}, expected {seqs:?}"
            );
        }
        let sender = change
            .report
            .map(|(peer, _)| ledger.by_member[peer.index()]);
        witnessed.record("message_relayed", sender.is_some_and(|own| new & !own != 0));
        witnessed.record(
            "concurrent_delivered",
            ledger.filter(new, |message| !is_subset(before.delivered, message.past)) != 0,
        );
        witnessed.record("log_drained", available != 0 && self.log == 0);
        witnessed.record(
            "long_queue_released",
            before.waiting.count_ones() > 32 && after.waiting == 0,
        );
        witnessed.record("waiting_delivered", before.waiting & new != 0);
        witnessed.record("waiting_in_snapshot", before.waiting & adopted != 0);
        witnessed.record(
            "snapshots_joined",
            adopted != 0 && !is_subset(before.delivered, change.snapshot),
        );
        witnessed.record("fork_merged", ledger.parents(last(new)).count_ones() > 1);
        witnessed.record("backlog_overflowed", !commit.late.is_empty());
        Ok(())
    }

    /// Lets the core discard the transfers of silent peers (spec 6.12, Memory). Returns whether any peer was silent.
    pub(super) fn expire(&mut self) -> Result<bool, Violation> {
        let settings = self.replica().settings();
        let peers = Vec::from_iter(settings.group.peers(settings.me));
        let mut before = self.driver.transfers.clone();
        self.driver.transfers.expire();
        for peer in peers {
            // The first request on a connection acknowledges the part that is arriving.
            let connection = Connection::new(peer, MIN_WINDOW);
            let request = self.driver.request(&connection);
            let is_sending = self.driver.transfers.is_sending(peer);
            let contacts = self.contacts.iter().filter(|((of, _), _)| *of == peer);
            let mut are_heard = contacts.map(|(_, is_heard)| *is_heard);
            require!(
                EXCHANGE_ENDS,
                !are_heard.clone().all(|is_heard| is_heard)
                    || (is_sending == before.is_sending(peer)
                        && request == before.request(self.replica(), &connection)),
                "a transfer with {} is discarded although that peer was just heard, so a long one would never end",
                name(peer)
            );
            require!(
                BOUNDED_TRANSFERS,
                are_heard.any(|is_heard| is_heard) || !(is_sending || request.has_acknowledgment()),
                "a transfer with {} is kept although that peer was silent for a whole period",
                name(peer)
            );
        }
        let count = self.contacts.len();
        self.contacts.retain(|_, is_heard| mem::take(is_heard));
        Ok(self.contacts.len() < count)
    }

    /// Returns the first request of an exchange. On a new connection, it carries no messages.
    pub(super) fn request(
        &mut self,
        ledger: &Ledger,
        connection: &Connection,
    ) -> Result<Packet, Violation> {
        let peer = connection.peer();
        let request = self.driver.request(connection);
        let own = ledger.by_member[self.replica().settings().me.index()];
        let scope = if connection.has_answered() { own } else { 0 };
        self.packet(ledger, peer, request, Kind::Request, scope, None)
    }

    /// Receives a packet. Returns the step with its meaning, and the answer.
    pub(super) fn receive(
        &mut self,
        ledger: &Ledger,
        packet: &Packet,
        window: usize,
        witnessed: &mut Witnessed,
    ) -> Result<(Outcome, Option<transfer::Packet>), Violation> {
        let decoded = transfer::Packet::from_bytes(&packet.wire).map_err(rejected)?;
        let (commit, answer) = self
            .step(|driver, environment| driver.receive(decoded, window, environment))?
            .map_err(rejected)?;
        self.heard |= 1 << packet.sender().0;
        let sender = (packet.sender(), packet.sent.update().incarnation());
        self.contacts.insert(sender, true);
        let mut change = packet.change;
        // The last piece of a part adds the part's contents to the update.
        if let (true, Some(Commit { update, .. })) = (packet.sent.has_piece(), &commit) {
            // A message that reaches the sender twice is queued twice behind a snapshot.
            change.messages |= messages_in(ledger, update)?;
            if update.has_snapshot() {
                change.snapshot = self.snapshot_in(ledger, update)?;
            }
            witnessed.record("messages_transferred", change.messages != 0);
            witnessed.record("snapshot_transferred", change.snapshot != 0);
        }
        Ok((Outcome { commit, change }, answer.flatten()))
    }

    /// Returns the messages of an update's snapshot, which must include all their causes.
    fn snapshot_in(&self, ledger: &Ledger, update: &Update) -> Result<Messages, Violation> {
        let settings = self.replica().settings();
        let mut store = Store::new(settings);
        store.apply(settings, update).map_err(rejected)?;
        let messages = ledger.filter(Messages::MAX, |message| store.contains(message.id));
        require!(
            CAUSAL_DELIVERY,
            is_subset(ledger.union(messages, |message| message.past), messages),
            "the snapshot of {} lacks their causes {}",
            ledger.text(messages),
            ledger.text(ledger.union(messages, |message| message.past) & !messages)
        );
        Ok(messages)
    }

    /// Checks the answer to a packet.
    pub(super) fn answer(
        &self,
        ledger: &Ledger,
        received: &Packet,
        answer: Option<transfer::Packet>,
    ) -> Result<Option<Packet>, Violation> {
        let peer = received.sender();
        let is_behind = self.expected.is_behind(peer);
        let needs_answer = received.kind != Kind::Reply || (received.sent.has_piece() && is_behind);
        require!(
            SENDS_MISSING,
            answer.is_some() == needs_answer,
            "the {} of {} gets {} answer, expected the opposite",
            received.kind.name(),
            name(peer),
            if answer.is_some() { "an" } else { "no" }
        );
        let Some(answer) = answer else {
            return Ok(None);
        };
        let kind = match received.kind {
            Kind::Request if is_behind => Kind::IncompleteReply,
            Kind::Request => Kind::Reply,
            _ => Kind::Request,
        };
        let knows_heads = is_subset(
            self.expected.reports[peer.index()].heads,
            ledger.widened(self.expected.delivered),
        );
        let scope = match received.kind {
            Kind::IncompleteReply => Messages::MAX,
            Kind::Request if knows_heads => Messages::MAX,
            _ => 0,
        };
        self.packet(ledger, peer, answer, kind, scope, Some(received))
            .map(Some)
    }

    /// Checks that a packet carries the messages of `scope` that `peer` lacks, or leaves them to a transfer.
    fn packet(
        &self,
        ledger: &Ledger,
        peer: Node,
        sent: transfer::Packet,
        kind: Kind,
        scope: Messages,
        received: Option<&Packet>,
    ) -> Result<Packet, Violation> {
        let settings = self.replica().settings();
        let incarnation = self.replica().incarnation();
        let update = sent.update();
        require!(
            SENDS_MISSING,
            update.is_request() == (kind == Kind::Request)
                && update.peer(settings) == Err(UpdateError::FromSelf)
                && update.incarnation() == Some(incarnation),
            "the {} to {} has the wrong kind or sender",
            kind.name(),
            name(peer)
        );
        let messages = messages_in(ledger, update)?;
        let Missing { least, most } = self.expected.missing(ledger, peer, scope);
        let is_complete = is_subset(least, messages)
            && is_subset(messages, most & self.log)
            && update.messages().len() == messages.count_ones() as usize
            && !update.has_snapshot();
        // Only an answer falls back to a snapshot, because only then is the peer's report fresh.
        let is_fallback = !is_subset(most, self.log)
            && messages == 0
            && update.has_snapshot() == received.is_some();
        // Messages wait for a transfer in either direction, and the peer may have acknowledged the part that has them.
        let is_transferring = self.driver.transfers.is_sending(peer)
            || received.is_some_and(|it| it.sent.has_piece() || it.sent.has_acknowledgment());
        let is_deferred = is_transferring && messages == 0 && !update.has_snapshot();
        require!(
            SENDS_MISSING,
            is_complete || is_fallback || is_deferred,
            "{} lacks {}, but {} sends {} and {} snapshot",
            name(peer),
            ledger.text(least),
            name(settings.me),
            ledger.text(messages),
            if update.has_snapshot() { "a" } else { "no" }
        );
        require!(
            SENDS_MISSING,
            !sent.has_piece()
                || self.expected.waiting | self.expected.missing(ledger, peer, Messages::MAX).most
                    != 0,
            "{} gets a piece, although it has reported all messages",
            name(peer)
        );
        let change = Change {
            report: Some((settings.me, self.expected.report(ledger, incarnation, peer))),
            messages,
            snapshot: if update.has_snapshot() {
                self.expected.delivered
            } else {
                0
            },
        };
        Ok(Packet {
            wire: sent.to_bytes(),
            part: self.driver.transfers.part_of(&sent).cloned(),
            sent,
            kind,
            change,
        })
    }
}

/// Returns the messages of an update, which may repeat some (spec 10).
pub(super) fn messages_in(ledger: &Ledger, update: &Update) -> Result<Messages, Violation> {
    update.messages().iter().try_fold(0, |all, record| {
        Ok(all | ledger.identify(Messages::MAX, &mut iter::once(record))?)
    })
}

/// Returns a call at a member that has delivered `past`.
fn call_after(ledger: &Ledger, past: Messages, operation: Operation, element: Element) -> Call {
    let present = ledger.mailbox(ledger.surviving(past), element.mailbox);
    operation.call(element, &present, ledger.messages.len())
}
