//! Flags, which are initially off. The operation is the new value.

use concord::prove::provable;

#[provable]
#[variant(disable_without_clock, "Disabling forgets the enables, so any earlier state brings them back.",
    { self.cancelled = self.enables.clone(); } => { self.enables = Map::default(); })]
pub mod enable_wins {
    use concord::prove::prelude::*;

    /// A flag that is on while some enable was seen by no disable.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct EnableWinsFlag {
        /// The number of enables of each replica.
        enables: Map<u64, u64>,
        /// The number of those that some disable has seen.
        cancelled: Map<u64, u64>,
    }

    impl EnableWinsFlag {
        pub fn is_on(&self) -> bool {
            self.enables
                .any(|replica, count| *count > self.cancelled.get(replica))
        }
    }

    impl StateBased for EnableWinsFlag {
        type Id = u64;
        type Op = bool;

        fn update(&mut self, me: u64, is_on: &bool) {
            if *is_on {
                self.enables.update(me, |count| *count += 1);
            } else {
                self.cancelled = self.enables.clone();
            }
        }

        fn merge(&mut self, other: &Self) {
            for (ours, theirs) in [
                (&mut self.enables, &other.enables),
                (&mut self.cancelled, &other.cancelled),
            ] {
                ours.merge(theirs, |_, ours, theirs| *ours = (*ours).max(*theirs));
            }
        }

        fn precondition(&self, me: u64, _: &bool) -> bool {
            self.enables.get(me) < u64::MAX
        }

        fn invariant(&self) -> bool {
            self.cancelled
                .all(|replica, count| *count <= self.enables.get(replica))
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            self.enables.get(me) >= other.enables.get(me)
        }

        /// An enable always wins. A disable wins unless there is a surviving enable that it has not seen.
        fn effect(&self, _: u64, is_on: &bool, before: &Self, after: &Self) -> bool {
            let has_unseen = before.enables.any(|replica, count| {
                *count > self.enables.get(replica).max(before.cancelled.get(replica))
            });
            after.is_on() == (*is_on || has_unseen)
        }
    }
}

#[provable]
pub mod disable_wins {
    use concord::prove::prelude::*;

    use super::enable_wins::EnableWinsFlag;

    /// A flag that is on if it was ever enabled, and every disable was seen by an enable.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct DisableWinsFlag {
        was_enabled: bool,
        disabled: EnableWinsFlag,
    }

    impl DisableWinsFlag {
        pub fn is_on(&self) -> bool {
            self.was_enabled && !self.disabled.is_on()
        }
    }

    impl StateBased for DisableWinsFlag {
        type Id = u64;
        type Op = bool;

        fn update(&mut self, me: u64, is_on: &bool) {
            self.was_enabled |= *is_on;
            self.disabled.update(me, &!*is_on);
        }

        fn merge(&mut self, other: &Self) {
            self.was_enabled |= other.was_enabled;
            self.disabled.merge(&other.disabled);
        }

        fn precondition(&self, me: u64, is_on: &bool) -> bool {
            self.disabled.precondition(me, &!*is_on)
        }

        fn invariant(&self) -> bool {
            self.disabled.invariant()
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            self.disabled.leads(me, &other.disabled)
        }

        /// A disable always wins. An enable wins if it has seen everything.
        fn effect(&self, _: u64, is_on: &bool, before: &Self, after: &Self) -> bool {
            if *is_on {
                before != self || after.is_on()
            } else {
                !after.is_on()
            }
        }
    }
}
