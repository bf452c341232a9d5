//! Tests of the readers of Jepsen's text log, logfmt and regular expressions.

use serde_json::json;

use super::super::regex::MAX_MATCH;
use super::outcome;

#[test]
fn jepsen_operations_are_read_after_every_prefix() {
    for prefix in [
        "",
        "INFO  jepsen.util - ",
        "INFO [2020-02-03 04:05:06,789] jepsen worker 3 - jepsen.util ",
        "2020-02-03 04:05:06,789{GMT}\tINFO\t[jepsen worker 3] jepsen.print: ",
        "2020-02-03 04:05:06,789{GMT}\tINFO\t[jepsen worker 3] jepsen.util: [ 2327886777 ] ",
        "control-1  | INFO [2020-02-03 04:05:06,789] jepsen worker 3 - j.util ",
        "[12] ",
        "12 ",
    ] {
        let lines = [
            "3 :invoke :cas [1 2]",
            "3\t:info\t:cas\t[1 2]\ttimed out",
            "4\t:fail\t:read\tnil\t[:closed 1]",
            ":nemesis\t:info\t:start\t\"cut off\"",
        ];
        let log = lines.map(|line| format!("{prefix}{line}\n")).concat();
        let expected = json!([
            { "process": 3, "type": "invoke", "f": "cas", "value": [1, 2] },
            { "process": 3, "type": "info", "f": "cas", "value": [1, 2], "error": "timed out" },
            { "process": 4, "type": "fail", "f": "read", "value": null, "error": ["closed", 1] },
            { "process": "nemesis", "type": "info", "f": "start", "value": "cut off" },
        ]);
        assert_eq!(outcome("auto", log).fields(), expected, "{prefix}");
    }
}

#[test]
fn jepsen_reports_other_lines_and_refuses_damaged_operations() {
    let log = "INFO jepsen.core - Running\n1 :ok :read 1\n :type :ok\n:nemesis :info :stop #<Thread\n1 :ok :cas [1";
    let read = outcome("auto", log);
    assert_eq!(read.places(), ["line 2"]);
    assert_eq!(read.dropped.len(), 3);
    assert_eq!(read.torn.unwrap(), "line 5");
    outcome("auto", format!("{log}\n")).assert_error("line 5: incomplete operation");
}

#[test]
fn jepsen_operations_that_other_loggers_mention_are_skipped() {
    let log = "INFO jepsen.util - 1 :invoke :read nil\nWARN my.client - retrying 1 :invoke :read nil\n\
               INFO jepsen.util - {:type :ok :f :read}\nreader\t:ok\t:read\t1\n";
    assert_eq!(outcome("auto", log).places(), ["line 1", "line 4"]);
}

#[test]
fn jepsen_error_may_hold_any_bytes() {
    let mut read = outcome("auto", b"1 :info :write 10.0.0.1 bad \0\xff frame\n");
    assert_eq!(read.records[0].take("value"), Ok(Some(json!("10.0.0.1"))));
    assert!(read.records[0].take("error").is_err());
}

#[test]
fn logfmt_decodes_quotes_and_unquoted_numbers() {
    let line =
        r#"n=1 v=1.0 id=007 ok=true q="1" "a b"="x=\"y\"\n\x1b\u00e9" url=/?a=b none= flag n=2"#;
    let log = outcome("logfmt", format!("{line}\npanic: oh\na=\"b"));
    let expected = json!({
        "n": { "#repeated": [1, 2] }, "v": "1.0", "id": "007", "ok": true, "q": "1", "a b": "x=\"y\"\n\u{1b}é",
        "url": "/?a=b", "none": "", "flag": true,
    });
    assert_eq!(json!(log.records[0].fields), expected);
    assert_eq!(log.dropped, ["line 2: no key=value pair: panic: oh"]);
    assert_eq!(log.torn.unwrap(), "line 3");
    outcome("logfmt", "a=\"b\n").assert_error("line 1: not logfmt");
}

#[test]
fn patterns_span_lines_and_report_the_text_between_matches() {
    let pattern = r"(?<host>\S+) (?<clock>{.*})\n(?<event>.*)";
    let log = "a {\"a\":1}\r\nsent\r\n\r\nnoise\r\n7 {\"a\":1, \"7\":1}\r\n{odd\r\n";
    let read = outcome(pattern, log);
    let expected = json!([
        { "host": "a", "clock": { "a": 1 }, "event": "sent" },
        { "host": 7, "clock": { "a": 1, "7": 1 }, "event": "{odd" },
    ]);
    assert_eq!(read.fields(), expected);
    assert_eq!(read.places(), ["line 1", "line 5"]);
    assert_eq!(read.dropped, ["line 4: `pattern` does not match: noise"]);
    assert_eq!(
        outcome(pattern, format!("{log}a {{")).torn.unwrap(),
        "line 7"
    );
}

#[test]
fn patterns_use_javascript_regex_syntax() {
    for (pattern, log, expected) in [
        (r"(?<v>x{2}\d{1,}y{0,1})", "xx12", "xx12"),
        (r"(?<v>{a}\{{,}})", "{a}{{,}}", "{a}{{,}}"),
        (r"(?<v>[[{\]]+\/)", "][{/", "][{/"),
        (r"<(?<v>[^]*?)>", "<a\nb>", "a\nb"),
        (r"^(?<v>é*)$|(?<unused>z)", "\n\né\n\n", "é"),
    ] {
        let fields = outcome(pattern, log).fields();
        assert_eq!(fields, json!([{ "v": expected }]), "{pattern}");
    }
}

#[test]
fn pattern_matches_do_not_depend_on_the_read_window() {
    // The first line alone is a match too, and the noise is as long as a line may be.
    let pattern = r"^(?<n>\d+)(?:\n(?<rest>é+))?";
    let record = |n| format!("{n}\n{}\n", "é".repeat(MAX_MATCH / 50));
    let noise = "x".repeat(MAX_MATCH) + "\n";
    let log = String::from_iter((0..80).map(record)) + &noise.repeat(3) + &record(80);
    let read = outcome(pattern, log);
    assert_eq!((read.records.len(), read.dropped.len()), (81, 3));
    assert!(read.records.iter().all(|record| record.fields.len() == 2));
    assert_eq!(read.places()[79..], ["line 159", "line 164"]);
}
