//! The names of properties, and their way through a panic.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// The name of a property.
pub(crate) type Property = &'static str;

pub(crate) const NO_PANIC: Property = "no_panic";
pub(crate) const NO_OVERFLOW: Property = "no_overflow";
pub(crate) const INVARIANT: Property = "invariant";
pub(crate) const AGREES: Property = "agrees";
pub(crate) const LEADS: Property = "leads";
pub(crate) const SUBSUMES: Property = "subsumes";
pub(crate) const EQUIVALENT: Property = "is_equivalent";
pub(crate) const EFFECT: Property = "effect";
pub(crate) const IDEMPOTENT: Property = "merge_is_idempotent";
pub(crate) const COMMUTATIVE: Property = "merge_is_commutative";
pub(crate) const ASSOCIATIVE: Property = "merge_is_associative";
pub(crate) const INFLATES: Property = "update_inflates";
pub(crate) const CONVERGES: Property = "converges";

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
    match message
        .strip_prefix(PREFIX)
        .and_then(|rest| rest.split_once('`'))
    {
        Some((name, _)) => intern(name),
        None if message.starts_with("attempt to") && message.contains("with overflow") => {
            NO_OVERFLOW
        }
        None => NO_PANIC,
    }
}

/// Returns a static copy of a name. Each distinct name is allocated once.
pub(crate) fn intern(name: &str) -> Property {
    static NAMES: Mutex<BTreeSet<Property>> = Mutex::new(BTreeSet::new());
    let mut names = NAMES.lock().unwrap_or_else(PoisonError::into_inner);
    let name = names
        .get(name)
        .copied()
        .unwrap_or_else(|| name.to_owned().leak());
    names.insert(name);
    name
}

/// Returns a sentence that describes a property.
pub(crate) fn statement(property: &str) -> &'static str {
    match property {
        NO_PANIC => "No call panics.",
        NO_OVERFLOW => "No arithmetic operator overflows.",
        INVARIANT => "`invariant` holds in every state.",
        AGREES => "`agrees` holds for any two states of an execution.",
        LEADS => "`leads` holds for a replica's current state and any state of the execution.",
        SUBSUMES => "`subsumes` holds for a state and any state whose operations it has.",
        EQUIVALENT => "`is_equivalent` is an equivalence, and every step preserves it.",
        EFFECT => "`effect` holds for every operation.",
        IDEMPOTENT => "Merging a state into itself changes nothing.",
        COMMUTATIVE => "Two states merge to the same state in either order.",
        ASSOCIATIVE => "Three states merge to the same state in either grouping.",
        INFLATES => "Merging the state before an operation does not undo the operation.",
        CONVERGES => {
            "Concurrent operations commute, so replicas with the same operations have equal states."
        }
        _ => "The condition of this `ensure` holds.",
    }
}
