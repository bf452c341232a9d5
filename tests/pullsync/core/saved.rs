//! Loads the interval sets that an earlier release saved.

use concord_pullsync::IntervalSet;

#[test]
fn sets_of_0_2_0_load() {
    const LARGE: u64 = (1 << 60) + 1;
    let spaced = |step: u64| Vec::from_iter((0..100).map(|i| i * step..=i * step + 1));
    let expected = [
        (0, vec![]),
        (1, vec![1..=3, 7..=7]),
        // In memory, the first of these is a bitmap, and the second has blocks.
        (0, spaced(3)),
        (0, spaced(10_000)),
        (LARGE, vec![LARGE..=LARGE + 1, u64::MAX..=u64::MAX]),
        (0, vec![0..=u64::MAX]),
        (u64::MAX, vec![]),
    ];
    let sets: [IntervalSet; 7] = common::formats::load_saved("pullsync");
    for (loaded, (start, ranges)) in sets.into_iter().zip(expected) {
        let mut set = IntervalSet::new(start);
        set.extend(ranges);
        assert_eq!(loaded, set);
    }
}
