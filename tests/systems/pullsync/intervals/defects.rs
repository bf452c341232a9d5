//! Tests defects D1 to D7, each with upstream's behavior and the correct one (spec 11).

use concord_systems::pullsync::IntervalSet;
use concord_systems::pullsync::interval::{Gap, InvalidRange, ParseError, faulty};
use concord_systems::pullsync::strategy::{
    Edge, Full, Inside, Intervals, Inverted, Parse, ZeroEnd,
};

use super::ranges;

const MAX: u64 = u64::MAX;
const CORRECT: Intervals = Intervals::CORRECT;
const UPSTREAM: Intervals = Intervals::UPSTREAM;

/// Returns a set with lower limit `start`, after adding these ranges in order.
fn set(how: Intervals, start: u64, added: &[(u64, u64)]) -> IntervalSet {
    let mut set = IntervalSet::new(start);
    for (from, to) in added {
        faulty::add(&mut set, *from, *to, how).expect("it is not refused");
        assert!(how != CORRECT || set.is_canonical());
    }
    set
}

fn next(set: &IntervalSet, ceiling: u64, how: Intervals) -> (Option<u64>, Option<u64>, bool) {
    let Gap { start, end, empty } = faulty::next(set, Some(ceiling), how);
    (start, end, empty)
}

/// Returns the strategies with only this defect, and with all of upstream's defects.
fn with(alone: Intervals) -> [Intervals; 2] {
    [alone, UPSTREAM]
}

/// Covers defect D1 of the specification.
#[test]
fn a_range_strictly_inside_another_is_kept() {
    let added = [(1, 150), (51, 100)];
    for how in with(Intervals {
        inside: Inside::Kept,
        ..CORRECT
    }) {
        let mut kept = set(how, 1, &added);
        assert_eq!(ranges(&kept), added);
        assert!(!kept.is_canonical());
        assert_eq!(kept.last(), 100);
        assert_eq!(next(&kept, 0, how), (Some(151), Some(50), false));
        let short = kept.encode().len();
        faulty::add(&mut kept, 51, 100, how).expect("it is not refused");
        assert!(kept.encode().len() > short);

        // The defect needs a margin of one number below and two above.
        assert_eq!(ranges(&set(how, 1, &[(1, 9), (2, 7)])), [(1, 9), (2, 7)]);
        assert_eq!(ranges(&set(how, 1, &[(1, 9), (1, 7)])), [(1, 9)]);
        assert_eq!(ranges(&set(how, 1, &[(1, 9), (2, 8)])), [(1, 9)]);
    }
    let merged = set(CORRECT, 1, &added);
    assert_eq!(ranges(&merged), [(1, 150)]);
    assert_eq!(next(&merged, 0, CORRECT), (Some(151), None, false));
}

/// Covers defect D2 of the specification.
#[test]
fn successor_of_the_maximum_wraps_to_zero() {
    let over = [(10, 20), (30, 40), (5, MAX)];
    let behind = [(1, 10), (20, MAX)];
    for how in with(Intervals {
        edge: Edge::Wrapping,
        ..CORRECT
    }) {
        assert_eq!(ranges(&set(how, 1, &over)), [(5, MAX), (30, 40)]);
        let reversed = set(how, 1, &behind);
        assert_eq!(ranges(&reversed), [(20, MAX), (1, 10)]);
        assert_eq!(next(&reversed, 0, how), (Some(1), Some(19), false));
    }
    assert_eq!(ranges(&set(CORRECT, 1, &over)), [(5, MAX)]);
    let united = set(CORRECT, 1, &behind);
    assert_eq!(ranges(&united), behind);
    assert_eq!(next(&united, 0, CORRECT), (Some(11), Some(19), false));
}

/// Covers defect D3 of the specification.
#[test]
fn an_inverted_range_is_stored() {
    for how in with(Intervals {
        inverted: Inverted::Stored,
        ..CORRECT
    }) {
        assert_eq!(ranges(&set(how, 1, &[(10, 5)])), [(10, 5)]);
        let grown = set(how, 1, &[(6, 3), (6, 3), (6, 3)]);
        assert_eq!(ranges(&grown), [(6, 3); 3]);
        let mut parsed = IntervalSet::new(0);
        assert_eq!(faulty::decode_into(&mut parsed, b"1;6,3", how), Ok(()));
        assert_eq!(ranges(&parsed), [(6, 3)]);
    }
    let mut refusing = set(CORRECT, 1, &[(1, 2)]);
    for start in [6, 1, 100] {
        let mut refusing = IntervalSet::new(start);
        assert_eq!(refusing.add(6, 3), Err(InvalidRange { from: 6, to: 3 }));
    }
    assert_eq!(refusing.add(10, 5), Err(InvalidRange { from: 10, to: 5 }));
    assert_eq!(ranges(&refusing), [(1, 2)]);
}

/// Covers defect D4 of the specification.
#[test]
fn full_set_reports_a_gap_from_zero() {
    let full = set(CORRECT, 1, &[(1, MAX)]);
    for how in with(Intervals {
        full: Full::FromZero,
        ..CORRECT
    }) {
        assert_eq!(next(&full, 0, how), (Some(0), None, false));
        assert_eq!(next(&full, 77, how), (Some(0), Some(77), false));
    }
    assert_eq!(next(&full, 0, CORRECT), (None, None, true));
    assert_eq!(next(&full, 77, CORRECT), (Some(77), Some(77), true));
    assert_eq!(next(&full, MAX, CORRECT), (Some(MAX), Some(MAX), true));
}

/// Covers defect D5 of the specification.
#[test]
fn a_gap_that_ends_at_zero_is_unbounded() {
    let behind = set(CORRECT, 0, &[(1, 5)]);
    for how in with(Intervals {
        zero_end: ZeroEnd::Unbounded,
        ..CORRECT
    }) {
        assert_eq!(next(&behind, 0, how), (Some(0), None, false));
        assert_eq!(next(&behind, 3, how), (Some(0), Some(3), false));
    }
    assert_eq!(next(&behind, 0, CORRECT), (Some(0), Some(0), false));
    assert_eq!(next(&behind, 3, CORRECT), (Some(0), Some(0), false));
}

/// Covers defect D6 of the specification.
#[test]
fn a_set_can_be_merged_with_itself() {
    let mut set = set(CORRECT, 1, &[(1, 5), (9, 9)]);
    let same = set.clone();
    set.merge(&same);
    assert_eq!(set, same);
}

/// Covers defect D7 of the specification.
#[test]
fn failed_parse_partially_overwrites_the_set() {
    let former = set(CORRECT, 1, &[(1, 5), (9, 9)]);
    for how in with(Intervals {
        parse: Parse::Piecewise,
        ..CORRECT
    }) {
        let mut failed = former.clone();
        let error = faulty::decode_into(&mut failed, b"3;4,6;x", how);
        assert_eq!(error, Err(ParseError::TooShort { field: 2 }));
        assert_eq!(failed.encode(), "3;4,6");
        let mut parsed = former.clone();
        assert_eq!(faulty::decode_into(&mut parsed, b"1", how), Ok(()));
        assert_eq!(parsed, former);
        assert_eq!(
            faulty::decode_into(&mut parsed, b"!", how),
            Err(ParseError::Start { field: 0 })
        );
        assert_eq!(parsed, former);
    }
    let mut whole = former.clone();
    let error = faulty::decode_into(&mut whole, b"3;4,6;x", CORRECT);
    assert_eq!(error, Err(ParseError::TooShort { field: 2 }));
    assert_eq!(whole, former);
    assert_eq!(faulty::decode_into(&mut whole, b"1", CORRECT), Ok(()));
    assert_eq!(whole, IntervalSet::new(1));
}

/// The defective code matches the correct code on inputs that trigger no defect.
#[test]
fn upstream_matches_correct_code_on_defect_free_inputs() {
    let added = [
        (7, 9),
        (1, 3),
        (20, 30),
        (4, 5),
        (6, 6),
        (29, 40),
        (50, 50),
        (10, 21),
    ];
    let [mut wrong, mut right] = [UPSTREAM, CORRECT].map(|how| set(how, 1, &added));
    assert_eq!(ranges(&wrong), [(1, 40), (50, 50)]);
    assert_eq!(wrong, right);
    let other = set(CORRECT, 0, &[(0, 3), (45, 51), (60, 99)]);
    faulty::merge(
        &mut wrong,
        &other,
        Intervals {
            inside: Inside::Merged,
            ..UPSTREAM
        },
    );
    faulty::merge(&mut right, &other, CORRECT);
    assert_eq!(wrong, right);
    for ceiling in [0, 1, 41, 100] {
        assert_eq!(
            next(&wrong, ceiling, UPSTREAM),
            next(&right, ceiling, CORRECT)
        );
    }
    let text = right.encode();
    faulty::decode_into(&mut wrong, text.as_bytes(), UPSTREAM).expect("it is a set");
    assert_eq!(wrong, right);
}
