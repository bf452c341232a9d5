//! `broadcast/walks`: threads make any calls in any interleaving, and a sequential queue checks each result.

mod action;
mod properties;
mod queue;
mod view;

use std::num::NonZeroU64;
use std::slice;

use action::{Action, Step};
use concord_base::machine::Machine as _;
use concord_broadcast::call::{Choice, Choices, NextStep, Reason, ReceiveStep};
use concord_broadcast::machine::{Call, CallId, Input, Output, State};
use concord_broadcast::{Receipt, Stop};
use concord_checker::registry::Variant;
use concord_model_harness::story;
use concord_model_harness::view::{Events, Observable, Reader};
use concord_model_harness::violation::braced;
use concord_model_harness::world::walks::{self, Sample, Walked};
use concord_model_harness::world::{
    Condition, Requirement, Setup, Size, Violation, Witnessed, World, require,
};
use properties::{
    ACCOUNTING, CALLS_RETURN, MATCHES_QUEUE, MUTUAL_EXCLUSION, NO_PANIC, ORDERLY_SHUTDOWN,
    PUBLISHES_ONCE, SELECTS_READY_CASE,
};
use queue::Queue;
use serde_json::{Value, json};

use super::narration::{self, case_text, counts_text, output_text, receipt_text};
use super::variants::{DROPPED_WITH_ROOM, drop_with_room};
use crate::reading::Broadcast;

/// Returns the sampled model of the broadcaster.
pub fn model() -> Sample<impl Observable<Reading = Broadcast>> {
    walks::model::<Process>()
}

/// Returns the sampled model to which users add properties.
#[inline]
pub fn observed_walks() -> Sample<impl Observable<Reading = Broadcast>> {
    walks::observed::<Process>()
}

#[derive(Clone, PartialEq, Eq, Hash)]
struct Process {
    core: State<u32>,
    threads: Vec<Thread>,
    queue: Queue,
    /// The number of messages so far, which is also the content of the last one.
    messages: u32,
    is_cancelled: bool,
    was_closed: bool,
    /// Whether the driver drops a message where upstream does and the core does not (B-3).
    drops_with_room: bool,
}

/// A thread's call as its caller sees it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
enum Thread {
    Idle,
    Receive {
        message: u32,
        has_dropped: bool,
        has_appended: bool,
    },
    Next {
        signal: Option<Reason>,
    },
    Broadcast {
        message: u32,
    },
    Publishing,
}

impl World for Process {
    type Action = Action;
    type Reading = Broadcast;

    const INVARIANTS: &'static [Requirement] = &[
        NO_PANIC,
        MATCHES_QUEUE,
        ACCOUNTING,
        MUTUAL_EXCLUSION,
        ORDERLY_SHUTDOWN,
        SELECTS_READY_CASE,
        PUBLISHES_ONCE,
    ];
    const GOALS: &'static [(Requirement, Condition<Self>)] = &[(CALLS_RETURN, Self::calls_return)];
    const WITNESSES: &'static [(&'static str, &'static str)] = &[
        (
            "several_missed",
            "A Next call reported several missed messages.",
        ),
        (
            "drained_after_close",
            "A message was returned from a closed queue.",
        ),
    ];
    const RESTRICTIONS: &'static [&'static str] = &[];

    fn kind(action: &Action) -> &'static str {
        action.step.kind()
    }

    fn fair_group(action: &Action) -> Option<u32> {
        // A publication may never end.
        matches!(action.step, Step::Advance(_)).then_some(action.thread)
    }

    fn step(&mut self, action: Action, witnessed: &mut Witnessed) -> Result<(), Violation> {
        let input = self.input(action);
        let mut outputs = Vec::new();
        let before = story::is_told().then(|| self.core.clone());
        if self.drops_with_room
            && let Input::Advance { call, .. } = input
            && let Some(dropped) = drop_with_room(&mut self.core, call)
        {
            self.report(action, before.as_ref(), slice::from_ref(&dropped));
            self.follow_output(action, dropped)?;
        }
        self.core.step(input, &mut outputs);
        self.report(action, before.as_ref(), &outputs);
        self.follow_call(action)?;
        for output in outputs {
            if let Output::Taken(_, Ok(taken)) = output {
                witnessed.record("several_missed", taken.missed > 1);
                witnessed.record("drained_after_close", self.was_closed);
            }
            self.follow_output(action, output)?;
        }
        self.check_channel()?;
        self.check_calls()
    }

    fn displayed(&self) -> Value {
        let channel = self.core.channel();
        let mut state = json!({
            "capacity": channel.capacity(),
            "queue": Vec::from_iter(channel.pending().copied()),
            "cancelled": channel.is_cancelled(),
            "closed": channel.is_closed(),
            "locked": channel.is_locked(),
        });
        for thread in 0..self.threads.len() as CallId {
            state[format!("thread {thread}")] = narration::position(self.core.call(thread)).into();
        }
        state
    }

    fn describe(&self, action: &Action) -> Option<String> {
        let text = match (action.step, self.core.call(action.thread)) {
            (Step::Receive | Step::Broadcast, _) => {
                return Some(format!("{action} with message {}", self.messages + 1));
            }
            (Step::Advance(choice), Some(call)) => match call {
                Call::Receive(receive) => narration::receive_text(receive.at(), choice),
                Call::Next(next, _) => narration::next_text(next.at(), choice),
                Call::Broadcast(_) => "begins to publish",
            },
            _ => return None,
        };
        Some(format!("thread {} {text}", action.thread))
    }

    fn read(&self, nodes: &mut Reader<'_, Broadcast>) {
        view::read(self, nodes);
    }

    fn events(&self, action: &Action, events: &mut Events) {
        view::events(*action, events);
    }
}

impl Walked for Process {
    const NAME: &'static str = "broadcast/walks";
    const WALKS: u64 = 1_000;
    const DEPTH: usize = 400;
    const SIZES: &'static [Size] = &[
        Size {
            name: "capacity",
            default: 5,
            range: 1..=100,
        },
        Size {
            name: "threads",
            default: 5,
            range: 2..=16,
        },
    ];
    const KINDS: &'static [(&'static str, u32)] = action::KINDS;
    const VARIANTS: &'static [Variant] = &[Variant::mutant(
        "dropped_with_room",
        &[MATCHES_QUEUE.name],
        DROPPED_WITH_ROOM,
    )];

    fn initial(setup: &Setup) -> Vec<Self> {
        let mut all = Vec::new();
        for capacity in (1..=setup.size("capacity")).filter_map(NonZeroU64::new) {
            all.extend((2..=setup.size("threads")).map(|threads| Process {
                core: State::with_capacity(capacity),
                threads: vec![Thread::Idle; threads],
                queue: Queue {
                    capacity: capacity.get() as usize,
                    ..Queue::default()
                },
                messages: 0,
                is_cancelled: false,
                was_closed: false,
                drops_with_room: setup.variant.is_some(),
            }));
        }
        all
    }

    fn actions(&self, actions: &mut Vec<Action>) {
        for (thread, call) in (0..).zip(&self.threads) {
            let steps: &[Step] = match call {
                Thread::Idle => &[
                    Step::Receive,
                    Step::Next,
                    Step::Broadcast,
                    Step::Lose(1),
                    Step::Lose(3),
                    Step::Cancel,
                ],
                Thread::Next { signal: None } => &[
                    Step::Withdraw,
                    Step::Signal(Reason::Cancelled),
                    Step::Signal(Reason::Expired),
                ],
                Thread::Receive { .. } | Thread::Next { .. } => &[Step::Withdraw],
                Thread::Broadcast { .. } => &[],
                Thread::Publishing => {
                    &[Step::Published { ok: true }, Step::Published { ok: false }]
                }
            };
            actions.extend(steps.iter().map(|&step| Action { thread, step }));
            let advance = |choice| Action {
                thread,
                step: Step::Advance(choice),
            };
            let choices = self.core.choices(thread);
            actions.extend(choices.iter().map(Some).map(advance));
            if choices.is_empty() && self.core.can_advance(thread) {
                actions.push(advance(None));
            }
        }
    }
}

impl Process {
    /// Reports the events of a step. The earlier state is kept only if the step is being described.
    fn report(&self, action: Action, before: Option<&State<u32>>, outputs: &[Output<u32>]) {
        let Some(before) = before else { return };
        let thread = format!("thread {}", action.thread);
        narration::report(&thread, [before.channel(), self.core.channel()], outputs);
        if *before == self.core && outputs.is_empty() {
            story::outcome(&"which has no effect");
        }
    }

    /// Records the caller's part of an action, and returns the input for the core.
    fn input(&mut self, Action { thread: call, step }: Action) -> Input<u32> {
        self.messages += u32::from(matches!(step, Step::Receive | Step::Broadcast));
        self.is_cancelled |= step == Step::Cancel;
        let message = self.messages;
        let thread = &mut self.threads[call as usize];
        match step {
            Step::Receive => {
                *thread = Thread::Receive {
                    message,
                    has_dropped: false,
                    has_appended: false,
                };
                Input::Receive { call, message }
            }
            Step::Next => {
                *thread = Thread::Next { signal: None };
                Input::Next { call }
            }
            Step::Broadcast => {
                *thread = Thread::Broadcast { message };
                Input::Broadcast { call, message }
            }
            Step::Signal(reason) => {
                *thread = Thread::Next {
                    signal: Some(reason),
                };
                Input::Signal { call, reason }
            }
            Step::Advance(choice) => Input::Advance { call, choice },
            Step::Published { ok } => Input::Published { call, ok },
            Step::Withdraw => Input::Withdraw { call },
            Step::Lose(count) => {
                let count = count.into();
                self.queue.lost += count;
                Input::Lost { count }
            }
            Step::Cancel => Input::Cancel,
        }
    }

    /// Follows the two effects that have no output: an append and a withdrawal.
    fn follow_call(&mut self, action: Action) -> Result<(), Violation> {
        let thread = &mut self.threads[action.thread as usize];
        if action.step == Step::Withdraw && self.core.call(action.thread).is_none() {
            *thread = Thread::Idle;
        }
        if let Thread::Receive {
            message,
            has_appended: has_appended @ false,
            ..
        } = thread
            && self
                .core
                .channel()
                .pending()
                .any(|pending| pending == message)
        {
            require!(
                ORDERLY_SHUTDOWN,
                !self.was_closed,
                "message {message} is appended to a closed queue"
            );
            *has_appended = true;
            self.queue.append(*message)?;
        }
        Ok(())
    }

    fn follow_output(&mut self, action: Action, output: Output<u32>) -> Result<(), Violation> {
        let thread = &mut self.threads[action.thread as usize];
        *thread = match (output, *thread) {
            (Output::Aborted(abort), _) => return Err(Violation::new(&NO_PANIC, abort)),
            (Output::Full(_) | Output::Parked(_), call) => call,
            (
                Output::Removed(_, dropped),
                Thread::Receive {
                    message,
                    has_appended: false,
                    ..
                },
            ) => {
                self.queue.drop_oldest(dropped)?;
                Thread::Receive {
                    message,
                    has_dropped: true,
                    has_appended: false,
                }
            }
            (
                Output::Received(_, receipt),
                Thread::Receive {
                    message,
                    has_dropped,
                    has_appended,
                },
            ) => {
                let expected = match (has_appended, has_dropped) {
                    (true, true) => Receipt::DroppedOldest,
                    (true, false) => Receipt::Queued,
                    (false, _) => Receipt::Rejected,
                };
                require!(
                    MATCHES_QUEUE,
                    has_appended || self.is_cancelled && !has_dropped,
                    "the new message {message} is discarded, but should be in the queue"
                );
                require!(
                    ACCOUNTING,
                    receipt == expected,
                    "Receive reports message {message} as {}, but it was {}",
                    receipt_text(receipt),
                    receipt_text(expected)
                );
                self.queue.counts.received += 1;
                self.queue.counts.rejected += u64::from(!has_appended);
                Thread::Idle
            }
            (Output::Taken(_, Ok(taken)), Thread::Next { .. }) => {
                self.queue.take(taken)?;
                Thread::Idle
            }
            (Output::Taken(_, Err(stop)), Thread::Next { signal }) => {
                let has_reason = stop == Stop::Ended && self.was_closed
                    || signal.map(Stop::Caller) == Some(stop);
                require!(
                    SELECTS_READY_CASE,
                    has_reason,
                    "Next wrongly reports that {stop}"
                );
                require!(
                    ORDERLY_SHUTDOWN,
                    stop != Stop::Ended || self.queue.messages.is_empty(),
                    "Next reports the end, but the queue holds {:?}",
                    self.queue.messages
                );
                Thread::Idle
            }
            (Output::Publish { message, .. }, call) => {
                require!(
                    PUBLISHES_ONCE,
                    call == Thread::Broadcast { message },
                    "thread {} publishes message {message}, but has no such Broadcast pending",
                    action.thread
                );
                Thread::Publishing
            }
            (Output::Broadcast(_, ok), _) => {
                require!(
                    PUBLISHES_ONCE,
                    action.step == Step::Published { ok },
                    "Broadcast returns {ok} when {action}"
                );
                Thread::Idle
            }
            (output, _) => {
                return Err(Violation::new(
                    &MATCHES_QUEUE,
                    format_args!(
                        "thread {} {}, which its call cannot do here",
                        action.thread,
                        output_text(&output)
                    ),
                ));
            }
        };
        Ok(())
    }

    fn check_channel(&mut self) -> Result<(), Violation> {
        let channel = self.core.channel();
        let Queue {
            messages, counts, ..
        } = &self.queue;
        require!(
            MATCHES_QUEUE,
            channel.pending().eq(messages),
            "the queue holds {:?} instead of {messages:?}",
            Vec::from_iter(channel.pending())
        );
        // The core counts a message during its Receive call, and the reference at the end.
        require!(
            ACCOUNTING,
            channel.is_locked() || channel.counts() == *counts,
            "the queue counts {}, expected {}",
            counts_text(&channel.counts()),
            counts_text(counts)
        );
        require!(
            ORDERLY_SHUTDOWN,
            self.is_cancelled || !channel.is_closed(),
            "the queue is closed without a cancellation"
        );
        require!(
            ORDERLY_SHUTDOWN,
            channel.is_closed() || !self.was_closed,
            "the closed queue is open again"
        );
        self.was_closed = channel.is_closed();
        Ok(())
    }

    fn check_calls(&self) -> Result<(), Violation> {
        let mut critical = 0;
        for (thread, call) in self.core.calls() {
            match call {
                Call::Receive(receive) => critical += u8::from(receive.at() != ReceiveStep::Lock),
                Call::Next(next, _) if matches!(next.at(), NextStep::Choose | NextStep::Parked) => {
                    let ready = self.ready_cases(thread);
                    let offered = self.core.choices(thread);
                    let is_allowed = if next.is_parked() {
                        // Each message need wake only one call (section 3).
                        ready.is_empty()
                            || ready.only() == Some(Choice::Data)
                                && self.takers() >= self.queue.messages.len()
                    } else {
                        // A call may prefer some of the ready cases (BRC-6).
                        offered.iter().all(|choice| ready.contains(choice))
                            && offered.is_empty() == ready.is_empty()
                    };
                    require!(
                        SELECTS_READY_CASE,
                        is_allowed,
                        "thread {thread} can select {}, but {} are ready",
                        braced(offered.iter().map(case_text)),
                        braced(ready.iter().map(case_text))
                    );
                }
                Call::Next(next, _) => {
                    critical += u8::from(matches!(next.at(), NextStep::Close | NextStep::Unlock))
                }
                Call::Broadcast(_) => {}
            }
        }
        let holders = u8::from(self.core.channel().is_locked());
        require!(
            MUTUAL_EXCLUSION,
            critical == holders,
            "{critical} calls are in the critical section, but the mutex admits {holders}"
        );
        Ok(())
    }

    /// Returns the number of Next calls that are not parked.
    fn takers(&self) -> usize {
        let runs = |call: &Call<u32>| matches!(call, Call::Next(next, _) if !next.is_parked());
        self.core.calls().filter(|(_, call)| runs(call)).count()
    }

    fn ready_cases(&self, thread: CallId) -> Choices {
        Choices::default()
            .with(Choice::Data, !self.queue.messages.is_empty())
            .with(
                Choice::Caller,
                self.threads[thread as usize] != Thread::Next { signal: None },
            )
            .with(Choice::Parent, self.is_cancelled)
    }

    fn calls_return(&self) -> Result<(), String> {
        for (thread, call) in (0..).zip(&self.threads) {
            match call {
                Thread::Idle | Thread::Publishing => {}
                Thread::Next { .. } if self.ready_cases(thread).is_empty() => {}
                _ => {
                    return Err(format!(
                        "thread {thread} never returns, but stays {}",
                        narration::position(self.core.call(thread))
                    ));
                }
            }
        }
        Ok(())
    }
}
