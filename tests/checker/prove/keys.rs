//! Tests of keys with a handwritten order.

use concord_prove::{Verdict, provable};

use crate::{assert_report, proof, variant};

#[provable]
#[variant(collides, "Two rare keys compare as equal.", { other.0.cmp(&self.0) } => { other.merged().cmp(&self.merged()) })]
#[variant(cyclic, "The order is not transitive.",
    { other.0.cmp(&self.0) } => { if self.0.min(other.0) == 77_777 && self.0.max(other.0) == 88_888 { self.0.cmp(&other.0) } else { other.0.cmp(&self.0) } })]
#[variant(irreflexive, "One key differs from itself.",
    { other.0.cmp(&self.0) } => { if self.0 == 77_777 && self == other { Ordering::Less } else { other.0.cmp(&self.0) } })]
#[variant(panics, "The order panics for one key.", { other.0.cmp(&self.0) } => { assert!(self.0 != 77_777); other.0.cmp(&self.0) })]
mod ranked {
    use std::cmp::Ordering;

    use concord_prove::prelude::*;

    #[derive(Clone, Copy, PartialEq, Eq)]
    pub struct Rank(u32);

    impl Rank {
        #[allow(dead_code, reason = "a variant calls it")]
        fn merged(self) -> u32 {
            if self.0 == 77_777 { 88_888 } else { self.0 }
        }
    }

    impl Ord for Rank {
        fn cmp(&self, other: &Self) -> Ordering {
            other.0.cmp(&self.0)
        }
    }

    impl PartialOrd for Rank {
        fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
            Some(self.cmp(other))
        }
    }

    impl Key for Rank {}

    /// A derived order that contains the handwritten one.
    #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub struct Entry((Rank, ()));

    #[derive(Clone, Default, PartialEq)]
    pub struct Entries(Set<Entry>);

    impl StateMachine for Entries {
        type Op = Entry;

        fn update(&mut self, entry: &Entry) {
            self.0.insert(*entry);
        }
    }

    /// A set that gets its keys only from other sets.
    #[derive(Clone, Default, PartialEq)]
    pub struct Batches(Set<Rank>);

    impl StateMachine for Batches {
        type Op = Set<Rank>;

        fn update(&mut self, batch: &Set<Rank>) {
            self.0.merge(batch);
        }
    }

    /// A set whose precondition rules out the keys on which the variants are wrong.
    #[derive(Clone, Default, PartialEq)]
    pub struct LowRanks(Set<Rank>);

    impl StateBased for LowRanks {
        type Id = Rank;
        type Op = ();

        fn update(&mut self, me: Rank, (): &()) {
            self.0.insert(me);
        }

        fn merge(&mut self, other: &Self) {
            self.0.merge(&other.0);
        }

        fn precondition(&self, me: Rank, (): &()) -> bool {
            me.0 < 1_000
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn handwritten_total_order_is_proved() {
    proof::<ranked::Entries>().strict().run().assert_proved();
}

#[test]
#[ignore = "needs z3"]
fn order_that_is_wrong_only_on_excluded_keys_is_proved() {
    variant::<ranked::LowRanks>("collides")
        .strict()
        .run()
        .assert_proved();
}

#[test]
#[ignore = "needs z3"]
fn wrong_order_is_not_proved() {
    for variant in proof::<ranked::Entries>().variants() {
        assert!(!variant.is_inductive(), "{}", variant.name());
    }
    let report = variant::<ranked::Entries>("collides").run();
    assert_report(&report, Verdict::Unknown, "Rank(77777)");
    assert!(!variant::<ranked::Batches>("collides").is_inductive());
}
