//! Tests the correct behavior for each upstream defect (spec 14.1), and where a trace of upstream diverges from it.

use concord_catalog::keys;

use super::hex;
use super::scenario::{Config, ONE, TWO, record, route};

/// Steps that start two nodes and save version 1.
const SAVED: &str = "
    a start default_route=true threshold=0 -> null
    b start default_route=true threshold=0 -> null
    a save expected_version=0 routes=[<1:..*=1>] -> {\"commit_ts\":1,\"routes\":[<1:..*=1>],\"version\":1}
";

/// Steps that prepare two saves of the same version. The first has picked its timestamp, and a foreign write follows.
const TWO_SAVERS: &str = r#"
    a save_prepare plan=p1 expected_version=1 routes=[<1:..*=2>] -> {"min_commit_ts":2,"mutations":[{"key":~r1,"op":"put","value":%1:..*=2%},{"key":~v,"op":"put","value":~=2},{"key":~n,"op":"put","value":~=2}],"next_version":2,"read_ts":1}
    a save_pick_ts plan=p1 -> {"commit_ts":2}
    put_at key='user' value="" commit_ts=10 expire_at=0 -> null
    b save_prepare plan=p2 expected_version=1 routes=[<1:..*=3>] -> {"min_commit_ts":11,"mutations":[{"key":~r1,"op":"put","value":%1:..*=3%},{"key":~v,"op":"put","value":~=2},{"key":~n,"op":"put","value":~=2}],"next_version":2,"read_ts":10}
"#;

fn steps(config: Config, parts: &[&str]) -> String {
    let steps = parts.concat();
    match config.level {
        1 => steps,
        _ => steps.replace(" threshold=0", ""),
    }
}

/// Covers defect D1 of the specification.
#[test]
fn a_truncated_record_is_invalid() {
    for config in [ONE, TWO] {
        config.original_diverges(
            r#"decode_route raw="01" ! catalog_invalid_route_record ?? ! unexpected_eof"#,
        );
        let raw = record(&route("7:ab..c=3@1^2#9"), config.level);
        // Upstream reports truncation inside the start and end keys correctly.
        let cuts = (1..raw.len()).filter(|length| ![34, 35, 45].contains(length));
        for length in cuts {
            let raw = hex(&raw[..length]);
            let lines = format!(
                "decode_route raw=\"{raw}\" ! catalog_invalid_route_record ?? ! unexpected_eof"
            );
            config.original_diverges(&lines);
        }
    }
}

/// Covers defect D2 of the specification.
#[test]
fn a_save_chooses_its_timestamp_with_the_write() {
    let applies = r#"
        a save_apply plan=p1 -> {"commit_ts":11,"routes":[<1:..*=2>],"version":2} ?? -> {"commit_ts":2,"routes":[<1:..*=2>],"version":2}
        b save_apply plan=p2 ! catalog_version_mismatch ?? -> {"commit_ts":11,"routes":[<1:..*=3>],"version":2}
        b snapshot -> {"read_ts":11,"routes":[<1:..*=2>],"version":2} ?? -> {"read_ts":11,"routes":[<1:..*=3>],"version":2}
    "#;
    ONE.original_diverges(&steps(ONE, &[SAVED, TWO_SAVERS, applies]));
}

/// Covers defect D2 of the specification.
#[test]
fn snapshot_reads_are_repeatable() {
    let applies = r#"
        b snapshot -> {"read_ts":10,"routes":[<1:..*=1>],"version":1}
        a save_apply plan=p1 -> {"commit_ts":11,"routes":[<1:..*=2>],"version":2}
        b snapshot_at ts=10 -> {"read_ts":10,"routes":[<1:..*=1>],"version":1} ?? -> {"read_ts":10,"routes":[<1:..*=2>],"version":2}
    "#;
    ONE.original_diverges(&steps(ONE, &[SAVED, TWO_SAVERS, applies]));
}

/// Covers defect D3 of the specification.
#[test]
fn a_late_bootstrap_adopts() {
    for config in [ONE, TWO] {
        let lines = r#"
            a start default_route=true threshold=0 -> null
            b start default_route=true threshold=0 -> null
            a bootstrap_read plan=p -> {"read_ts":0,"routes":[],"version":0,"will_seed":true}
            b bootstrap_read plan=p -> {"read_ts":0,"routes":[],"version":0,"will_seed":true}
            a bootstrap_apply plan=p -> {"routes":[<1:..*=1>],"version":1}
            b bootstrap_apply plan=p -> {"routes":[<1:..*=1>],"version":1} ?? ! catalog_version_mismatch
            b engine_version -> 1 ?? -> 0
        "#;
        config.original_diverges(&steps(config, &[lines]));
    }
}

/// Covers defect D4 of the specification.
#[test]
fn overlapping_tables_are_not_saved() {
    for config in [ONE, TWO] {
        let lines = r#"
            a start default_route=true threshold=0 -> null
            a save expected_version=0 routes=[<1:..n=1>,<2:m..*=2>] ! catalog_route_overlap ?? -> {"commit_ts":1,"routes":[<1:..n=1>,<2:m..*=2>],"version":1}
            a snapshot -> {"read_ts":0,"routes":[],"version":0} ?? -> {"read_ts":1,"routes":[<1:..n=1>,<2:m..*=2>],"version":1}
            last_commit_ts -> 0 ?? -> 1
        "#;
        config.original_diverges(&steps(config, &[lines]));
    }
}

/// Covers defect D4 of the specification.
#[test]
fn permissive_save_accepts_tables_that_engines_reject() {
    let lines = r#"
        a start default_route=true threshold=0 -> null
        a save expected_version=0 routes=[<2:m..*=2>,<1:..n=1>] -> {"commit_ts":1,"routes":[<1:..n=1>,<2:m..*=2>],"version":1}
        a watch ticks=2 -> {"errors":["engine_snapshot_route_overlap","engine_snapshot_route_overlap","engine_snapshot_route_overlap"],"version":0}
        a stats -> [(0:..*=1)]
    "#;
    ONE.permissive().conforms(lines);
}

const OVERLAPPING_ENGINE: &str = r#"
    a start default_route=false threshold=0 -> null
    b start default_route=true threshold=0 -> null
    a update_route start='a' end='z' group_id=1 -> null
    a update_route start='m' end=null group_id=2 -> null
"#;

/// Covers defect D4 of the specification.
#[test]
fn overlapping_engine_does_not_seed_the_catalog() {
    for config in [ONE, TWO] {
        let lines = r#"
            a bootstrap ! catalog_route_overlap ?? ! engine_snapshot_route_overlap
            b snapshot -> {"read_ts":0,"routes":[],"version":0} ?? -> {"read_ts":1,"routes":[<1:a..z=1>,<2:m..*=2>],"version":1}
            b bootstrap -> {"routes":[<1:..*=1>],"version":1} ?? ! engine_snapshot_route_overlap
        "#;
        config.original_diverges(&steps(config, &[OVERLAPPING_ENGINE, lines]));
    }
    let lines = r#"
        a bootstrap ! engine_snapshot_route_overlap
        b snapshot -> {"read_ts":1,"routes":[<1:a..z=1>,<2:m..*=2>],"version":1}
        b bootstrap ! engine_snapshot_route_overlap
        a bootstrap ! engine_snapshot_route_overlap
    "#;
    let permissive = ONE.permissive();
    permissive.conforms(&steps(permissive, &[OVERLAPPING_ENGINE, lines]));
}

const RETIRED: &str = r#"
    a start default_route=true threshold=0 -> null
    a save expected_version=0 routes=[<1:..m=1>,<2:m..*=1>] -> {"commit_ts":1,"routes":[<1:..m=1>,<2:m..*=1>],"version":1}
    a save expected_version=1 routes=[<1:..*=1>] -> {"commit_ts":2,"routes":[<1:..*=1>],"version":2}
"#;

/// Covers defect D5 of the specification.
#[test]
fn retired_ids_are_refused() {
    for config in [ONE, TWO] {
        let lines = r#"
            a save expected_version=2 routes=[<1:..m=1>,<2:m..*=7>] ! catalog_route_id_retired ?? -> {"commit_ts":3,"routes":[<1:..m=1>,<2:m..*=7>],"version":3}
            a save expected_version=2 routes=[<1:..m=1>,<3:m..*=7>] -> {"commit_ts":3,"routes":[<1:..m=1>,<3:m..*=7>],"version":3} ?? ! catalog_version_mismatch
        "#;
        config.original_diverges(&steps(config, &[RETIRED, lines]));
        let lines = r#"
            a save expected_version=2 routes=[<1:..m=1>,<2:m..*=7>] -> {"commit_ts":3,"routes":[<1:..m=1>,<2:m..*=7>],"version":3}
            a next_route_id -> 3
        "#;
        let permissive = config.permissive();
        permissive.conforms(&steps(permissive, &[RETIRED, lines]));
    }
}

/// Covers defect D5 of the specification.
#[test]
fn a_skipped_id_is_retired() {
    let lines = r#"
        a start default_route=true threshold=0 -> null
        a save expected_version=0 routes=[<5:..m=1>] -> {"commit_ts":1,"routes":[<5:..m=1>],"version":1}
        a save expected_version=1 routes=[<5:..m=1>,<3:m..*=1>] ! catalog_route_id_retired ?? -> {"commit_ts":2,"routes":[<5:..m=1>,<3:m..*=1>],"version":2}
        a save expected_version=1 routes=[<6:m..*=1>,<5:..m=1>] -> {"commit_ts":2,"routes":[<5:..m=1>,<6:m..*=1>],"version":2} ?? ! catalog_version_mismatch
    "#;
    ONE.original_diverges(lines);
}

/// Covers defect D6 of the specification.
#[test]
fn batch_is_atomic() {
    ONE.original_diverges(r#"
        apply_mutations mutations=[{"op":"put","key":'a'},{"op":"merge","key":'b'},{"op":"put","key":'c'}] start_ts=0 commit_ts=5 ! unknown_op
        get_at key='a' ts=5 ! key_not_found ?? -> ""
        last_commit_ts -> 0 ?? -> 5
        latest_commit_ts key='a' -> null ?? -> 5
        exists_at key='c' ts=9 -> false
        "#,
    );
}

/// Covers defect D7 of the specification.
#[test]
fn the_end_of_a_scan_is_excluded() {
    ONE.original_diverges(r#"
        put_at key='a' value="01" commit_ts=1 expire_at=0 -> null
        put_at key='c' value="03" commit_ts=2 expire_at=0 -> null
        reverse_scan_at start='a' end='c' limit=9 ts=2 -> [{"key":'a',"value":"01"}]
        scan_at start='a' end='c' limit=9 ts=2 -> [{"key":'a',"value":"01"}] ?? -> [{"key":'a',"value":"01"},{"key":'c',"value":"03"}]
        "#,
    );
}

/// Covers defect D8 of the specification.
#[test]
fn a_hotspot_split_keeps_the_state() {
    ONE.original_diverges(
        r#"
        a start default_route=false threshold=2 -> null
        a apply_snapshot version=1 routes=[<1:a..c=4@1>] -> null
        a record_access key='b' -> null
        a stats -> [(1:a..c=4+1@1)]
        a record_access key='b' -> null
        a stats -> [(0:a..a0=4@1),(0:a0..c=4@1)] ?? -> [(0:a..a0=4),(0:a0..c=4)]
        "#,
    );
}

/// Covers defect D9 of the specification.
#[test]
fn split_succeeds_when_the_engine_is_ahead() {
    for config in [ONE, TWO] {
        let hlc = if config.level == 2 { "#2" } else { "" };
        let lines = r#"
            a apply_snapshot version=9 routes=[<8:..*=8>] -> null
            a split_range expected_version=1 route_id=1 split_key='m' -> {"commit_ts":2,"left":<2:..m=1^1HLC>,"right":<3:m..*=1^1HLC>,"version":2} ?? ! engine_snapshot_version_stale
            a version -> 2
            a get_route key='x' -> (8:..*=8)
        "#;
        let lines = lines.replace("HLC", hlc);
        config.original_diverges(&steps(config, &[SAVED, &lines]));
    }
}

/// Covers defect D10 of the specification.
#[test]
fn newest_route_wins_on_equal_starts() {
    for config in [ONE, TWO] {
        let mut lines = String::from("a start default_route=false threshold=0 -> null\n");
        for group in 1..=14 {
            let end = char::from(b'a' + group);
            lines += &format!("a update_route start='a' end='{end}' group_id={group} -> null\n");
        }
        lines += "a get_route key='a' -> (0:a..o=14) ?? -> (0:a..b=1)\n";
        lines += "a get_route key='n' -> (0:a..o=14) ?? -> null\n";
        config.original_diverges(&steps(config, &[&lines]));
    }
}

/// Covers defect D11 of the specification.
#[test]
fn a_save_deletes_1024_deltas_at_most() {
    let told = |last: u64| {
        let delta = r#"{"key":~d3001,"op":"put","value":"010000000000000bb80000000000000bb90000000000000000"}"#;
        let mut list = format!(r#"[{delta},{{"key":~f,"op":"put","value":~=1978}}"#);
        for version in 1..=last {
            let key = hex(keys::delta(version));
            list += &format!(r#",{{"key":"{key}","op":"delete"}}"#);
        }
        list + "]"
    };
    let (reference, original) = (told(1024), told(1977));
    let lines = format!(
        "
        put_at key=~v value=~=3000 commit_ts=2 expire_at=0 -> null
        b delta_floor -> 1
        b build_delta_mutations read_ts=2 delta={{\"previous_version\":3000,\"version\":3001,\"mutations\":[]}} -> {reference} ?? -> {original}
        b save expected_version=3000 routes=[<1:..*=1>] -> {{\"commit_ts\":3,\"routes\":[<1:..*=1>],\"version\":3001}}
        exists_at key=~d1 ts=3 -> false
        b delta_floor -> 1978
        "
    );
    TWO.original_diverges(&steps(TWO, &[SAVED, &lines]));
}

/// Covers defect D11 of the specification.
#[test]
fn save_succeeds_after_a_large_version_jump() {
    let lines = r#"
        put_at key=~v value=~=18446744073709551614 commit_ts=2 expire_at=0 -> null
        a save expected_version=18446744073709551614 routes=[<1:..*=2>] -> {"commit_ts":3,"routes":[<1:..*=2>],"version":18446744073709551615}
        a delta_floor -> 18446744073709550592
        a save expected_version=18446744073709551615 routes=[<1:..*=2>] ! catalog_version_overflow
    "#;
    TWO.conforms(&steps(TWO, &[SAVED, lines]));
}
