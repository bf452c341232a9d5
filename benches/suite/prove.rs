//! Benchmarks the native form of a provable merge against a handwritten loop over a `BTreeMap`.

use std::collections::BTreeMap;
use std::hint::black_box;

use concord::prove::prelude::Map;
use concord_goals::Bound::AtMost;

use support::Goals;
use support::rounds::Rounds;

const MAP: &str = "Map::merge";
const LOOP: &str = "a loop over BTreeMap::entry";

fn main() {
    if support::measures_goals() {
        support::repeat("prove", goals);
    }
}

fn goals(goals: &mut Goals) {
    for (what, keys, merged) in [
        ("merge 8 entries into 8", 8, 0..8),
        ("merge 1,000 entries into 1,000", 1_000, 0..1_000),
        ("merge one entry into 1,000", 1_000, 500..501),
        ("merge 1,000 entries into an empty map", 0, 0..1_000),
    ] {
        let ours = (0..keys).map(|key: u64| (key, key % 3 + 1));
        let theirs = merged.map(|key: u64| (key, 2_u64));
        let mut map = Map::from_iter(ours.clone());
        let other_map = Map::from_iter(theirs.clone());
        let mut tree = inserted(ours);
        let other_tree = inserted(theirs);
        let mut rounds = Rounds::default();
        rounds.add(MAP, || {
            if keys == 0 {
                map = Map::default();
            }
            black_box(&mut map).merge(black_box(&other_map), |_, ours, theirs| {
                *ours = (*ours).max(*theirs)
            });
        });
        rounds.add(LOOP, || {
            if keys == 0 {
                tree = BTreeMap::new();
            }
            let tree = black_box(&mut tree);
            for (key, theirs) in black_box(&other_tree) {
                let ours = tree.entry(*key).or_default();
                *ours = (*ours).max(*theirs);
            }
        });
        let group = rounds.measure();
        assert!(map.iter().eq(tree.iter().map(|(key, count)| (*key, count))));
        goals.record("M1", what, AtMost(1.5), [MAP, LOOP], &group);
    }
}

/// Inserts one entry at a time, as `Map` does, so that both trees have the same nodes.
fn inserted(entries: impl Iterator<Item = (u64, u64)>) -> BTreeMap<u64, u64> {
    let mut tree = BTreeMap::new();
    tree.extend(entries);
    tree
}
