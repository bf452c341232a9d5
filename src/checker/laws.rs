//! Laws of replicated data, for the systems here and for replicated types of your own.
//!
//! Each function takes values and plain functions, tries one law on them, and names the law and the
//! values if it does not hold. Where the values come from is the caller's choice: a table, a
//! property-testing library, a seeded generator.
//!
//! # A type of your own
//!
//! ```
//! use std::collections::BTreeSet;
//! use concord_checker::laws::{delivered, every_order, merges, round_trips};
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
//! # Ok::<(), concord_checker::laws::Broken>(())
//! ```
//!
//! A merge that forgets is caught, and the message says by what:
//!
//! ```
//! use concord_checker::laws::merges;
//!
//! // The last writer wins, and both replicas take themselves for the last.
//! let broken = merges(&[1, 2], |a, b| *a = *b).unwrap_err();
//! assert_eq!(broken.law, "merge is commutative");
//! assert_eq!(broken.to_string(), "not so: merge is commutative\n  a = 1\n  b = 2\n  a + b = 2\n  b + a = 1");
//! ```

use std::error::Error;
use std::fmt::{self, Debug, Display};

use rand::seq::SliceRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

/// A law that does not hold.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Broken {
    /// The law.
    pub law: &'static str,
    /// The values that break it, each with its name.
    pub values: Vec<(&'static str, String)>,
}

impl Display for Broken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "not so: {}", self.law)?;
        for (name, value) in &self.values {
            write!(f, "\n  {name} = {value}")?;
        }
        Ok(())
    }
}

impl Error for Broken {}

/// Merging is commutative, associative and idempotent on every choice of `values`. O(values³).
///
/// # Errors
/// The first law that does not hold.
pub fn merges<T: Clone + PartialEq + Debug>(
    values: &[T],
    merge: impl Fn(&mut T, &T),
) -> Result<(), Broken> {
    for a in values {
        idempotent(a, &merge)?;
        for b in values {
            commutative(a, b, &merge)?;
            for c in values {
                associative(a, b, c, &merge)?;
            }
        }
    }
    Ok(())
}

/// `a + b` is `b + a`.
///
/// # Errors
/// If it is not.
pub fn commutative<T: Clone + PartialEq + Debug>(
    a: &T,
    b: &T,
    merge: impl Fn(&mut T, &T),
) -> Result<(), Broken> {
    let (ab, ba) = (sum(a, b, &merge), sum(b, a, &merge));
    let values: [(_, &dyn Debug); 4] = [("a", a), ("b", b), ("a + b", &ab), ("b + a", &ba)];
    holds(ab == ba, "merge is commutative", &values)
}

/// `(a + b) + c` is `a + (b + c)`.
///
/// # Errors
/// If it is not.
pub fn associative<T: Clone + PartialEq + Debug>(
    a: &T,
    b: &T,
    c: &T,
    merge: impl Fn(&mut T, &T),
) -> Result<(), Broken> {
    let left = sum(&sum(a, b, &merge), c, &merge);
    let right = sum(a, &sum(b, c, &merge), &merge);
    let values: [(_, &dyn Debug); 5] = [
        ("a", a),
        ("b", b),
        ("c", c),
        ("(a + b) + c", &left),
        ("a + (b + c)", &right),
    ];
    holds(left == right, "merge is associative", &values)
}

/// `a + a` is `a`.
///
/// # Errors
/// If it is not.
pub fn idempotent<T: Clone + PartialEq + Debug>(
    a: &T,
    merge: impl Fn(&mut T, &T),
) -> Result<(), Broken> {
    let twice = sum(a, a, &merge);
    let values: [(_, &dyn Debug); 2] = [("a", a), ("a + a", &twice)];
    holds(twice == *a, "merge is idempotent", &values)
}

/// Merging loses nothing: `a + b` includes both `a` and `b`, for every choice of `values`. A merge that agrees
/// on a wrong value, such as one that keeps what both have, obeys every other law. O(values²).
///
/// `includes(whole, part)` says whether `whole` has all that `part` has.
///
/// ```
/// use std::collections::BTreeSet;
/// use concord_checker::laws::{merge_keeps, merges};
///
/// let sets = [BTreeSet::from([1, 2]), BTreeSet::from([2, 3])];
/// let common = |a: &mut BTreeSet<u8>, b: &BTreeSet<u8>| a.retain(|item| b.contains(item));
/// assert!(merges(&sets, common).is_ok());
/// assert!(merge_keeps(&sets, common, BTreeSet::is_superset).is_err());
/// ```
///
/// # Errors
/// The first values of which one is lost.
pub fn merge_keeps<T: Clone + PartialEq + Debug>(
    values: &[T],
    merge: impl Fn(&mut T, &T),
    includes: impl Fn(&T, &T) -> bool,
) -> Result<(), Broken> {
    for a in values {
        for b in values {
            let ab = sum(a, b, &merge);
            let values: [(_, &dyn Debug); 3] = [("a", a), ("b", b), ("a + b", &ab)];
            let keeps = includes(&ab, a) && includes(&ab, b);
            holds(keeps, "merge loses nothing", &values)?;
        }
    }
    Ok(())
}

/// Replicas that begin as `start` and to which the same updates are delivered end equal, whatever
/// the order, the delay and the number of copies.
///
/// A schedule is the order of arrival, as indices into `updates`, modulo their number: what stands
/// twice in it arrives twice, and what does not stand in it arrives after all the rest. So any list
/// of numbers is a schedule. The first replica takes the updates as they stand.
///
/// # Errors
/// The first schedule whose replica ends differently from the first.
pub fn delivered<S, U>(
    start: &S,
    updates: &[U],
    schedules: impl IntoIterator<Item = Vec<usize>>,
    mut deliver: impl FnMut(&mut S, &U),
) -> Result<(), Broken>
where
    S: Clone + PartialEq + Debug,
    U: Debug,
{
    let in_order = after(
        start,
        updates,
        &Vec::from_iter(0..updates.len()),
        &mut deliver,
    );
    for schedule in schedules {
        let schedule = completed(schedule, updates.len());
        let state = after(start, updates, &schedule, &mut deliver);
        let values: [(_, &dyn Debug); 5] = [
            ("start", start),
            ("updates", &updates),
            ("schedule", &schedule),
            ("in order", &in_order),
            ("by the schedule", &state),
        ];
        let law = "delivery in any order, with any delay and duplication, gives equal states";
        holds(state == in_order, law, &values)?;
    }
    Ok(())
}

/// What was delivered is there in the end, by any schedule of [`delivered`]. Replicas that all drop the same
/// update are equal, too.
///
/// `includes(state, update)` says whether `state` shows `update`.
///
/// # Errors
/// The first update that a replica lost.
pub fn delivery_keeps<S, U>(
    start: &S,
    updates: &[U],
    schedules: impl IntoIterator<Item = Vec<usize>>,
    mut deliver: impl FnMut(&mut S, &U),
    includes: impl Fn(&S, &U) -> bool,
) -> Result<(), Broken>
where
    S: Clone + Debug,
    U: Debug,
{
    for schedule in schedules {
        let schedule = completed(schedule, updates.len());
        let state = after(start, updates, &schedule, &mut deliver);
        for update in updates {
            let values: [(_, &dyn Debug); 4] = [
                ("start", start),
                ("update", update),
                ("schedule", &schedule),
                ("state", &state),
            ];
            let law = "what was delivered is there in the end";
            holds(includes(&state, update), law, &values)?;
        }
    }
    Ok(())
}

/// The state of a replica to which updates were delivered by a complete schedule.
fn after<S: Clone, U>(
    start: &S,
    updates: &[U],
    schedule: &[usize],
    mut deliver: impl FnMut(&mut S, &U),
) -> S {
    let mut state = start.clone();
    for at in schedule {
        deliver(&mut state, &updates[*at]);
    }
    state
}

fn completed(mut schedule: Vec<usize>, updates: usize) -> Vec<usize> {
    if updates == 0 {
        return Vec::new();
    }
    schedule.iter_mut().for_each(|at| *at %= updates);
    let mut absent = vec![true; updates];
    schedule.iter().for_each(|at| absent[*at] = false);
    schedule.extend((0..updates).filter(|at| absent[*at]));
    schedule
}

/// Every order of `updates` updates, once as it is and once followed by itself: late duplicates of
/// everything. Twice the factorial of `updates`; [`some_orders`] is for more than a few.
///
/// # Panics
///
/// If these are more than can be counted: of 21 updates or more.
pub fn every_order(updates: usize) -> impl Iterator<Item = Vec<usize>> {
    let orders = (1..=updates as u64).try_fold(1_u64, u64::checked_mul);
    let orders = orders.unwrap_or_else(|| {
        panic!("{updates} updates have too many orders to try each: `some_orders` gives a sample")
    });
    (0..orders).flat_map(move |number| {
        let order = nth_order(number, updates);
        [order.clone(), order.repeat(2)]
    })
}

/// The digits of `number` to the bases `updates`, `updates - 1`, … say which of those left is next.
fn nth_order(mut number: u64, updates: usize) -> Vec<usize> {
    let mut left = Vec::from_iter(0..updates);
    let mut order = Vec::with_capacity(updates);
    while !left.is_empty() {
        let choices = left.len() as u64;
        order.push(left.remove((number % choices) as usize));
        number /= choices;
    }
    order
}

/// Random orders of `updates` updates, each once as it is and once with duplicates of some in between: a
/// sample for where [`every_order`] is too much. The same seed gives the same orders.
///
/// ```
/// use concord_checker::laws::{delivered, some_orders};
///
/// let updates: Vec<u8> = (0..66).collect();
/// let max = |most: &mut u8, update: &u8| *most = (*most).max(*update);
/// delivered(&0, &updates, some_orders(updates.len(), 7).take(100), max)?;
/// # Ok::<(), concord_checker::laws::Broken>(())
/// ```
pub fn some_orders(updates: usize, seed: u64) -> impl Iterator<Item = Vec<usize>> {
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    std::iter::repeat_with(move || {
        let mut order = Vec::from_iter(0..updates);
        order.shuffle(&mut random);
        let mut doubled = order.clone();
        doubled.extend(order.iter().filter(|_| random.random()));
        doubled.shuffle(&mut random);
        [order, doubled]
    })
    .flatten()
}

/// What is encoded decodes to itself.
///
/// # Errors
/// If it does not, or not at all.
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
    holds(same, "decoding gives back what was encoded", &values)
}

fn sum<T: Clone>(a: &T, b: &T, merge: &impl Fn(&mut T, &T)) -> T {
    let mut sum = a.clone();
    merge(&mut sum, b);
    sum
}

fn holds(
    holds: bool,
    law: &'static str,
    values: &[(&'static str, &dyn Debug)],
) -> Result<(), Broken> {
    if holds {
        return Ok(());
    }
    let values = values
        .iter()
        .map(|(name, value)| (*name, format!("{value:?}")));
    Err(Broken {
        law,
        values: values.collect(),
    })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;

    use super::*;

    fn law(result: Result<(), Broken>) -> Option<&'static str> {
        result.err().map(|broken| broken.law)
    }

    #[test]
    fn a_maximum_obeys_every_law() {
        let max = |a: &mut u8, b: &u8| *a = (*a).max(*b);
        assert_eq!(law(merges(&[0, 1, 7, 255], max)), None);
        assert_eq!(law(delivered(&3, &[1, 9, 4, 9], every_order(4), max)), None);
    }

    #[test]
    fn each_law_of_merging_can_fail() {
        let first = |_: &mut i64, _: &i64| {};
        assert_eq!(
            law(commutative(&1, &2, first)),
            Some("merge is commutative")
        );
        assert_eq!(law(associative(&1, &2, &3, first)), None);
        let mean = |a: &mut i64, b: &i64| *a = (*a + b) / 2;
        assert_eq!(law(commutative(&0, &8, mean)), None);
        assert_eq!(
            law(associative(&0, &8, &4, mean)),
            Some("merge is associative")
        );
        let add = |a: &mut i64, b: &i64| *a += b;
        assert_eq!(law(associative(&1, &2, &3, add)), None);
        assert_eq!(law(idempotent(&1, add)), Some("merge is idempotent"));
        for broken in [first, mean, add] {
            assert!(merges(&[0, 8, 4], broken).is_err());
        }
    }

    #[test]
    fn delivery_fails_for_what_counts_copies_and_for_what_keeps_order() {
        let count = |seen: &mut Vec<u8>, update: &u8| seen.push(*update);
        let last = |seen: &mut Vec<u8>, update: &u8| *seen = vec![*update];
        let once = |_: &mut Vec<u8>, _: &u8| {};
        let copies = vec![vec![0, 1, 0]];
        assert!(delivered(&vec![], &[5, 6], copies.clone(), count).is_err());
        assert!(delivered(&vec![], &[5, 6], copies, last).is_err());
        assert!(delivered(&vec![], &[5, 6], vec![vec![0, 1]], count).is_ok());
        assert!(delivered(&vec![], &[5, 6], every_order(2), once).is_ok());
    }

    #[test]
    fn a_codec_that_loses_or_refuses_is_caught() {
        let half = |value: &u16| *value as u8;
        let widen = |byte: &u8| Ok::<_, ()>(u16::from(*byte));
        assert_eq!(law(round_trips(&255, half, widen)), None);
        let lost = "decoding gives back what was encoded";
        assert_eq!(law(round_trips(&256, half, widen)), Some(lost));
        assert_eq!(law(round_trips(&1, half, |_| Err("no"))), Some(lost));
    }

    #[test]
    fn every_order_is_every_permutation_once_plain_and_once_doubled() {
        let orders: Vec<_> = every_order(4).collect();
        let distinct: BTreeSet<_> = orders.iter().cloned().collect();
        assert_eq!((orders.len(), distinct.len()), (48, 48));
        for order in orders {
            let updates: BTreeSet<_> = order.iter().copied().collect();
            assert_eq!(updates, BTreeSet::from([0, 1, 2, 3]));
        }
        assert!(every_order(0).eq([const { Vec::<usize>::new() }; 2]));
    }

    #[test]
    #[should_panic(expected = "66 updates have too many orders")]
    fn orders_that_cannot_be_counted_are_refused() {
        let _ = every_order(66);
    }

    #[test]
    fn a_sample_of_orders_has_each_update_and_some_twice() {
        let sample = |seed| Vec::from_iter(some_orders(30, seed).take(20));
        assert_eq!(sample(1), sample(1));
        assert_ne!(sample(1), sample(2));
        for pair in sample(1).chunks(2) {
            assert_eq!(pair[0].len(), 30);
            assert!(pair[1].len() > 30);
            for order in pair {
                assert_eq!(BTreeSet::from_iter(order).len(), 30);
            }
        }
    }

    #[test]
    fn an_agreement_on_too_little_is_a_loss() {
        let min = |a: &mut u8, b: &u8| *a = (*a).min(*b);
        let max = |a: &mut u8, b: &u8| *a = (*a).max(*b);
        let lost = Some("merge loses nothing");
        assert_eq!(law(merges(&[1, 5], min)), None);
        assert_eq!(law(merge_keeps(&[1, 5], min, u8::ge)), lost);
        assert_eq!(law(merge_keeps(&[1, 5], max, u8::ge)), None);

        // Only even numbers arrive, everywhere.
        let even = |seen: &mut BTreeSet<u8>, update: &u8| {
            seen.extend(update.is_multiple_of(2).then_some(*update));
        };
        let start = BTreeSet::new();
        assert_eq!(law(delivered(&start, &[1, 2], every_order(2), even)), None);
        let keeps = |updates: &[u8]| {
            let orders = every_order(updates.len());
            law(delivery_keeps(
                &start,
                updates,
                orders,
                even,
                BTreeSet::contains,
            ))
        };
        assert_eq!(
            keeps(&[1, 2]),
            Some("what was delivered is there in the end")
        );
        assert_eq!(keeps(&[4, 2]), None);
    }

    proptest! {
        #[test]
        fn any_list_of_numbers_is_a_schedule(list in prop::collection::vec(any::<usize>(), 0..9), updates in 0usize..5) {
            let schedule = completed(list, updates);
            let delivered: BTreeSet<_> = schedule.into_iter().collect();
            prop_assert_eq!(delivered, BTreeSet::from_iter(0..updates));
        }
    }
}
