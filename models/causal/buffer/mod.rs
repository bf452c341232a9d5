//! `causal/buffer`: every short sequence of calls on three `CausalBuffer`s.
//!
//! In the first setups, all members act. In the others, the histories of all members have forked, and only `c` acts, so
//! that a few steps reach long queues and full buffers.

mod inspection;
mod member;

use std::array;
use std::sync::Arc;

use concord_checker::registry::Precompiled;
use concord_model_harness::lockstep::{self, Comparison, Pair, SeededBug};
use concord_model_harness::story;
use concord_model_harness::violation::braced;
use concord_search::model::{Checkable, MarkKind};
use concord_search::readable;
use member::{Member, Messages, Report, Sent, each};
use serde::{Deserialize, Serialize};
use serde_json::Value;

/// Returns the model `causal/buffer`.
pub fn model() -> Precompiled<impl Checkable> {
    lockstep::model::<Group>()
}

const NAMES: [&str; 3] = ["a", "b", "c"];
const A: usize = 0;
const B: usize = 1;
const C: usize = 2;

const DELIVERED: &str = "with two messages that b has delivered";
const IN_FLIGHT: &str = "with three messages in flight";
const LIMITED: &str = "with three messages in flight, and room for one to wait";
const FORKED: &str = "after forks, when c has delivered 0, 1, 2 and 4";
const QUEUED: &str = "after forks, when c keeps more than one waiting message in queues";
const FULL: &str =
    "after forks, when c has room for two messages, keeps 3 and 6, and has refused 9";
const FULL_QUEUES: &str = "after forks, when c has room for three messages in queues, keeps 4, 6 and 8, and has refused 9";
const LONG: &str =
    "after forks, when c has room for 34 messages, and 31 later ones of b wait there";

/// The messages of [`Group::fork`].
const FORKS: &str = "the messages 0 to 9 are a1@1, b1@1, a2@1, a3@1, a2@0, a3@0, a6, c1@1, b1@2 and a7, of which a6 \
    merges the branches of a";

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum Action {
    Send {
        member: usize,
    },
    Receive {
        member: usize,
        message: usize,
    },
    Discard {
        member: usize,
        message: usize,
    },
    Restart {
        has_disk: bool,
    },
    /// Sets the limit of `c` just below the number of its waiting messages.
    Limit,
    /// Runs the checks that leave the buffer of `c` as it is.
    Inspect,
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
struct Group {
    members: [Arc<Member>; NAMES.len()],
    sent: Arc<Vec<Sent>>,
    /// If only `c` acts, the messages that it may receive or discard.
    offered: Option<Messages>,
    has_restarted: bool,
    reuses_incarnation: bool,
}

impl Group {
    fn member(&mut self, member: usize) -> &mut Member {
        Arc::make_mut(&mut self.members[member])
    }

    /// Lets a member receive some messages, and then send one.
    fn answer(&mut self, member: usize, messages: &[usize]) -> Comparison {
        self.deliver(member, messages.iter().copied())?;
        self.step(Action::Send { member })
    }

    fn deliver(&mut self, member: usize, messages: impl IntoIterator<Item = usize>) -> Comparison {
        let mut messages = messages.into_iter();
        messages.try_for_each(|message| self.step(Action::Receive { member, message }))
    }

    /// Sends the messages that [`FORKS`] describes. The incarnations of `a` are the extremes, and do not ascend.
    fn fork(&mut self) -> Comparison {
        self.answer(A, &[])?;
        let backup = Arc::clone(&self.members[A]);
        self.answer(B, &[0])?;
        self.answer(A, &[])?;
        self.answer(A, &[1])?;
        self.members[A] = backup;
        self.member(A).restart(0);
        self.answer(A, &[])?;
        self.answer(A, &[1, 2, 3])?;
        self.member(A).restart(u64::MAX);
        self.answer(A, &[])?;
        self.answer(C, &[0])?;
        for member in [B, C] {
            *self.member(member) = Member::new(member, 2);
        }
        self.answer(B, &[0, 4, 7])?;
        self.answer(A, &[7, 8])
    }

    fn prepare(&mut self, setup: &str) -> Comparison {
        if let DELIVERED | IN_FLIGHT | LIMITED = setup {
            if setup == LIMITED {
                (0..NAMES.len()).for_each(|member| self.member(member).set_limit(1));
            }
            self.answer(A, &[])?;
            self.deliver(B, [0])?;
            if setup == DELIVERED {
                self.answer(A, &[])?;
                return self.deliver(B, [1]);
            }
            self.answer(B, &[])?;
            return self.answer(A, &[]);
        }
        self.fork()?;
        let mut offered = (1 << self.sent.len()) - 1;
        if let QUEUED | FULL_QUEUES = setup {
            let receiver = self.member(C);
            receiver.buffer = receiver.buffer.clone().with_list_capacity(1);
        }
        match setup {
            FORKED => self.deliver(C, [0, 1, 2, 4])?,
            FULL => {
                self.member(C).set_limit(2);
                self.deliver(C, [3, 6, 9])?;
            }
            FULL_QUEUES => {
                self.member(C).set_limit(3);
                self.deliver(C, [4, 6, 8, 9])?;
            }
            LONG => {
                self.member(C).set_limit(34);
                (0..31).try_for_each(|_| self.answer(B, &[]))?;
                self.deliver(C, 10..41)?;
                offered = [0, 1, 4, 7, 8, 10].map(|message| 1 << message).iter().sum();
            }
            _ => {}
        }
        self.offered = Some(offered);
        Ok(())
    }

    /// Checks the answers that a step of the member `actor` can have changed. `earlier` has the heads of some other time.
    fn check(&self, actor: usize, earlier: Option<Report<'_>>) -> Comparison {
        let (own, sent) = (&self.members[actor], &self.sent[..]);
        own.check_reads(sent)?;
        let reports = self.members.each_ref().map(|member| member.report());
        for (index, member) in self.members.iter().enumerate() {
            member.check_gaps(own.report(), sent)?;
            if index != actor {
                own.check_gaps(member.report(), sent)?;
            }
            member.check_common(&reports, sent)?;
        }
        if let Some(earlier) = earlier {
            own.check_gaps(earlier, sent)?;
            self.members[A].check_common(&[reports[A], earlier, reports[C]], sent)?;
        }
        if self.offered.is_some() {
            own.check_catching_up(sent)?;
        }
        Ok(())
    }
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
    const SETUPS: &[&str] = &[
        DELIVERED,
        IN_FLIGHT,
        LIMITED,
        FORKED,
        QUEUED,
        FULL,
        FULL_QUEUES,
        LONG,
    ];
    const KINDS: &[&str] = &["send", "receive", "discard", "restart", "limit", "inspect"];
    const STEPS: u8 = 4;
    const RESTRICTIONS: &[&str] = &[
        "in the first three setups, the node c sends nothing, and only a restarts or loses its disk, once",
        "in the other setups, only the node c acts",
    ];

    fn new(setup: &str, reuses_incarnation: bool) -> Result<Self, String> {
        let mut group = Self {
            members: array::from_fn(|member| Member::new(member, 1).into()),
            sent: Arc::default(),
            offered: None,
            has_restarted: false,
            reuses_incarnation,
        };
        group.prepare(setup)?;
        Ok(group)
    }

    fn actions(&self) -> Vec<Action> {
        let mut actions = Vec::new();
        let mut receivers = A..=C;
        if self.offered.is_some() {
            receivers = C..=C;
            actions.extend([Action::Send { member: C }, Action::Inspect]);
            let Member { limit, waiting, .. } = *self.members[C];
            actions.extend((limit.is_none() && waiting != 0).then_some(Action::Limit));
        } else {
            actions.extend([A, B].map(|member| Action::Send { member }));
        }
        let offered = self.offered.unwrap_or((1 << self.sent.len()) - 1);
        for member in receivers {
            actions.extend(each(offered).map(|message| Action::Receive { member, message }));
            let waiting = each(self.members[member].waiting & offered);
            actions.extend(waiting.map(|message| Action::Discard { member, message }));
        }
        if !self.has_restarted && self.offered.is_none() {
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
            Action::Limit => "limit",
            Action::Inspect => "inspect",
        }
    }

    fn step(&mut self, action: Action) -> Comparison {
        match action {
            Action::Send { member } => {
                let label = format_args!("message {}", self.sent.len());
                for receiver in NAMES {
                    story::sent(&NAMES[member], &receiver, &label);
                }
                Arc::make_mut(&mut self.members[member]).send(Arc::make_mut(&mut self.sent))?;
                self.check(member, None)
            }
            Action::Receive { member, message } => {
                let Sent { stamped, past, .. } = &self.sent[message];
                story::arrow(
                    MarkKind::Repeated,
                    &NAMES[stamped.id().member.index()],
                    &NAMES[member],
                    &format_args!("message {message}"),
                );
                Arc::make_mut(&mut self.members[member]).receive(message, &self.sent)?;
                let earlier = Report {
                    heads: stamped.causes(),
                    delivered: *past,
                };
                self.check(member, Some(earlier))
            }
            Action::Discard { member, message } => {
                story::event(MarkKind::Local, &NAMES[member]);
                self.member(member).discard(message);
                self.check(member, None)
            }
            Action::Restart { has_disk } => {
                self.has_restarted = true;
                let kind = if has_disk {
                    MarkKind::Stop
                } else {
                    MarkKind::Crash
                };
                story::event(kind, &NAMES[A]);
                story::event(MarkKind::Start, &NAMES[A]);
                // Members start as incarnation 1, and only `a` restarts, once. The seeded bug reuses the first incarnation.
                if has_disk {
                    self.member(A).restart(2);
                } else {
                    let incarnation = if self.reuses_incarnation { 1 } else { 2 };
                    story::outcome(&format_args!("and restarts as incarnation {incarnation}"));
                    let mut new = Member::new(A, incarnation);
                    self.members[A].limit.inspect(|limit| new.set_limit(*limit));
                    self.members[A] = new.into();
                }
                self.check(A, None)
            }
            Action::Limit => {
                story::event(MarkKind::Local, &NAMES[C]);
                let receiver = self.member(C);
                receiver.set_limit(receiver.waiting.count_ones() - 1);
                self.check(C, None)
            }
            Action::Inspect => {
                story::event(MarkKind::Local, &NAMES[C]);
                let [a, b, c] = &self.members;
                // The report of the last member is missing.
                c.check_common(&[a.report(), b.report()], &self.sent)?;
                c.inspect(b, &self.sent)
            }
        }
    }

    fn is_witness(&self) -> bool {
        self.has_restarted && self.members.iter().any(|it| it.waiting != 0)
    }

    fn describe_setup(setup: &str) -> String {
        let text = match setup {
            DELIVERED => "b has delivered the messages 0 and 1 of a",
            IN_FLIGHT => "a has sent the messages 0 and 2, and b has sent 1 after delivering 0",
            LIMITED => {
                "a has sent the messages 0 and 2, b has sent 1 after delivering 0, and a buffer holds one message"
            }
            _ => return format!("start {setup}; {FORKS}"),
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
            Action::Limit => {
                "c sets its limit just below the number of its waiting messages".to_owned()
            }
            Action::Inspect => {
                "copies of the buffer of c are stored, loaded, and given invalid input".to_owned()
            }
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
            let mut text = format!("delivered {}", braced(each(member.delivered)));
            if member.waiting != 0 {
                text += &format!(", waiting {}", braced(each(member.waiting)));
            }
            (name.to_owned(), text)
        });
        views.collect()
    }

    fn displayed(&self) -> Value {
        let members = NAMES.into_iter().zip(&self.members);
        readable::parts(members.map(|(name, member)| {
            let parts = [
                ("delivered", each(member.delivered).collect()),
                ("waiting", each(member.waiting).collect()),
            ];
            (name, readable::parts(parts))
        }))
    }
}
