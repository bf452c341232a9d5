//! Maps from integers to integers.

use concord::prove::provable;

#[provable]
#[variant(removal_drops_the_entry, "A removal keeps no timestamp, so any earlier state undoes it.",
    { self.0.update(*key, |register| register.update(me, write)); } => {
        self.0.update(*key, |register| register.update(me, write));
        self.0.retain(|_, register| register.value.is_some());
    })]
pub mod last_writer_wins {
    use concord::prove::prelude::*;

    use super::super::registers::last_writer_wins::{LwwRegister, Write};

    /// A last-writer-wins register for each key. Writing `None` removes a key.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct LwwMap(Map<u64, LwwRegister>);

    impl StateBased for LwwMap {
        type Id = u64;
        type Op = (u64, Write);

        fn update(&mut self, me: u64, (key, write): &Self::Op) {
            self.0.update(*key, |register| register.update(me, write));
        }

        fn merge(&mut self, other: &Self) {
            self.0.merge(&other.0, |_, ours, theirs| ours.merge(theirs));
        }

        fn precondition(&self, me: u64, (key, write): &Self::Op) -> bool {
            self.0.get(*key).precondition(me, write)
        }

        fn agrees(&self, other: &Self) -> bool {
            self.0.all(|key, ours| ours.agrees(&other.0.get(key)))
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            other.0.all(|key, theirs| self.0.get(key).leads(me, theirs))
        }

        /// A write affects its key as it does a register, and no other key.
        fn effect(&self, me: u64, (key, write): &Self::Op, before: &Self, after: &Self) -> bool {
            let mut expected = before.clone();
            expected.0.set(*key, after.0.get(*key));
            *after == expected
                && self
                    .0
                    .get(*key)
                    .effect(me, write, &before.0.get(*key), &after.0.get(*key))
        }
    }
}
