//! Tests the report on properties that the five models do not have.

use std::fmt;

use stateright::{Model, Property};

use crate::report::{self, Outcome};

/// Counts from 0 to 9, or stands still. With a property named `confined`, it stays at 0.
///
/// Its first initial state is beyond the boundary, so no run may start there.
#[derive(Clone)]
pub(crate) struct Digit(pub(crate) Vec<Property<Digit>>);

impl Model for Digit {
    type State = u8;
    type Action = u8;

    fn init_states(&self) -> Vec<u8> {
        vec![20, 0]
    }

    fn actions(&self, &digit: &u8, steps: &mut Vec<u8>) {
        if digit < 9 {
            steps.extend([0, 1]);
        }
    }

    fn next_state(&self, digit: &u8, step: u8) -> Option<u8> {
        Some(digit + step)
    }

    fn within_boundary(&self, digit: &u8) -> bool {
        *digit == 0 || *digit < 20 && self.0.iter().all(|it| it.name != "confined")
    }

    fn format_step(&self, _: &u8, step: u8) -> Option<String> {
        Some(format!("it: adds {step}"))
    }

    fn properties(&self) -> Vec<Property<Self>> {
        self.0.clone()
    }
}

impl fmt::Display for Digit {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("one digit")
    }
}

/// Checks `property`, beside one that holds and so keeps the search going.
fn check(property: Property<Digit>) -> (Outcome, String) {
    let model = Digit(vec![property, Property::always("true", |_, _| true)]);
    let mut text = Vec::new();
    let outcome = report::properties(&model, &mut text).expect("a write to memory");
    (outcome, String::from_utf8(text).expect("UTF-8"))
}

#[test]
fn violation_fails_with_a_shortest_counterexample() {
    let (outcome, text) = check(Property::always("small", |_, digit| *digit < 2));
    assert_eq!(outcome, Outcome::Failed);
    assert!(text.contains("small  VIOLATED\n"), "{text}");
    assert!(text.contains("true   undecided\n"), "{text}");
    assert!(
        text.ends_with("1-2  it adds 1, adds 1\n     end  2\n"),
        "{text}"
    );
}

#[test]
fn counterexample_starts_within_the_boundary() {
    let (_, text) = check(Property::always("positive", |_, digit| *digit > 0));
    assert!(text.ends_with("end  0\n"), "{text}");
}

#[test]
fn eventually_property_that_fails_on_a_cycle_does_not_pass() {
    let (outcome, text) = check(Property::eventually("moves", |_, digit| *digit > 0));
    assert_eq!(outcome, Outcome::Inconclusive);
    assert!(text.contains("misses violations on cycles"), "{text}");
}

#[test]
fn eventually_property_that_fails_in_a_last_state_is_violated() {
    let (outcome, text) = check(Property::eventually("ten", |_, digit| *digit == 10));
    assert_eq!(outcome, Outcome::Failed);
    assert!(text.ends_with("end  9\n"), "{text}");
}

#[test]
fn properties_with_one_name_are_refused() {
    let (outcome, text) = check(Property::sometimes("true", |_, _| false));
    assert_eq!(outcome, Outcome::Failed);
    assert_eq!(text, "  two properties are named true; rename one\n");
}

#[test]
fn missed_bug_fails() {
    let model = Digit(vec![Property::always("true", |_, _| true)]);
    for name in ["true", "renamed"] {
        let outcome = report::seeded_bug(&model, name, &mut Vec::new()).unwrap();
        assert_eq!(outcome, Outcome::Failed);
    }
}

#[test]
fn model_without_a_step_is_inconclusive_unless_it_is_violated() {
    let (outcome, text) = check(Property::always("confined", |_, _| true));
    assert_eq!(outcome, Outcome::Inconclusive);
    assert!(text.starts_with("  NOT CHECKED: no step"), "{text}");
    let (outcome, _) = check(Property::always("confined", |_, _| false));
    assert_eq!(outcome, Outcome::Failed);
}

#[test]
fn model_without_an_invariant_is_inconclusive() {
    for properties in [vec![], vec![Property::sometimes("true", |_, _| true)]] {
        let outcome = report::properties(&Digit(properties), &mut Vec::new()).unwrap();
        assert_eq!(outcome, Outcome::Inconclusive);
    }
}
