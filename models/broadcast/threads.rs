//! Models threads that make calls on one broadcaster. Each atomic step (spec section 3) with each of its select cases
//! is an action, so other threads may run between any two steps of a call.

use std::num::NonZeroU64;

use concord_broadcast::Stop;
use concord_broadcast::call::{Choice, Choices, NextStep, Reason, ReceiveStep};
use concord_broadcast::machine::{
    Broadcast, Call as InCall, CallId, Input, Output, StateLayout as _,
};
use concord_checker::processes::{Part, Parts, Processes};
use concord_model_harness::rounds::Rounds;
use concord_model_harness::story;
use concord_search::model::{Checkable as _, MarkKind, safety};
use serde::{Deserialize, Serialize};
use stateright::{Model, Property as Peer};

use super::history::History;
use super::narration;
use super::scenarios::{Call, Returned};
use super::state::State;
use super::variants::drop_with_room;

/// The model of threads that share one broadcaster.
#[derive(Clone, Debug)]
pub struct Threads {
    /// The capacity of the queue.
    pub capacity: NonZeroU64,
    /// The program of each thread.
    pub programs: Vec<Program>,
    /// The messages that are queued initially. They must fit the capacity.
    pub pending: Vec<u8>,
    /// Whether the parent context is cancelled initially, after the pending messages were received.
    pub cancelled: bool,
    /// The rule for when a `Broadcast` call's publication may complete.
    pub publications: Publications,
    /// The order of preference among ready select cases. If none of them is listed, each one is explored.
    pub order: Vec<Choice>,
    /// Whether the state keeps the result of each call.
    pub keeps_returns: bool,
    /// Whether liveness properties assume fairness.
    pub fair: bool,
    /// Whether the driver drops a message where upstream does and the core does not (B-3).
    pub drops_with_room: bool,
}

/// The calls that one thread makes.
#[derive(Clone, Debug)]
pub struct Program {
    /// The thread's name in counterexamples.
    pub name: &'static str,
    /// The calls, in order.
    pub calls: Vec<Call>,
    /// Whether the thread repeats its calls in a loop. It then ends only when `Next` reports that the broadcaster has
    /// ended or that the caller cancelled.
    pub repeats: bool,
}

/// The rule for when a `Broadcast` call's publication to the network may complete.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Publications {
    /// A publication ends at any time, or never.
    Whenever,
    /// A publication ends once every thread that does not publish has ended.
    Last,
}

/// The model's state: the broadcaster, the positions of its threads, and the history variables.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Process {
    pub(super) core: State,
    pub(super) threads: Vec<Part<Thread>>,
    pub(super) history: History,
}

/// The position of a thread in its program. The core holds its call in progress under the thread's index.
#[derive(Clone, PartialEq, Eq, Hash, Debug, Serialize)]
pub struct Thread {
    /// The index of the thread's current or next call.
    at: u8,
    pub(super) end: Option<End>,
    /// The reason for which the thread's caller cancelled, once its signal is set.
    signal: Option<Reason>,
    /// The results of the thread's calls, if [`Threads::keeps_returns`] is set.
    pub(super) returns: Vec<Returned>,
}

/// The reason for which a thread ended.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Serialize)]
pub enum End {
    /// The thread made its last call.
    Done,
    /// A Next returned an error that ends the thread's loop.
    Stopped(Stop),
    /// The thread's publication never ends.
    Stuck,
}

/// A step of one thread. The first field is the thread's index.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Action {
    /// The thread begins its next call. A cancellation or a signal completes in this step.
    Begin(u8),
    /// The thread's `Receive` call takes the given atomic step, choosing the given select case.
    Receive(u8, ReceiveStep, Option<Choice>),
    /// The thread's `Next` call takes the given atomic step, choosing the given select case.
    Next(u8, NextStep, Option<Choice>),
    /// The thread's Broadcast takes its next step.
    Broadcast(u8),
    /// The thread's publication ends.
    Published(u8),
    /// The thread's publication blocks forever.
    Stuck(u8),
}

/// The id of the `Receive` calls that queue the initial messages before any thread starts.
const SETUP: CallId = 0;

impl Threads {
    pub(super) fn name(&self, thread: u8) -> &'static str {
        self.programs[usize::from(thread)].name
    }

    /// Returns a thread's current or next call, unless the thread has ended.
    pub(super) fn call(&self, process: &Process, thread: u8) -> Option<Call> {
        let state = process.threads.get(usize::from(thread))?;
        if state.end.is_some() {
            return None;
        }
        let calls = &self.programs[usize::from(thread)].calls;
        calls.get(usize::from(state.at)).copied()
    }

    /// Returns whether any thread sets a cancellation signal.
    pub(super) fn has_signals(&self) -> bool {
        let mut calls = self.programs.iter().flat_map(|program| &program.calls);
        calls.any(|call| matches!(call, Call::Signal(_)))
    }

    /// Returns the threads that ever call Receive.
    pub(super) fn senders(&self) -> impl Iterator<Item = CallId> {
        let programs = (0..).zip(&self.programs);
        let receives = |call: &Call| matches!(call, Call::Receive(_));
        programs.filter_map(move |(thread, it)| it.calls.iter().any(receives).then_some(thread))
    }

    /// Returns the message of a thread's current or next call, if that call is a Receive.
    pub(super) fn message(&self, process: &Process, call: CallId) -> Option<u8> {
        match self.call(process, call as u8)? {
            Call::Receive(message) => Some(message),
            _ => None,
        }
    }

    fn steps(&self, process: &Process, thread: u8, actions: &mut Vec<Action>) {
        let id = CallId::from(thread);
        let core = &process.core;
        match core.call(id) {
            None if self.call(process, thread).is_some() => actions.push(Action::Begin(thread)),
            Some(InCall::Broadcast(Broadcast::Publishing)) => {
                self.publication_ends(process, thread, actions);
            }
            Some(_) if !core.can_advance(id) => {}
            Some(InCall::Broadcast(_)) => actions.push(Action::Broadcast(thread)),
            Some(InCall::Receive(receive)) => self.each_case(core.choices(id), |choice| {
                actions.push(Action::Receive(thread, receive.at(), choice));
            }),
            Some(InCall::Next(next, _)) => self.each_case(core.choices(id), |choice| {
                actions.push(Action::Next(thread, next.at(), choice));
            }),
            None => {}
        }
    }

    fn publication_ends(&self, process: &Process, thread: u8, actions: &mut Vec<Action>) {
        if process.threads[usize::from(thread)].end.is_some() {
            return;
        }
        let goes_on = |other| {
            let call = self.call(process, other);
            call.is_some_and(|call| !matches!(call, Call::Broadcast(_)))
        };
        match self.publications {
            Publications::Whenever => {
                actions.extend([Action::Published(thread), Action::Stuck(thread)]);
            }
            Publications::Last if (0..self.programs.len() as u8).any(goes_on) => {}
            Publications::Last => actions.push(Action::Published(thread)),
        }
    }

    /// Calls `each` with every select case that may be taken, or with `None` if no case is ready.
    fn each_case(&self, cases: Choices, mut each: impl FnMut(Option<Choice>)) {
        let mut order = self.order.iter().copied();
        if cases.is_empty() {
            each(None);
        } else if let Some(first) = order.find(|choice| cases.contains(*choice)) {
            each(Some(first));
        } else {
            cases.iter().for_each(|choice| each(Some(choice)));
        }
    }

    fn begin(&self, last: &State, process: &mut Process, thread: u8) -> Option<()> {
        let call = CallId::from(thread);
        match self.call(process, thread)? {
            Call::Receive(message) => {
                self.step(last, process, thread, Input::Receive { call, message })
            }
            Call::Broadcast(message) => {
                self.step(last, process, thread, Input::Broadcast { call, message });
            }
            Call::Next => {
                self.step(last, process, thread, Input::Next { call });
                if let Some(reason) = process.threads[usize::from(thread)].signal {
                    self.step(last, process, thread, Input::Signal { call, reason });
                }
            }
            Call::Cancel => {
                self.step(last, process, thread, Input::Cancel);
                self.returned(process, thread, Returned::Done);
            }
            Call::Signal(other) => {
                let reason = Reason::Cancelled;
                process.threads[usize::from(other)].signal = Some(reason);
                let call = CallId::from(other);
                self.step(last, process, thread, Input::Signal { call, reason });
                self.returned(process, thread, Returned::Done);
            }
        }
        Some(())
    }

    /// Advances a thread's call if `is_at` accepts the call and `choice` is possible.
    fn advance(
        &self,
        last: &State,
        process: &mut Process,
        thread: u8,
        choice: Option<Choice>,
        is_at: impl FnOnce(&InCall<u8>) -> bool,
    ) -> Option<()> {
        let call = CallId::from(thread);
        let cases = last.choices(call);
        let is_possible = match choice {
            Some(choice) => cases.contains(choice),
            None => cases.is_empty(),
        };
        if !is_possible || !last.can_advance(call) || !last.call(call).is_some_and(is_at) {
            return None;
        }
        self.step(last, process, thread, Input::Advance { call, choice });
        Some(())
    }

    fn step(&self, last: &State, process: &mut Process, thread: u8, input: Input<u8>) {
        let mut outputs = Vec::new();
        if self.drops_with_room
            && let Input::Advance { call, .. } = input
        {
            outputs.extend(drop_with_room(&mut process.core, call));
        }
        let is_new = matches!(
            input,
            Input::Receive { .. } | Input::Next { .. } | Input::Broadcast { .. }
        );
        process.core.apply(input, &mut outputs);
        // The search would otherwise end at once, and every invariant would hold vacuously.
        let is_lost = is_new && process.core.call(thread.into()).is_none();
        assert!(!is_lost, "the core ignores a new call");
        if story::is_told() {
            let channels = [last.channel(), process.core.channel()];
            narration::report(self.name(thread), channels, &outputs);
        }
        let mut history = std::mem::take(&mut process.history);
        let message = |call| self.message(process, call);
        history.note(last, &process.core, &outputs, message);
        process.history = history;
        for output in outputs {
            let (call, returned) = match output {
                Output::Received(call, receipt) => (call, Returned::Received(receipt)),
                Output::Taken(call, result) => (call, Returned::Taken(result)),
                Output::Broadcast(call, _) => (call, Returned::Done),
                _ => continue,
            };
            self.returned(process, call as u8, returned);
        }
    }

    fn returned(&self, process: &mut Process, thread: u8, returned: Returned) {
        let program = &self.programs[usize::from(thread)];
        let thread = &mut *process.threads[usize::from(thread)];
        if self.keeps_returns {
            thread.returns.push(returned);
        }
        thread.at += 1;
        let is_last = usize::from(thread.at) == program.calls.len();
        match returned {
            Returned::Taken(Err(stop)) if program.repeats => {
                thread.end = Some(End::Stopped(stop));
            }
            _ if is_last && program.repeats => thread.at = 0,
            _ if is_last => thread.end = Some(End::Done),
            _ => {}
        }
    }
}

impl Model for Threads {
    type State = Process;
    type Action = Action;

    fn init_states(&self) -> Vec<Process> {
        let thread = Thread {
            at: 0,
            end: None,
            signal: None,
            returns: Vec::new(),
        };
        let mut core = State::new(self.capacity, &self.programs);
        let mut history = History::default();
        let mut drive = |input, message| {
            let last = core.clone();
            let mut outputs = Vec::new();
            core.apply(input, &mut outputs);
            history.note(&last, &core, &outputs, |_| message);
            core.call(SETUP).is_some()
        };
        for message in self.pending.iter().copied() {
            let call = SETUP;
            let mut goes_on = drive(Input::Receive { call, message }, Some(message));
            let mut rounds = Rounds::of("a Receive call of the set-up");
            while goes_on {
                rounds.count();
                let choice = None;
                goes_on = drive(Input::Advance { call, choice }, Some(message));
            }
        }
        if self.cancelled {
            drive(Input::Cancel, None);
        }
        vec![Process {
            core,
            threads: vec![Part::new(thread); self.programs.len()],
            history,
        }]
    }

    fn actions(&self, process: &Process, actions: &mut Vec<Action>) {
        self.all_actions(process, actions);
    }

    fn next_state(&self, last: &Process, action: Action) -> Option<Process> {
        let mut process = last.clone();
        let next = &mut process;
        next.history.begin_step();
        let last = &last.core;
        match action {
            Action::Begin(thread) => {
                let is_free = last.call(CallId::from(thread)).is_none();
                is_free.then(|| self.begin(last, next, thread))??;
            }
            Action::Receive(thread, step, choice) => self.advance(
                last,
                next,
                thread,
                choice,
                |call| matches!(call, InCall::Receive(receive) if receive.at() == step),
            )?,
            Action::Next(thread, step, choice) => self.advance(
                last,
                next,
                thread,
                choice,
                |call| matches!(call, InCall::Next(next, _) if next.at() == step),
            )?,
            Action::Broadcast(thread) => self.advance(last, next, thread, None, |call| {
                matches!(call, InCall::Broadcast(_))
            })?,
            Action::Published(thread) => {
                is_publishing(next, thread)?;
                let call = CallId::from(thread);
                self.step(last, next, thread, Input::Published { call, ok: true });
            }
            Action::Stuck(thread) => {
                is_publishing(next, thread)?;
                next.threads[usize::from(thread)].end = Some(End::Stuck);
                story::event(MarkKind::Fault, &self.name(thread));
            }
        }
        Some(process)
    }

    fn properties(&self) -> Vec<Peer<Self>> {
        safety(&self.claims())
    }
}

impl Processes for Threads {
    fn processes(&self) -> usize {
        self.programs.len()
    }

    fn process_actions(&self, process: &Process, thread: usize, actions: &mut Vec<Action>) {
        if process.core.aborted().is_none() {
            self.steps(process, thread as u8, actions);
        }
    }

    fn parts(process: &mut Process, parts: &mut Parts<'_>) {
        process.core.parts(parts);
        parts.add_all(&mut process.threads);
        process.history.parts(parts);
    }
}

fn is_publishing(process: &Process, thread: u8) -> Option<()> {
    let call = process.core.call(CallId::from(thread));
    let publishes = matches!(call, Some(InCall::Broadcast(Broadcast::Publishing)));
    let is_stuck = process.threads[usize::from(thread)].end.is_some();
    (publishes && !is_stuck).then_some(())
}
