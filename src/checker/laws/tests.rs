use std::cell::{Cell, OnceCell};
use std::collections::BTreeSet;
use std::fmt;
use std::rc::Rc;

use proptest::prelude::*;

use super::broken::*;
use super::*;

fn law(result: Result<(), Broken>) -> Option<&'static str> {
    result.err().map(|broken| broken.law)
}

fn max(a: &mut u8, b: &u8) {
    *a = (*a).max(*b);
}

fn overwrite(a: &mut u8, b: &u8) {
    *a = *b;
}

#[test]
fn max_merge_obeys_every_law() {
    assert_eq!(law(merges(&[0, 1, 7, 255], max)), None);
    assert_eq!(law(delivered(&3, &[1, 9, 4, 9], every_order(4), max)), None);
}

#[test]
fn each_merge_law_can_fail() {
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
fn delivery_law_fails_for_duplicate_or_order_sensitive_updates() {
    let count = |seen: &mut Vec<u8>, update: &u8| seen.push(*update);
    let last = |seen: &mut Vec<u8>, update: &u8| *seen = vec![*update];
    let copies = vec![vec![0, 1, 0]];
    assert!(delivered(&vec![], &[5, 6], copies.clone(), count).is_err());
    assert!(delivered(&vec![], &[5, 6], copies, last).is_err());
}

#[test]
fn lossy_or_failing_codec_violates_the_round_trip_law() {
    let half = |value: &u16| *value as u8;
    let widen = |byte: &u8| Ok::<_, ()>(u16::from(*byte));
    assert_eq!(law(round_trips(&255, half, widen)), None);
    let lost = "decoding gives back what was encoded";
    assert_eq!(law(round_trips(&256, half, widen)), Some(lost));
    assert_eq!(law(round_trips(&1, half, |_| Err("no"))), Some(lost));
}

#[test]
fn every_order_yields_each_permutation_with_and_without_duplicates() {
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
fn every_order_panics_when_the_count_overflows() {
    let _ = every_order(66);
}

#[test]
fn sampled_orders_contain_every_update_and_some_duplicates() {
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
fn convergent_but_lossy_merge_is_caught() {
    let min = |a: &mut u8, b: &u8| *a = (*a).min(*b);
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
    fn completed_schedule_delivers_every_update(list in prop::collection::vec(any::<usize>(), 0..9), updates in 0usize..5) {
        let schedule = complete_schedule(list, updates);
        let delivered: BTreeSet<_> = schedule.into_iter().collect();
        prop_assert_eq!(delivered, BTreeSet::from_iter(0..updates));
    }
}

#[test]
fn vacuous_input_is_refused() {
    let orders = || every_order(2);
    let none = Replicas::new(0, |_| 0, |n| *n);
    let constant = Replicas::new(2, |id| id as u8, |_| ());
    for (result, requirement) in [
        (merges(&[], overwrite), ALL_EQUAL),
        (merges(&[4], overwrite), ALL_EQUAL),
        (merges(&[4, 4], overwrite), ALL_EQUAL),
        (merge_keeps(&[], overwrite, u8::ge), ALL_EQUAL),
        (merge_keeps(&[4, 5], overwrite, |_, _| true), ALL_INCLUDED),
        (delivered(&0, &[], every_order(0), overwrite), NO_UPDATE),
        (delivered(&0, &[4, 5], [], overwrite), NO_SCHEDULE),
        (
            delivered(&0, &[4, 5], [vec![0, 1]], overwrite),
            ALL_IN_ORDER,
        ),
        (delivered(&0, &[4, 5], orders(), |_, _| {}), NO_EFFECT),
        (delivery_keeps(&0, &[], orders(), max, u8::ge), NO_UPDATE),
        (delivery_keeps(&0, &[4], [], max, u8::ge), NO_SCHEDULE),
        (
            delivery_keeps(&9, &[4, 5], orders(), max, u8::ge),
            ALL_INCLUDED,
        ),
        (none.delivered(&[4, 5], orders(), max), NO_REPLICA),
        (
            none.delivery_keeps(&[4, 5], orders(), max, u8::ge),
            NO_REPLICA,
        ),
        (constant.merges(overwrite), ALL_EQUAL),
        (constant.delivered(&[4, 5], orders(), overwrite), NO_EFFECT),
    ] {
        let broken = result.expect_err(requirement);
        assert_eq!(broken.law, requirement);
        assert!(broken.is_vacuous());
    }
}

#[test]
fn violation_takes_precedence_over_vacuity() {
    let broken = merges(&[4], |a, b| *a += b).unwrap_err();
    assert_eq!(broken.law, "merge is idempotent");
    assert!(!broken.is_vacuous());
}

#[test]
fn minimal_non_vacuous_input_is_accepted() {
    delivered(&0, &[3, -3], [vec![1, 0]], |sum, n| *sum += n).unwrap();
    delivered(&0, &[3], every_order(1), max).unwrap();
    commutative(&3, &3, max).unwrap();
}

#[test]
fn schedules_must_match_the_updates() {
    delivered(&0, &[4, 5, 6], [vec![5, 4, 3]], max).unwrap();
    for (count, requirement) in [(0, OMITTED), (2, OMITTED)] {
        let orders = || every_order(3).chain(every_order(count));
        assert_eq!(
            law(delivered(&0, &[4, 5, 6], orders(), max)),
            Some(requirement)
        );
        assert_eq!(
            law(delivery_keeps(&0, &[4, 5, 6], orders(), max, u8::ge)),
            Some(requirement)
        );
    }
    let broken = delivered(&0, &[4, 5, 6], [vec![1, 0]], overwrite).unwrap_err();
    assert!(!broken.is_vacuous());
    let message = format!("cannot check the law: {OMITTED}\n  schedule = [1, 0]\n  omitted = [2]");
    assert_eq!(broken.to_string(), message);
}

type Handle = Rc<Cell<u8>>;

fn handle(value: u8) -> Handle {
    Rc::new(Cell::new(value))
}

#[test]
fn clones_that_share_state_are_refused() {
    let add = |a: &mut Handle, b: &Handle| a.set(a.get() + b.get());
    let set = |a: &mut Handle, n: &u8| a.set(*n);
    for result in [
        idempotent(&handle(1), add),
        commutative(&handle(1), &handle(2), add),
        associative(&handle(1), &handle(2), &handle(3), add),
        merges(&[1, 2].map(handle), add),
        merge_keeps(&[1, 2].map(handle), add, Handle::ge),
        delivered(&handle(0), &[4, 5], every_order(2), set),
        delivery_keeps(&handle(0), &[4], every_order(1), set, |a, n| a.get() == *n),
        // Only one field is shared, and every schedule restores it.
        delivered(&(0, handle(0)), &[4, 0], [vec![0, 0, 1]], |a, n| {
            max(&mut a.0, n);
            set(&mut a.1, n);
        }),
    ] {
        assert_eq!(law(result), Some(SHARED));
    }
}

/// A wrapper whose `Debug` text hides the value, and changes after the first two calls.
#[derive(Clone)]
struct Opaque<T>(T, Cell<usize>);

fn opaque<T>(value: T) -> Opaque<T> {
    Opaque(value, Cell::new(0))
}

impl<T: PartialEq> PartialEq for Opaque<T> {
    fn eq(&self, other: &Self) -> bool {
        self.0 == other.0
    }
}

impl<T> Debug for Opaque<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}", self.1.replace(self.1.get() + 1) / 2)
    }
}

#[test]
fn shared_state_hidden_from_debug_is_rejected() {
    let new = |n| opaque(handle(n));
    let set = |a: &mut Opaque<Handle>, n: &u8| a.0.set(*n);
    let merged = merges(&[1, 2, 3].map(new), |a, b| a.0.set(b.0.get()));
    assert_eq!(law(merged), Some(SHARED));
    assert!(delivered(&new(0), &[4, 5], every_order(2), set).is_err());
    assert!(delivery_keeps(&new(0), &[4], every_order(1), set, |a, n| a.0.get() == *n).is_err());
}

#[test]
fn copy_on_write_and_unstable_debug_are_not_reported_as_sharing() {
    #[derive(Clone, Debug)]
    struct Cached(u8, OnceCell<u8>);
    impl PartialEq for Cached {
        fn eq(&self, other: &Self) -> bool {
            self.1.get_or_init(|| self.0) == other.1.get_or_init(|| other.0)
        }
    }
    let cached = |n| Cached(n, OnceCell::new());
    merges(&[1, 2].map(cached), |a, b| *a = cached(a.0.max(b.0))).unwrap();
    merges(&[1, 2].map(Rc::new), |a, b| max(Rc::make_mut(a), b)).unwrap();
    merges(&[1, 2].map(opaque), |a, b| max(&mut a.0, &b.0)).unwrap();
}

#[test]
fn constructed_handles_pass_or_violate_each_law() {
    struct Node(Handle);
    let replicas = Replicas::new(3, |id| Node(handle(id as u8)), |node| node.0.get());
    let check = |join: fn(u8, u8) -> u8| {
        let deliver = |a: &mut Node, n: &u8| a.0.set(join(a.0.get(), *n));
        let merge = |a: &mut Node, b: &Node| deliver(a, &b.0.get());
        [
            replicas.merges(merge),
            replicas.merge_keeps(merge, u8::ge),
            replicas.delivered(&[4, 5], every_order(2), deliver),
            replicas.delivery_keeps(&[4, 5], every_order(2), deliver, u8::ge),
        ]
    };
    assert_eq!(check(u8::max).map(law), [None; 4]);
    for result in check(|_, last| last) {
        assert!(result.unwrap_err().to_string().starts_with("violated"));
    }
}

#[test]
fn projection_ignores_the_replica_id_but_not_its_effects() {
    let merge = |a: &mut (usize, u8), b: &(usize, u8)| max(&mut a.1, &b.1);
    assert!(merges(&[(0, 0), (1, 1)], merge).is_err());
    let replicas = Replicas::new(3, |id| (id, id as u8), |replica| replica.1);
    replicas.merges(merge).unwrap();
    let result = replicas.delivered(&[4, 5], every_order(2), |(id, value), n| {
        if *id != 2 {
            max(value, n);
        }
    });
    assert!(result.unwrap_err().to_string().ends_with("replica = 2"));
}

#[test]
fn repeated_merge_exposes_state_that_the_projection_omits() {
    // Concatenation counts duplicates, but the projection shows them only among different elements.
    let value = |log: &Vec<usize>| match BTreeSet::from_iter(log).len() {
        1 => log[0],
        _ => log.len(),
    };
    let result = Replicas::new(2, |id| vec![id], value).merges(|a, b| a.extend(b));
    assert_eq!(law(result), Some("merge is idempotent"));
}

#[test]
fn constructor_must_be_independent_and_deterministic() {
    let pool = [1, 2].map(handle);
    let pooled = Replicas::new(2, |id| Rc::clone(&pool[id]), |a| a.get());
    assert_eq!(law(pooled.merges(|a, b| a.set(b.get()))), Some(SHARED));

    let clock = Cell::new(0);
    let stamped = Replicas::new(2, |_| clock.replace(clock.get() + 1), |n| *n);
    assert_eq!(law(stamped.merges(max)), Some(NOT_FRESH));
}
