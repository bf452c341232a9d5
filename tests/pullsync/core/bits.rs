//! Bit vectors (spec 5).

use common::cases;
use concord_pullsync::bits::{BitVector, IndexOutOfRange};
use proptest::prelude::*;

fn vector(length: usize) -> BitVector {
    BitVector::new(length).expect("a length that is not 0")
}

#[test]
fn a_new_vector_has_a_surplus_byte_at_multiples_of_eight() {
    let sizes = [(1, 1), (7, 1), (8, 2), (9, 2), (15, 2), (16, 3), (50, 7)];
    for (length, bytes) in sizes {
        assert_eq!(vector(length).bytes(), vec![0; bytes], "{length} bits");
        assert_eq!(vector(length).len(), length);
    }
}

#[test]
fn surplus_bits_are_out_of_range() {
    for length in [1, 7, 8, 9, 50] {
        let mut bits = vector(length);
        let before = bits.clone();
        for index in [length, length + 1, 8 * bits.bytes().len(), usize::MAX] {
            let refused = IndexOutOfRange { index, length };
            assert_eq!(bits.get(index), Err(refused));
            assert_eq!(bits.set(index), Err(refused));
            assert_eq!(bits.unset(index), Err(refused));
            assert_eq!(refused.to_string(), format!("bit {index} of {length}"));
        }
        assert_eq!(bits, before);
    }
}

fn lengths() -> impl Strategy<Value = usize> {
    prop_oneof![Just(1), Just(7), Just(8), Just(9), Just(50), 1..300_usize]
}

proptest! {
    #![proptest_config(cases(256))]

    #[test]
    fn bit_vector_matches_a_vec_of_bools(
        length in lengths(),
        changes in prop::collection::vec((0..400_usize, any::<bool>()), 0..80),
    ) {
        let mut bits = vector(length);
        let mut list = vec![false; length];
        for (index, value) in changes {
            let changed = if value { bits.set(index) } else { bits.unset(index) };
            match list.get_mut(index) {
                Some(bit) => {
                    *bit = value;
                    prop_assert_eq!(changed, Ok(()));
                }
                None => prop_assert_eq!(changed, Err(IndexOutOfRange { index, length })),
            }
        }
        for (index, bit) in list.iter().enumerate() {
            prop_assert_eq!(bits.get(index), Ok(*bit));
        }
        let ones = list.iter().enumerate().filter(|(_, bit)| **bit);
        prop_assert!(bits.ones().eq(ones.map(|(index, _)| index)));
        // No other bits were set.
        let set: u32 = bits.bytes().iter().map(|byte| byte.count_ones()).sum();
        prop_assert_eq!(set as usize, bits.ones().count());
        prop_assert_eq!(BitVector::from_bytes(bits.bytes(), length), Ok(bits));
    }

}
