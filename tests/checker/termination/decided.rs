//! A search ends once every property is decided.

use concord_checker::{Check, Checked};
use concord_search::model::Verdict;
use fuzzer::sized;
use stateright::Model;

use crate::{ENDLESS, Tree};

/// The number of states at the end of the first layer that exceeds a small search.
const EARLY_END: usize = (1 << 14) - 1;
/// A state in the layer after that.
const LATE: u64 = 1 << 14;

#[track_caller]
fn assert_ended_early(checked: &Checked<Tree>) {
    let text = checked.to_string();
    assert!(
        text.contains("every property was decided") && !text.contains("limit"),
        "{text}"
    );
    assert!(!checked.is_complete());
}

#[test]
fn decided_search_of_a_small_space_visits_every_state() {
    let check = || Check::new(Tree(10_000));
    for check in [
        check().always("small", |_, state| *state < 9),
        check().sometimes("large", |_, state| *state > 9),
        check()
            .may_stop()
            .eventually("large", |_, state| *state > 9),
    ] {
        let checked = check.run();
        assert!(
            checked.is_complete() && checked.states() == 10_000,
            "{checked}"
        );
    }
}

#[test]
fn search_ends_after_all_properties_are_violated() {
    let checked = Check::new(ENDLESS)
        .may_stop()
        .always("small", |_, state| *state < 9)
        .eventually("large", |_, state| *state > 9)
        .max_states(2 * EARLY_END)
        .run();
    assert_ended_early(&checked);
    assert_eq!(checked.states(), EARLY_END);
    assert_eq!(checked.steps("small"), Some(3));
    assert_eq!(checked.verdict("large"), Verdict::Violated);
}

#[test]
fn search_passes_after_all_examples_are_found() {
    let checked = Check::new(Tree(LATE))
        .sometimes("large", |_, state| *state > 9)
        .run();
    assert_ended_early(&checked);
    checked.assert_holds();
}

#[test]
fn open_property_keeps_a_search_going() {
    let check = || Check::new(Tree(LATE)).sometimes("large", |_, state| *state > 9);
    let mut checks = vec![check().always("early", |_, state| *state < LATE)];
    if sized(false, true) {
        checks.extend([
            Check::new(Tree(LATE)),
            check().eventually("grows", |_, state| *state > 1),
        ]);
    }
    for check in checks {
        assert_eq!(check.run().states() as u64, LATE);
    }
}

/// An endless tree with this many children and a self-loop at each state. Its states own memory, so that a search
/// looks ahead.
struct BoxedTree(u64);

impl Model for BoxedTree {
    type State = Box<u64>;
    type Action = u64;

    fn init_states(&self) -> Vec<Self::State> {
        vec![Box::new(0)]
    }

    fn actions(&self, _: &Self::State, actions: &mut Vec<u64>) {
        actions.extend((0..=self.0).rev());
    }

    fn next_state(&self, state: &Self::State, child: u64) -> Option<Self::State> {
        if child == 0 {
            return Some(state.clone());
        }
        state.checked_mul(self.0)?.checked_add(child).map(Box::new)
    }
}

/// Asserts the numbers of states and transitions of a search whose property is decided after the lookahead has begun.
#[track_caller]
fn assert_early_counts(children: u64, late: u64, expected: (usize, u64)) {
    let check =
        || Check::new(BoxedTree(children)).sometimes("late", move |_, state| **state == late);
    let mut checks = vec![check().threads(2)];
    if sized(false, true) {
        checks.extend([
            check(),
            check().max_states(1 << 30),
            check().max_states(1 << 30).threads(3),
        ]);
    }
    for check in checks {
        let checked = check.run();
        checked.assert_holds();
        assert_eq!((checked.states(), checked.transitions()), expected);
    }
}

#[test]
fn counts_at_an_early_end_omit_the_lookahead() {
    assert_early_counts(2, 2_000, (EARLY_END, 3 * (EARLY_END as u64 / 2)));
}

#[test]
#[ignore = "long"]
fn early_end_within_a_huge_layer_has_fixed_counts() {
    const STATES: u64 = 1_044_000;
    const CHILDREN: u64 = 110;
    let self_loops = (STATES - 1) / CHILDREN;
    // The first state of the third layer decides the property.
    assert_early_counts(
        CHILDREN,
        1_343_210,
        (STATES as usize, STATES - 1 + self_loops),
    );
}
