//! `causal/buffer`: every short sequence of sends, receipts, discards and restarts on three `CausalBuffer`s.

use std::array;
use std::collections::BTreeSet;

use concord_causal::{BufferError, CausalBuffer, MessageId, Node, Stamped};
use concord_checker::registry::Precompiled;
use concord_model_harness::lockstep::{self, Comparison, Pair, SeededBug, compare};
use concord_model_harness::story;
use concord_model_harness::violation::braced;
use concord_search::model::{Checkable, MarkKind};
use concord_search::readable;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::text::id_text;

/// Returns the model `causal/buffer`.
pub fn model() -> Precompiled<impl Checkable> {
    lockstep::model::<Group>()
}

const NAMES: [&str; 3] = ["a", "b", "c"];

const DELIVERED: &str = "with two messages that b has delivered";
const IN_FLIGHT: &str = "with three messages in flight";
const LIMITED: &str = "with three messages in flight, and room for one to wait";

/// Messages, by their positions in [`Group::sent`]. A position is also the payload.
type Messages = BTreeSet<usize>;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Send { member: usize },
    Receive { member: usize, message: usize },
    Discard { member: usize, message: usize },
    Restart { has_disk: bool },
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Group {
    members: [Member; NAMES.len()],
    sent: Vec<Sent>,
    limit: usize,
    has_restarted: bool,
    reuses_incarnation: bool,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Sent {
    stamped: Stamped<usize>,
    /// All direct and indirect causes.
    past: Messages,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Member {
    buffer: CausalBuffer<usize>,
    delivered: Messages,
    waiting: Messages,
}

impl Member {
    fn new(member: usize, incarnation: u64, limit: usize) -> Self {
        let buffer = CausalBuffer::new(Node(member as u16), NAMES.len(), incarnation);
        Self {
            buffer: buffer.with_limit(limit),
            delivered: Messages::new(),
            waiting: Messages::new(),
        }
    }

    /// Gives a message to the buffer, and checks its deliveries or its refusal. At most `limit` messages may wait.
    fn receive(&mut self, message: usize, sent: &[Sent], limit: usize) -> Comparison {
        if !self.delivered.contains(&message) {
            self.waiting.insert(message);
        }
        let mut deliveries = Vec::new();
        let deliver = |id, payload| deliveries.push((id, payload));
        match (self.buffer).receive_with(sent[message].stamped.clone(), deliver) {
            Ok(()) => {
                for (id, payload) in deliveries {
                    compare!("the id of a delivery", id, sent[payload].stamped.id());
                    compare!(
                        format!("whether the delivered message {payload} is new"),
                        self.waiting.remove(&payload),
                        true
                    );
                    let is_ready = sent[payload].past.is_subset(&self.delivered);
                    compare!(
                        format!("whether message {payload} is delivered after its causes"),
                        is_ready,
                        true
                    );
                    self.delivered.insert(payload);
                }
            }
            Err(BufferError::Full(refused)) => {
                story::outcome(&format_args!(
                    "but its full buffer refuses message {}",
                    refused.payload()
                ));
                compare!(
                    "whether a refusal finds the buffer full",
                    // The reference still includes the message that has just arrived.
                    self.waiting.len() > limit,
                    true
                );
                self.waiting.remove(refused.payload());
                compare!(
                    "whether a waiting message depends on the refused one",
                    self.awaits(*refused.payload(), sent),
                    false
                );
            }
            Err(error) => return Err(format!("a valid message is refused: {error}")),
        }
        let is_ready = |it: &&usize| sent[**it].past.is_subset(&self.delivered);
        let ready = self.waiting.iter().find(is_ready);
        compare!(
            "a message that still waits although its causes are delivered",
            ready,
            None::<&usize>
        );
        compare!(
            "whether the waiting messages are within the limit",
            self.waiting.len() <= limit,
            true
        );
        Ok(())
    }

    fn discard(&mut self, message: usize) {
        self.buffer.retain_waiting(|it| *it.payload() != message);
        self.waiting.remove(&message);
    }

    /// Returns whether `message` is a cause of a waiting message.
    fn awaits(&self, message: usize, sent: &[Sent]) -> bool {
        let mut waiting = self.waiting.iter();
        waiting.any(|it| sent[*it].past.contains(&message))
    }

    fn check_reads(&self, name: &str, sent: &[Sent]) -> Comparison {
        let waiting = Messages::from_iter(self.buffer.waiting().map(|it| *it.payload()));
        compare!(
            format!("the waiting messages of {name}"),
            waiting,
            self.waiting
        );
        let mut clock = [0; NAMES.len()];
        for (message, Sent { stamped, .. }) in sent.iter().enumerate() {
            let is_delivered = self.delivered.contains(&message);
            let subject = || {
                format!(
                    "message {message} at {name}, whose id is {}",
                    id_text(stamped.id())
                )
            };
            compare!(
                subject(),
                self.buffer.has_delivered(stamped.id()),
                is_delivered,
                |it: &bool| format!("it {}", ["undelivered", "delivered"][usize::from(*it)])
            );
            clock[stamped.id().member.index()] += u64::from(is_delivered);
        }
        compare!(
            format!("the clock of {name}"),
            self.buffer.clock().entries(),
            &clock[..]
        );
        Ok(())
    }

    /// A lacking message must lie in one gap if `peer` has it or a waiting message depends on it. All others must lie in none.
    fn check_gaps(&self, name: &str, peer: &Self, sent: &[Sent]) -> Comparison {
        let gaps = self.buffer.gaps(peer.buffer.heads());
        for (message, Sent { stamped, .. }) in sent.iter().enumerate() {
            let is_known = self.delivered.contains(&message) || self.waiting.contains(&message);
            let is_needed = peer.delivered.contains(&message) || self.awaits(message, sent);
            // A member that has neither of two messages with one number may ask for both.
            if !is_known && !is_needed && shares_number(stamped.id(), sent) {
                continue;
            }
            let found = gaps.iter().filter(|gap| gap.contains(stamped.id())).count();
            compare!(
                format!("the number of times that {name} lists message {message} as missing"),
                found,
                usize::from(is_needed && !is_known)
            );
        }
        Ok(())
    }

    /// A message may count as delivered by all only if it is. It must, once this member has all that the others have.
    fn check_common(&self, name: &str, members: &[Self; 3], sent: &[Sent]) -> Comparison {
        let reports = members.each_ref().map(|it| it.buffer.heads());
        let is_accepted = self.buffer.delivered_by_all(&reports);
        let has_all = (members.iter()).all(|it| it.delivered.is_subset(&self.delivered));
        for (message, Sent { stamped, .. }) in sent.iter().enumerate() {
            let is_common = members.iter().all(|it| it.delivered.contains(&message));
            if has_all || !is_common {
                compare!(
                    format!("whether {name} counts message {message} as delivered by all"),
                    is_accepted(stamped.id()),
                    is_common
                );
            }
        }
        Ok(())
    }
}

/// Returns whether another incarnation of the sender has used the sequence number of `id`, as it does after a lost disk.
fn shares_number(id: MessageId, sent: &[Sent]) -> bool {
    let mut ids = sent.iter().map(|it| it.stamped.id());
    ids.any(|other| other != id && (other.member, other.seq) == (id.member, id.seq))
}

impl Pair for Group {
    type Strategies = bool;
    type Action = Action;

    const NAME: &str = "causal/buffer";
    const STATEMENT: &str = "A buffer delivers each message once, as soon as its causes are delivered. Its gaps have \
        each message of a peer that it lacks once, and none that it has.";
    const WITNESS: (&str, &str) = (
        "waits_after_a_restart",
        "A message waits for a cause after a member has restarted.",
    );
    const VARIANTS: &[SeededBug<bool>] = &[SeededBug {
        name: "incarnation_kept",
        statement: "A member keeps its incarnation after the loss of its disk.",
        seed: |reuses_incarnation| *reuses_incarnation = true,
    }];
    const SETUPS: &[&str] = &[DELIVERED, IN_FLIGHT, LIMITED];
    const KINDS: &[&str] = &["send", "receive", "discard", "restart"];
    const STEPS: u8 = 4;
    const RESTRICTIONS: &[&str] = &[
        "the node c receives messages, but sends none",
        "only the node a restarts or loses its disk, and only once",
    ];

    fn new(setup: &str, reuses_incarnation: bool) -> Self {
        let limit = if setup == LIMITED { 1 } else { usize::MAX };
        let mut group = Self {
            members: array::from_fn(|member| Member::new(member, 1, limit)),
            sent: Vec::new(),
            limit,
            has_restarted: false,
            reuses_incarnation,
        };
        let send = |member| Action::Send { member };
        let receive = |message| Action::Receive { member: 1, message };
        let script = match setup {
            DELIVERED => [send(0), receive(0), send(0), receive(1)],
            _ => [send(0), receive(0), send(1), send(0)],
        };
        for action in script {
            group.step(action).expect("messages in order are delivered");
        }
        group
    }

    fn actions(&self) -> Vec<Action> {
        let mut actions = vec![Action::Send { member: 0 }, Action::Send { member: 1 }];
        for member in 0..NAMES.len() {
            actions.extend((0..self.sent.len()).map(|message| Action::Receive { member, message }));
            let waiting = self.members[member].waiting.iter();
            actions.extend(waiting.map(|&message| Action::Discard { member, message }));
        }
        if !self.has_restarted {
            actions.extend([false, true].map(|has_disk| Action::Restart { has_disk }));
        }
        actions
    }

    fn kind(action: &Action) -> &'static str {
        match action {
            Action::Send { .. } => "send",
            Action::Receive { .. } => "receive",
            Action::Discard { .. } => "discard",
            Action::Restart { .. } => "restart",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        match action {
            Action::Send { member } => {
                let sender = &mut self.members[member];
                let message = self.sent.len();
                self.sent.push(Sent {
                    stamped: sender.buffer.send(message),
                    past: sender.delivered.clone(),
                });
                sender.delivered.insert(message);
                if story::is_told() {
                    let id = id_text(self.sent[message].stamped.id());
                    story::outcome(&format_args!("whose id is {id}"));
                    for receiver in NAMES {
                        story::sent(
                            &NAMES[member],
                            &receiver,
                            &format_args!("message {message}"),
                        );
                    }
                }
            }
            Action::Receive { member, message } => {
                let sender = NAMES[self.sent[message].stamped.id().member.index()];
                story::arrow(
                    MarkKind::Repeated,
                    &sender,
                    &NAMES[member],
                    &format_args!("message {message}"),
                );
                self.members[member].receive(message, &self.sent, self.limit)?;
            }
            Action::Discard { member, message } => {
                story::event(MarkKind::Local, &NAMES[member]);
                self.members[member].discard(message);
            }
            Action::Restart { has_disk } => {
                self.has_restarted = true;
                story::event(
                    if has_disk {
                        MarkKind::Stop
                    } else {
                        MarkKind::Crash
                    },
                    &NAMES[0],
                );
                story::event(MarkKind::Start, &NAMES[0]);
                // Members start as incarnation 1, and only `a` restarts, once. The seeded bug reuses the first incarnation.
                if has_disk {
                    self.members[0].buffer.restart(2);
                } else {
                    let incarnation = if self.reuses_incarnation { 1 } else { 2 };
                    story::outcome(&format_args!("and restarts as incarnation {incarnation}"));
                    self.members[0] = Member::new(0, incarnation, self.limit);
                }
            }
        }
        for (index, member) in self.members.iter().enumerate() {
            member.check_reads(NAMES[index], &self.sent)?;
            for peer in &self.members {
                member.check_gaps(NAMES[index], peer, &self.sent)?;
            }
            member.check_common(NAMES[index], &self.members, &self.sent)?;
        }
        Ok(())
    }

    fn is_witness(&self) -> bool {
        self.has_restarted && self.members.iter().any(|it| !it.waiting.is_empty())
    }

    fn describe_setup(setup: &str) -> String {
        let text = match setup {
            DELIVERED => "b has delivered the messages 0 and 1 of a",
            IN_FLIGHT => "a has sent the messages 0 and 2, and b has sent 1 after delivering 0",
            _ => {
                "a has sent the messages 0 and 2, b has sent 1 after delivering 0, and a buffer holds one message"
            }
        };
        text.to_owned()
    }

    fn describe(action: &Action) -> String {
        match *action {
            Action::Send { member } => format!("{} sends a message", NAMES[member]),
            Action::Receive { member, message } => {
                format!("{} receives message {message}", NAMES[member])
            }
            Action::Discard { member, message } => {
                format!("{} discards the waiting message {message}", NAMES[member])
            }
            Action::Restart { has_disk: true } => "a restarts as incarnation 2".to_owned(),
            Action::Restart { has_disk: false } => "a loses its disk".to_owned(),
        }
    }

    fn describe_step(&self, action: &Action) -> String {
        match *action {
            Action::Send { member } => {
                format!("{} sends message {}", NAMES[member], self.sent.len())
            }
            _ => Self::describe(action),
        }
    }

    fn views(&self) -> Vec<(String, String)> {
        let views = NAMES.into_iter().zip(&self.members).map(|(name, member)| {
            let mut text = format!("delivered {}", braced(&member.delivered));
            if !member.waiting.is_empty() {
                text += &format!(", waiting {}", braced(&member.waiting));
            }
            (name.to_owned(), text)
        });
        views.collect()
    }

    fn displayed(&self) -> Value {
        let members = NAMES.into_iter().zip(&self.members);
        readable::parts(members.map(|(name, member)| {
            let parts = [
                ("delivered", member.delivered.iter().copied().collect()),
                ("waiting", member.waiting.iter().copied().collect()),
            ];
            (name, readable::parts(parts))
        }))
    }
}
