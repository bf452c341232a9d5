//! Interval sets (spec 4).

mod examples;
mod iterators;
mod large;
mod methods;
mod window;

#[test]
fn sets_differ_by_limit_and_by_ranges() {
    let texts = ["0", "1", "1;1,1", "1;1,2", "1;2,2", "0;2,2", "1;1,1;3,3"];
    let decode = |text: &str| concord_pullsync::IntervalSet::decode(text.as_bytes());
    common::assert_distinct(&texts.map(|text| decode(text).unwrap()));
}

use concord_pullsync::IntervalSet;

/// Returns a set with lower limit `start` that contains these ranges.
fn set(start: u64, ranges: &[(u64, u64)]) -> IntervalSet {
    let mut set = IntervalSet::new(start);
    for (from, to) in ranges {
        set.add(*from, *to).expect("it is not inverted");
    }
    set
}

fn ranges(set: &IntervalSet) -> Vec<(u64, u64)> {
    set.ranges().collect()
}
