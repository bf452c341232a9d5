//! Tests the catalog's reserved keys.

use concord_catalog::keys;
use quickcheck::quickcheck;

use super::unhex;

#[test]
fn keys_match_golden_bytes() {
    assert_eq!(keys::VERSION, b"!dist|meta|version");
    assert_eq!(keys::VERSION, unhex("21646973747c6d6574617c76657273696f6e"));
    assert_eq!(keys::NEXT_ROUTE_ID, b"!dist|meta|next_route_id");
    assert_eq!(
        keys::NEXT_ROUTE_ID,
        unhex("21646973747c6d6574617c6e6578745f726f7574655f6964")
    );
    assert_eq!(keys::ROUTE_PREFIX, b"!dist|route|");
    assert_eq!(keys::ROUTE_PREFIX, unhex("21646973747c726f7574657c"));
    assert_eq!(keys::DELTA_PREFIX, b"!dist|delta|");
    assert_eq!(keys::DELTA_FLOOR, b"!dist|meta|delta_floor");

    let route = unhex("21646973747c726f7574657c0000000000000007");
    assert_eq!(keys::route(7), route);
    assert_eq!(keys::route(7).len(), 20);
    assert_eq!(
        keys::delta(0x0102),
        &b"!dist|delta|\0\0\0\0\0\0\x01\x02"[..]
    );
}

quickcheck! {
    fn key_ids_round_trip_and_preserve_order(one: u64, other: u64) -> bool {
        let route = keys::route_id(&keys::route(one)) == Some(one);
        let delta = keys::delta_version(&keys::delta(one)) == Some(one).filter(|one| *one != 0);
        let routes = keys::route(one).cmp(&keys::route(other)) == one.cmp(&other);
        let deltas = keys::delta(one).cmp(&keys::delta(other)) == one.cmp(&other);
        route && delta && routes && deltas
    }
}

/// Checks, for all short prefixes and keys, that a key has a prefix exactly if it is in `[prefix, successor)`.
#[test]
fn successor_is_the_exclusive_upper_bound_of_a_prefix() {
    let prefixes = strings(3);
    let keys = strings(5);
    let mut endless = 0;
    for prefix in &prefixes {
        let successor = keys::successor(prefix);
        endless += usize::from(successor.is_none());
        let is_below = |key: &[u8]| successor.as_ref().is_none_or(|end| key < end);
        for key in &keys {
            let is_inside = prefix <= key && is_below(key);
            assert_eq!(
                key.starts_with(prefix),
                is_inside,
                "{prefix:02x?} {key:02x?}"
            );
        }
    }
    // Only the empty prefix and prefixes of only 0xff bytes have no successor.
    assert_eq!(endless, 4);
    assert_eq!(keys::successor(b"a\xff\xff").unwrap(), &b"b"[..]);
    assert_eq!(keys::successor(b"a\xff\0").unwrap(), &b"a\xff\x01"[..]);
}

/// Returns all strings of up to `longest` bytes over four byte values.
fn strings(longest: usize) -> Vec<Vec<u8>> {
    let mut strings = vec![Vec::new()];
    let mut from = 0;
    for _ in 0..longest {
        let to = strings.len();
        for at in from..to {
            for byte in [0, 1, 0xfe, 0xff] {
                let longer = [&strings[at][..], &[byte]].concat();
                strings.push(longer);
            }
        }
        from = to;
    }
    strings
}
