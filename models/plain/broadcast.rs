//! The broadcaster's mutex and its drop-oldest channel.
//!
//! Messages from the network wait for their consumer in a bounded queue. The network must not wait for a slow consumer,
//! so a producer that finds the queue full drops the oldest message and appends its own. That takes several steps. A
//! mutex keeps other producers from taking the free place meanwhile, and keeps the consumer from closing the queue.
//!
//! The consumer takes messages without the mutex, so the queue may have room again when the producer is about to drop
//! one. The producer must therefore check a second time. Upstream does not, and loses a message without need.
//!
//! Here, three producers each bring one message to a queue of two. One consumer takes messages, and closes the queue
//! after a cancellation. Each action is one atomic step of a thread. A thread that would wait takes no step, so
//! wake-ups are not modelled.

use std::num::NonZeroU64;

use concord::systems::broadcast::{
    Channel, Choice, Choices, Next, Progress, Receive, ReceiveStep, Strategies,
};
use concord::{Check, Verdict};
use stateright::{Checker, Model, Property};

const CAPACITY: usize = 2;
/// The message of each producer.
const MESSAGES: [char; 3] = ['x', 'y', 'z'];

#[derive(Clone)]
struct Broadcast {
    strategies: Strategies,
}

#[derive(Clone, Debug, PartialEq, Hash)]
struct State {
    /// The code under check, together with the calls of the threads.
    channel: Channel<char>,
    /// The call of each producer, until it returns.
    producers: [Option<Receive<char>>; MESSAGES.len()],
    /// The consumer's current call, until one reports the cancellation.
    consumer: Option<Next>,
    /// The oracle: the messages that entered the queue, in order.
    entered: Vec<char>,
    /// The messages that were taken or dropped, in order.
    left: Vec<char>,
    /// The length of the queue just before each drop.
    lengths_at_drops: Vec<usize>,
    /// Whether a thread has appended to a closed queue, or closed it twice.
    has_aborted: bool,
}

/// Some steps choose among several ready cases, as Go's `select` does. All others have no `Choice`.
#[derive(Clone, Debug, PartialEq)]
enum Action {
    Producer(usize, Option<Choice>),
    Consumer(Option<Choice>),
    Cancel,
}

impl Model for Broadcast {
    type State = State;
    type Action = Action;

    fn init_states(&self) -> Vec<State> {
        let capacity = NonZeroU64::new(CAPACITY as u64).expect("a positive capacity");
        vec![State {
            channel: Channel::new(capacity, self.strategies),
            producers: MESSAGES.map(|message| Some(Receive::new(message))),
            consumer: Some(Next::new()),
            entered: Vec::new(),
            left: Vec::new(),
            lengths_at_drops: Vec::new(),
            has_aborted: false,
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
                match call.advance(&mut state.channel, |_| choice) {
                    Progress::Blocked => return None,
                    Progress::Appended => state.entered.push(MESSAGES[index]),
                    Progress::Removed(Some(message)) => {
                        let length = state.entered.len() - state.left.len();
                        state.lengths_at_drops.push(length);
                        state.left.push(message);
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
                        state.left.extend(taken.message);
                        state.consumer = Some(Next::new());
                    }
                    Progress::Done(Err(_)) => state.consumer = None,
                    Progress::Aborted(_) => state.has_aborted = true,
                    _ => {}
                }
            }
            Action::Cancel => state.channel.cancel(),
        }
        Some(state)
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
            Property::<Self>::always("no_abort", |_, state| !state.has_aborted),
            Property::<Self>::sometimes("drops_and_closes", |_, state| {
                !state.lengths_at_drops.is_empty() && state.channel.is_closed()
            }),
        ]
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

#[test]
fn channel_drops_only_the_oldest_of_a_full_queue() {
    let model = Broadcast {
        strategies: Strategies::CORRECT,
    };
    let concord = Check::new(model.clone()).run();
    concord.assert_holds();
    println!("{concord}");

    let stateright = model.checker().spawn_bfs().join();
    stateright.assert_properties();
    assert_eq!(stateright.unique_state_count(), concord.states());
}

#[test]
fn upstream_drops_from_a_queue_with_room() {
    let model = Broadcast {
        strategies: Strategies::UPSTREAM,
    };
    let concord = Check::new(model.clone()).run();
    println!("{concord}");
    let property = "drops_only_when_full";
    assert_eq!(concord.verdict(property), Verdict::Violated);

    let stateright = model.checker().spawn_bfs().join();
    stateright.assert_any_discovery(property);
}
