//! Mistakes that must not pass, and types that must be accepted.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeSet, HashSet};
use std::hash::{Hash, Hasher};
use std::rc::Rc;
use std::sync::atomic::{AtomicUsize, Ordering};

use concord::crdt::{Convergence, Delivery, Replicated, Report};
use concord_search::model::Verdict;

use crate::{Bag, violation};

#[track_caller]
fn assert_unknown(report: &Report, text: &str) {
    assert_eq!(report.verdict(), Verdict::Unknown, "{report}");
    assert!(!report.holds());
    assert!(report.to_string().contains(text), "{report}");
}

fn bag() -> Convergence<Bag> {
    Bag::check(|_, _| {}).operations(3)
}

fn silent_bag() -> Convergence<Bag> {
    let sends = |_: &Bag, _| None;
    let new = move |index| Bag {
        sends,
        ..Bag::new(index)
    };
    Convergence::new(new).operations(2)
}

#[test]
fn run_without_comparisons_is_inconclusive() {
    let text = "no two replicas were compared";
    assert_unknown(&bag().replicas(1).run(), "use at least 2 replicas");
    assert_unknown(&bag().operations(0).run(), text);
    assert_unknown(&bag().delivery(Delivery::Never).run(), text);
    let unsynced = silent_bag().delivery(Delivery::Never);
    assert_unknown(&unsynced.merges(0, Bag::value).run(), text);
    silent_bag().merges(2, Bag::value).run().assert_holds();
    bag()
        .operations(1)
        .allow("no_concurrency")
        .run()
        .assert_holds();
}

#[test]
fn an_operation_that_sends_nothing_must_have_no_effect() {
    let violation = violation(silent_bag());
    assert_eq!(violation.property(), "converges");
    assert_eq!(violation.values(), [r#""a""#, r#""""#, r#""""#]);
}

#[test]
fn replicas_must_start_equal() {
    let new = |index| Bag {
        items: BTreeSet::from_iter((index == 2).then_some('?')),
        ..Bag::new(index)
    };
    let violation = violation(Convergence::new(new));
    assert_eq!(violation.counterexample().steps, []);
    assert!(violation.to_string().contains("both have no operation"));
}

#[test]
fn unsupported_bounds_are_errors() {
    assert_unknown(
        &bag().replicas(0).run(),
        "1 to 8 replicas are supported, got 0",
    );
    assert_unknown(&bag().replicas(9).run(), "got 9");
    assert_unknown(&bag().operations(22).run(), "at most 21 operations");
    assert_unknown(
        &bag().duplicates(usize::MAX).run(),
        "at most 100 duplicates",
    );
    bag()
        .replicas(8)
        .operations(2)
        .walks(128)
        .run()
        .assert_holds();
}

#[test]
fn a_panic_is_a_counterexample_with_its_location() {
    let in_receive = Bag::check(|bag, _| assert!(bag.receipts < 2, "too many"));
    let in_constructor = Convergence::new(|index| Bag::new([0, 1][index]));
    let in_state = bag().merges(1, |bag| bag.value().split_off(1));
    let in_reload = bag().reloads(1, |bag| Bag::new([0][bag.items.len()]));
    let in_session = bag().sessions(1, |_, _| panic!("no route"));
    let cases = [
        (in_receive, 4),
        (in_constructor, 0),
        (in_state, 1),
        (in_reload, 2),
        (in_session, 1),
    ];
    for (check, steps) in cases {
        let violation = violation(check);
        assert_eq!(violation.property(), "no_panic");
        assert_eq!(violation.counterexample().steps.len(), steps, "{violation}");
        assert_eq!(violation.heals(), None);
        assert!(violation.to_string().contains(" panics: "), "{violation}");
    }
    let text = violation(Bag::check(|_, _| panic!("no route"))).to_string();
    assert!(
        text.contains(&format!("b panics: no route (at {}", file!())),
        "{text}"
    );
}

#[test]
fn replicas_with_different_hidden_state_are_not_merged() {
    // Every value is right until the third receipt, which fails only if the first two were out of order.
    let check = Bag::check(|bag, items| match (bag.receipts, items) {
        (1, "b") => bag.index = usize::MAX,
        (3, _) if bag.index == usize::MAX => bag.items.clear(),
        _ => {}
    });
    let check = check.operations(3);
    check.run().assert_holds();
    assert_eq!(violation(check.delivery(Delivery::Any)).operations(), 3);
}

#[test]
fn nondeterministic_values_are_an_error() {
    static CALLS: AtomicUsize = AtomicUsize::new(0);
    let counting = Bag::check(|bag, _| {
        if CALLS.fetch_add(1, Ordering::Relaxed) % 5 == 4 {
            bag.items.clear();
        }
    });
    assert_unknown(
        &counting.run(),
        "not deterministic: replica b (receives a1)",
    );

    let hashed = Bag::check(|bag, _| {
        let first = HashSet::<char>::from_iter(bag.items.clone())
            .into_iter()
            .next();
        bag.items = first.into_iter().collect();
    });
    assert_unknown(&hashed.threads(2).run(), "not deterministic");
}

/// A correct OR-set of one item, whose tags are unique but differ in every replay.
#[derive(Default)]
struct UniqueTags(BTreeSet<usize>);

impl Replicated for UniqueTags {
    type Op = bool;
    type Message = (bool, BTreeSet<usize>);
    type Value = bool;

    fn ops(&self, _: char) -> Vec<bool> {
        vec![true, false]
    }

    fn apply(&mut self, adds: &bool) -> Option<Self::Message> {
        static TAGS: AtomicUsize = AtomicUsize::new(0);
        let message = match adds {
            true => (true, [TAGS.fetch_add(1, Ordering::Relaxed)].into()),
            false => (false, self.0.clone()),
        };
        self.receive(&message);
        Some(message)
    }

    fn receive(&mut self, (adds, tags): &Self::Message) {
        self.0 = if *adds {
            &self.0 | tags
        } else {
            &self.0 - tags
        };
    }

    fn value(&self) -> bool {
        !self.0.is_empty()
    }
}

#[test]
fn random_identifiers_are_reported_as_nondeterminism() {
    let report = Convergence::new(|_| UniqueTags::default()).run();
    assert_unknown(&report, "not deterministic");
    assert!(report.error().is_some());
}

/// A value whose `Hash` and `Debug` output are constant.
#[derive(Clone, PartialEq, Eq)]
struct Opaque(Rc<str>);

impl Hash for Opaque {
    fn hash<H: Hasher>(&self, _: &mut H) {}
}

impl std::fmt::Debug for Opaque {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("opaque")
    }
}

/// Neither this type nor its associated types are `Send`. It caches its value, and a bug keeps a stale cache.
struct Handle {
    bag: Rc<RefCell<Bag>>,
    cache: Cell<Option<Opaque>>,
    has_bug: bool,
}

impl Replicated for Handle {
    type Op = Rc<char>;
    type Message = Box<dyn Fn(&mut Bag)>;
    type Value = Opaque;

    fn ops(&self, fresh: char) -> Vec<Rc<char>> {
        vec![Rc::new(fresh)]
    }

    fn apply(&mut self, item: &Rc<char>) -> Option<Self::Message> {
        self.cache.take();
        let message = self.bag.borrow_mut().apply(item)?;
        Some(Box::new(move |bag| bag.receive(&message)))
    }

    fn receive(&mut self, message: &Self::Message) {
        message(&mut self.bag.borrow_mut());
        if !self.has_bug || self.bag.borrow().receipts < 4 {
            self.cache.take();
        }
    }

    fn value(&self) -> Opaque {
        let compute = || Opaque(self.bag.borrow().value().into());
        let value = self.cache.take().unwrap_or_else(compute);
        self.cache.set(Some(value.clone()));
        value
    }
}

#[test]
#[ignore = "long"]
fn values_are_compared_by_eq_on_any_thread() {
    for threads in [1, 3] {
        let check = |has_bug| {
            let new = move |index| Handle {
                bag: Rc::new(RefCell::new(Bag::new(index))),
                cache: Cell::new(None),
                has_bug,
            };
            let check = Convergence::new(new).delivery(Delivery::Any);
            check.operations(4).threads(threads)
        };
        check(false).run().assert_holds();
        assert_eq!(violation(check(true)).operations(), 4);
    }
}

#[test]
fn the_effect_of_sending_on_the_sender_is_explored() {
    // A delta buffer that is cleared on sending loses its content for a second peer.
    let drain = |from: &mut Bag, _: &Bag| match std::mem::replace(&mut from.index, usize::MAX) {
        usize::MAX => String::new(),
        _ => from.value(),
    };
    let single = silent_bag().deltas(1, drain);
    single.allow("no_concurrency").run().assert_holds();
    assert_eq!(violation(silent_bag().deltas(2, drain)).operations(), 1);
}

/// A large value, of which a thread's stack holds only a few.
struct Large(Bag, [u8; 1 << 16]);

impl Replicated for Large {
    type Op = char;
    type Message = String;
    type Value = String;

    fn ops(&self, fresh: char) -> Vec<char> {
        vec![fresh; self.1.len().min(1)]
    }

    fn apply(&mut self, item: &char) -> Option<String> {
        self.0.apply(item)
    }

    fn receive(&mut self, items: &String) {
        self.0.receive(items);
    }

    fn value(&self) -> String {
        self.0.value()
    }
}

#[test]
fn long_replays_of_large_replicas_fit_the_stack() {
    let session = |one: &mut Large, other: &mut Large| {
        other.receive(&one.value());
        one.receive(&other.value());
    };
    let check = Convergence::new(|index| Large(Bag::new(index), [0; _])).replicas(2);
    let check = check.operations(1).sessions(1, session).threads(2);
    check.walks(128).run().assert_holds();
}

#[test]
fn stale_sync_request_is_explored() {
    // The reply replaces the requester's items, which is right only if it has not changed since.
    let check = Bag::check(|bag, items| bag.items = items.chars().collect());
    let reply = |bag: &mut Bag, request: &String| bag.value() + request;
    let check = check.replicas(2).operations(2).delivery(Delivery::Never);
    let violation = violation(check.requests(2, |bag| bag.value(), reply));
    assert!(violation.to_string().contains("answers"), "{violation}");
}
