//! The names of properties, and their way through a panic.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// The name of a property.
pub(crate) type Property = &'static str;

/// Declares the name of each built-in property, with the sentence that describes it.
macro_rules! properties {
    ($($constant:ident = $name:literal: $statement:literal;)*) => {
        $(pub(crate) const $constant: Property = $name;)*

        /// Returns a sentence that describes a property.
        pub(crate) fn statement(property: &str) -> &'static str {
            match property {
                $($name => $statement,)*
                _ => "The condition of this `ensure` holds.",
            }
        }
    };
}

properties! {
    NO_PANIC = "no_panic": "No call panics.";
    NO_OVERFLOW = "no_overflow": "No arithmetic operator overflows.";
    INVARIANT = "invariant": "`invariant` holds in every state.";
    AGREES = "agrees": "`agrees` holds for any two states of an execution.";
    LEADS = "leads": "`leads` holds for a replica's current state and any state of the execution.";
    SUBSUMES = "subsumes": "`subsumes` holds for a state and any state whose operations it has.";
    EQUIVALENT = "is_equivalent": "`is_equivalent` is an equivalence, and every step preserves it.";
    EFFECT = "effect": "`effect` holds for every operation.";
    IDEMPOTENT = "merge_is_idempotent": "Merging a state into itself changes nothing.";
    COMMUTATIVE = "merge_is_commutative": "Two states merge to the same state in either order.";
    ASSOCIATIVE = "merge_is_associative": "Three states merge to the same state in either grouping.";
    INFLATES = "update_inflates": "Merging the state before an operation does not undo the operation.";
    CONVERGES = "converges": "Concurrent operations commute, so replicas with the same operations have equal states.";
}

const PREFIX: &str = "violated property `";

/// Requires a condition, like `assert!`. Reports list it as a property with this name.
///
/// # Panics
///
/// If the condition is false.
#[inline]
#[track_caller]
pub fn ensure(name: &'static str, holds: bool) {
    assert!(holds, "{}", message(name));
}

/// Returns the message of a panic that violates a property.
pub(crate) fn message(property: Property) -> String {
    format!("{PREFIX}{property}`")
}

/// Returns the property that a panic violates.
pub(crate) fn of_panic(message: &str) -> Property {
    let is_overflow = message.starts_with("attempt to") && message.contains("with overflow");
    let rest = message.strip_prefix(PREFIX).unwrap_or_default();
    match rest.split_once('`') {
        Some((name, _)) => intern(name),
        None if is_overflow => NO_OVERFLOW,
        None => NO_PANIC,
    }
}

/// Returns a static copy of a name. Each distinct name is allocated once.
pub(crate) fn intern(name: &str) -> Property {
    static NAMES: Mutex<BTreeSet<Property>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let known = names.get(name).copied();
    let name = known.unwrap_or_else(|| name.to_owned().leak());
    names.insert(name);
    name
}

/// Describes the unequal `results` that violate a law, and the states that they were computed `from`.
pub(crate) fn inequality(law: Property, from: &str, results: &str) -> String {
    match law {
        IDEMPOTENT => format!("a state and its merge with itself are {results}"),
        COMMUTATIVE => format!("{from} merge to {results}, depending on the order"),
        ASSOCIATIVE => format!("{from} merge to {results}, depending on the grouping"),
        INFLATES => format!("the new state and its merge with the old state {from} are {results}"),
        _ if from.is_empty() => {
            format!("replicas with the same operations have the states {results}")
        }
        _ => {
            format!("two concurrent operations turn {from} into {results}, depending on the order")
        }
    }
}
