//! Tests the reference core one input at a time, in cases that the models do not distinguish.

use std::convert::Infallible;

use common::assert_distinct;
use concord_counter::Direction;
use concord_counter::replay::{
    CallId, ClosedReads, Failure, Input, Lock, Output, QueryEnd, Small, SmallAddress, State,
    Strategies,
};
use concord_merkle::Disk;
use concord_merkle::driver::drive;

const CORRECT: Strategies = Strategies::CORRECT;

fn open(strategies: Strategies) -> State<Small> {
    State::open(0, 0, Disk::default(), strategies)
}

/// Stores the blocks of an input, and returns the outputs that are not for the store.
fn step(state: &mut State<Small>, input: Input<Small>) -> Vec<Output<Small>> {
    let mut outputs = Vec::new();
    let address = |block: &std::sync::Arc<_>| Some(SmallAddress::of(block));
    let Ok(()) = drive(state, input, address, |output| {
        outputs.push(output);
        Ok::<_, Infallible>(None)
    });
    outputs.retain(|output| !matches!(output, Output::Store(_)));
    outputs
}

fn increment(call: CallId) -> Input<Small> {
    Input::Bump {
        call,
        direction: Direction::Incr,
        key: 0,
    }
}

#[test]
fn renamed_node_equals_one_that_was_opened_with_that_name() {
    let mut renamed = open(CORRECT);
    renamed.rename(1);
    assert_eq!(renamed, State::new(1, 0, Disk::default()));
    assert_distinct(&[open(CORRECT), renamed]);
}

#[test]
fn mutex_held_across_a_publication_is_handed_to_the_next_call() {
    let lock = Lock::AcrossPublication;
    let mut state = open(Strategies { lock, ..CORRECT });
    step(&mut state, increment(0));
    assert_eq!(step(&mut state, increment(1)), []);
    let outputs = step(&mut state, Input::Published { call: 0, ok: true });
    let is_passed_on = matches!(
        outputs[..],
        [
            Output::Returned { call: 0, .. },
            Output::Publish { call: 1, .. }
        ]
    );
    assert!(is_passed_on, "{outputs:?}");
}

#[test]
fn interrupted_query_fails_unless_reads_are_truncated() {
    for (closed_reads, result) in [
        (ClosedReads::Refused, Err(Failure::Closed)),
        (Strategies::UPSTREAM.closed_reads, Ok(Some(0))),
    ] {
        let mut state = open(Strategies {
            closed_reads,
            ..CORRECT
        });
        step(&mut state, increment(0));
        let (call, end) = (1, QueryEnd::Cut(0));
        step(&mut state, Input::Read { call, key: 0 });
        assert_eq!(
            step(&mut state, Input::Queried { call, end }),
            [Output::Returned { call, result }]
        );
    }
}
