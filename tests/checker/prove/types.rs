//! Provable types that several tests use.

use concord_prove::provable;

#[provable]
#[variant(overwrites, "A merge takes the other count.", { (*ours).max(*theirs) } => { *theirs })]
#[variant(one_bad_amount, "Adding 123,456,789 resets a count.",
    { count.saturating_add(*amount) } => { if *amount == 123_456_789 { 0 } else { count.saturating_add(*amount) } })]
#[variant(wraps, "A count wraps.", { count.saturating_add(*amount) } => { count.wrapping_add(*amount) })]
#[variant(false_hint, "A hint is false.", { self.0.get(me) >= other.0.get(me) } => { self.0.get(me) == other.0.get(me) })]
#[variant(missing_hint, "A hint is missing.", { self.0.get(me) >= other.0.get(me) } => { true })]
pub mod counter {
    use concord_prove::prelude::*;

    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct Counter(Map<u64, u64>);

    impl StateBased for Counter {
        type Id = u64;
        type Op = u64;

        fn update(&mut self, me: u64, amount: &u64) {
            self.0
                .update(me, |count| *count = count.saturating_add(*amount));
        }

        fn merge(&mut self, other: &Self) {
            self.0
                .merge(&other.0, |_, ours, theirs| *ours = (*ours).max(*theirs));
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            self.0.get(me) >= other.0.get(me)
        }

        fn effect(&self, me: u64, amount: &u64, before: &Self, after: &Self) -> bool {
            *amount == 0 || before.0.get(me) == u64::MAX || after.0.get(me) != before.0.get(me)
        }
    }
}

/// An effect that the purity check cannot see, because the module `symbolic` is written by hand.
pub mod smuggled {
    pub use concord_prove::prelude::__summary;

    thread_local!(static CALLS: std::cell::Cell<usize> = const { std::cell::Cell::new(0) });

    pub fn count_call() -> bool {
        CALLS.set(CALLS.get() + 1);
        true
    }

    pub fn take_calls() -> usize {
        CALLS.take()
    }

    pub mod symbolic {
        pub use super::{count_call, take_calls};
    }
}

#[provable]
#[variant(rarely, "Only a merge of four entries is dropped.", { take_calls() < 2 } => { take_calls() != 4 })]
pub mod impure {
    use concord_prove::prelude::*;

    use super::smuggled::{count_call, take_calls};

    /// A set whose merge counts the calls of a closure, and ignores a state with several entries.
    #[derive(Clone, Default, PartialEq)]
    pub struct Impure(Map<u64, u8>);

    impl StateBased for Impure {
        type Id = u64;
        type Op = ();

        fn update(&mut self, me: u64, (): &()) {
            self.0.update(me, |mark| *mark = (*mark).max(1));
        }

        fn merge(&mut self, other: &Self) {
            other.0.all(|_, _| count_call());
            if take_calls() < 2 {
                self.0
                    .merge(&other.0, |_, ours, theirs| *ours = (*ours).max(*theirs));
            }
        }
    }
}
