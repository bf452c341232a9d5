//! The store keys of sub-counters (CTR-3, CTR-4).

use concord_prove::{Proof, provable};

pub(super) fn proof() -> Proof {
    Proof::new::<naming::Keys>("counter/keys")
        .with_summary("Each direction, counter, node and generation has a key of its own, from which the counter is read back.")
        .restriction("counters have at most 3 characters, and nodes at most 2")
        .restriction(super::text::RESTRICTION)
        .restriction("retyped: the constant segments, the normal form of a counter's name, and the vectorized `slashes`, which a property test compares with this text")
}

concord_counter::counter_keys!(concord_counter::counter_writer;
    #[variant(nested_counter_is_own, "The sub-counters of `a/b` count for `a`.", { slashes(rest) == 1 } => { slashes(rest) >= 1 })]
    pub mod naming {
        use concord_prove::prelude::*;

        use crate::strings::{Char, Generation, MatchIndices, PushStr, SLASH, String, push_digits, slashes, str};

        const ROOT: &str = &[SLASH];
        const STATS: &str = &[SLASH, Char::Letter(u64::MAX), SLASH];

        #[derive(Clone, Copy, PartialEq)]
        pub enum Direction {
            Incr,
            Decr,
        }

        #[derive(Clone, PartialEq)]
        pub enum Place {
            Outside,
            Own,
            Nested,
        }

        /// The nonempty segments of a counter's name.
        pub type DataKey = Segments;

        pub struct Segments(pub Vec<String>);

        /// The name of a counter without its leading slash.
        #[derive(Clone, Copy, PartialEq)]
        pub enum Path {
            Root,
            Short(u64),
            Long(u64, u64),
            Nested(u64, u64),
        }

        #[derive(Clone, Copy, PartialEq)]
        pub struct Name {
            pub direction: Direction,
            pub path: Path,
            /// A letter, and perhaps another.
            pub node: (u64, Option<u64>),
            pub generation: Generation,
        }

        impl Direction {
            fn segment(self) -> &'static str {
                match self {
                    Self::Incr => const { &[Char::Letter(u64::MAX)] },
                    Self::Decr => const { &[Char::Letter(u64::MIN)] },
                }
            }
        }

        impl Segments {
            pub fn new(key: &str) -> Self {
                let segments = key.split(|any| *any == SLASH).filter(|segment| !segment.is_empty());
                Self(segments.map(<[_]>::to_vec).collect())
            }
        }

        impl Path {
            fn text(self) -> String {
                match self {
                    Self::Root => Vec::new(),
                    Self::Short(a) => vec![Char::Letter(a)],
                    Self::Long(a, b) => vec![Char::Letter(a), Char::Letter(b)],
                    Self::Nested(a, b) => vec![Char::Letter(a), SLASH, Char::Letter(b)],
                }
            }
        }

        impl Name {
            fn prefix(&self) -> String {
                let mut prefix = String::new();
                push_prefix(self.direction, &self.path.text(), &mut prefix);
                prefix
            }

            pub fn key(&self) -> String {
                let letters = [self.node.0].into_iter().chain(self.node.1);
                let node: String = letters.map(Char::Letter).collect();
                let mut key = self.prefix();
                push_writer(&node, &self.generation, &mut key);
                key
            }

            pub fn is_of(&self, (direction, counter): &(Direction, DataKey)) -> bool {
                joined(|| self.direction == *direction && DataKey::new(&self.path.text()).0 == counter.0)
            }
        }

        /// Each operation is about any two keys, so there is no state.
        #[derive(Clone, Default, PartialEq)]
        pub struct Keys;

        impl StateMachine for Keys {
            type Op = (Name, Name);

            fn update(&mut self, (one, other): &(Name, Name)) {
                let key = one.key();
                ensure("keys_are_distinct", joined(|| (key == other.key()) == (one == other)));
                ensure("counter_is_read_back", counter_of(&key).is_some_and(|counter| one.is_of(&counter)));
                ensure("prefix_is_read_back", prefix_of(&key) == Some(&one.prefix()));
                ensure("prefix_has_no_empty_segment", one.prefix().windows(2).all(|pair| pair != [SLASH; 2]));
                ensure("prefix_is_no_key", place(&one.prefix(), &one.prefix()) == Place::Outside);
                let view = other.prefix();
                let is_placed = || {
                    let is_own = (one.direction, one.path) == (other.direction, other.path);
                    let place = place(&view, &key);
                    (place == Place::Own) == is_own && (place == Place::Outside) != key.starts_with(&view)
                };
                ensure("query_finds_only_its_counter", joined(is_placed));
            }
        }
    }
);
