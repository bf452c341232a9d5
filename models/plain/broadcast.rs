//! The broadcaster's mutex and its drop-oldest channel.
//!
//! Messages from the network wait for their consumer in a bounded queue. The network must not wait for a slow consumer,
//! so a producer that finds the queue full drops the oldest message and appends its own. That takes several steps. A
//! mutex keeps other producers from taking the free place meanwhile, and keeps the consumer from closing the queue.
//!
//! The consumer takes messages without the mutex, so the queue may have room again when the producer is about to drop
//! one. The producer must therefore check a second time. Upstream does not, and loses a message without need.
//!
//! Here, each producer brings one message to a queue of two. One consumer takes messages, and closes the queue
//! after a cancellation. Each action is one atomic step of a thread, and a thread that would wait takes none.
//!
//! These are the steps that an `Inbox` takes under its lock. A state cannot hold the inbox itself, because its clones
//! share one queue. So two properties repeat the calls of each state on a new inbox, on one thread, with and without
//! waiting tasks. Only the loom tests run its lock and its sleeping threads.

use std::fmt;
use std::num::NonZeroU64;
use std::ops::RangeInclusive;
use std::pin::pin;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Poll, Wake, Waker};

use concord_broadcast::call::{Choice, Choices, Next, NextStep, Progress, Receive, ReceiveStep};
use concord_broadcast::{Channel, Dequeued, Inbox};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// The numbers of producers that the model supports.
pub const SIZES: RangeInclusive<usize> = 1..=MESSAGES.len();
/// The number of producers, unless another is chosen.
pub const DEFAULT_SIZE: usize = 3;
const CAPACITY: usize = 2;
/// One letter for the message of each producer.
const MESSAGES: &str = "abcdefghijklmnopqrstuvwxyz";

/// The model.
#[derive(Clone)]
pub struct Broadcast {
    messages: Vec<char>,
    has_bug: bool,
}

/// A state of the whole system.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct State {
    /// The code under check, together with the calls of the threads.
    channel: Channel<char>,
    /// The call of each producer, until it returns.
    producers: Vec<Option<Receive<char>>>,
    /// The consumer's current call, until one reports the cancellation.
    consumer: Option<Next>,
    /// The oracle: the messages that entered the queue, in order.
    entered: Vec<char>,
    /// The messages that were taken or dropped, in order.
    left: Vec<char>,
    /// The length of the queue just before each drop.
    lengths_at_drops: Vec<usize>,
    /// Whether a thread has appended to a closed queue.
    has_aborted: bool,
    /// The calls that have changed the queue, in the order of their first changes.
    calls: Vec<Call>,
}

#[derive(Clone, Copy, Debug, PartialEq, Hash)]
enum Call {
    Receive(char),
    Take(Dequeued<char>),
}

/// Some steps choose among several ready cases, as Go's `select` does. All others have no `Choice`.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    Producer(usize, Option<Choice>),
    Consumer(Option<Choice>),
    Cancel,
}

impl Model for Broadcast {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let calls = self.messages.iter().map(|&message| Receive::new(message));
        vec![State {
            channel: Channel::with_capacity(capacity()),
            producers: calls.map(Some).collect(),
            consumer: Some(Next::new()),
            entered: Vec::new(),
            left: Vec::new(),
            lengths_at_drops: Vec::new(),
            has_aborted: false,
            calls: Vec::new(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        if state.has_aborted {
            return;
        }
        for (index, call) in state.producers.iter().enumerate() {
            let Some(call) = call else { continue };
            for choice in alternatives(call.choices(&state.channel)) {
                actions.push(Action::Producer(index, choice));
            }
        }
        if let Some(call) = &state.consumer {
            for choice in alternatives(call.choices(&state.channel, None)) {
                actions.push(Action::Consumer(choice));
            }
        }
        if !state.channel.is_cancelled() {
            actions.push(Action::Cancel);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut state = state.clone();
        match action {
            Action::Producer(index, choice) => {
                let call = state.producers[index].as_mut()?;
                let receive = Call::Receive(self.messages[index]);
                let progress = if self.has_bug
                    && call.at() == ReceiveStep::Remove
                    && state.channel.has_room()
                    && let Some(message) = state.channel.remove_oldest()
                {
                    // The seeded bug: like upstream, the producer does not check again that the queue is full.
                    Progress::Removed(message)
                } else {
                    call.advance(&mut state.channel, |_| choice)
                };
                match progress {
                    Progress::Blocked => return None,
                    Progress::Appended => {
                        state.entered.push(self.messages[index]);
                        if !state.calls.contains(&receive) {
                            state.calls.push(receive);
                        }
                    }
                    Progress::Removed(message) => {
                        let length = state.entered.len() - state.left.len();
                        state.lengths_at_drops.push(length);
                        state.left.push(message);
                        state.calls.push(receive);
                    }
                    Progress::Done(_) => state.producers[index] = None,
                    Progress::Aborted(_) => state.has_aborted = true,
                    _ => {}
                }
            }
            Action::Consumer(choice) => {
                let call = state.consumer.as_mut()?;
                match call.advance(&mut state.channel, None, |_| choice) {
                    Progress::Blocked | Progress::Parked => return None,
                    Progress::Done(Ok(taken)) => {
                        state.left.push(taken.message);
                        state.calls.push(Call::Take(taken));
                        state.consumer = Some(Next::new());
                    }
                    Progress::Done(Err(_)) => state.consumer = None,
                    _ => {}
                }
            }
            Action::Cancel => state.channel.cancel(),
        }
        Some(state)
    }

    fn format_step(&self, state: &State, action: Action) -> Option<String> {
        let next = self.next_state(state, action.clone())?;
        let entered = next.entered.get(state.entered.len());
        let left = next.left.get(state.left.len());
        Some(match action {
            Action::Producer(index, choice) => {
                let event = match (state.producers[index].as_ref()?.at(), entered, left) {
                    _ if next.has_aborted => "aborts, because the queue is closed".into(),
                    (_, Some(message), _) => format!("appends {message}"),
                    (_, _, Some(message)) => format!("drops {message}"),
                    (ReceiveStep::Lock, ..) => "locks".into(),
                    (ReceiveStep::TestClosed, ..) => "tests for a close".into(),
                    _ if choice == Some(Choice::Reject) => "gives up".into(),
                    (ReceiveStep::Decide, ..) => "finds the queue full".into(),
                    (ReceiveStep::Unlock, ..) => "unlocks".into(),
                    _ => "drops nothing".into(),
                };
                format!("producer {index}: {event}")
            }
            Action::Consumer(_) => match (state.consumer.as_ref()?.at(), left) {
                (_, Some(message)) => format!("consumer: takes {message}"),
                (NextStep::Lock, _) => "consumer: locks".into(),
                (NextStep::Close, _) => "consumer: closes the queue".into(),
                (NextStep::Unlock, _) => "consumer: unlocks".into(),
                _ => "consumer: notices the cancellation".into(),
            },
            Action::Cancel => "owner: cancels".into(),
        })
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            // This looks at the position of each thread in its call, and not at the mutex.
            Property::<Self>::always("mutual_exclusion", |_, state| {
                let producers = state.producers.iter().flatten();
                let producing = producers.filter(|call| call.at() != ReceiveStep::Lock);
                let closing = state.consumer.iter().filter(|call| call.is_closing());
                producing.count() + closing.count() <= 1
            }),
            // Only the oldest message is ever taken or dropped, and all others stay in order.
            Property::<Self>::always("oldest_leaves_first", |_, state| {
                let messages = state.left.iter().chain(state.channel.pending());
                messages.eq(&state.entered)
            }),
            Property::<Self>::always("drops_only_when_full", |_, state| {
                state.lengths_at_drops.iter().all(|&len| len == CAPACITY)
            }),
            Property::<Self>::always("bounded", |_, state| {
                state.channel.pending().len() <= CAPACITY
            }),
            Property::<Self>::always("end_comes_last", |_, state| {
                state.consumer.is_some() || state.channel.is_empty()
            }),
            Property::<Self>::always("no_abort", |_, state| !state.has_aborted),
            Property::<Self>::always("inbox_agrees", |_, state| inbox_agrees(state)),
            Property::<Self>::always("message_wakes_one", |_, state| message_wakes_one(state)),
            Property::<Self>::sometimes("drops_and_closes", |_, state| {
                !state.lengths_at_drops.is_empty() && state.channel.is_closed()
            }),
        ]
    }
}

impl Broadcast {
    /// Returns the model of a channel with `producers`, with or without upstream's bug.
    pub fn new(producers: usize, has_bug: bool) -> Self {
        let messages = MESSAGES[..producers].chars().collect();
        Self { messages, has_bug }
    }
}

fn capacity() -> NonZeroU64 {
    NonZeroU64::new(CAPACITY as u64).expect("a positive capacity")
}

/// A way to take a pending message.
type Take = fn(&Inbox<char>) -> Option<Dequeued<char>>;

const TRY: Take = |inbox| inbox.try_take().ok()?;
const BLOCK: Take = |inbox| inbox.blocking_take().ok();
const AWAIT: Take = |inbox| match pin!(inbox.take()).poll(&mut Context::from_waker(Waker::noop())) {
    Poll::Ready(result) => result.ok(),
    Poll::Pending => None,
};

/// Makes the calls on an inbox, and returns whether they have the same results.
fn repeat(calls: &[Call], inbox: &Inbox<char>, take: Take) -> bool {
    calls.iter().all(|call| match *call {
        Call::Receive(message) => inbox.receive(message).is_pending(),
        Call::Take(taken) => !inbox.is_empty() && take(inbox) == Some(taken),
    })
}

/// Returns whether an inbox gives the model's messages, losses and length, in each way to take a message.
fn inbox_agrees(state: &State) -> bool {
    [TRY, AWAIT, BLOCK].into_iter().all(|take| {
        let inbox = Inbox::with_capacity(capacity());
        // The holder of the mutex may be between its drop and its append.
        repeat(&state.calls, &inbox, take)
            && (state.channel.is_locked() || inbox.len() == state.channel.len())
    })
}

/// Returns whether each message wakes one task of a pool, a dropped task hands its wake-up on, and cancelling wakes all.
fn message_wakes_one(state: &State) -> bool {
    let inbox = Inbox::with_capacity(capacity());
    let wakes = Arc::new(Wakes::default());
    let waker = Waker::from(Arc::clone(&wakes));
    let woken = || wakes.0.load(Ordering::Relaxed);
    let messages = state
        .calls
        .iter()
        .filter(|call| matches!(call, Call::Receive(_)))
        .count();
    let mut tasks = Vec::from_iter((0..messages + 3).map(|_| Box::pin(inbox.take())));
    for task in &mut tasks {
        let _ = task.as_mut().poll(&mut Context::from_waker(&waker));
    }

    repeat(&state.calls, &inbox, TRY);
    let wakes_one = woken() == messages;
    drop(tasks.remove(0));
    let hands_on = woken() == messages + usize::from(!inbox.is_empty());
    inbox.cancel();
    wakes_one && hands_on && woken() == tasks.len() + usize::from(messages > 0)
}

/// A waker that counts its wake-ups.
#[derive(Default)]
struct Wakes(AtomicUsize);

impl Wake for Wakes {
    fn wake(self: Arc<Self>) {
        self.0.fetch_add(1, Ordering::Relaxed);
    }
}

/// Returns the ways to take a step: one for each ready case, or a single one if the step makes no choice.
fn alternatives(ready: Choices) -> Vec<Option<Choice>> {
    if ready.is_empty() {
        vec![None]
    } else {
        ready.iter().map(Some).collect()
    }
}

impl fmt::Display for Broadcast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let producers = self.messages.len();
        let plural = if producers == 1 { "" } else { "s" };
        write!(f, "{producers} producer{plural}, 1 message each, ")?;
        write!(f, "a queue of {CAPACITY}, 1 consumer, 1 cancellation")
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let pending = Vec::from_iter(self.channel.pending());
        writeln!(
            f,
            "{:?} have left the queue, which holds {pending:?}",
            self.left
        )?;
        for length in &self.lengths_at_drops {
            writeln!(
                f,
                "a message was dropped while {length} of {CAPACITY} places were taken"
            )?;
        }
        Ok(())
    }
}

/// The program, if this file is copied to `src/main.rs`.
pub fn main() {
    let states = check(Broadcast::new(DEFAULT_SIZE, false));
    println!("All properties hold in {states} states.");
}

/// Returns the number of states, or panics if a property fails.
pub fn check(model: Broadcast) -> usize {
    // A broken core can have infinitely many states, so the search must stop at a violation.
    let builder = model.checker().finish_when(HasDiscoveries::AnyFailures);
    let checker = builder.spawn_bfs().join();
    // Violations come first, because a search that has stopped can leave `sometimes` properties unreached.
    for property in checker.model().properties() {
        match property.expectation {
            Expectation::Always => checker.assert_no_discovery(property.name),
            Expectation::Eventually => panic!("stateright misses violations on cycles"),
            Expectation::Sometimes => {}
        }
    }
    checker.assert_properties();
    checker.unique_state_count()
}

#[test]
fn channel_drops_only_the_oldest_of_a_full_queue() {
    assert_eq!(check(Broadcast::new(DEFAULT_SIZE, false)), 2363);
}

#[test]
#[should_panic(expected = r#"Unexpected "drops_only_when_full" counterexample"#)]
fn upstream_drops_from_a_queue_with_room() {
    check(Broadcast::new(DEFAULT_SIZE, true));
}
