//! Tests the correct behavior for the upstream defects that no model reaches (spec 14.1).

use super::scenario::{ONE, TWO};

/// Covers defect D10 of the specification.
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

/// Covers defect D11 of the specification.
#[test]
fn save_succeeds_after_a_large_version_jump() {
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
