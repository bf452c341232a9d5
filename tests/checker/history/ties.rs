//! A sequential process's operations keep their order if one begins at the time at which the previous one returns.

use super::*;

fn write(process: &str, value: u8, start: u64) -> Operation {
    let write = Operation::new(process, "write", value);
    write.during(start, start + 1).ok(())
}

fn read(process: &str, value: Option<u8>, start: u64) -> Operation {
    let read = Operation::new(process, "read", ());
    read.during(start, start + 1).ok(value)
}

fn checked(operations: impl IntoIterator<Item = Operation>) -> Report {
    check(&History::from_iter(operations), Model::Register)
}

#[test]
fn stale_read_of_an_own_write_is_refused() {
    let writes = || (0..50).map(|value| write("a", value, value.into()));
    let report = checked(writes().chain([read("a", Some(48), 50)]));
    assert_eq!(report.verdict, Conformance::Refused);
    assert!(shown(&report).len() <= 3, "{report}");
    assert!(shown(&report).ends_with(&["write(49)".into(), "read() -> 48".into()]));
    checked(writes().chain([read("a", Some(49), 50)])).assert_conforms();
    checked(writes().chain([read("b", Some(48), 50)])).assert_conforms();
}

#[test]
fn process_with_overlapping_operations_has_no_order_at_equal_times() {
    let overlapping = [read("a", Some(1), 5), read("a", Some(1), 5)];
    let tied = [write("a", 1, 0), read("a", None, 1)];
    checked(tied.into_iter().chain(overlapping)).assert_conforms();
}

#[test]
fn two_processes_cannot_each_miss_the_write_of_the_other() {
    for (seen, verdict) in [
        (None, Conformance::Refused),
        (Some(1), Conformance::Conforms),
    ] {
        let report = checked([
            write("a", 1, 0).key("x"),
            write("b", 1, 0).key("y"),
            read("a", None, 1).key("y"),
            read("b", seen, 1).key("x"),
        ]);
        assert_eq!(report.verdict, verdict, "{report}");
        assert!(report.notes.is_empty(), "{report}");
    }
}

#[test]
fn key_that_a_scan_omits_is_read_before_the_next_request() {
    let mapping = "fields = { process = 'p', call = '$at', return = '$at' }
        line = [{ when.f = 'scan', f = 'get', scan = { start = 'a', entries = '$got', key = 'k', value = 'v' } }]";
    let text = r#"{"f":"put","key":"a","input":1,"at":0}
        {"f":"scan","got":[{"k":"a","v":1}],"at":5}
        {"f":"put","key":"b","input":1,"at":5}"#;
    let source = Box::new(text.as_bytes()) as Box<dyn std::io::BufRead>;
    let sources = [("h".to_owned(), source)];
    let history =
        History::from_mapped_sources(sources, &mapping.parse().unwrap(), &Limits::default());
    check(&history.unwrap(), Model::Kv).assert_conforms();
}

#[test]
fn search_that_reaches_its_work_limit_is_inconclusive() {
    // The read must precede the add that it shows. The search finds that only after every subset of the other adds.
    let others = (1..40).map(|at| Operation::new(at, "add", 2_u64 << at).during(0, 9).ok(()));
    let history = History::from_iter(others.chain([
        Operation::new("a", "read", ()).during(0, 1).ok(1),
        Operation::new("a", "add", 1).during(1, 1).ok(()),
    ]));
    let report = check(&history, Model::Counter);
    assert_eq!(report.verdict, Conformance::Inconclusive, "{report}");
    assert_eq!(report.unfinished_keys, 1, "{report}");
}

#[test]
fn history_that_is_too_long_for_the_search_across_keys_is_inconclusive() {
    // Each key is linearizable, but the last four operations fit no common order.
    let writes = (0..1_000).flat_map(|at| {
        ["a", "b"].map(|process| write(process, 1, at).key(format!("{process}{at}")))
    });
    let report = checked(writes.chain([
        write("a", 1, 1_000).key("x"),
        write("b", 1, 1_000).key("y"),
        read("a", None, 1_001).key("y"),
        read("b", None, 1_001).key("x"),
    ]));
    assert_eq!(report.verdict, Conformance::Inconclusive, "{report}");
    assert_eq!(report.omissions[0].name, "ties_across_keys");
}
