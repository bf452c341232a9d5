//! Tests the broadcaster's core with arbitrary inputs, valid or not.

use std::fmt::Debug;
use std::hash::Hash;
use std::num::NonZeroU64;

use common::cases;
use concord_base::machine::Machine;
use concord_broadcast::call::{Choice, Reason};
use concord_broadcast::machine::{CallId, Input, Output, State};
use concord_broadcast::{Channel, Dequeued, Receipt, Stop};
use proptest::prelude::*;
use proptest::sample::select;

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

/// Asserts that an input causes no output and no state change.
#[track_caller]
fn is_ignored(state: &State<u8>, input: Input<u8>) {
    let mut same = state.clone();
    assert_eq!(step(&mut same, input), []);
    assert_eq!(&same, state);
}

fn receive(call: CallId, message: u8) -> Input<u8> {
    Input::Receive { call, message }
}

const UNKNOWN: CallId = 9;

#[test]
fn inputs_for_calls_that_are_not_in_progress_are_ignored() {
    let call = UNKNOWN;
    let reason = Reason::Expired;
    let inputs = [
        advance(call),
        Input::Signal { call, reason },
        Input::Published { call, ok: true },
        Input::Withdraw { call },
    ];
    let states = [
        after(&[]),
        after(&[receive(0, 1), advance(0)]),
        after(&[Input::Next { call: 1 }, Input::Cancel]),
    ];
    for (state, input) in states
        .iter()
        .flat_map(|state| inputs.iter().map(move |i| (state, i)))
    {
        is_ignored(state, input.clone());
    }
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

#[test]
fn inputs_for_calls_of_another_kind_are_ignored() {
    let (call, reason, ok) = (0, Reason::Cancelled, true);
    let receives = after(&[receive(call, 1)]);
    is_ignored(&receives, Input::Signal { call, reason });
    is_ignored(&receives, Input::Published { call, ok });
    let waits = after(&[Input::Next { call }]);
    is_ignored(&waits, Input::Published { call, ok });
    let message = 1;
    let broadcasts = after(&[Input::Broadcast { call, message }]);
    is_ignored(&broadcasts, Input::Signal { call, reason });
    is_ignored(&broadcasts, Input::Published { call, ok });
    is_ignored(&broadcasts, Input::Withdraw { call });
}

#[test]
fn withdraw_is_ignored_after_a_call_takes_effect() {
    let call = 0;
    let mut locked = after(&[receive(call, 1), advance(call)]);
    is_ignored(&locked, Input::Withdraw { call });
    step(&mut locked, advance(call));
    step(&mut locked, advance(call));
    is_ignored(&locked, Input::Withdraw { call });
    let next = Input::Next { call };
    let ended = [Input::Cancel, next, advance(call), advance(call)];
    for steps in [4, 3] {
        // Withdraws the call while it holds the mutex, or after it has chosen but before it has the mutex.
        let mut state = after(&ended[..steps]);
        let before = state.clone();
        step(&mut state, Input::Withdraw { call });
        assert_eq!(state == before, steps == 4);
        assert_eq!(state.call(call).is_none(), steps == 3);
    }
}

#[test]
fn a_blocked_or_undecided_step_changes_nothing() {
    let inputs = [receive(0, 1), advance(0), receive(1, 2)];
    let state = after(&inputs);
    let mut same = state.clone();
    assert_eq!(step(&mut same, advance(1)), [Output::Blocked(1)]);
    assert_eq!(same, state);

    let inputs = [Input::Cancel, receive(0, 1), advance(0), advance(0)];
    let state = after(&inputs);
    for choice in [None, Some(Choice::Data)] {
        let mut same = state.clone();
        let outputs = step(&mut same, Input::Advance { call: 0, choice });
        assert_eq!(outputs, [Output::Undecided(0)]);
        assert_eq!(same, state);
    }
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

fn input() -> impl Strategy<Value = Input<u8>> {
    let call = || 0..4_u32;
    let reason = select(&[Reason::Cancelled, Reason::Expired][..]);
    let choice = select(
        &[
            None,
            Some(Choice::Queue),
            Some(Choice::Reject),
            Some(Choice::Data),
            Some(Choice::Caller),
            Some(Choice::Parent),
        ][..],
    );
    prop_oneof![
        15 => (call(), any::<u8>()).prop_map(|(call, message)| Input::Receive { call, message }),
        10 => call().prop_map(|call| Input::Next { call }),
        5 => (call(), any::<u8>()).prop_map(|(call, message)| Input::Broadcast { call, message }),
        1 => Just(Input::Cancel),
        2 => (call(), reason).prop_map(|(call, reason)| Input::Signal { call, reason }),
        5 => (call(), any::<bool>()).prop_map(|(call, ok)| Input::Published { call, ok }),
        2 => call().prop_map(|call| Input::Withdraw { call }),
        60 => (call(), choice).prop_map(|(call, choice)| Input::Advance { call, choice }),
    ]
}

/// Renames a message. The mapping is not injective, because the core does not even compare messages.
fn name(message: u8) -> String {
    format!("m{}", message / 2)
}

fn renamed_input(input: Input<u8>) -> Input<String> {
    match input {
        Input::Receive { call, message } => {
            let message = name(message);
            Input::Receive { call, message }
        }
        Input::Broadcast { call, message } => {
            let message = name(message);
            Input::Broadcast { call, message }
        }
        Input::Next { call } => Input::Next { call },
        Input::Cancel => Input::Cancel,
        Input::Lost { count } => Input::Lost { count },
        Input::Signal { call, reason } => Input::Signal { call, reason },
        Input::Published { call, ok } => Input::Published { call, ok },
        Input::Withdraw { call } => Input::Withdraw { call },
        Input::Advance { call, choice } => Input::Advance { call, choice },
    }
}

fn renamed_output(output: Output<u8>) -> Output<String> {
    match output {
        Output::Publish { call, message } => {
            let message = name(message);
            Output::Publish { call, message }
        }
        Output::Removed(call, message) => Output::Removed(call, name(message)),
        Output::Taken(call, result) => {
            let renamed: Result<_, Stop> = result.map(|taken| Dequeued {
                message: name(taken.message),
                missed: taken.missed,
            });
            Output::Taken(call, renamed)
        }
        Output::Full(call) => Output::Full(call),
        Output::Received(call, receipt) => Output::Received(call, receipt),
        Output::Broadcast(call, ok) => Output::Broadcast(call, ok),
        Output::Parked(call) => Output::Parked(call),
        Output::Blocked(call) => Output::Blocked(call),
        Output::Undecided(call) => Output::Undecided(call),
        Output::Aborted(abort) => Output::Aborted(abort),
    }
}

proptest! {
    #![proptest_config(cases(256))]

    /// Also checks that no input sequence panics.
    #[test]
    fn renaming_messages_commutes_with_step(
        capacity in 1..4_u64,
        inputs in prop::collection::vec(input(), 1..200),
    ) {
        let mut numbers = state(capacity);
        let mut names = state(capacity);
        for input in inputs {
            let outputs = step(&mut names, renamed_input(input.clone()));
            let numbered: Vec<_> = step(&mut numbers, input).into_iter().map(renamed_output).collect();
            prop_assert_eq!(outputs, numbered);
            let (numbers, names) = (numbers.channel(), names.channel());
            let pending: Vec<String> = numbers.pending().copied().map(name).collect();
            prop_assert!(names.pending().eq(&pending));
            prop_assert_eq!(names.counts(), numbers.counts());
        }
    }
}
