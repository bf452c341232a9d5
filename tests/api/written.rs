//! The JSON of public types that implement `Serialize` by hand, as the last release wrote it.
//!
//! `guard.py` reads derived forms from the sources, but cannot tell what a function writes.

use bytes::Bytes;
use concord::processes::Part;
use concord_models::causal::Wire;
use concord_systems::counter::Generation;
use concord_systems::map::SortedMap;
use concord_systems::pullsync::{Address, IntervalSet};
use serde_json::{from_value, json};

#[test]
fn bytes_are_lowercase_hexadecimal() {
    assert_eq!(json!(Address([0xab; 32])), json!("ab".repeat(32)));
    assert_eq!(json!(Generation([0xab; 16])), json!("ab".repeat(16)));
    let wire = Wire(Bytes::from_static(&[0x01, 0xab]));
    assert_eq!(json!(wire), json!("01ab"));
    assert_eq!(from_value::<Wire>(json!("01ab")).unwrap(), wire);
}

#[test]
fn an_interval_set_is_its_text() {
    let mut set = IntervalSet::new(1);
    set.add(1, 3).unwrap();
    set.add(7, 8).unwrap();
    assert_eq!(json!(set), json!("1;1,3;7,8"));
}

#[test]
fn a_map_is_a_sorted_list_of_pairs() {
    let pairs = [(2_u64, 20_u64), (1, 10)];
    let sorted = json!([[1, 10], [2, 20]]);
    assert_eq!(json!(SortedMap::from_iter(pairs)), sorted);
    let provable = concord::prove::prelude::Map::from_iter(pairs);
    assert_eq!(json!(provable), sorted);
    assert_eq!(provable, from_value(sorted).unwrap());
}

#[test]
fn a_part_is_its_value() {
    assert_eq!(json!(Part::new(7)), json!(7));
}
