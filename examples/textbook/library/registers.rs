//! Registers.

use concord::prove::provable;

#[provable]
pub mod maximum {
    use concord::prove::prelude::*;

    /// The greatest value that was written, if any.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct MaxRegister(Option<i64>);

    impl StateBased for MaxRegister {
        type Id = u64;
        type Op = i64;

        fn update(&mut self, _: u64, value: &i64) {
            self.0 = self.0.max(Some(*value));
        }

        fn merge(&mut self, other: &Self) {
            self.0 = self.0.max(other.0);
        }

        fn effect(&self, _: u64, value: &i64, before: &Self, after: &Self) -> bool {
            if before.0 < Some(*value) {
                after.0 == Some(*value)
            } else {
                after == before
            }
        }
    }
}

#[provable]
#[variant(no_tie_break, "Nothing orders two writes with the same time.", { (self.time, self.writer) } => { (self.time, 0) })]
#[variant(three_bit_writer, "Only three bits of the writer break a tie.",
    { (self.time, self.writer) } => { (self.time, self.writer % 8) })]
#[variant(time_overflows, "A write after the last time overflows.", { self.time < u64::MAX } => { true })]
pub mod last_writer_wins {
    use concord::prove::prelude::*;

    /// The value with the greatest timestamp. The writer's id breaks ties.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
    pub struct LwwRegister {
        time: u64,
        writer: u64,
        pub value: Option<u64>,
    }

    /// A write, with the time on the writer's clock, which may be wrong.
    #[derive(Clone, Debug, PartialEq, Eq, Hash)]
    pub struct Write {
        pub now: u64,
        pub value: Option<u64>,
    }

    impl LwwRegister {
        fn stamp(&self) -> (u64, u64) {
            (self.time, self.writer)
        }
    }

    impl StateBased for LwwRegister {
        type Id = u64;
        type Op = Write;

        fn update(&mut self, me: u64, write: &Write) {
            *self = Self {
                time: write.now.max(self.time + 1),
                writer: me,
                value: write.value,
            };
        }

        fn merge(&mut self, other: &Self) {
            if other.stamp() > self.stamp() {
                *self = *other;
            }
        }

        fn precondition(&self, _: u64, _: &Write) -> bool {
            self.time < u64::MAX
        }

        fn agrees(&self, other: &Self) -> bool {
            self.stamp() != other.stamp() || self == other
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            other.writer != me || other.time <= self.time
        }

        /// A write wins, unless a write that it has not seen does.
        fn effect(&self, _: u64, write: &Write, before: &Self, after: &Self) -> bool {
            after.value == write.value || after == before && before != self
        }
    }
}

#[provable]
#[variant(dot_from_siblings, "A write numbers itself after its replica's surviving write, and so reuses a number.",
    { let dot = self.seen.tick(me); } => { let dot = self.siblings.get(me).dot + 1; self.seen.observe(me, dot); })]
pub mod multi_value {
    use concord::prove::prelude::*;

    use super::super::clock::vector::Clock;

    /// The values of all writes that no later write has seen.
    #[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
    pub struct MvRegister {
        seen: Clock,
        siblings: Map<u64, Sibling>,
    }

    /// The surviving write of one replica.
    #[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Hash)]
    pub struct Sibling {
        dot: u64,
        value: u64,
    }

    impl StateBased for MvRegister {
        type Id = u64;
        type Op = u64;

        fn update(&mut self, me: u64, value: &u64) {
            let dot = self.seen.tick(me);
            self.siblings = Map::default();
            self.siblings.set(me, Sibling { dot, value: *value });
        }

        fn merge(&mut self, other: &Self) {
            self.siblings.retain(|writer, ours| {
                ours.dot > other.seen.get(writer) || ours.dot == other.siblings.get(writer).dot
            });
            self.siblings
                .merge(&other.siblings, |writer, ours, theirs| {
                    if theirs.dot > self.seen.get(writer) {
                        *ours = *theirs;
                    }
                });
            self.seen.merge(&other.seen);
        }

        fn precondition(&self, me: u64, _: &u64) -> bool {
            self.seen.can_tick(me)
        }

        fn invariant(&self) -> bool {
            self.siblings
                .all(|writer, sibling| 0 < sibling.dot && sibling.dot <= self.seen.get(writer))
        }

        fn agrees(&self, other: &Self) -> bool {
            self.siblings.all(|writer, ours| {
                let theirs = other.siblings.get(writer);
                ours.dot != theirs.dot || *ours == theirs
            })
        }

        fn leads(&self, me: u64, other: &Self) -> bool {
            self.seen.leads(me, &other.seen)
        }

        /// A write survives, and so do exactly the writes that it has not seen.
        fn effect(&self, me: u64, value: &u64, before: &Self, after: &Self) -> bool {
            let mut expected = before.siblings.clone();
            expected.retain(|writer, sibling| sibling.dot > self.seen.get(writer));
            expected.set(
                me,
                Sibling {
                    dot: self.seen.get(me) + 1,
                    value: *value,
                },
            );
            after.siblings == expected
        }
    }
}
