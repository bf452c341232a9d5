//! Checks the algebraic laws of replicated data types, built in or your own.
//!
//! Each function checks one law on the given values, and reports the law and the values if it is violated. The values
//! can come from a table, a property-testing library or a seeded generator.
//!
//! # Example
//!
//! ```
//! # use concord_checker as concord;
//! use std::collections::BTreeSet;
//! use concord::laws::{delivered, every_order, merges, round_trips};
//!
//! #[derive(Clone, PartialEq, Debug, Default)]
//! struct Tags(BTreeSet<String>);
//!
//! impl Tags {
//!     fn add(&mut self, tag: &str) {
//!         self.0.insert(tag.to_owned());
//!     }
//!     fn merge(&mut self, other: &Tags) {
//!         self.0.extend(other.0.iter().cloned());
//!     }
//! }
//!
//! let tags = |names: &[&str]| Tags(names.iter().map(|name| name.to_string()).collect());
//! let values = [tags(&[]), tags(&["a"]), tags(&["a", "b"]), tags(&["c"])];
//! merges(&values, |a, b| a.merge(b))?;
//!
//! // Three adds, in every order, and every order with late duplicates.
//! let adds = ["x", "y", "x"];
//! delivered(&Tags::default(), &adds, every_order(3), |tags, add| tags.add(add))?;
//!
//! // A tag with a comma in it would not survive this codec.
//! let encode = |tags: &Tags| tags.0.iter().cloned().collect::<Vec<_>>().join(",");
//! let decode = |text: &String| Ok::<_, String>(tags(&text.split(',').collect::<Vec<_>>()));
//! round_trips(&tags(&["a", "b"]), encode, decode)?;
//! assert!(round_trips(&tags(&["a,b"]), encode, decode).is_err());
//! # Ok::<(), concord::laws::Broken>(())
//! ```
//!
//! The error for an incorrect merge shows the values:
//!
//! ```
//! # use concord_checker as concord;
//! use concord::laws::merges;
//!
//! // The last writer wins, and each replica considers itself the last.
//! let broken = merges(&[1, 2], |a, b| *a = *b).unwrap_err();
//! assert_eq!(broken.law, "merge is commutative");
//! assert_eq!(broken.to_string(), "violated: merge is commutative\n  a = 1\n  b = 2\n  a + b = 2\n  b + a = 1");
//! ```
//!
//! For handles, and for types whose `==` includes the replica id, use [`Replicas`].
//!
//! # Refused input
//!
//! Input that cannot test a law is an error:
//!
//! - Vacuous input ([`Broken::is_vacuous`]): fewer than two distinct values; no replica, update or schedule; an
//!   `includes` that is true from the start; and for [`delivered`], only in-order schedules or no update with an
//!   effect. [`commutative`] and [`associative`] check a single instance and accept equal operands.
//! - A schedule that omits an update.
//! - Replicas that share state. Sharing between clones is detected through `Debug` and `==`, and can go unnoticed
//!   if `Debug` omits the shared part.

mod broken;
mod delivery;
mod merge;
mod replicas;
mod schedule;
#[cfg(test)]
mod tests;

use std::fmt::Debug;

pub use broken::Broken;
use broken::ensure;
use merge::MergeLaws;
pub use replicas::Replicas;
pub use schedule::{complete_schedule, every_order, some_orders};

/// Checks that merging is commutative, associative and idempotent on all combinations of `values`. O(values³).
///
/// # Errors
/// Returns the first violation, or [refuses the input](self#refused-input).
pub fn merges<T: Clone + PartialEq + Debug>(
    values: &[T],
    merge: impl Fn(&mut T, &T),
) -> Result<(), Broken> {
    Replicas::cloned(values).merges(merge)
}

/// Checks that `a + b == b + a`, where `+` is `merge`.
///
/// # Errors
/// Returns the first violation, or [refuses the input](self#refused-input).
pub fn commutative<T: Clone + PartialEq + Debug>(
    a: &T,
    b: &T,
    merge: impl Fn(&mut T, &T),
) -> Result<(), Broken> {
    MergeLaws::new(&Replicas::cloned([a, b]), &merge)?.commutative(0, 1)
}

/// Checks that `(a + b) + c == a + (b + c)`, where `+` is `merge`.
///
/// # Errors
/// Returns the first violation, or [refuses the input](self#refused-input).
pub fn associative<T: Clone + PartialEq + Debug>(
    a: &T,
    b: &T,
    c: &T,
    merge: impl Fn(&mut T, &T),
) -> Result<(), Broken> {
    MergeLaws::new(&Replicas::cloned([a, b, c]), &merge)?.associative(0, 1, 2)
}

/// Checks that `a + a == a`, where `+` is `merge`.
///
/// # Errors
/// Returns the first violation, or [refuses the input](self#refused-input).
pub fn idempotent<T: Clone + PartialEq + Debug>(
    a: &T,
    merge: impl Fn(&mut T, &T),
) -> Result<(), Broken> {
    MergeLaws::new(&Replicas::cloned([a]), &merge)?.idempotent(0)
}

/// Checks that merging loses nothing: `a + b` includes both `a` and `b`, for all pairs of `values`. A merge that
/// converges on a wrong value, such as set intersection, satisfies every other law. O(values²).
///
/// `includes(whole, part)` returns whether `whole` contains everything in `part`.
///
/// ```
/// # use concord_checker as concord;
/// use std::collections::BTreeSet;
/// use concord::laws::{merge_keeps, merges};
///
/// let sets = [BTreeSet::from([1, 2]), BTreeSet::from([2, 3])];
/// let common = |a: &mut BTreeSet<u8>, b: &BTreeSet<u8>| a.retain(|item| b.contains(item));
/// assert!(merges(&sets, common).is_ok());
/// assert!(merge_keeps(&sets, common, BTreeSet::is_superset).is_err());
/// ```
///
/// # Errors
/// Returns the first violation, or [refuses the input](self#refused-input).
pub fn merge_keeps<T: Clone + PartialEq + Debug>(
    values: &[T],
    merge: impl Fn(&mut T, &T),
    includes: impl Fn(&T, &T) -> bool,
) -> Result<(), Broken> {
    Replicas::cloned(values).merge_keeps(merge, includes)
}

/// Checks that replicas that begin as `start` and receive the same updates converge, regardless of order, delay and
/// duplication.
///
/// A schedule is the order of arrival, as indices into `updates`, modulo their number. It contains every index at
/// least once; a repeated index is a duplicate.
/// Each result is compared with that of in-order delivery. [`every_order`], [`some_orders`]
/// and [`complete_schedule`] produce schedules.
///
/// # Errors
/// Returns the first violation, or [refuses the input](self#refused-input).
pub fn delivered<S, U>(
    start: &S,
    updates: &[U],
    schedules: impl IntoIterator<Item = Vec<usize>>,
    deliver: impl FnMut(&mut S, &U),
) -> Result<(), Broken>
where
    S: Clone + PartialEq + Debug,
    U: Debug,
{
    Replicas::cloned([start]).delivered(updates, schedules, deliver)
}

/// Checks that the final state includes every update, under each schedule. [`delivered`] alone passes if all replicas
/// drop the same update.
///
/// `includes(state, update)` returns whether `state` reflects `update`.
///
/// # Errors
/// Returns the first violation, or [refuses the input](self#refused-input).
pub fn delivery_keeps<S, U>(
    start: &S,
    updates: &[U],
    schedules: impl IntoIterator<Item = Vec<usize>>,
    deliver: impl FnMut(&mut S, &U),
    includes: impl Fn(&S, &U) -> bool,
) -> Result<(), Broken>
where
    S: Clone + Debug,
    U: Debug,
{
    Replicas::cloned([start]).delivery_keeps(updates, schedules, deliver, includes)
}

/// Checks that decoding an encoded value returns the original value.
///
/// # Errors
/// If decoding fails or returns a different value.
pub fn round_trips<T, B, E>(
    value: &T,
    encode: impl Fn(&T) -> B,
    decode: impl Fn(&B) -> Result<T, E>,
) -> Result<(), Broken>
where
    T: PartialEq + Debug,
    B: Debug,
    E: Debug,
{
    let encoded = encode(value);
    let decoded = decode(&encoded);
    let values: [(_, &dyn Debug); 3] = [
        ("value", value),
        ("encoded", &encoded),
        ("decoded", &decoded),
    ];
    let same = decoded.as_ref().is_ok_and(|decoded| decoded == value);
    ensure(same, "decoding gives back what was encoded", &values)
}
