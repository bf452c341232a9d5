//! Tests of the JSON and EDN readers, and of format detection.

use serde_json::json;

use super::{Format, outcome};

#[test]
fn json_lines_skip_blank_lines_and_report_a_torn_one() {
    let log = outcome("auto", "\u{feff}{\"a\":1}\r\n\r\n{\"a\":2}\r{\"a\"");
    assert_eq!(log.places(), ["line 1", "line 3"]);
    assert_eq!(log.torn.unwrap(), "line 4");
    outcome("auto", "{}\n[]\n").assert_error("line 2: a list, expected a JSON object");
    for name in ["auto", "json", "edn", "otlp", "itf", "jepsen", "(?<a>.*)"] {
        assert_eq!(outcome(name, " \n").fields(), json!([]), "{name}");
    }
}

#[test]
fn indented_objects_have_the_fields_of_json_lines() {
    let record = json!({ "level": "INFO", "fields": { "a": [{ "b": "}\n{" }], "c": "Some(1)" } });
    for name in ["auto", "json", "slog", "tracing"] {
        let expected = outcome(name, format!("{record}\n{record}\n")).fields();
        for log in [
            format!("{record:#}\n{record:#}\n"),
            format!("{record:#}{record:#}").replace('\n', "\r\n"),
            format!("{record}\n\n{record:#}"),
        ] {
            assert_eq!(outcome(name, &log).fields(), expected, "{name}: {log}");
        }
    }
}

#[test]
fn truncated_indented_object_is_torn_only_at_the_end_of_the_file() {
    let record = "{\n  \"a\": 1\n}\n";
    for length in 1..record.len() - 1 {
        let log = format!("{record}{}", &record[..length]);
        let read = outcome("auto", &log);
        assert_eq!(read.places(), ["line 1"]);
        assert_eq!(read.torn.unwrap(), "line 4");
        outcome("auto", format!("{log}\n{record}{record}")).assert_error("not JSON");
    }
}

#[test]
fn truncated_json_line_is_not_taken_for_an_indented_object() {
    let line = r#"{"a":{"b":1},"c":["d"]}"#;
    for length in 1..line.len() {
        for rest in ["", line] {
            outcome("auto", format!("{}\n{rest}", &line[..length]))
                .assert_error("line 1: the JSON object does not end on this line");
        }
    }
}

#[test]
fn sequences_are_numbered_by_line_unless_records_share_one() {
    for (log, places) in [
        ("[\n{\"a\":1},\r\n\r\n {\"a\":\n2}]", ["line 2", "line 4"]),
        ("[{\"a\":1}, {\"a\":2}]", ["record 1", "record 2"]),
        ("; c\n({:a 1}\r;; d\r{:a 2})", ["line 2", "line 4"]),
        ("[#x.Op{:a 1} #x.Op{:a 2}]", ["record 1", "record 2"]),
        ("{:a 1}\n#_{:a 3}\n{:a 2}", ["line 1", "line 3"]),
    ] {
        let read = outcome("auto", log);
        assert_eq!(read.fields(), json!([{ "a": 1 }, { "a": 2 }]), "{log}");
        assert_eq!(read.places(), places, "{log}");
        let marked = format!("\u{feff}{log}");
        let utf16: Vec<_> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
        assert_eq!(outcome("auto", utf16), read, "{log}");
    }
}

#[test]
fn syntax_errors_name_their_line() {
    for (log, error) in [
        ("[{},\n{}\n{}]", "line 3: not JSON: expected `,` or `]`"),
        (
            "[{},\n{\n\"é\" 1}]",
            "line 3: not JSON: expected `:` (column 5)",
        ),
        ("[{},\n]", "line 2: not JSON"),
        ("[{}]\n{}", "line 2: text after the JSON array"),
        ("[{},\n1]", "line 2: a number, expected a JSON object"),
        (
            "{:a 1}\n{:a\n[1)}",
            "line 3: not EDN: unexpected `)` (column 3)",
        ),
        ("{:a 1}\n{:a}", "line 2: not EDN: a key has no value"),
        ("{:a 1}\n:a\n", "line 2: a string, expected an EDN map"),
        ("{:a 1}\n\0\0{:a 2}", "line 2: zeros"),
    ] {
        outcome("auto", log).assert_error(error);
    }
}

#[test]
fn edn_values_become_json() {
    for (edn, expected) in [
        ("[nil true :ns/ok sym]", json!([null, true, "ns/ok", "sym"])),
        ("(-1 +2 3N 1.5 2.5M 1e3)", json!([-1, 2, 3, 1.5, 2.5, 1000])),
        (
            "[18446744073709551615 18446744073709551616N 1/2 ##Inf]",
            json!([u64::MAX, { "#number": "18446744073709551616" }, 0.5, { "#number": "Inf" }]),
        ),
        (
            r#""a\"\\\n\b\f\u00e9\ud83d\ude00;]""#,
            json!("a\"\\\n\u{8}\u{c}é😀;]"),
        ),
        (r"[\a \newline \] \u0041]", json!(["a", "\n", "]", "A"])),
        ("#{1 #{}}", json!({ "#set": [1, { "#set": [] }] })),
        ("{1 2, :a 4}", json!({ "1": 2, "a": 4 })),
        ("{[3 :a] 4}", json!({ "#map": [[[3, "a"], 4]] })),
        (r#"{:a 1, "a" 2}"#, json!({ ":a": 1, "\"a\"": 2 })),
        (
            r#"[#"\d\"" #'a/b ^{:m 1} [\o101] "a":b]"#,
            json!([r#"\d\""#, "a/b", ["A"], "a", "b"]),
        ),
        ("[\"a\0b\" \\\0]", json!(["a\0b", "\0"])),
        (
            "#error {\n :via [{:at [a$b <init> nil -1]}]}",
            json!({ "via": [{ "at": ["a$b", "<init>", null, -1] }] }),
        ),
        (
            "#:n{:a 1 :m/b 2 :_/c 3 d 4}",
            json!({ "n/a": 1, "m/b": 2, "c": 3, "n/d": 4 }),
        ),
        ("[1 #_ #_ 2 3 ; c\n 4 #_5]", json!([1, 4])),
        ("#inst \"2020\"", json!("2020")),
        ("#object[a.B 0x1f \"b\"]", json!(["a.B", 31, "b"])),
    ] {
        let fields = outcome("auto", format!("{{:v {edn}}}")).fields();
        assert_eq!(fields, json!([{ "v": expected }]), "{edn}");
    }
}

#[test]
fn duplicate_key_is_an_error_once_its_field_is_taken() {
    for (name, log, error) in [
        ("auto", "{:k 1 \"k\" 2 :n 3}", "`k` is duplicated"),
        ("auto", r#"{"k":1,"k":1,"n":3}"#, "`k` is duplicated"),
        (
            "auto",
            r#"[{"k":[{"a":1,"a":2}],"n":3}]"#,
            "`k.0.a` is duplicated",
        ),
        (
            "itf",
            r##"{"states":[{"k":{"#map":[["a",1],["a",2]]},"n":3}]}"##,
            "`k` has the key \"a\" twice",
        ),
    ] {
        let mut read = outcome(name, log);
        assert_eq!(read.dropped, [""; 0]);
        assert_eq!(read.records[0].take("n"), Ok(Some(json!(3))));
        assert_eq!(read.records[0].take("k"), Err(format!("the field {error}")));
    }
}

#[test]
fn hole_within_a_string_is_an_error() {
    for (start, end) in [
        ("{:a \"", "\"}"),
        ("{\"a\":\"", "\"}"),
        ("1 :ok :read 1 a", "b"),
    ] {
        // The zeros end with a block of the input.
        for length in [512, (64 << 10) - start.len(), 200_000] {
            let log = format!("{start}{}{end}\n", "\0".repeat(length));
            outcome("auto", log).assert_error("line 1: zeros");
        }
    }
}

#[test]
fn slog_text_is_read_as_logfmt() {
    let text = outcome("slog", "level=INFO g.n=1\n").fields();
    assert_eq!(text, json!([{ "level": "INFO", "g.n": 1 }]));
}

#[test]
fn tracing_decodes_debug_text_and_keeps_other_strings() {
    let field = |text: &str| {
        let line = json!({ "fields": { "message": text, "v": text } });
        let fields = outcome("tracing", line.to_string()).fields()[0].take();
        assert!(fields["message"] == text && fields["fields"]["v"] == text);
        fields["v"].clone()
    };
    for (text, expected) in [
        (r#""a \"b\"""#, json!("a \"b\"")),
        ("Some(1)", json!(1)),
        ("Some(ab-12)", json!("ab-12")),
        ("None", json!(null)),
        ("[('x', -1), (Up, true)]", json!([["x", -1], ["Up", true]])),
        (r#"{"k": []}"#, json!({ "k": [] })),
        ("Vote { term: 2 }", json!({ "is": "Vote", "term": 2 })),
    ] {
        assert_eq!(field(text), expected, "{text}");
    }
    let deep = "Some(".repeat(10_000) + "1" + &")".repeat(10_000);
    let hidden = format!("['{}{}']", "(".repeat(10_000), ")".repeat(10_000));
    let plain = [
        "a",
        "007",
        "true",
        "[redacted]",
        "took 5 (ms)",
        "f(x)",
        "\"a\" or \"b\"",
        "{\"k\":1}",
    ];
    for text in plain.into_iter().chain([&*deep, &*hidden]) {
        assert_eq!(field(text), text);
    }
}

#[test]
fn clashing_tracing_field_names_remain_accessible() {
    let spans = r#""span":{"id":2,"name":"\"x\"","name":"inner"},"spans":[{"id":1,"n":"Some(5)","name":"outer"}]"#;
    for event in [r#""fields":{"level":7,"id":3}"#, r#""level":7,"id":3"#] {
        let line = format!(r#"{{"level":"INFO",{event},"target":"app",{spans}}}"#);
        let fields = outcome("tracing", line).fields()[0].take();
        let names = ["level", "#level", "id", "n", "name", "#name", "target"];
        let values = json!(names.map(|name| &fields[name]));
        assert_eq!(values, json!([7, "INFO", 3, 5, "inner", "x", "app"]));
        assert!(fields["span"]["id"] == 2 && fields["spans"][0]["id"] == 1);
    }
}

#[test]
fn format_errors_name_the_detected_format() {
    let itf = "{\n\"vars\":[],\"states\":[]}";
    for (name, log, error) in [
        (
            "auto",
            "[INFO] a, b\n",
            "this is plain text that begins with \"[INFO] a, b\"",
        ),
        ("auto", "[2024-01-01] x", "`pattern`"),
        ("auto", "hello, world", "this is plain text"),
        ("auto", "op,value\nread,1\n", "this is CSV"),
        ("auto", "at=1 msg=\"a, b\"", "`format = \"logfmt\"`"),
        ("json", "{:a 1}", "expected JSON Lines, but this is EDN"),
        ("json", "0\t:ok\t:read\t1", "`format = \"jepsen\"`"),
        ("json", itf, "`format = \"itf\"`"),
        ("edn", "{\"a\":1}", "expected EDN, but this is JSON Lines"),
        ("jepsen", "{:a 1}\n", "`format = \"edn\"`"),
        ("logfmt", "{\"a\":1}\n", "`format = \"json\"`"),
        ("otlp", "{\"a\":1}", "expected OTLP JSON"),
        ("otlp", "[{}]", "this is a JSON array"),
        ("itf", "{\"a\":1}", "expected an ITF trace"),
        ("itf", "{\"resourceSpans\":[]}", "`format = \"otlp\"`"),
        ("auto", "PK\x03\x04", "a ZIP archive"),
    ] {
        outcome(name, log).assert_error(error);
    }
}

#[test]
fn json_lines_with_the_keys_of_other_formats_remain_json_lines() {
    for line in [
        json!({ "msg": "a", "states": [], "vars": [] }),
        json!({ "msg": "jepsen.util - 1 :ok :read 1", "resourceSpans": [] }),
        json!({ "vars": [] }),
    ] {
        assert_eq!(outcome("auto", line.to_string()).fields(), json!([line]));
    }
}

#[test]
fn invalid_format_keys_are_refused() {
    for (name, pattern, error) in [
        (Some("xml"), None, "unknown variant `xml`"),
        (Some("regex"), None, "requires a `pattern`"),
        (Some("json"), Some("(?<a>.)"), "requires the format `regex`"),
        (None, Some("(.)"), "needs a named group"),
        (None, Some("(?<a>"), "invalid `pattern`"),
    ] {
        let why = Format::named(name, pattern).unwrap_err();
        assert!(why.contains(error), "{why}");
    }
}
