//! Sets of integers.

use concord::prove::provable;

#[provable]
pub mod edit {
    use concord::prove::prelude::*;

    /// An operation on a set.
    #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
    pub enum Edit {
        Add(u64),
        Remove(u64),
    }
}

#[provable]
pub mod grow_only {
    use concord::prove::prelude::*;

    /// A set without removal.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct GSet(Set<u64>);

    impl StateBased for GSet {
        type Id = u64;
        type Op = u64;

        fn update(&mut self, _: u64, item: &u64) {
            self.0.insert(*item);
        }

        fn merge(&mut self, other: &Self) {
            self.0.merge(&other.0);
        }

        fn effect(&self, _: u64, item: &u64, before: &Self, after: &Self) -> bool {
            after.0.contains(*item)
                && after.0.count() == before.0.count() + u64::from(!before.0.contains(*item))
        }
    }
}

#[provable]
#[variant(no_tombstone, "A removal leaves no trace, so any earlier state undoes it.",
    { self.removed.insert(item) } => { self.added.remove(item) })]
pub mod two_phase {
    use concord::prove::prelude::*;

    use super::edit::Edit;

    /// A set to which a removed item never returns.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct TwoPhaseSet {
        added: Set<u64>,
        removed: Set<u64>,
    }

    impl TwoPhaseSet {
        pub fn contains(&self, item: u64) -> bool {
            self.added.contains(item) && !self.removed.contains(item)
        }
    }

    impl StateBased for TwoPhaseSet {
        type Id = u64;
        type Op = Edit;

        fn update(&mut self, _: u64, edit: &Edit) {
            match *edit {
                Edit::Add(item) => self.added.insert(item),
                Edit::Remove(item) => self.removed.insert(item),
            }
        }

        fn merge(&mut self, other: &Self) {
            self.added.merge(&other.added);
            self.removed.merge(&other.removed);
        }

        fn precondition(&self, _: u64, edit: &Edit) -> bool {
            !matches!(*edit, Edit::Remove(item) if !self.contains(item))
        }

        fn invariant(&self) -> bool {
            self.removed.all(|item| self.added.contains(item))
        }

        fn effect(&self, _: u64, edit: &Edit, before: &Self, after: &Self) -> bool {
            match *edit {
                Edit::Add(item) => after.contains(item) != before.removed.contains(item),
                Edit::Remove(item) => !after.contains(item),
            }
        }
    }
}

/// After Yu and Rostad, "A low-cost set CRDT based on causal lengths" (2020).
#[provable]
pub mod causal_length {
    use concord::prove::prelude::*;

    use super::edit::Edit;

    /// A set that counts the additions and removals of each item. An odd count means that it is present.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct CausalLengthSet(Map<u64, u64>);

    impl CausalLengthSet {
        pub fn contains(&self, item: u64) -> bool {
            self.0.get(item) % 2 == 1
        }
    }

    impl StateBased for CausalLengthSet {
        type Id = u64;
        type Op = Edit;

        fn update(&mut self, _: u64, edit: &Edit) {
            let (Edit::Add(item) | Edit::Remove(item)) = *edit;
            if self.contains(item) != matches!(edit, Edit::Add(_)) {
                self.0.update(item, |length| *length += 1);
            }
        }

        fn merge(&mut self, other: &Self) {
            self.0
                .merge(&other.0, |_, ours, theirs| *ours = (*ours).max(*theirs));
        }

        fn precondition(&self, _: u64, edit: &Edit) -> bool {
            let (Edit::Add(item) | Edit::Remove(item)) = *edit;
            self.0.get(item) < u64::MAX
        }

        /// An operation wins, unless another replica has a longer history of the item.
        fn effect(&self, _: u64, edit: &Edit, before: &Self, after: &Self) -> bool {
            let (Edit::Add(item) | Edit::Remove(item)) = *edit;
            before.0.get(item) > self.0.get(item)
                || after.contains(item) == matches!(edit, Edit::Add(_))
        }
    }
}

/// After Bieniusa et al., "An optimized conflict-free replicated set" (2012).
#[provable]
#[variant(seen_dot_is_new, "A merge takes the last addition that it has seen for a new one.",
    { *theirs > self.seen.get(writer) } => { *theirs >= self.seen.get(writer) })]
pub mod observed_remove {
    use concord::prove::prelude::*;

    use super::super::clock::vector::Clock;
    use super::edit::Edit;

    /// An add-wins set without tombstones.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct OrSet {
        seen: Clock,
        /// The number of the surviving addition of each item and writer.
        dots: Map<(u64, u64), u64>,
    }

    impl OrSet {
        pub fn contains(&self, item: u64) -> bool {
            self.dots.any(|(other, _), _| other == item)
        }
    }

    impl StateBased for OrSet {
        type Id = u64;
        type Op = Edit;

        fn update(&mut self, me: u64, edit: &Edit) {
            match *edit {
                Edit::Add(item) => self.dots.set((item, me), self.seen.tick(me)),
                Edit::Remove(item) => self.dots.retain(|(other, _), _| other != item),
            }
        }

        fn merge(&mut self, other: &Self) {
            self.dots
                .retain(|key, ours| *ours > other.seen.get(key.1) || *ours == other.dots.get(key));
            self.dots.merge(&other.dots, |(_, writer), ours, theirs| {
                if *theirs > self.seen.get(writer) {
                    *ours = *theirs;
                }
            });
            self.seen.merge(&other.seen);
        }

        fn precondition(&self, me: u64, _: &Edit) -> bool {
            self.seen.can_tick(me)
        }

        fn invariant(&self) -> bool {
            self.dots
                .all(|(_, writer), dot| *dot <= self.seen.get(writer))
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            self.seen.leads(me, &other.seen)
        }

        /// An addition always wins. A removal spares exactly the additions that it has not seen.
        fn effect(&self, _: u64, edit: &Edit, before: &Self, after: &Self) -> bool {
            match *edit {
                Edit::Add(item) => after.contains(item),
                Edit::Remove(item) => {
                    let mut expected = before.dots.clone();
                    expected.retain(|(other, writer), dot| {
                        other != item || *dot > self.seen.get(writer)
                    });
                    after.dots == expected
                }
            }
        }
    }
}

#[provable]
#[variant(removes_unseen_additions, "A removal also removes the additions that are concurrent with it.",
    { other != *item || !tags.contains((other, tag)) } => { other != *item })]
pub mod by_operations {
    use concord::prove::prelude::*;

    use super::super::clock::vector::Clock;
    use super::edit::Edit;

    /// The writer and the number of an addition.
    type Tag = (u64, u64);

    /// An add-wins set whose removals list the additions that they have seen.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct OpOrSet {
        seen: Clock,
        tags: Set<(u64, Tag)>,
    }

    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    pub enum Change {
        Add(u64, Tag),
        Remove(u64, Set<(u64, Tag)>),
    }

    impl OpOrSet {
        pub fn contains(&self, item: u64) -> bool {
            self.tags.any(|(other, _)| other == item)
        }
    }

    impl OpBased for OpOrSet {
        type Id = u64;
        type Op = Edit;
        type Message = Change;

        fn prepare(&self, me: u64, edit: &Edit) -> Change {
            match *edit {
                Edit::Add(item) => Change::Add(item, (me, self.seen.get(me) + 1)),
                Edit::Remove(item) => {
                    let mut tags = self.tags.clone();
                    tags.retain(|(other, _)| other == item);
                    Change::Remove(item, tags)
                }
            }
        }

        fn apply(&mut self, change: &Change) {
            match change {
                Change::Add(item, tag) => {
                    self.seen.observe(tag.0, tag.1);
                    self.tags.insert((*item, *tag));
                }
                Change::Remove(item, tags) => self
                    .tags
                    .retain(|(other, tag)| other != *item || !tags.contains((other, tag))),
            }
        }

        fn precondition(&self, me: u64, _: &Edit) -> bool {
            self.seen.can_tick(me)
        }

        fn invariant(&self) -> bool {
            self.tags
                .all(|(_, (writer, number))| number <= self.seen.get(writer))
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            self.seen.leads(me, &other.seen)
        }

        fn effect(&self, _: u64, edit: &Edit, after: &Self) -> bool {
            match *edit {
                Edit::Add(item) => after.contains(item),
                Edit::Remove(item) => !after.contains(item),
            }
        }
    }
}
