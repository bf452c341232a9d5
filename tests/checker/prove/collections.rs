//! Tests of the native maps and sets, and of their symbolic form.

use std::collections::BTreeMap;

use concord_checker::crdt::{Convergence, Delivery};
use concord_prove::prelude::{Map, Set};
use concord_prove::{Verdict, provable, state_replica};
use rand::{RngExt as _, SeedableRng as _};
use rand_chacha::ChaCha8Rng;

#[cfg(unix)]
use crate::solvers::assert_forms_agree;
use crate::types::counter;
use crate::{assert_report, proof, variant};

#[test]
fn native_map_matches_a_btree_map_without_zeros() {
    let seed = fuzzer::seed();
    let mut random = ChaCha8Rng::seed_from_u64(seed);
    let mut map = Map::<u8, u8>::default();
    let mut reference = BTreeMap::new();
    for _ in 0..2_000 {
        let key = random.random_range(0..6);
        let value = random.random_range(0..3);
        match random.random_range(0..4) {
            0 => {
                map.retain(|other, value| {
                    *value /= 2;
                    other != key
                });
                reference.remove(&key);
                reference.values_mut().for_each(|value| *value /= 2);
            }
            1 => {
                map.merge(&Map::from_iter([(key, value)]), |_, ours, theirs| {
                    *ours ^= theirs
                });
                *reference.entry(key).or_default() ^= value;
            }
            _ => {
                map.set(key, value);
                reference.insert(key, value);
            }
        }
        reference.retain(|_, value| *value != 0);
        assert!(
            map.iter()
                .eq(reference.iter().map(|(key, value)| (*key, value))),
            "seed {seed}"
        );
    }
}

#[test]
fn deserialization_drops_default_values() {
    let map: Map<(u8, u8), u64> = serde_json::from_str("[[[1,2],0],[[3,4],5]]").unwrap();
    assert_eq!(serde_json::to_string(&map).unwrap(), "[[[3,4],5]]");
    let set: Set<u8> = serde_json::from_str("[[1,false],[2,true]]").unwrap();
    assert!(set.iter().eq([2]));
}

#[test]
fn provable_type_is_a_replica_of_the_bounded_checker() {
    let correct = Convergence::new(state_replica::<counter::Counter>).operations(2);
    correct
        .delivery(Delivery::Any)
        .duplicates(1)
        .run()
        .assert_holds();
    let overwrites = Convergence::new(state_replica::<counter::overwrites::Counter>).operations(3);
    assert!(overwrites.duplicates(1).run().violation().is_some());
}

#[provable]
#[variant(skips_one_slot, "One key that is an enum is not copied.", { |_, ours, theirs| ours.merge(theirs) } => {
    |slot, ours, theirs| if slot != Slot::Numbered(-77) { ours.merge(theirs) }
})]
#[variant(panics_for_one_key, "A closure panics for one key.", { |_, ours, theirs| ours.merge(theirs) } => {
    |slot, ours, theirs| { ensure("no_slot_77", slot != Slot::Numbered(77)); ours.merge(theirs) }
})]
mod nested {
    use concord_prove::prelude::*;

    #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Slot {
        Spare,
        Numbered(i16),
        Flagged { is_set: bool },
    }

    #[derive(Clone, Default, PartialEq)]
    pub struct Nested(Map<Slot, Set<u32>>);

    impl StateBased for Nested {
        type Id = bool;
        type Op = (Slot, u32);

        fn update(&mut self, _: bool, &(slot, item): &(Slot, u32)) {
            self.0.update(slot, |items| items.insert(item));
        }

        fn merge(&mut self, other: &Self) {
            self.0.merge(&other.0, |_, ours, theirs| ours.merge(theirs));
        }

        fn effect(&self, _: bool, &(slot, item): &(Slot, u32), _: &Self, after: &Self) -> bool {
            after
                .0
                .any(|other, items| other == slot && items.contains(item))
        }
    }
}

#[test]
#[ignore = "needs z3"]
fn nested_maps_with_enum_keys_are_proved_and_refuted() {
    proof::<nested::Nested>().run().assert_proved();
    for (name, step) in [
        ("skips_one_slot", "Numbered(-77)"),
        ("panics_for_one_key", "violates no_slot_77"),
    ] {
        let variant = variant::<nested::Nested>(name);
        assert!(!variant.is_inductive());
        assert_report(&variant.run(), Verdict::Violated, step);
    }
}

#[test]
#[cfg(unix)]
fn symbolic_nested_maps_agree_with_native_ones() {
    assert_forms_agree(proof::<nested::Nested>());
}
