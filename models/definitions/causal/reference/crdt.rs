//! Checks the OR-set as a CRDT: arbitrary operations on one mailbox and one mail, under causal delivery.

use std::collections::BTreeSet;
use std::sync::Arc;

use concord_systems::causal::strategy::{Absent, CreateEffect, DeleteEffect, Identity};
use concord_systems::causal::{
    Clock, Message, Name, Node, Operation, Sets, Strategies, TextRequest,
};

use crate::assumptions::no_duplicate;
use crate::checker::Checkable;
use crate::crdt::spec::{self, SetOp};
use crate::crdt::{Convergence, ConvergenceModel, Replicated};
use crate::registry::{Budget, Precompiled, Status, VariantOf};

const USER: &str = "u";
const MAILBOX: &str = "M";
const MAIL: &str = "m";
/// The length of every vector clock, which is the maximum number of replicas that `--bound` accepts.
const MEMBERS: usize = 8;

/// An operation on the mailbox or its mail. The `char` is the OR-set tag of the added element.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Call {
    Create(char),
    Delete,
    Append(char),
    Expunge,
}

impl Call {
    fn request(self) -> TextRequest {
        let (user, mailbox, value) = (USER.into(), MAILBOX.into(), MAIL.into());
        let name = |tag: char| Name::from(tag.to_string());
        match self {
            Call::Create(tag) => TextRequest::Create {
                user,
                mailbox,
                tag: name(tag),
            },
            Call::Delete => TextRequest::Delete { user, mailbox },
            Call::Append(tag) => TextRequest::Append {
                user,
                mailbox,
                value,
                tag: name(tag),
                contents: MAIL.into(),
            },
            Call::Expunge => TextRequest::Expunge {
                user,
                mailbox,
                value,
            },
        }
    }
}

enum Packet {
    Operation(Message),
    State(Arc<Sets>, Clock),
}

struct Member {
    me: Node,
    clock: Clock,
    sets: Arc<Sets>,
    strategies: Strategies,
}

impl Member {
    /// Returns the call's operation, or `None` if its preconditions do not hold.
    fn prepare(&self, call: Call) -> Option<Operation> {
        let sets = self.sets.user(&USER.into());
        let payload = call.request().payload(sets, self.strategies.representable);
        payload.ok()?.1.map(Operation::Text)
    }
}

impl Replicated for Member {
    type Op = Call;
    type Message = Packet;
    /// The names of the mailbox and the mail, each if it is present.
    type Value = BTreeSet<&'static str>;

    fn ops(&self, fresh: char) -> Vec<Call> {
        let (create, append) = (Call::Create(fresh), Call::Append(fresh));
        let mut calls = vec![create, Call::Delete, append, Call::Expunge];
        calls.retain(|call| self.prepare(*call).is_some());
        calls
    }

    fn apply(&mut self, call: &Call) -> Option<Packet> {
        let mut stamp = self.clock.clone();
        stamp.set(self.me, stamp.get(self.me) + 1);
        let packet = Packet::Operation(Message {
            sender: self.me,
            stamp,
            operation: self.prepare(*call),
        });
        self.receive(&packet);
        Some(packet)
    }

    fn receive(&mut self, packet: &Packet) {
        match packet {
            Packet::Operation(message) => {
                let is_applied = self.sets.apply(message, &self.strategies);
                assert!(is_applied, "the operation removes an absent element");
                self.clock.merge(&message.stamp);
            }
            Packet::State(sets, clock) => {
                self.sets = Arc::new(self.sets.joined(&self.clock, sets, clock));
                self.clock.merge(clock);
            }
        }
    }

    fn value(&self) -> Self::Value {
        let Some(sets) = self.sets.user(&USER.into()) else {
            return BTreeSet::new();
        };
        let mails = sets.mails_of(&MAILBOX.into());
        let mail = mails.is_some_and(|mails| mails.has_value(MAIL));
        let mailbox = sets.is_visible(MAILBOX).then_some(MAILBOX);
        mailbox.into_iter().chain(mail.then_some(MAIL)).collect()
    }
}

fn build(budget: Budget, strategies: Strategies) -> ConvergenceModel {
    let add_wins = |item: &'static str, op: fn(&Call) -> Option<bool>| {
        let op = move |call: &Call| match op(call)? {
            true => Some(SetOp::Add(item)),
            false => Some(SetOp::Remove(item)),
        };
        spec::add_wins_set().project(op, move |value| value & &BTreeSet::from([item]))
    };
    let mailboxes = add_wins(MAILBOX, |call| match call {
        Call::Create(_) => Some(true),
        Call::Delete => Some(false),
        Call::Append(_) | Call::Expunge => None,
    });
    let mails = add_wins(MAIL, |call| match call {
        Call::Append(_) => Some(true),
        Call::Delete | Call::Expunge => Some(false),
        Call::Create(_) => None,
    });
    let new = move |index| Member {
        me: Node(index as u16),
        clock: Clock::zero(MEMBERS),
        sets: Arc::default(),
        strategies,
    };
    let state = |it: &Member| Packet::State(Arc::clone(&it.sets), it.clock.clone());
    Convergence::new(new)
        .replicas(if budget == Budget::Full { 3 } else { 2 })
        .operations(4)
        .merges(1, state)
        // Causal delivery discards an operation that a state has already carried, so the OR-set never gets it.
        .duplicates(0)
        .satisfies(
            mailboxes
                .named("mailbox_add_wins")
                .stated("A mailbox is visible if it has a create that no delete observed."),
        )
        .satisfies(mails.named("mail_add_wins").stated(
            "A mail is present if it has an append that was observed by no expunge and no delete \
             of its mailbox.",
        ))
        .model()
}

fn with(change: fn(&mut Strategies)) -> impl Fn(&mut ConvergenceModel) {
    let mut strategies = Strategies::CORRECT;
    change(&mut strategies);
    move |model| *model = build(Budget::Quick, strategies)
}

/// Returns the model `causal/crdt`.
pub fn model() -> Precompiled<impl Checkable> {
    let variants = vec![
        VariantOf::upstream(
            "create_resets",
            &["D25"],
            &["converges", "mail_add_wins"],
            Status::Fixed,
            "Creating a mailbox removes the mails that it already has.",
            with(|how| how.create = CreateEffect::ResetsMails),
        ),
        VariantOf::upstream(
            "delete_drops_set",
            &["D26"],
            &["converges", "mail_add_wins"],
            Status::Fixed,
            "Deleting a mailbox removes all its mails, including those that the sender had not \
             observed.",
            with(|how| how.delete = DeleteEffect::DropsAll),
        ),
        VariantOf::upstream(
            "absent_is_fatal",
            &["D29"],
            &["no_panic"],
            Status::Present,
            "Removing an element that was already removed halts the node.",
            with(|how| how.absent = Absent::Fatal),
        ),
        VariantOf::mutant(
            "joins_tags",
            &["mailbox_add_wins"],
            "Elements are identified only by their tags, so a state transfer cannot distinguish \
             an unobserved add from a removed one.",
            with(|how| how.identity = Identity::Tag),
        ),
    ];
    let check = |budget| {
        // Causal delivery, the layer below the OR-set, drops duplicates.
        build(budget, Strategies::CORRECT)
            .check()
            .all_assume(no_duplicate("no operation is delivered twice"))
    };
    Precompiled::new("causal/crdt", check, variants).with_typed_search()
}
