//! Tests deltas and their record encoding.

use concord_catalog::Level;
use concord_catalog::codec::{decode_delta, encode_delta, encode_route};
use concord_catalog::delta::{Change, Delta};

use super::{codes, sample, settings, unhex};

#[test]
fn delta_records_match_golden_bytes() {
    let two = settings(Level::Two);
    let empty = Delta::new(0, Vec::new());
    let raw = unhex("01000000000000000000000000000000010000000000000000");
    assert_eq!(encode_delta(&empty, &two).unwrap(), raw);
    assert_eq!(decode_delta(&raw, &two).unwrap(), empty);

    let delta = Delta::new(
        u64::MAX - 1,
        vec![Change::delete(3), Change::upsert(sample())],
    );
    let raw = [
        unhex("01fffffffffffffffeffffffffffffffff0000000000000002"),
        unhex("0200000000000000030000000000000000"),
        unhex("0100000000000000070000000000000035"),
        encode_route(&sample(), &two).unwrap().to_vec(),
    ]
    .concat();
    assert_eq!(encode_delta(&delta, &two).unwrap(), raw);
    assert_eq!(decode_delta(&raw, &two).unwrap(), delta);
}

/// The count is checked against the input length before any allocation.
#[test]
fn oversized_change_count_is_rejected_before_allocation() {
    let mut raw = unhex("01000000000000000400000000000000050000000000000000");
    raw.resize(25 + 17 * 10, 0);
    for count in [11, 1 << 32, u64::MAX / 17, u64::MAX] {
        raw[17..25].copy_from_slice(&count.to_be_bytes());
        let read = || {
            let outcome = codes(decode_delta(&raw, &settings(Level::Two)));
            assert_eq!(outcome, Err("catalog_invalid_delta_record"));
        };
        // The first call is a warm-up.
        read();
        let used = allocation_counter::measure(read);
        assert_eq!(used.count_total, 0, "{count}");
    }
    // The largest count that fits: the changes are read, and fail on their invalid kind.
    raw[17..25].copy_from_slice(&10_u64.to_be_bytes());
    let outcome = codes(decode_delta(&raw, &settings(Level::Two)));
    assert_eq!(outcome, Err("catalog_invalid_delta_mutation"));
}
