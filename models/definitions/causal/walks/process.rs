//! A running replica, whose every step is compared with the expected one.

use std::hash::{Hash, Hasher};

use concord_systems::causal::Node;
use concord_systems::causal::framed::{self, Msg};
use concord_systems::causal::incarnation::Greeting;
use concord_systems::causal::replica::{Commit, MessageId, Replica, Update, UpdateError};

use super::calls::{Call, Element, Operation};
use super::expected::{Change, Expected, Missing, Report, Trim};
use super::ledger::{Ledger, Messages, is_subset, last};
use super::network::{Kind, Packet};
use super::properties::{
    CODEC_ROUND_TRIP, KEEPS_MISSING, MATCHES_OR_SET, NO_LOSS, NO_POISON, SENDS_MISSING,
    STAMP_UNIQUE,
};
use crate::causal::text::name;
use crate::sampled::{Violation, Witnessed, require};

#[derive(Clone, PartialEq, Eq)]
pub(super) struct Process {
    pub(super) replica: Replica,
    pub(super) expected: Expected,
    /// The messages in the replica's log.
    pub(super) log: Messages,
    /// One bit for each member that the process has heard from.
    pub(super) heard: u8,
}

// The store is checked against the other fields, which are much faster to hash.
impl Hash for Process {
    fn hash<H: Hasher>(&self, hasher: &mut H) {
        (
            self.replica.incarnation(),
            &self.expected,
            self.log,
            self.heard,
        )
            .hash(hasher);
    }
}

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
    pub(super) fn submit(
        &mut self,
        ledger: &mut Ledger,
        operation: Operation,
        element: Element,
    ) -> Result<Outcome, Violation> {
        let me = self.replica.settings().me;
        let incarnation = self.replica.incarnation();
        let past = self.expected.delivered;
        let mut call = call_after(ledger, past, operation, element);
        let result = self.replica.submit(&call.request);
        let error = result.as_ref().err();
        require!(
            MATCHES_OR_SET,
            error == call.error.as_ref(),
            "the call's error is {error:?}, expected {:?}",
            call.error
        );
        let Ok((submitted, commit)) = result else {
            return Ok(Outcome::default());
        };
        let stamp = ledger.next_stamp(me, incarnation, past);
        require!(
            STAMP_UNIQUE,
            submitted.seq == stamp[me.index()] && stamp.starts_with(submitted.clock.entries()),
            "message {} has {:?}, expected {stamp:?}",
            submitted.seq,
            submitted.clock
        );
        self.stamp(&mut call.payload, me, &stamp);
        let record = commit
            .update
            .messages()
            .first()
            .cloned()
            .unwrap_or_default();
        require!(
            CODEC_ROUND_TRIP,
            Msg::decode(&record).as_ref() == Ok(&call.payload)
                && framed::unframe(&submitted.wire).is_ok_and(|bodies| bodies == [&record]),
            "{:?} does not encode {:?}",
            submitted.wire,
            call.payload
        );
        let messages = ledger.push(
            self.find_id(me, incarnation, submitted.seq)?,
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

    /// Receives the greeting of an old member (spec 6.10).
    pub(super) fn greet(&mut self, sender: Node) -> Result<Outcome, Violation> {
        let greeting = Greeting {
            node: name(sender).to_string(),
            incarnations: vec![1],
            ..Greeting::default()
        };
        let (commit, _) = self
            .replica
            .greeted(&greeting)
            .map_err(|error| Violation::new(&NO_POISON, error))?;
        let report = Some((
            sender,
            Report {
                is_old: true,
                ..Report::default()
            },
        ));
        Ok(Outcome {
            commit,
            change: Change {
                report,
                ..Change::default()
            },
        })
    }

    /// Receives a new message of an old member that has delivered `seen`. It names its causes only by a vector clock.
    pub(super) fn receive_old(
        &mut self,
        ledger: &mut Ledger,
        sender: Node,
        seen: Messages,
        element: Element,
    ) -> Result<Outcome, Violation> {
        let past = seen | ledger.union(ledger.by_member[sender.index()], |own| own.past | own.bit);
        let mut call = call_after(ledger, past, Operation::Send, element);
        let stamp = ledger.next_stamp(sender, 0, past);
        self.stamp(&mut call.payload, sender, &stamp);
        let record = call.payload.encode();
        let commit = self
            .replica
            .receive_bulk(&framed::frame(&record))
            .map_err(rejected)?;
        let messages = ledger.push(
            self.find_id(sender, 0, stamp[sender.index()])?,
            record,
            past,
            call,
        );
        Ok(Outcome {
            commit,
            change: Change {
                messages,
                ..Change::default()
            },
        })
    }

    fn stamp(&self, payload: &mut Msg, sender: Node, stamp: &[u64]) {
        let names = self.replica.settings().group.names();
        payload.replica = names[sender.index()].clone();
        payload.vclock.clear();
        for (name, seq) in names.iter().zip(stamp) {
            payload.vclock.insert(name.clone(), *seq as u32);
        }
    }

    /// Returns the identity of a new message, which only the core can construct.
    fn find_id(&self, member: Node, incarnation: u64, seq: u64) -> Result<MessageId, Violation> {
        let store = self.replica.store();
        let mut ids = store.heads().iter().copied().chain(store.waiting());
        ids.find(|id| (id.member, id.incarnation, id.seq) == (member, incarnation, seq))
            .ok_or_else(|| {
                Violation::new(
                    &STAMP_UNIQUE,
                    format!(
                        "the new message {}{seq}@{incarnation} is no head",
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
        backlog: usize,
        witnessed: &mut Witnessed,
    ) -> Result<(), Violation> {
        let before = self.expected;
        self.expected.apply(ledger, change);
        let settings = self.replica.settings();
        let store = self.replica.store();
        let after = &self.expected;
        let has_new_messages =
            (after.delivered, after.waiting) != (before.delivered, before.waiting);
        if has_new_messages || commit.as_ref().is_some_and(|commit| commit.needs_sync) {
            after.check_messages(ledger, store)?;
        }
        let Some(commit) = commit else {
            require!(
                NO_LOSS,
                *after == before,
                "new messages or a new report are not journaled"
            );
            return Ok(());
        };
        require!(
            NO_LOSS,
            *after != before,
            "a stale or repeated update is journaled"
        );
        let has_met_old = change.report.is_some_and(|(_, report)| report.is_old);
        require!(
            NO_LOSS,
            commit.needs_sync || !(has_new_messages || has_met_old),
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
                backlog,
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

    /// Returns the first request of an exchange. On a new connection, it carries no messages.
    pub(super) fn request(
        &self,
        ledger: &Ledger,
        peer: Node,
        is_open: bool,
    ) -> Result<Packet, Violation> {
        let (update, scope) = if is_open {
            (
                self.replica.offer(peer),
                ledger.by_member[self.replica.settings().me.index()],
            )
        } else {
            (self.replica.probe(peer), 0)
        };
        self.packet(ledger, peer, &update, Kind::Request, scope, false)
    }

    /// Checks the replica's answer to an update of the kind `received`.
    pub(super) fn answer(
        &self,
        ledger: &Ledger,
        peer: Node,
        received: Kind,
        answer: Option<Update>,
    ) -> Result<Option<Packet>, Violation> {
        require!(
            SENDS_MISSING,
            answer.is_some() == (received != Kind::Reply),
            "the {received:?} gets {} answer",
            if answer.is_some() { "an" } else { "no" }
        );
        let Some(update) = answer else {
            return Ok(None);
        };
        let kind = match received {
            Kind::Request if self.expected.is_behind(peer) => Kind::IncompleteReply,
            Kind::Request => Kind::Reply,
            _ => Kind::Request,
        };
        let knows_heads = is_subset(
            self.expected.reports[peer.index()].heads,
            ledger.widened(self.expected.delivered),
        );
        let scope = if kind == Kind::Request || knows_heads {
            Messages::MAX
        } else {
            0
        };
        self.packet(ledger, peer, &update, kind, scope, true)
            .map(Some)
    }

    /// Checks that an update carries the messages of `scope` that `peer` lacks, and encodes it.
    fn packet(
        &self,
        ledger: &Ledger,
        peer: Node,
        update: &Update,
        kind: Kind,
        scope: Messages,
        is_answer: bool,
    ) -> Result<Packet, Violation> {
        let settings = self.replica.settings();
        let incarnation = self.replica.incarnation();
        require!(
            SENDS_MISSING,
            update.is_request() == (kind == Kind::Request)
                && update.peer(settings) == Err(UpdateError::FromSelf)
                && update.incarnation() == incarnation,
            "the {kind:?} has the wrong kind or sender"
        );
        let messages = ledger.identify(self.log, &mut update.messages().iter())?;
        let Missing { least, most } = self.expected.missing(ledger, peer, scope);
        let is_complete =
            is_subset(least, messages) && is_subset(messages, most) && !update.has_snapshot();
        // Only an answer falls back to a snapshot, because only then is the peer's report fresh.
        let is_fallback =
            !is_subset(most, self.log) && messages == 0 && update.has_snapshot() == is_answer;
        require!(
            SENDS_MISSING,
            is_complete || is_fallback,
            "{} lacks {}, but {} sends {} and {} snapshot",
            name(peer),
            ledger.text(least),
            name(settings.me),
            ledger.text(messages),
            if update.has_snapshot() { "a" } else { "no" }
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
        Packet::new(update, kind, change)
    }
}

/// Returns a call at a member that has delivered `past`.
fn call_after(ledger: &Ledger, past: Messages, operation: Operation, element: Element) -> Call {
    let present = ledger.mailbox(ledger.surviving(past), element.mailbox);
    operation.call(element, &present, ledger.messages.len())
}
