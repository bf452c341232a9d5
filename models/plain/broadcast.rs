//! The broadcaster's mutex and its drop-oldest channel.
//!
//! Messages wait for their consumer in a bounded queue. A producer must not wait for a slow consumer, so if it finds the
//! queue full, it drops the oldest message and appends its own. That takes several steps, during which a mutex keeps
//! other producers from taking the free place.
//!
//! The consumer takes messages without the mutex, so the queue may have room again when the producer is about to drop
//! one. The producer must therefore check a second time.

use std::fmt;
use std::num::NonZeroU64;
use std::ops::RangeInclusive;

use concord_broadcast::Channel;
use concord_broadcast::call::{Choices, Progress, Receive, ReceiveStep};
use stateright::{Checker, Expectation, HasDiscoveries, Model, Property};

/// The numbers of producers that the model supports. Each brings one message, which is a letter.
pub const SIZES: RangeInclusive<usize> = 1..=26;
/// The size of a check that names none.
pub const DEFAULT_SIZE: usize = 3;
const CAPACITY: usize = 2;

/// The model, with its size and its seeded bug, if any.
#[derive(Clone)]
pub struct Broadcast {
    producers: usize,
    /// The seeded bug, which upstream has: a producer does not check a second time that the queue is full.
    has_bug: bool,
}

/// The state of the whole system.
#[derive(Clone, Debug, PartialEq, Hash)]
pub struct State {
    /// The code under check, together with `calls`.
    channel: Channel<char>,
    /// The call in which each producer hands its message to the channel, until that call returns.
    calls: Vec<Option<Receive<char>>>,
    /// The oracle: the messages that have entered the queue, in order.
    entered: Vec<char>,
    /// The messages that were taken or dropped, in order.
    left: Vec<char>,
    /// The length of the queue just before each drop.
    lengths_at_drops: Vec<usize>,
}

/// One step of the model.
#[derive(Clone, Debug, PartialEq)]
pub enum Action {
    /// A producer takes the next atomic step of its call, such as locking or appending.
    Advance { producer: usize },
    /// The consumer takes the oldest message.
    Take,
}

impl Model for Broadcast {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let capacity = NonZeroU64::new(CAPACITY as u64).expect("a positive capacity");
        let call = |producer| Some(Receive::new(message_of(producer)));
        vec![State {
            channel: Channel::with_capacity(capacity),
            calls: (0..self.producers).map(call).collect(),
            entered: Vec::new(),
            left: Vec::new(),
            lengths_at_drops: Vec::new(),
        }]
    }

    fn actions(&self, state: &State, actions: &mut Vec<Action>) {
        for (producer, call) in state.calls.iter().enumerate() {
            if let Some(call) = call
                && !call.is_blocked(&state.channel)
            {
                actions.push(Action::Advance { producer });
            }
        }
        if !state.channel.is_empty() {
            actions.push(Action::Take);
        }
    }

    fn next_state(&self, state: &State, action: Action) -> Option<State> {
        let mut next = state.clone();
        match action {
            Action::Advance { producer } => {
                let call = next.calls[producer].as_mut()?;
                let progress = if self.has_bug
                    && call.at() == ReceiveStep::Remove
                    && next.channel.has_room()
                    && let Some(message) = next.channel.remove_oldest()
                {
                    // The seeded bug: the real call would see the room, and drop nothing.
                    Progress::Removed(message)
                } else {
                    // Only a cancellation would give a step more than one choice.
                    call.advance(&mut next.channel, Choices::only)
                };
                match progress {
                    Progress::Appended => next.entered.push(message_of(producer)),
                    Progress::Removed(message) => {
                        next.left.push(message);
                        next.lengths_at_drops.push(state.channel.len());
                    }
                    Progress::Done(_) => next.calls[producer] = None,
                    _ => {}
                }
            }
            Action::Take => next.left.push(next.channel.take()?.message),
        }
        Some(next)
    }

    fn properties(&self) -> Vec<Property<Self>> {
        vec![
            Property::<Self>::always("drops_only_when_full", |_, state| {
                state.lengths_at_drops.iter().all(|&len| len == CAPACITY)
            }),
            // Only the oldest message is ever taken or dropped, and all others stay in order.
            Property::<Self>::always("oldest_leaves_first", |_, state| {
                let messages = state.left.iter().chain(state.channel.pending());
                messages.eq(&state.entered)
            }),
            // Without a drop, `drops_only_when_full` would say nothing.
            Property::<Self>::sometimes("drops_a_message", |_, state| {
                !state.lengths_at_drops.is_empty()
            }),
        ]
    }

    fn format_step(&self, state: &State, action: Action) -> Option<String> {
        let Action::Advance { producer } = action else {
            let oldest = state.channel.pending().next()?;
            return Some(format!("consumer: takes {oldest}"));
        };
        let next = self.next_state(state, action)?;
        let event = if next.entered != state.entered {
            format!("appends {}", next.entered.last()?)
        } else if next.left != state.left {
            format!("drops {}", next.left.last()?)
        } else {
            match state.calls[producer].as_ref()?.at() {
                ReceiveStep::Lock => "locks".into(),
                ReceiveStep::TestClosed => "finds the queue open".into(),
                ReceiveStep::Unlock => "unlocks".into(),
                _ => "finds the queue full".into(),
            }
        };
        Some(format!("producer {producer}: {event}"))
    }
}

impl Broadcast {
    pub fn new(producers: usize, has_bug: bool) -> Self {
        Self { producers, has_bug }
    }
}

/// Returns `a` for producer 0, `b` for producer 1, and so on.
fn message_of(producer: usize) -> char {
    char::from(b'a' + producer as u8)
}

impl fmt::Display for Broadcast {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let plural = if self.producers == 1 { "" } else { "s" };
        write!(f, "{} producer{plural}, 1 message each, ", self.producers)?;
        write!(f, "a queue of {CAPACITY}, 1 consumer")
    }
}

/// The end of a counterexample.
impl fmt::Display for State {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let left = &self.left;
        let pending = Vec::from_iter(self.channel.pending());
        writeln!(f, "{left:?} have left the queue, which holds {pending:?}")?;
        for length in &self.lengths_at_drops {
            writeln!(f, "it held {length} of {CAPACITY} messages at a drop")?;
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
    assert_eq!(check(Broadcast::new(DEFAULT_SIZE, false)), 217);
}

#[test]
#[should_panic(expected = r#"Unexpected "drops_only_when_full" counterexample"#)]
fn upstream_drops_from_a_queue_with_room() {
    check(Broadcast::new(DEFAULT_SIZE, true));
}
