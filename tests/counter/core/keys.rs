//! CTR-1 to CTR-4 and CTR-6: keys as paths, and values as bytes.

use common::cases;
use concord_counter::keys::{self, Place};
use concord_counter::{DataKey, Direction, Generation};
use concord_merkle::key::{below, escape, floor, norm};
use concord_merkle::value::{decode, encode};
use proptest::prelude::*;

/// Generates paths rich in the special cases of CTR-1, and arbitrary strings.
fn path() -> impl Strategy<Value = String> {
    prop_oneof![
        4 => "(/|\\.|\\.\\.|a|b|%|%2F|é| |\\\\){0,12}",
        1 => any::<String>(),
    ]
}

fn normal() -> impl Strategy<Value = String> {
    path().prop_map(|path| norm(&path))
}

/// Generates a node id, which is one path segment.
fn segment() -> impl Strategy<Value = String> {
    "[a-c%.]{1,3}".prop_filter("a dot segment", |id| norm(id) == format!("/{id}"))
}

fn direction() -> impl Strategy<Value = Direction> {
    prop_oneof![Just(Direction::Incr), Just(Direction::Decr)]
}

/// Implements CTR-1 literally, with a stack of segments.
fn segments(path: &str) -> Vec<&str> {
    let mut stack = Vec::new();
    for segment in path.split('/') {
        if segment == ".." {
            stack.pop();
        } else if !segment.is_empty() && segment != "." {
            stack.push(segment);
        }
    }
    stack
}

proptest! {
    #![proptest_config(cases(256))]

    #[test]
    fn normalization_is_idempotent(path in path()) {
        let normal = norm(&path);
        prop_assert_eq!(norm(&normal), normal.clone());
        prop_assert!(normal.starts_with('/'));
        prop_assert_eq!(normal.ends_with('/'), normal == "/");
        let expected = segments(&path);
        let kept: Vec<&str> = normal.split('/').filter(|part| !part.is_empty()).collect();
        prop_assert_eq!(kept, expected);
    }

    #[test]
    fn full_key_is_normalized_and_stays_in_its_namespace(
        path in path(), direction in direction(), node in segment(), generation: [u8; 16],
    ) {
        let (key, generation) = (DataKey::new(&path), Generation(generation));
        let full = keys::full(direction, &key, &node, &generation);
        let namespace = format!("/STATS/{}", direction.segment());
        let joined = format!("{namespace}/{}/{node}/{generation}", norm(&path));
        prop_assert_eq!(&norm(&joined), &full);
        prop_assert!(below(&namespace, &full).is_some());
        let prefix = norm(&format!("{namespace}/{}", key.as_str()));
        let least = keys::prefix(direction, &key);
        prop_assert_eq!(least, floor(&prefix));
    }

    #[test]
    fn full_key_parses_into_its_parts(
        path in path(), direction in direction(), node in segment(), generation: [u8; 16],
    ) {
        let (key, generation) = (DataKey::new(&path), Generation(generation));
        let full = keys::full(direction, &key, &node, &generation);
        let mut parts = full.rsplitn(3, '/');
        prop_assert_eq!(parts.next().and_then(Generation::parse), Some(generation));
        prop_assert_eq!(parts.next(), Some(node.as_str()));
        let rest = parts.next().and_then(|rest| rest.strip_prefix("/STATS/")).unwrap_or_default();
        let (namespace, data) = rest.split_at(4);
        prop_assert_eq!(namespace, direction.segment());
        prop_assert_eq!(if data.is_empty() { "/" } else { data }, key.as_str());
    }

    /// Compares with the definition by segments: a key is below a prefix if it extends the prefix's segments.
    #[test]
    fn below_matches_the_segment_prefix_definition(prefix in normal(), rest in path(), any in normal()) {
        for key in [norm(&format!("{prefix}/{rest}")), any, prefix.clone()] {
            let (of_prefix, of_key) = (segments(&prefix), segments(&key));
            let is_below = of_key.len() > of_prefix.len() && of_key.starts_with(&of_prefix);
            let rest = is_below.then(|| of_key[of_prefix.len()..].join("/"));
            prop_assert_eq!(below(&prefix, &key), rest.as_deref(), "{} {}", prefix, key);
        }
    }

    /// Queries rely on the keys below a prefix being contiguous, starting at its floor.
    #[test]
    fn keys_below_a_prefix_are_contiguous_from_its_floor(
        prefix in normal(), rests in prop::collection::vec(path(), 0..6), others in prop::collection::vec(normal(), 0..6),
    ) {
        let rests = rests.iter().map(|rest| norm(&format!("{prefix}/{rest}")));
        let mut keys: Vec<String> = rests.chain(others).collect();
        keys.sort_unstable();
        let floor = floor(&prefix);
        let from_floor = keys.iter().filter(|key| **key >= floor);
        let first: Vec<_> = from_floor.take_while(|key| below(&prefix, key).is_some()).collect();
        let all: Vec<_> = keys.iter().filter(|key| below(&prefix, key).is_some()).collect();
        // The root is not below itself, and is the only key that is its own floor.
        if prefix != "/" {
            prop_assert_eq!(first, all);
        }
    }

    /// With the fix for C-6, a sub-counter belongs to a counter exactly if it is built from its data key (CTR-S11).
    #[test]
    fn a_sub_counter_belongs_to_one_data_key(
        one in path(), other in path(), nested in segment(), direction in direction(), node in segment(), generation: [u8; 16],
    ) {
        let below = DataKey::new(&format!("{one}/{nested}"));
        let (one, other) = (DataKey::new(&one), DataKey::new(&other));
        let view = keys::prefix(direction, &one);
        for key in [&one, &other, &below] {
            let full = keys::full(direction, key, &node, &Generation(generation));
            let place = keys::place(&view, &full);
            prop_assert_eq!(place == Place::Own, *key == one, "{:?} {:?}", one, key);
        }
    }

    #[test]
    fn escaping_is_injective_and_yields_one_segment(one in path(), other in path()) {
        for id in [&one, &other] {
            let escaped = escape(id);
            let expected = if id.is_empty() { "/".to_owned() } else { format!("/{escaped}") };
            prop_assert_eq!(norm(&escaped), expected);
        }
        prop_assert_eq!(escape(&one) == escape(&other), one == other);
    }

    #[test]
    fn value_encoding_round_trips(value: u64, more in prop::collection::vec(any::<u8>(), 0..12)) {
        let bytes = encode(value);
        prop_assert_eq!(decode(&bytes), value);
        prop_assert_eq!(bytes.as_slice(), value.to_be_bytes());
        prop_assert_eq!(decode(&[&bytes, more.as_slice()].concat()), value);
        for short in 0..8 {
            prop_assert_eq!(decode(&bytes[..short]), 0);
        }
    }
}

#[test]
fn key_with_many_segments_is_classified_as_nested() {
    let view = keys::prefix(Direction::Incr, &DataKey::new("/k"));
    for (segments, expected) in [(1, Place::Nested), (2, Place::Own), (258, Place::Nested)] {
        let full = format!("/STATS/incr/k{}", "/x".repeat(segments));
        assert_eq!(keys::place(&view, &full), expected, "{segments}");
    }
}

quickcheck::quickcheck! {
    fn normalization_is_idempotent_for_any_text(path: String) -> bool {
        norm(&norm(&path)) == norm(&path)
    }

    fn escaping_is_injective_for_any_text(one: String, other: String) -> bool {
        (escape(&one) == escape(&other)) == (one == other) && !escape(&one).contains('/')
    }

    fn any_value_round_trips(value: u64) -> bool {
        decode(&encode(value)) == value
    }
}
