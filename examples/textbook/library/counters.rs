//! Counters.

use concord::prove::provable;

#[provable]
#[variant(wraps, "A count wraps around, and the old count then wins every merge.",
    { count.saturating_add(*amount) } => { count.wrapping_add(*amount) })]
#[variant(ignores_ids_from_64, "A merge ignores the replicas that a 64-bit mask cannot hold.",
    { |_, ours, theirs| *ours = (*ours).max(*theirs) } => {
        |id, ours, theirs| if id < 64 { *ours = (*ours).max(*theirs) }
    })]
#[variant(eight_slots, "A state with eight counts takes no further one.",
    { self.0.merge(&other.0, |_, ours, theirs| *ours = (*ours).max(*theirs)); } => {
        let is_full = self.0.count() >= 8;
        self.0.merge(&other.0, |_, ours, theirs| if !is_full || *ours > 0 { *ours = (*ours).max(*theirs) });
    })]
pub mod grow_only {
    use concord::prove::prelude::*;

    /// The sum of one count for each replica. A count saturates.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct GCounter(pub Map<u64, u64>);

    impl GCounter {
        pub fn value(&self) -> i128 {
            self.0.sum(|_, count| *count)
        }
    }

    impl StateBased for GCounter {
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

        /// An increment counts exactly once, unless it saturates.
        fn effect(&self, me: u64, amount: &u64, before: &Self, after: &Self) -> bool {
            let counted = (*amount).min(u64::MAX - self.0.get(me));
            after.value() == before.value() + i128::from(counted)
        }
    }
}

#[provable]
#[variant(decrements_not_merged, "A merge forgets the decrements.", { self.down.merge(&other.down); } => {})]
pub mod up_and_down {
    use concord::prove::prelude::*;

    use super::grow_only::GCounter;

    /// The difference of two grow-only counters.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct PnCounter {
        up: GCounter,
        down: GCounter,
    }

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    pub enum Change {
        Increment(u64),
        Decrement(u64),
    }

    impl PnCounter {
        pub fn value(&self) -> i128 {
            self.up.value() - self.down.value()
        }
    }

    impl StateBased for PnCounter {
        type Id = u64;
        type Op = Change;

        fn update(&mut self, me: u64, change: &Change) {
            match change {
                Change::Increment(amount) => self.up.update(me, amount),
                Change::Decrement(amount) => self.down.update(me, amount),
            }
        }

        fn merge(&mut self, other: &Self) {
            self.up.merge(&other.up);
            self.down.merge(&other.down);
        }

        fn precondition(&self, me: u64, change: &Change) -> bool {
            match *change {
                Change::Increment(amount) => amount <= u64::MAX - self.up.0.get(me),
                Change::Decrement(amount) => amount <= u64::MAX - self.down.0.get(me),
            }
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            self.up.leads(me, &other.up) && self.down.leads(me, &other.down)
        }

        fn effect(&self, _: u64, change: &Change, before: &Self, after: &Self) -> bool {
            match *change {
                Change::Increment(amount) => after.value() == before.value() + i128::from(amount),
                Change::Decrement(amount) => after.value() == before.value() - i128::from(amount),
            }
        }
    }
}

#[provable]
#[variant(saturates, "The sum saturates, so the order of a large increment and a decrement matters.",
    { self.0.wrapping_add(*amount) } => { self.0.saturating_add(*amount) })]
pub mod by_operations {
    use concord::prove::prelude::*;

    /// One integer, to which every replica adds every amount.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct OpCounter(i64);

    impl OpBased for OpCounter {
        type Id = u64;
        type Op = i64;
        type Message = i64;

        fn prepare(&self, _: u64, amount: &i64) -> i64 {
            *amount
        }

        fn apply(&mut self, amount: &i64) {
            self.0 = self.0.wrapping_add(*amount);
        }
    }
}

/// After Balegas et al., "Extending eventually consistent cloud databases for enforcing numeric invariants" (2015).
#[provable]
#[variant(spends_all_additions, "A replica spends what any replica has added, so two can spend it twice.",
    { self.rights(me) } => { self.0.sum(|_, any| any.added) - self.0.sum(|_, any| any.spent) })]
pub mod bounded {
    use concord::prove::prelude::*;

    /// A counter from which each replica takes only the rights that it has added or was given.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct BoundedCounter(Map<u64, Account>);

    /// The totals that one replica writes.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct Account {
        added: u64,
        /// The amount that was taken or given away.
        spent: u64,
        given: Map<u64, u64>,
    }

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    pub enum Change {
        Add(u64),
        Take(u64),
        Give { to: u64, amount: u64 },
    }

    impl Account {
        fn includes(&self, other: &Self) -> bool {
            self.added >= other.added
                && self.spent >= other.spent
                && other.given.all(|to, total| self.given.get(to) >= *total)
        }
    }

    impl BoundedCounter {
        /// Returns the amount that a replica may take or give.
        pub fn rights(&self, replica: u64) -> i128 {
            let account = self.0.get(replica);
            let received = self.0.sum(|_, giver| giver.given.get(replica));
            i128::from(account.added) + received - i128::from(account.spent)
        }

        fn can_spend(&self, me: u64, amount: u64) -> bool {
            i128::from(amount) <= self.rights(me) && amount <= u64::MAX - self.0.get(me).spent
        }
    }

    impl StateBased for BoundedCounter {
        type Id = u64;
        type Op = Change;

        fn update(&mut self, me: u64, change: &Change) {
            self.0.update(me, |account| match *change {
                Change::Add(amount) => account.added = account.added.saturating_add(amount),
                Change::Take(amount) => account.spent += amount,
                Change::Give { to, amount } => {
                    account.spent += amount;
                    account
                        .given
                        .update(to, |total| *total = total.saturating_add(amount));
                }
            });
        }

        fn merge(&mut self, other: &Self) {
            self.0.merge(&other.0, |_, ours, theirs| {
                ours.added = ours.added.max(theirs.added);
                ours.spent = ours.spent.max(theirs.spent);
                ours.given.merge(&theirs.given, |_, ours, theirs| {
                    *ours = (*ours).max(*theirs)
                });
            });
        }

        fn precondition(&self, me: u64, change: &Change) -> bool {
            match *change {
                Change::Add(_) => true,
                Change::Take(amount) | Change::Give { amount, .. } => self.can_spend(me, amount),
            }
        }

        /// No replica has spent more than it had.
        fn invariant(&self) -> bool {
            self.0.all(|replica, _| self.rights(replica) >= 0)
        }

        /// Each account has one writer, so one of any two copies is the later one.
        fn agrees(&self, other: &Self) -> bool {
            self.0.all(|replica, ours| {
                let theirs = other.0.get(replica);
                ours.includes(&theirs) || theirs.includes(ours)
            })
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            self.0.get(me).includes(&other.0.get(me))
        }
    }
}
