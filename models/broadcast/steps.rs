//! Compares two threads on one broadcaster with the table of atomic steps in spec section 3.
//!
//! Unlike the other models, this one also tries the steps that must change nothing: blocked calls, impossible choices
//! and stray inputs. In every state, it also checks that a `Receive` run as one fused step equals its single steps.

use std::collections::VecDeque;
use std::mem;
use std::num::NonZeroU64;

use concord_base::machine::Machine as _;
use concord_broadcast::call::{Choice, Progress, Reason, Receive};
use concord_broadcast::machine::{Call, CallId, Input, Output, State};
use concord_broadcast::{Counts, Dequeued, Receipt, Stop};
use concord_checker::registry::Precompiled;
use concord_model_harness::comparisons::comparison;
use concord_model_harness::lockstep::{Comparison, Pair, SeededBug, compare};
use concord_model_harness::story;
use concord_model_harness::violation::joined;
use concord_search::model::Checkable;
use concord_search::readable;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::narration;

/// Returns the model `broadcast/steps`.
#[inline]
pub fn model() -> Precompiled<impl Checkable> {
    concord_model_harness::lockstep::model::<Steps>()
}

const THREADS: CallId = 2;

#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Action {
    Receive,
    Next,
    Broadcast,
    Advance(Option<Choice>),
    Signal,
    Withdraw,
    Published,
    Failed,
    Lose,
    Cancel,
}

/// The step that a thread takes next.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, Serialize)]
enum Label {
    #[default]
    Idle,
    R1,
    R2,
    R3,
    R4,
    R5,
    R6(Receipt),
    N1 {
        signalled: bool,
    },
    Parked,
    N2,
    N3,
    N4,
    Publish,
    Publishing,
}

impl Label {
    fn holds_mutex(self) -> bool {
        use Label::{N3, N4, R2, R3, R4, R5, R6};
        matches!(self, R2 | R3 | R4 | R5 | R6(_) | N3 | N4)
    }
}

#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub(super) struct Steps {
    core: State<u8>,
    reference: Reference,
    /// Whether the driver hides the number of missed messages, as upstream does (B-5).
    hides_losses: bool,
}

/// The reference broadcaster, with a queue of capacity 1. Each thread sends its own number.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Default, Serialize)]
struct Reference {
    /// The next step of each thread. The last thread runs each `Receive` call without interruption.
    threads: [Label; THREADS as usize + 1],
    queue: VecDeque<u8>,
    cancelled: bool,
    closed: bool,
    counts: Counts,
    missed: u64,
    /// The number of messages that the transport has lost since the last append.
    lost: u64,
}

impl Reference {
    fn is_locked(&self) -> bool {
        self.threads.iter().any(|label| label.holds_mutex())
    }

    fn is_blocked(&self, label: Label) -> bool {
        label == Label::Publishing || matches!(label, Label::R1 | Label::N2) && self.is_locked()
    }

    fn choices(&self, label: Label) -> Vec<Choice> {
        let is_empty = self.queue.is_empty();
        let cases: &[_] = match label {
            Label::R3 => &[(Choice::Queue, is_empty), (Choice::Reject, self.cancelled)],
            Label::N1 { signalled } => &[
                (Choice::Data, !is_empty),
                (Choice::Caller, signalled),
                (Choice::Parent, self.cancelled),
            ],
            _ => &[],
        };
        cases
            .iter()
            .filter_map(|(choice, is_ready)| is_ready.then_some(*choice))
            .collect()
    }

    fn wake(&mut self) {
        for label in &mut self.threads {
            if *label == Label::Parked {
                *label = Label::N1 { signalled: false };
            }
        }
    }

    fn append(&mut self, call: CallId, receipt: Receipt) -> Label {
        self.queue.push_back(call as u8);
        self.missed += mem::take(&mut self.lost);
        self.wake();
        Label::R6(receipt)
    }

    fn take(&mut self) -> Result<Dequeued<u8>, Stop> {
        let message = self.queue.pop_front().ok_or(Stop::Ended)?;
        self.counts.returned += 1;
        let missed = mem::take(&mut self.missed);
        Ok(Dequeued { message, missed })
    }

    fn advance(&mut self, call: CallId, choice: Option<Choice>) -> (Label, Option<Output<u8>>) {
        let label = self.threads[call as usize];
        let case = match (&self.choices(label)[..], choice) {
            _ if self.is_blocked(label) => return (label, Some(Output::Blocked(call))),
            ([], _) => None,
            ([only], None) => Some(*only),
            (cases, Some(choice)) if cases.contains(&choice) => Some(choice),
            _ => return (label, Some(Output::Undecided(call))),
        };
        let taken = |result| (Label::Idle, Some(Output::Taken(call, result)));
        match (label, case) {
            (Label::Idle | Label::Publishing, _) => (label, None),
            (Label::R1, _) => {
                self.counts.received += 1;
                (Label::R2, None)
            }
            (Label::R2, _) if !self.closed => (Label::R3, None),
            (Label::R2, _) | (_, Some(Choice::Reject)) => {
                self.counts.rejected += 1;
                (Label::R6(Receipt::Rejected), None)
            }
            (Label::R3 | Label::R4, _) if self.queue.is_empty() => {
                (self.append(call, Receipt::Queued), None)
            }
            (Label::R3, _) => (Label::R4, Some(Output::Full(call))),
            (Label::R4, _) => {
                self.counts.dropped += 1;
                self.missed += 1;
                let removed = self.queue.pop_front();
                (Label::R5, removed.map(|it| Output::Removed(call, it)))
            }
            (Label::R5, _) => (self.append(call, Receipt::DroppedOldest), None),
            (Label::R6(receipt), _) => (Label::Idle, Some(Output::Received(call, receipt))),
            (_, Some(Choice::Data)) | (Label::N4, _) => taken(self.take()),
            (_, Some(Choice::Caller)) => taken(Err(Stop::Caller(Reason::Expired))),
            (_, Some(Choice::Parent)) => (Label::N2, None),
            (Label::N1 { .. } | Label::Parked, _) => (Label::Parked, Some(Output::Parked(call))),
            (Label::N2, _) => (Label::N3, None),
            (Label::N3, _) => {
                self.closed = true;
                (Label::N4, None)
            }
            (Label::Publish, _) => (
                Label::Publishing,
                Some(Output::Publish {
                    call,
                    message: call as u8,
                }),
            ),
        }
    }

    fn step(&mut self, call: CallId, action: Action) -> Option<Output<u8>> {
        let (label, output) = match (action, self.threads[call as usize]) {
            (Action::Receive, _) => (Label::R1, None),
            (Action::Next, _) => (Label::N1 { signalled: false }, None),
            (Action::Broadcast, _) => (Label::Publish, None),
            (Action::Advance(choice), _) => self.advance(call, choice),
            (Action::Signal, Label::N1 { .. } | Label::Parked) => {
                (Label::N1 { signalled: true }, None)
            }
            (Action::Withdraw, Label::R1 | Label::N1 { .. } | Label::Parked | Label::N2) => {
                (Label::Idle, None)
            }
            (Action::Published | Action::Failed, Label::Publishing) => {
                let ok = action == Action::Published;
                (Label::Idle, Some(Output::Broadcast(call, ok)))
            }
            (Action::Lose, label) => {
                self.lost += 1;
                (label, None)
            }
            (Action::Cancel, _) => {
                self.cancelled = true;
                self.wake();
                return None;
            }
            (_, label) => (label, None),
        };
        self.threads[call as usize] = label;
        output
    }
}

impl Steps {
    /// Applies an action to the broadcaster and the reference, and returns the actual and the expected output.
    fn apply(&mut self, call: CallId, action: Action) -> (Vec<Output<u8>>, Option<Output<u8>>) {
        let message = call as u8;
        let input = match action {
            Action::Receive => Input::Receive { call, message },
            Action::Next => Input::Next { call },
            Action::Broadcast => Input::Broadcast { call, message },
            Action::Advance(choice) => Input::Advance { call, choice },
            Action::Signal => Input::Signal {
                call,
                reason: Reason::Expired,
            },
            Action::Withdraw => Input::Withdraw { call },
            Action::Published => Input::Published { call, ok: true },
            Action::Failed => Input::Published { call, ok: false },
            Action::Lose => Input::Lost { count: 1 },
            Action::Cancel => Input::Cancel,
        };
        let mut outputs = Vec::new();
        let before = story::is_told().then(|| self.core.clone());
        self.core.step(input, &mut outputs);
        if self.hides_losses
            && let [Output::Taken(_, Ok(taken))] = &mut outputs[..]
        {
            taken.missed = 0;
        }
        if let Some(before) = before {
            let channels = [before.channel(), self.core.channel()];
            narration::report(&format!("thread {call}"), channels, &outputs);
            if before == self.core && outputs.is_empty() {
                story::outcome(&"which has no effect");
            }
        }
        (outputs, self.reference.step(call, action))
    }

    /// Checks on copies of the state that finishing a `Receive` call in one fused step equals finishing it step by
    /// step.
    fn compare_fused(&self, call: CallId) -> Comparison {
        let (mut channel, mut removed) = (self.core.channel().clone(), None);
        let mut reference = self.reference.clone();
        let progress = match self.core.call(call).cloned() {
            Some(Call::Receive(mut receive)) => {
                match receive.run_from_removal(&mut channel, &mut removed) {
                    Progress::More => receive.run_from_append(&mut channel),
                    progress => progress,
                }
            }
            _ => {
                reference.step(call, Action::Receive);
                Receive::new(call as u8).run_through(
                    &mut channel,
                    |cases| cases.only(),
                    &mut removed,
                )
            }
        };
        let mut dropped = None;
        let expected = loop {
            match reference.step(call, Action::Advance(None)) {
                Some(Output::Removed(_, message)) => dropped = Some(message),
                Some(Output::Received(_, receipt)) => break Progress::Done(receipt),
                Some(Output::Blocked(_)) => break Progress::Blocked,
                Some(Output::Undecided(_)) => break Progress::Undecided,
                _ => {}
            }
        };
        compare!(
            "the progress and the dropped message of a fused Receive",
            (progress, removed),
            (expected, dropped)
        );
        compare!(
            "the counts and the lock after a fused Receive",
            (channel.counts(), channel.is_locked()),
            (reference.counts, reference.is_locked())
        );
        compare!(
            "the newest message after a fused Receive",
            channel.pending().last(),
            reference.queue.back()
        );
        Ok(())
    }
}

impl Pair for Steps {
    type Strategies = bool;
    type Action = (CallId, Action);

    const NAME: &str = "broadcast/steps";
    const STATEMENT: &str = comparison!(
        "Every input has exactly the effect and output of its atomic step in \
        section 3 of the specification, and a Receive call run as one fused step equals its single \
        steps."
    );
    const WITNESS: (&str, &str) = (
        "rejected_after_close",
        "The queue is closed and a message was rejected.",
    );
    const VARIANTS: &[SeededBug<Self::Strategies>] = &[SeededBug {
        name: "losses_unreported",
        statement: "A consumer does not learn of dropped messages.",
        seed: |hides_losses| *hides_losses = true,
    }];
    const SETUPS: &[&str] = &["empty", "overflowed"];
    const KINDS: &[&str] = &[
        "call",
        "advance",
        "signal",
        "withdraw",
        "published",
        "lose",
        "cancel",
    ];
    const STEPS: u8 = 12;

    fn new(setup: &str, hides_losses: bool) -> Result<Self, String> {
        let mut pair = Self {
            core: State::with_capacity(NonZeroU64::MIN),
            reference: Reference::default(),
            hides_losses,
        };
        while setup == "overflowed" && pair.reference.counts.dropped == 0 {
            pair.apply(THREADS, Action::Receive);
            while pair.reference.threads[THREADS as usize] != Label::Idle {
                pair.apply(THREADS, Action::Advance(None));
            }
        }
        Ok(pair)
    }

    fn actions(&self) -> Vec<Self::Action> {
        let mut actions = vec![(0, Action::Cancel)];
        // `broadcast/inbox` searches the losses between two calls.
        if self.reference.is_locked() && !self.reference.cancelled && self.reference.lost == 0 {
            actions.push((0, Action::Lose));
        }
        for (call, label) in (0..THREADS).zip(self.reference.threads) {
            let own: &[_] = match label {
                Label::Idle if call == 0 => &[Action::Receive, Action::Next, Action::Advance(None)],
                Label::Idle => &[Action::Receive, Action::Next, Action::Broadcast],
                Label::Publishing => &[
                    Action::Advance(None),
                    Action::Withdraw,
                    Action::Published,
                    Action::Failed,
                ],
                _ => &[
                    Action::Advance(None),
                    Action::Signal,
                    Action::Withdraw,
                    Action::Published,
                ],
            };
            let choices: &[_] = match label {
                Label::R3 => &[Choice::Queue, Choice::Reject],
                Label::N1 { .. } => &[Choice::Data, Choice::Caller, Choice::Parent],
                _ => &[],
            };
            actions.extend(own.iter().map(|action| (call, *action)));
            actions.extend(
                choices
                    .iter()
                    .map(|choice| (call, Action::Advance(Some(*choice)))),
            );
        }
        actions
    }

    fn kind((_, action): &Self::Action) -> &'static str {
        match action {
            Action::Receive | Action::Next | Action::Broadcast => "call",
            Action::Advance(_) => "advance",
            Action::Signal => "signal",
            Action::Withdraw => "withdraw",
            Action::Published | Action::Failed => "published",
            Action::Lose => "lose",
            Action::Cancel => "cancel",
        }
    }

    fn step(&mut self, (call, action): Self::Action) -> Comparison {
        let (outputs, expected) = self.apply(call, action);
        compare!(
            format!("the step of thread {call}"),
            outputs.as_slice(),
            expected.as_slice(),
            |outputs: &&[Output<u8>]| outputs_text(outputs)
        );
        let Self {
            core, reference, ..
        } = &*self;
        let channel = core.channel();
        compare!(
            "the queue",
            VecDeque::from_iter(channel.pending().copied()),
            reference.queue
        );
        compare!(
            "the counts",
            channel.counts(),
            reference.counts,
            narration::counts_text
        );
        let flags = [reference.is_locked(), reference.cancelled, reference.closed];
        compare!(
            "the flags locked, cancelled and closed",
            [
                channel.is_locked(),
                channel.is_cancelled(),
                channel.is_closed()
            ],
            flags
        );
        compare!(
            "whether the fast path applies",
            channel.is_ordinary(),
            flags == [false; 3]
        );
        let mut copy = channel.clone();
        let is_refused = copy.receive_batch(&mut vec![0]).is_none() && copy == *channel;
        compare!("whether a batch is refused", is_refused, flags[0]);
        for (call, label) in (0..THREADS).zip(reference.threads) {
            let waits = matches!(label, Label::Idle | Label::Parked) || reference.is_blocked(label);
            compare!(
                format!("whether thread {call} is in a call, and whether it can go on"),
                (
                    core.calls().any(|(id, _)| id == call),
                    core.can_advance(call)
                ),
                (label != Label::Idle, !waits)
            );
            compare!(
                format!("the ready cases of thread {call}"),
                Vec::from_iter(core.choices(call).iter()),
                reference.choices(label)
            );
            if label == Label::R4 {
                self.compare_fused(call)?;
            }
        }
        self.compare_fused(THREADS)
    }

    fn describe_setup(setup: &str) -> String {
        match setup {
            "overflowed" => "queue starts full, and has already dropped one message",
            _ => "queue starts empty",
        }
        .to_owned()
    }

    fn describe((call, action): &Self::Action) -> String {
        let text = match action {
            Action::Receive => &format!("calls Receive with message {call}"),
            Action::Next => "calls Next",
            Action::Broadcast => "calls Broadcast",
            Action::Advance(None) => "takes its next step",
            Action::Advance(Some(choice)) => &format!("selects {}", narration::case_text(*choice)),
            Action::Signal => "gets the signal to give up",
            Action::Withdraw => "tries to abandon its call",
            Action::Published => "learns that it has published",
            Action::Failed => "learns that its publication has failed",
            Action::Lose => "reports that the transport has lost a message",
            Action::Cancel => "cancels the broadcaster",
        };
        format!("thread {call} {text}")
    }

    fn describe_step(&self, &(thread, action): &Self::Action) -> String {
        match (action, self.core.call(thread)) {
            (Action::Advance(None), Some(call)) => {
                format!("thread {thread} tries to {}", narration::intention(call))
            }
            _ => Self::describe(&(thread, action)),
        }
    }

    fn views(&self) -> Vec<(String, String)> {
        vec![narration::queue_view(self.core.channel())]
    }

    fn displayed(&self) -> Value {
        let reference = &self.reference;
        let position = |call| narration::position(self.core.call(call));
        let threads = (0..THREADS).map(|call| (call.to_string(), position(call).into()));
        readable::flagged(readable::parts([
            ("thread", readable::parts(threads)),
            ("queue", format!("{:?}", reference.queue).into()),
            ("unreported drops", reference.missed.into()),
            ("cancelled", reference.cancelled.into()),
            ("closed", reference.closed.into()),
        ]))
    }

    fn is_witness(&self) -> bool {
        self.reference.closed && self.reference.counts.rejected > 0
    }
}

/// Returns the outputs of a step in words.
fn outputs_text(outputs: &[Output<u8>]) -> String {
    match outputs {
        [] => "no output".to_owned(),
        _ => format!(
            "\"{}\"",
            joined(outputs.iter().map(narration::output_text), ", ")
        ),
    }
}
