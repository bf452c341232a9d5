//! Tests the broadcaster's core in cases that its models do not distinguish.

use std::fmt::Debug;
use std::hash::Hash;
use std::num::NonZeroU64;

use concord_base::machine::Machine;
use concord_broadcast::call::Choice;
use concord_broadcast::machine::{CallId, Input, Output, State};
use concord_broadcast::{Channel, Dequeued, Receipt, Stop};

fn state<M>(capacity: u64) -> State<M> {
    let capacity = NonZeroU64::new(capacity).expect("tests ask for room");
    State::with_capacity(capacity)
}

fn step<M: Clone + Eq + Hash + Debug>(state: &mut State<M>, input: Input<M>) -> Vec<Output<M>> {
    let mut outputs = Vec::new();
    state.step(input, &mut outputs);
    outputs
}

fn advance(call: CallId) -> Input<u8> {
    let choice = None;
    Input::Advance { call, choice }
}

/// Returns the state of a broadcaster of capacity 1 after `inputs`.
fn after(inputs: &[Input<u8>]) -> State<u8> {
    let mut state = state(1);
    for input in inputs {
        step(&mut state, input.clone());
    }
    state
}

fn receive(call: CallId, message: u8) -> Input<u8> {
    Input::Receive { call, message }
}

#[test]
fn is_ordinary_is_false_if_cancelled_or_locked() {
    let mut all = [NonZeroU64::MIN; 3].map(Channel::<u8>::with_capacity);
    all[1].cancel();
    assert!(all[2].try_lock());
    assert_eq!(
        all.map(|channel| channel.is_ordinary()),
        [true, false, false]
    );
}

/// Advances a call until it has returned or cannot go on, and returns the outputs.
fn finish(state: &mut State<u8>, call: CallId) -> Vec<Output<u8>> {
    let mut outputs = Vec::new();
    while state.can_advance(call) {
        let choice = state.choices(call).iter().next();
        outputs.extend(step(state, Input::Advance { call, choice }));
    }
    outputs
}

#[test]
fn message_appended_during_the_shutdown_comes_before_the_end() {
    let mut state = after(&[receive(0, 1)]);
    finish(&mut state, 0);
    step(&mut state, receive(0, 2));
    while step(&mut state, advance(0)) != [Output::Removed(0, 1)] {
        assert!(state.can_advance(0));
    }
    // The consumer finds the queue empty and cancelled, and waits for the mutex.
    step(&mut state, Input::Cancel);
    step(&mut state, Input::Next { call: 1 });
    assert_eq!(finish(&mut state, 1), []);
    finish(&mut state, 0);

    let (message, missed) = (2, 1);
    let last = Output::Taken(1, Ok(Dequeued { message, missed }));
    assert_eq!(finish(&mut state, 1), [last]);
    step(&mut state, Input::Next { call: 1 });
    assert_eq!(finish(&mut state, 1), [Output::Taken(1, Err(Stop::Ended))]);
}

/// A discarded message is never kept beyond the end of its call.
#[test]
fn rejected_message_is_dropped_when_its_call_ends() {
    let message = std::sync::Arc::new(());
    let mut state = state(1);
    step(&mut state, Input::Cancel);
    let (call, held) = (0, message.clone());
    step(
        &mut state,
        Input::Receive {
            call,
            message: held,
        },
    );
    let choice = Some(Choice::Reject);
    let returned = (0..4)
        .flat_map(|_| step(&mut state, Input::Advance { call, choice }))
        .last();
    assert_eq!(returned, Some(Output::Received(0, Receipt::Rejected)));
    assert_eq!(std::sync::Arc::strong_count(&message), 1);
}
