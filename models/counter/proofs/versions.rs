//! The versions of sub-counters (CTR-16, CTR-22).
//!
//! A replica is one generation of a node. After the loss of its disk, a node is a new replica with an empty state, and
//! the entries of its earlier generations survive only at its peers.

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<converging::Counter>("counter/versions")
        .with_summary("Versions converge, and an increment counts exactly once wherever a copy of it arrives.")
        .restriction("one direction of one counter; generations are unique; amounts fit (CTR-30)")
        .restriction("one letter stands for a node, and one for a generation (see `counter/keys`)")
        .restriction("retyped: a map stands for `Entries` (see `counter/entries`), and a commit enters it at once (nodes use a cache: see `counter/cache`)")
}

concord_counter::counter_version!(concord_counter::counter_writer;
    #[variant(node_keyed, "Every generation of a node writes the same entry, so a node that lost its disk loses counts.",
        { push_digits(generation, out); } => {})]
    #[variant(total_wraps, "A commit keeps only the low 32 bits of the total.",
        { self.total.saturating_add(amount) } => { self.total.saturating_add(amount) % (1 << 32) })]
    #[variant(priority_wraps, "The priority after the greatest one is 0.",
        { self.priority.saturating_add(1) } => { self.priority.wrapping_add(1) })]
    #[variant(no_tie_break, "A merge compares only priorities, which are equal once they saturate.",
        { self.max(other) } => { if other.priority > self.priority { other } else { self } })]
    pub mod converging {
        use concord_prove::prelude::*;

        use crate::strings::{Char, Generation, PushStr, SLASH, String, push_digits, str};

        pub type Shipped = Version;

        /// The version of each node's and generation's sub-counter.
        #[derive(Clone, Default, PartialEq)]
        pub struct Counter(pub Map<(u64, u64), Version>);

        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub struct Writer {
            pub node: u64,
            pub generation: u64,
        }

        /// A commit, after as many commits of 0 as raise the priority to `floor`. So a short run reaches the
        /// greatest priority.
        #[derive(Clone, PartialEq)]
        pub struct Commit {
            pub amount: u64,
            pub floor: u64,
        }

        /// Returns the letters of a writer's store key.
        fn key(me: Writer) -> (u64, u64) {
            let mut text = String::new();
            push_writer(&[Char::Letter(me.node)], &me.generation, &mut text);
            let mut letters = text.into_iter().filter_map(|any| match any {
                Char::Letter(letter) => Some(letter),
                Char::Slash => None,
            });
            (letters.next().unwrap_or_default(), letters.next().unwrap_or_default())
        }

        impl Counter {
            fn value(&self) -> i128 {
                self.0.sum(|_, version| version.total)
            }
        }

        impl StateBased for Counter {
            type Id = Writer;
            type Op = Commit;

            fn update(&mut self, me: Writer, commit: &Commit) {
                self.0.update(key(me), |version| {
                    let raised = Version {
                        priority: version.priority.max(commit.floor),
                        total: version.total,
                    };
                    *version = raised.after_commit(commit.amount);
                });
            }

            fn merge(&mut self, other: &Self) {
                self.0
                    .merge(&other.0, |_, ours, theirs| *ours = ours.join(*theirs));
            }

            fn precondition(&self, me: Writer, commit: &Commit) -> bool {
                commit.amount <= u64::MAX - self.0.get(key(me)).total
            }

            /// A merge keeps the greater total, so every increment of which a copy survives stays counted.
            fn agrees(&self, other: &Self) -> bool {
                let keeps_total =
                    |key, ours: &Version| ours.join(other.0.get(key)).total >= ours.total;
                ensure("no_lost_increment", self.0.all(keeps_total));
                true
            }

            /// No copy has a greater total than its writer has committed, so no increment counts twice.
            fn leads(&self, me: Writer, other: &Self) -> bool {
                let own = self.0.get(key(me));
                let copy = other.0.get(key(me));
                ensure("no_double_count", copy.total <= own.total);
                copy.priority <= own.priority
            }

            fn effect(&self, me: Writer, commit: &Commit, before: &Self, after: &Self) -> bool {
                ensure(
                    "counted_exactly_once",
                    after.value() == before.value() + i128::from(commit.amount),
                );
                let exceeded = self.0.get(key(me)).priority.max(commit.floor);
                ensure(
                    "priority_rises",
                    exceeded == u64::MAX || after.0.get(key(me)).priority > exceeded,
                );
                true
            }
        }
    }
);
