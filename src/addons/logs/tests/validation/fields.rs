//! Tests that a doubtful field is an error exactly if the verdict needs it, and tests the notations of times.

use serde_json::json;

use super::{Conformance, Log, dial};

const SET_TO: &str =
    "[[line]]\nwhen.msg = 'set'\nkind = 'Set'\nargs.to = '$to'\n[[line]]\nignore = true";

fn verdict(mapping: &str, log: impl Into<Vec<u8>>) -> Result<Conformance, String> {
    let mut log = Log::default().text("log", log);
    if !mapping.is_empty() {
        log = log.mapped(mapping.parse().unwrap());
    }
    let validated = dial().validate(&log).map_err(|error| error.to_string());
    validated.map(|validated| validated.verdict)
}

#[track_caller]
fn assert_error(mapping: &str, log: impl Into<Vec<u8>>, expected: &str) {
    let error = verdict(mapping, log).unwrap_err();
    assert!(error.contains(expected), "{error}, expected {expected}");
}

/// Asserts that each value is harmless in the field `note` of `record`, and an error that names the field `to`.
#[track_caller]
fn assert_unreadable(format: &str, record: &str, values: &[&[u8]]) {
    let mapping = format!("{format}\n{SET_TO}");
    for value in values {
        let log = |note: &[u8], to: &[u8]| {
            let parts = Vec::from_iter(record.split('@').map(str::as_bytes));
            [parts[0], note, parts[1], to, parts[2], b"\n"].concat()
        };
        let context = value.escape_ascii();
        assert_eq!(
            verdict(&mapping, log(value, b"2")),
            Ok(Conformance::Conforms),
            "{context}"
        );
        let error = verdict(&mapping, log(b"2", value));
        assert!(
            error.is_err_and(|error| error.contains("the field `to")),
            "{context}"
        );
    }
}

#[test]
fn unreadable_json_field_is_an_error_only_if_needed() {
    let deep = "[\"]\",".repeat(5_000) + "0" + &"]".repeat(5_000);
    let values: &[&[u8]] = &[
        br#"{"a":1,"a":2}"#,
        br#""\ud800""#,
        br#""C:\Windows""#,
        b"\"\xff\"",
        b"{\"\xff\":1}",
        b"1e99999999999",
        b"010",
        br##"{"#bigint":"1.5"}"##,
        br##"{"#map":[[1,2],[1.0,3]]}"##,
        br##"{"#unserializable":"Nat"}"##,
        deep.as_bytes(),
    ];
    assert_unreadable("", r#"{"note":@,"msg":"set","to":@}"#, values);
    assert_unreadable("", r#"[{"note":@,"msg":"set","to":@}]"#, values);
    assert_unreadable(
        "",
        r#"{"vars":[],"states":[{"note":@,"msg":"set","to":@}]}"#,
        values,
    );
}

#[test]
fn unreadable_edn_field_is_an_error_only_if_needed() {
    let deep = "#{\\] ".repeat(5_000) + &"}".repeat(5_000);
    assert_unreadable(
        "",
        "{:msg :set, :note @, :to @}",
        &[
            b"{:a 1 :a 2}",
            b"{[1] 1 (1) 2}",
            b"{:a}",
            b"#{1 1}",
            br#""\q""#,
            br#""\udc00""#,
            b"\"\xff\"",
            b":\xff",
            br"\nul",
            b"1/0",
            b"1.2.3",
            b"##Other",
            b":timed out",
            b":no route to host",
            b":refused (port 1), try :later",
            b"#<Atom@1f: #<Fn a->b>>",
            b"#=(java.util.Date. 0)",
            b"(1 2 ...)",
            b"[#]",
            deep.as_bytes(),
        ],
    );
}

#[test]
fn unreadable_text_field_is_an_error_only_if_needed() {
    assert_unreadable(
        "format = 'logfmt'",
        "note=@ msg=set to=@",
        &[b"\xff", b"a\0b", br#""\ud800""#, br#""C:\users""#],
    );
    let pattern = r"pattern = '(?<msg>\w+) (?<note>\S+) (?<to>\S+)'";
    assert_unreadable(pattern, "set @ @", &[b"\xe9!", br#"{"a":1,"a":2}"#]);
}

#[test]
fn duplicated_field_is_an_error_only_if_its_value_is_in_doubt() {
    let conforms = Ok(Conformance::Conforms);
    let logfmt = format!("format = 'logfmt'\n{SET_TO}");
    assert_error(
        SET_TO,
        r#"{"msg":"set","to":0,"to":2}"#,
        "`to` is duplicated",
    );
    assert_error(SET_TO, r#"{:msg :set :to 0 "to" 2}"#, "`to` is duplicated");
    assert_error(&logfmt, "msg=set to=2 msg=other\n", "`msg` is duplicated");
    assert_error(
        "",
        r#"{"kind":"Tick","after":3,"after":1}"#,
        "`after` is duplicated",
    );
    assert_error(
        "",
        r#"{"kind":"Set","kind":"Tick"}"#,
        "`kind` is duplicated",
    );
    assert_error(
        "",
        r#"{"kind":"Tick","clock":"{\"a\":1,\"a\":2}"}"#,
        "`clock.a` is duplicated",
    );
    assert_eq!(
        verdict(
            &logfmt,
            "msg=a msg=b to=1 to=2\nmsg=set to=2 to=2 n=1 n=2\n"
        ),
        conforms
    );
    for (reference, log) in [
        ("$#to", "msg=set to=2 to=7\n"),
        ("$to#", "msg=set to=7 to=2\nmsg=set to=0\n"),
    ] {
        assert_eq!(verdict(&logfmt.replace("$to", reference), log), conforms);
    }
}

#[test]
fn condition_on_an_unreadable_field_is_an_error_unless_another_fails() {
    let mapping = "[[line]]\nwhen = { a.b = 1, c = 1 }\nkind = 'Set'\n[[line]]\nkind = 'Tick'";
    assert_error(
        mapping,
        r#"{"a":{"b":"\q"},"c":1}"#,
        "the field `a.b` has the invalid escape",
    );
    for log in [
        r#"{"a":{"b":"\q"},"c":2}"#,
        r#"{"a":{"b":1,"d":"\q"},"c":1}"#,
    ] {
        assert_eq!(verdict(mapping, log), Ok(Conformance::Conforms), "{log}");
    }
}

#[test]
fn misspelled_field_is_an_error() {
    let set = r#"{"msg":"set","to":2}"#;
    assert_error(
        &SET_TO.replace("when.msg", "when.mesg"),
        set,
        "`mesg` is missing, but there is `msg`",
    );
    assert_error(SET_TO, r#"{"Msg":"set","to":2}"#, "there is `Msg`");
    assert_error(&SET_TO.replace("$to", "$too"), set, "needs the field `too`");
    assert_error("", r#"{"kind":"Tick","aftr":3}"#, "there is `aftr`");
    assert_error("", r#"{"kind":"Tick","recieves":1}"#, "there is `recieves`");
    let own = r#"{"kind":"Tick","receiver":1,"block":2,"stats":3}"#;
    assert_eq!(verdict("", own), Ok(Conformance::Conforms));
}

#[test]
fn missing_field_is_an_error_only_if_needed() {
    assert_error(
        "node = '$host'",
        r#"{"kind":"Tick","host":null}"#,
        "`node` names is null",
    );
    for trace in [
        r#"{"vars":["v"],"states":[{}]}"#,
        r#"{"states":[{"w":1}],"vars":["v"]}"#,
    ] {
        assert_error(
            "",
            trace,
            "the field `v` is in `vars`, but not in this state",
        );
    }
    let log = "{\"ignore\":true,\"clock\":\"noon\"}\n{\"kind\":\"Tick\",\"vc\":[1]}";
    assert_eq!(verdict("clock = '$vc'", log), Ok(Conformance::Conforms));
}

#[test]
fn otlp_fields_that_order_spans_are_not_guessed() {
    let export =
        |spans: &str| format!(r#"{{"resourceSpans":[{{"scopeSpans":[{{"spans":[{spans}]}}]}}]}}"#);
    let mapping = "[[line]]\nkind = 'Tick'\nafter = '$name'";
    for (field, error) in [
        (
            r#""start_time_unix_nano":1"#,
            "there is `start_time_unix_nano`",
        ),
        (r#""parentSpanId":7"#, "`parentSpanId` is a number"),
        (r#""spanId":"a","spanId":"b""#, "`spanId` is duplicated"),
        (r#""endTimeUnixNano":"noon""#, "`endTimeUnixNano` is not"),
    ] {
        assert_error(
            mapping,
            export(&format!(r#"{{"name":"1",{field}}}"#)),
            error,
        );
    }
    for (time, expected) in [
        ("11:30:00Z", Conformance::Conforms),
        ("10:30:00Z", Conformance::Refused),
    ] {
        let spans = format!(
            r#"{{"name":"2","startTimeUnixNano":"2024-05-01T{time}","kind":1,"kind":2}},
               {{"name":"1","startTimeUnixNano":"2024-05-01T12:00:00+01:00"}}"#
        );
        assert_eq!(verdict(mapping, export(&spans)), Ok(expected));
    }
}

#[test]
fn translating_code_gets_plain_json() {
    let log = r##"{"n":1,"n":2,"big":18446744073709551616,"t":0.12345678901234567890123,"m":{"#map":[[1,2]]}}"##;
    let log = Log::default().text("log", log).translated(|line| {
        let plain = json!({ "n": 2, "#n": 1, "big": "18446744073709551616", "t": 0.12345678901234568, "m": { "1": 2 } });
        assert_eq!(*line, plain);
        json!({ "kind": "Tick" })
    });
    assert!(dial().validate(&log).unwrap().warnings[0].contains("duplicate key `n`"));
}
