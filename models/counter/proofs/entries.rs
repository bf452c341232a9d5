//! The merge of packed entries, and the increases that it reports (CTR-22).

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<merging::Merges>("counter/entries")
        .with_summary("A merge keeps the greater version of each key, and reports exactly the changes and the increase of each counter.")
        .restriction("a merge has at most 3 entries of one counter on each side, and 5 together; increases are over at most 3 entries of any counters")
        .restriction(super::text::RESTRICTION)
        .restriction("retyped: the fields of `Entries` and `Changes`, and the vectorized `has_one_slash`, which a property test compares with this text")
}

concord_counter::counter_entries!(
    #[variant(same_size_is_same_keys, "Two lists whose keys have equal lengths are taken to have equal keys.",
        { self.ends == other.ends && self.keys == other.keys } => { self.ends == other.ends })]
    #[variant(nested_counter_adds_up, "The increase of `a/b` counts for `a`.", { && has_one_slash(writer) } => {})]
    #[allow(
        clippy::len_without_is_empty,
        reason = "the text has only the methods of a merge"
    )]
    pub mod merging {
        use std::cmp::Ordering;

        use concord_prove::prelude::*;

        use crate::converging::Shipped;
        use crate::naming::{DataKey, Direction, Name, Path, counter_of, prefix_of};
        use crate::strings::{PushStr, SLASH, String, slashes, str};

        /// A shipped version whose comparisons join their paths, which would otherwise multiply with those of the keys.
        #[derive(Clone, Copy, Default, PartialEq)]
        pub struct Version {
            pub priority: u64,
            pub total: u64,
        }

        #[derive(Default)]
        pub struct Entries {
            keys: String,
            ends: Vec<usize>,
            versions: Vec<Version>,
        }

        pub struct Changes {
            pub entries: Entries,
            pub increases: Vec<((Direction, DataKey), u64)>,
        }

        impl Version {
            fn shipped(self) -> Shipped {
                Shipped {
                    priority: self.priority,
                    total: self.total,
                }
            }

            fn join(self, other: Self) -> Self {
                let Shipped { priority, total } = joined(|| self.shipped().join(other.shipped()));
                Self { priority, total }
            }
        }

        impl PartialOrd for Version {
            fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
                self.shipped().partial_cmp(&other.shipped())
            }

            fn gt(&self, other: &Self) -> bool {
                joined(|| self.shipped() > other.shipped())
            }
        }

        fn has_one_slash(text: &str) -> bool {
            slashes(text) == 1
        }

        impl Entries {
            pub fn of(entries: impl Iterator<Item = (String, Version)>) -> Self {
                let mut packed = Self::default();
                entries.for_each(|(key, version)| packed.push(&key, version));
                packed
            }

            /// Returns the number of entries with this key, and the version of the last one.
            fn find(&self, key: &str) -> (u64, Version) {
                self.iter()
                    .fold((0, Version::default()), |found, (other, version)| {
                        joined(|| {
                            if other == key {
                                (found.0.saturating_add(1), version)
                            } else {
                                found
                            }
                        })
                    })
            }
        }

        /// The version that each of some nodes has written, for one counter.
        type Versions = List<(u64, Version), 3>;

        #[derive(Clone, PartialEq)]
        pub enum Op {
            /// `probe` is any node, so that the properties hold for all.
            Merge {
                ours: Versions,
                theirs: Versions,
                probe: u64,
            },
            Increase(List<Rise, 3>),
        }

        /// A sub-counter whose total changes.
        #[derive(Clone, PartialEq)]
        pub struct Rise {
            /// Without a path, the key belongs to no counter.
            path: Option<Path>,
            node: u64,
            old: u64,
            new: u64,
        }

        fn name(path: Path, node: u64) -> Name {
            Name {
                direction: Direction::Incr,
                path,
                node: (node, None),
                generation: 0,
            }
        }

        fn check_merge(ours: &Versions, theirs: &Versions, probe: u64) {
            let key = |node| name(Path::Root, node).key();
            let pack = |list: &Versions| {
                Entries::of(list.iter().map(|(node, version)| (key(*node), *version)))
            };
            let mut merged = pack(ours);
            let changes = merged.merge(pack(theirs));

            let keys: Vec<_> = merged.iter().map(|(key, _)| key).collect();
            ensure(
                "keys_ascend",
                joined(|| keys.is_sorted_by(|a, b| joined(|| a < b))),
            );
            let [old, sent, new, changed] = [&pack(ours), &pack(theirs), &merged, &changes.entries]
                .map(|any| any.find(&key(probe)));
            ensure(
                "greater_version_wins",
                joined(|| new == (old.0.max(sent.0), old.1.join(sent.1))),
            );
            let expected = joined(|| {
                if sent.1 > old.1 {
                    sent
                } else {
                    Default::default()
                }
            });
            ensure("changes_are_exact", joined(|| changed == expected));
            let reported = changes.increases.iter().map(|(_, amount)| *amount);
            let actual = theirs.iter().map(|&(node, new)| {
                let (_, old) = pack(ours).find(&key(node));
                only_if(|| new > old, new.total.wrapping_sub(old.total))
            });
            ensure("increases_add_up", sum(reported) == sum(actual));
        }

        fn check_increases(rises: &[Rise]) {
            let version = |total| Version { priority: 0, total };
            let key = |rise: &Rise| {
                rise.path
                    .map_or_else(|| vec![SLASH], |path| name(path, rise.node).key())
            };
            let entries = Entries::of(rises.iter().map(|rise| (key(rise), version(rise.new))));
            let previous: Vec<_> = rises.iter().map(|rise| version(rise.old)).collect();
            let increases = entries.increases_over(&previous);

            let paths = || rises.iter().filter_map(|rise| rise.path);
            let is_exact = |path| {
                let reported = increases
                    .iter()
                    .map(|(counter, amount)| only_if(|| name(path, 0).is_of(counter), *amount));
                let actual = rises.iter().map(|rise| {
                    only_if(|| rise.path == Some(path), rise.new.wrapping_sub(rise.old))
                });
                sum(reported) == sum(actual)
            };
            let is_known = |(counter, _): &_| paths().any(|path| name(path, 0).is_of(counter));
            ensure(
                "each_counter_gets_its_increase",
                joined(|| paths().all(is_exact)),
            );
            ensure(
                "no_other_counter_rises",
                increases
                    .iter()
                    .all(|increase| joined(|| is_known(increase))),
            );
        }

        fn only_if(condition: impl Fn() -> bool, amount: u64) -> u64 {
            joined(|| if condition() { amount } else { 0 })
        }

        fn sum(amounts: impl Iterator<Item = u64>) -> u64 {
            amounts.fold(0, u64::wrapping_add)
        }

        /// Each operation is about any entries, so there is no state.
        #[derive(Clone, Default, PartialEq)]
        pub struct Merges;

        impl StateMachine for Merges {
            type Op = Op;

            fn update(&mut self, op: &Op) {
                match op {
                    // The precondition saves no paths, because `update` is explored without it.
                    _ if !self.precondition(op) => {}
                    Op::Merge {
                        ours,
                        theirs,
                        probe,
                    } => check_merge(ours, theirs, *probe),
                    Op::Increase(rises) => check_increases(rises),
                }
            }

            fn precondition(&self, op: &Op) -> bool {
                let ascends = |list: &Versions| list.is_sorted_by(|a, b| a.0 < b.0);
                match op {
                    Op::Merge { ours, theirs, .. } => {
                        ours.len() + theirs.len() <= 5 && ascends(ours) && ascends(theirs)
                    }
                    // `counter/keys` covers long segments.
                    Op::Increase(rises) => rises
                        .iter()
                        .all(|rise| !matches!(rise.path, Some(Path::Long(..)))),
                }
            }
        }
    }
);
