//! Tests of the assumption of causal delivery, and of equivalent states.

use concord_prove::{Verdict, provable};

use crate::{assert_contains, assert_report, proof, variant};

#[provable]
#[variant(no_hint, "Nothing is known about a receiver.", { other.added.all(|item| self.added.contains(item)) } => { true })]
#[variant(false_hint, "The hint is the wrong way round.",
    { other.added.all(|item| self.added.contains(item)) } => { self.added.all(|item| other.added.contains(item)) })]
#[variant(removes_anything, "An item can be removed before it is added.", { *is_added || self.added.contains(*item) } => { true })]
mod two_phase {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct TwoPhase {
        added: Set<u64>,
        removed: Set<u64>,
    }

    impl OpBased for TwoPhase {
        type Id = u64;
        type Op = (bool, u64);
        type Message = (bool, u64);

        fn prepare(&self, _: u64, op: &(bool, u64)) -> (bool, u64) {
            *op
        }

        fn apply(&mut self, &(is_added, item): &(bool, u64)) {
            if is_added {
                self.added.insert(item)
            } else {
                self.removed.insert(item)
            }
        }

        fn precondition(&self, _: u64, (is_added, item): &(bool, u64)) -> bool {
            *is_added || self.added.contains(*item)
        }

        fn invariant(&self) -> bool {
            self.removed.all(|item| self.added.contains(item))
        }

        fn subsumes(&self, other: &Self) -> bool {
            other.added.all(|item| self.added.contains(item))
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn receiver_subsumes_the_source_of_a_message() {
    proof::<two_phase::TwoPhase>().run().assert_proved();
    for (name, verdict, part) in [
        (
            "no_hint",
            Verdict::NotInductive,
            "a delivery violates invariant",
        ),
        ("false_hint", Verdict::Violated, "violates subsumes"),
        ("removes_anything", Verdict::Violated, "violates invariant"),
    ] {
        let variant = variant::<two_phase::TwoPhase>(name);
        assert!(!variant.is_inductive(), "{name}");
        assert_report(&variant.run(), verdict, part);
    }
}

#[provable]
#[variant(shared_count, "Concurrent increments go to one count.", { *author } => { 0 })]
#[variant(no_limit, "A count can be incremented at its maximum.", { self.0.get(me) < u64::MAX } => { true })]
mod increments {
    use concord_prove::prelude::*;

    #[derive(Clone, Default, PartialEq)]
    pub struct Counter(Map<u64, u64>);

    impl OpBased for Counter {
        type Id = u64;
        type Op = ();
        type Message = u64;

        fn prepare(&self, me: u64, (): &()) -> u64 {
            me
        }

        fn apply(&mut self, author: &u64) {
            self.0.update(*author, |count| *count += 1);
        }

        fn precondition(&self, me: u64, (): &()) -> bool {
            self.0.get(me) < u64::MAX
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            self.0.get(me) >= other.0.get(me)
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn source_of_a_message_leads_its_receiver() {
    let counter = proof::<increments::Counter>();
    counter.run().assert_proved();
    for variant in counter.variants() {
        assert!(!variant.is_inductive(), "{}", variant.name());
    }
}

#[provable]
#[variant(strict, "The local field must converge too.", { self.value == other.value } => { self == other })]
#[variant(trivial, "All states are equivalent.", { self.value == other.value } => { true })]
#[variant(not_transitive, "Close values are equivalent.",
    { self.value == other.value } => { self.value.max(other.value) - self.value.min(other.value) <= 1 })]
#[variant(leaks, "A rare local value changes the result of a merge.",
    { self.value.max(other.value); } => { if self.own > 1 << 40 && self.own % 1_000 == 777 { self.value } else { self.value.max(other.value) }; })]
mod local_field {
    use concord_prove::prelude::*;

    /// A maximum that remembers the last value of its own replica.
    #[derive(Clone, Default, PartialEq)]
    pub struct Maximum {
        value: u64,
        own: u64,
    }

    impl StateBased for Maximum {
        type Id = u64;
        type Op = u64;

        fn update(&mut self, _: u64, value: &u64) {
            self.value = self.value.max(*value);
            self.own = *value;
        }

        fn merge(&mut self, other: &Self) {
            self.value = self.value.max(other.value);
        }

        fn is_equivalent(&self, other: &Self) -> bool {
            self.value == other.value
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn states_converge_up_to_their_equivalence() {
    let report = proof::<local_field::Maximum>().run();
    assert_report(
        &report,
        Verdict::Proved,
        "only up to `is_equivalent`, and may differ in `own`",
    );
    let report = variant::<local_field::Maximum>("trivial").run();
    assert_contains(report.error().unwrap(), "holds for any two states");
    for name in ["strict", "not_transitive", "leaks"] {
        assert!(
            !variant::<local_field::Maximum>(name).is_inductive(),
            "{name}"
        );
    }
}

#[provable]
#[variant(order_decides, "The last message decides whether the next one counts.",
    { self.items.insert(*item); } => { if self.last != 77_777 { self.items.insert(*item); } })]
mod arrival_order {
    use concord_prove::prelude::*;

    /// A set that remembers which item has arrived last.
    #[derive(Clone, Default, PartialEq)]
    pub struct Inbox {
        items: Set<u64>,
        last: u64,
    }

    impl OpBased for Inbox {
        type Id = u64;
        type Op = u64;
        type Message = u64;

        fn prepare(&self, _: u64, item: &u64) -> u64 {
            *item
        }

        fn apply(&mut self, item: &u64) {
            self.items.insert(*item);
            self.last = *item;
        }

        fn is_equivalent(&self, other: &Self) -> bool {
            self.items == other.items
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn operations_commute_up_to_an_equivalence() {
    proof::<arrival_order::Inbox>().run().assert_proved();
    let leaking = variant::<arrival_order::Inbox>("order_decides");
    assert!(!leaking.is_inductive());
    assert_report(&leaking.run(), Verdict::Violated, "converges");
}
