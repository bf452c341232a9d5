//! Tests that the depth-first lookahead does not keep a fail-fast search from its shallow violation.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

use concord_checker::Check;
use concord_search::defects::start_lookahead_early;
use stateright::Model;

/// The depth of the violation.
const SHALLOW: usize = 16;

/// An endless binary tree. The function returns the payload of a state at a depth.
struct Paths(fn(usize) -> Vec<u8>);

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
struct State {
    path: Vec<u8>,
    payload: Vec<u8>,
}

impl Model for Paths {
    type State = State;
    type Action = u8;

    fn init_states(&self) -> Vec<State> {
        vec![State {
            path: Vec::new(),
            payload: Vec::new(),
        }]
    }

    fn actions(&self, _: &State, bits: &mut Vec<u8>) {
        bits.extend([0, 1]);
    }

    fn next_state(&self, state: &State, bit: u8) -> Option<State> {
        let path = [&state.path, &[bit][..]].concat();
        Some(State {
            payload: self.0(path.len()),
            path,
        })
    }
}

fn assert_violation_is_found(payload: fn(usize) -> Vec<u8>) {
    let is_safe = |_: &Paths, state: &State| state.path != [1, 0].repeat(SHALLOW / 2);
    let checked = Check::new(Paths(payload))
        .always("safe", is_safe)
        .fail_fast()
        .run();
    assert_eq!(checked.steps("safe"), Some(SHALLOW));
}

#[test]
#[ignore = "long"]
fn descent_ends_before_growing_states_exhaust_the_memory() {
    const MAX_DEPTH: usize = 150;
    static DEPTH: AtomicUsize = AtomicUsize::new(0);
    // Timed on so few states, the steps get a generous deadline.
    start_lookahead_early();
    assert_violation_is_found(|depth| {
        assert!(DEPTH.fetch_max(depth, Ordering::Relaxed) < MAX_DEPTH);
        vec![1; depth.saturating_sub(SHALLOW) << 16]
    });
    assert!((SHALLOW + 1..MAX_DEPTH).contains(&DEPTH.load(Ordering::Relaxed)));
}

#[test]
#[ignore = "long"]
fn descent_ends_when_its_steps_become_slow() {
    const MAX_STEPS: usize = 5000;
    static STEPS: AtomicUsize = AtomicUsize::new(0);
    assert_violation_is_found(|depth| {
        if depth > SHALLOW {
            assert!(STEPS.fetch_add(1, Ordering::Relaxed) < MAX_STEPS);
            thread::sleep(Duration::from_millis(20));
        }
        Vec::new()
    });
    assert!((1..MAX_STEPS).contains(&STEPS.load(Ordering::Relaxed)));
}
