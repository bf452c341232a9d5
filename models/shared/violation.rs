//! Descriptions of violations, written beside the conditions that detect them.
//!
//! States store a violation as one flag at most, because its values would multiply the state space. [`find`] recovers
//! the values: it runs the counterexample's steps and the predicate again, and collects the descriptions. A search
//! formats nothing.

use concord_search::model::{Checkable, Claim, Goal, Stated};
use stateright::Model;

use crate::story::{self, Event, Topic};

/// Evaluates to the condition, for use in a predicate. The format arguments describe the violation if it is false.
#[macro_export]
macro_rules! holds {
    ($condition:expr, $($text:tt)+) => {{
        let holds: bool = $condition;
        if !holds {
            $crate::violation::describe(None, &|| format!($($text)+));
        }
        holds
    }};
}

/// Evaluates to the condition, for use in a step. The format arguments describe the property's violation if it is true.
#[macro_export]
macro_rules! violates {
    ($property:expr, $condition:expr, $($text:tt)+) => {{
        let violates: bool = $condition;
        if violates {
            $crate::violation::describe(Some($property), &|| format!($($text)+));
        }
        violates
    }};
}

/// Records a violation that a step detects, like [`violates!`], and sets the field of `flags` named after the property.
#[macro_export]
macro_rules! flag {
    ($flags:expr, $property:ident, $($rest:tt)+) => {
        $flags.$property |= $crate::violation::violates!(stringify!($property), $($rest)+)
    };
}

/// Declares a property like the constructor `$kind` of the caller's `Claim`, and explains its violations with [`find`].
#[macro_export]
macro_rules! described {
    ($kind:ident, $name:expr, $($argument:expr),+) => {
        $crate::violation::Described {
            claim: Claim::$kind($name, $($argument),+),
            cause: |model, states, actions| $crate::violation::find($name, model, states, actions),
        }
    };
}

/// Declares a [`Described`] invariant.
#[macro_export]
macro_rules! always {
    ($name:expr, $predicate:expr $(,)?) => {
        $crate::violation::described!(always, $name, $predicate)
    };
}

/// Declares the [`Described`] invariant that [`flag!`] never sets this field of a cluster's history variable `broken`.
#[macro_export]
macro_rules! unbroken {
    ($name:ident) => {
        $crate::violation::always!(stringify!($name), |_, state| !state.ghost().broken.$name)
    };
}

/// Declares a [`Described`] liveness property: whenever `$from` holds, `$to` holds then or later.
#[macro_export]
macro_rules! leads_to {
    ($name:expr, $from:expr, $to:expr, $fairness:expr $(,)?) => {
        $crate::violation::described!(leads_to, $name, $from, $to, $fairness)
    };
}

/// Declares a [`Described`] liveness property: whenever `$goal` is false, it holds later.
#[macro_export]
macro_rules! always_eventually {
    ($name:expr, $goal:ident, $fairness:expr $(,)?) => {
        $crate::violation::leads_to!($name, |model, state| !$goal(model, state), $goal, $fairness)
    };
}

pub use {always, always_eventually, described, flag, holds, leads_to, unbroken, violates};

/// A property whose violations [`holds!`] or [`violates!`] describe.
pub struct Described<M: Checkable> {
    pub claim: Claim<M>,
    pub cause: PathExplainer<M>,
}

type PathExplainer<M> = fn(&M, &[<M as Model>::State], &[<M as Model>::Action]) -> String;

impl<M: Checkable> Described<M> {
    /// Attaches a one-sentence description to the property.
    pub fn stated(self, statement: &'static str) -> Stated<M> {
        self.claim.stated(statement).explains_path(self.cause)
    }
}

/// Records the description of a violation if a counterexample is being explained. Does nothing during a search.
#[cold]
pub fn describe(property: Option<&'static str>, text: &dyn Fn() -> String) {
    story::report(Topic::Violations, &|| Event::Violation(property, text()));
}

/// Returns the first description that `run` gives for `property`.
/// A predicate does not know the name of its property, so its descriptions are found under `None`.
fn first_description<T>(property: Option<&str>, run: impl FnOnce() -> T) -> Option<String> {
    let mut events = story::collect(Topic::Violations, run).into_iter();
    events.find_map(|event| match event {
        Event::Violation(name, text) if name == property => Some(text),
        _ => None,
    })
}

/// Returns the description of a violation that the predicate records, or else the one from the latest violating step.
pub fn find<M: Checkable>(
    property: &str,
    model: &M,
    states: &[M::State],
    actions: &[M::Action],
) -> String {
    let of_state = model.claims().iter().find_map(|claim| match claim.goal {
        Goal::Always(holds) | Goal::LeadsTo(_, holds) if claim.name == property => {
            let last = states.last()?;
            first_description(None, || holds(model, last))
        }
        _ => None,
    });

    of_state
        .or_else(|| of_steps(property, model, states, actions).pop())
        .or_else(|| first_description(Some(property), || model.init_states()))
        .unwrap_or_default()
}

/// Returns the first description that each step of a path gives for `property`, if it gives one.
pub fn of_steps<M: Checkable>(
    property: &str,
    model: &M,
    states: &[M::State],
    actions: &[M::Action],
) -> Vec<String> {
    let of_step = |(state, action): (&M::State, &M::Action)| {
        first_description(Some(property), || model.next_state(state, action.clone()))
    };
    states.iter().zip(actions).filter_map(of_step).collect()
}

/// Formats items with a separator between them.
pub fn joined(items: impl IntoIterator<Item: ToString>, separator: &str) -> String {
    Vec::from_iter(items.into_iter().map(|item| item.to_string())).join(separator)
}

/// Formats items as `{a, b}`.
pub fn braced(items: impl IntoIterator<Item: ToString>) -> String {
    format!("{{{}}}", joined(items, ", "))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptions_are_formatted_only_on_demand() {
        let unexpected = || -> &str { panic!("formatted during a search") };
        assert!(!holds!(false, "{}", unexpected()));
        let step = || {
            [
                violates!("other", true, "a"),
                violates!("wanted", false, "b"),
                violates!("wanted", true, "c"),
            ]
        };
        assert_eq!(
            first_description(Some("wanted"), step).as_deref(),
            Some("c")
        );
        assert!(violates!("wanted", true, "{}", unexpected()));
    }
}
