//! Tests the correct behavior for the upstream defects that no model reaches (spec 14.1).
//!
//! `scenario.rs` and `tests/common/notation.rs` explain the notation of steps. `ONE` and `TWO` select the level.

use super::scenario::{ONE, TWO};

/// Upstream sorts its routes with an unstable sort, so with more than 12 routes, any of those with equal starts may own a
/// key (D10). Here 14 routes start at `a`, and the last one, of group 14, must win.
#[test]
fn newest_route_wins_on_equal_starts() {
    for (config, threshold) in [(ONE, "threshold=0"), (TWO, "")] {
        let mut lines = format!("a start default_route=false {threshold} -> null\n");
        for group in 1..=14 {
            let end = char::from(b'a' + group);
            lines += &format!("a update_route start='a' end='{end}' group_id={group} -> null\n");
        }
        lines += "a get_route key='a' -> (0:a..o=14)\n";
        lines += "a get_route key='n' -> (0:a..o=14)\n";
        config.conforms(&lines);
    }
}

/// A save deletes the deltas that fall below the floor, which is the oldest version whose delta is kept. Upstream builds
/// one delete for each version between the old and the new floor (D11), which here would be almost 2^64 deletes.
#[test]
fn save_succeeds_after_a_large_version_jump() {
    // `put_at` sets the stored version to `u64::MAX - 1`, so the next save reaches `u64::MAX`. The window has 1,024 deltas,
    // so the floor becomes `u64::MAX - 1023`, which is 18446744073709550592.
    let lines = r#"
        a start default_route=true -> null
        a save expected_version=0 routes=[<1:..*=1>] -> {"commit_ts":1,"routes":[<1:..*=1>],"version":1}
        put_at key=~v value=~=18446744073709551614 commit_ts=2 expire_at=0 -> null
        a save expected_version=18446744073709551614 routes=[<1:..*=2>] -> {"commit_ts":3,"routes":[<1:..*=2>],"version":18446744073709551615}
        a delta_floor -> 18446744073709550592
        a save expected_version=18446744073709551615 routes=[<1:..*=2>] ! catalog_version_overflow
    "#;
    TWO.conforms(lines);
}
