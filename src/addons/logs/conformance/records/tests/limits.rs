//! Tests that readers stream their input, and limit the size and depth of a record.

use std::io::{self, BufReader, Read};

use super::super::regex::MAX_MATCH;
use super::{Item, Outcome, format, outcome, read};

/// Repeats a text forever, and panics once `budget` bytes were read.
struct Endless {
    text: Vec<u8>,
    offset: usize,
    budget: usize,
}

impl Read for Endless {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let length = (&self.text[self.offset % self.text.len()..]).read(buffer)?;
        self.offset += length;
        assert!(self.offset < self.budget, "the reader reads too far");
        Ok(length)
    }
}

fn endless(start: &'static str, repeated: &str, budget: usize) -> impl io::BufRead + use<> {
    let rest = Endless {
        text: repeated.repeat(1_000).into(),
        offset: 0,
        budget,
    };
    BufReader::new(start.as_bytes().chain(rest))
}

#[test]
fn records_are_returned_before_the_document_ends() {
    let otlp = r#"{"resourceSpans":[{"resource":{},"scopeSpans":[{"scope":{},"spans":["#;
    let record = format!("{{\"n\":12345,\"é\":\"{}\"}},", "x".repeat(50));
    let edn = record.replace(':', " ");
    for (name, start, repeated) in [
        ("auto", "[", &*record),
        ("auto", "[{:a 1}", &edn),
        ("auto", otlp, &record),
        ("auto", r#"{"vars":[],"states":["#, &record),
        ("(?<n>.+)", "", "12345\n"),
    ] {
        let log = endless(start, repeated, 1 << 20);
        let items = read(Box::new(log), &format(name), None).skip(1).take(2_000);
        let is_whole =
            |item: &_| matches!(item, Ok(Item::Record(record)) if record.fields["n"] == 12345);
        assert_eq!(items.filter(is_whole).count(), 2_000, "{start}");
    }
}

#[test]
fn oversized_record_is_rejected_before_reading_further() {
    for start in ["[{},\n{\"a\":\"", "{:a 1}\n{:a \""] {
        Outcome::of(&format("auto"), endless(start, "xxxxxxxx", 17 << 20))
            .assert_error("line 2: a record exceeds the maximum size of 16 MiB");
    }
    let too_long = "exceeds the maximum size of 256 KiB";
    outcome("(?<a>y)", "x".repeat(MAX_MATCH + 1)).assert_error(too_long);
    let line = "x".repeat(99) + "\n";
    Outcome::of(&format("(?<a>[^y]+)"), endless("", &line, 1 << 20)).assert_error(too_long);
}

#[test]
fn deeply_nested_field_is_unreadable() {
    let otlp = r#"{"resourceSpans":[{"scopeSpans":[{"spans":[{"value":@}]}]}]}"#;
    let edn = [
        ("[", "]"),
        ("(", ")"),
        ("{1 ", "}"),
        ("{", " 1}"),
        ("#{", "}"),
        ("#:n{:a ", "}"),
    ];
    for (name, record, brackets) in [
        ("auto", "{\"value\":@}", &[("[", "]"), ("{\"a\":", "}")][..]),
        ("auto", "{:value @}", &edn),
        ("jepsen", "1 :ok :read @", &[("[", "]")]),
        (
            "itf",
            "{\"states\":[{\"value\":@}]}",
            &[("{\"#set\":[", "]}")],
        ),
        ("otlp", otlp, &[("[", "]")]),
    ] {
        for (open, close) in brackets {
            let value = format!("{}0{}", open.repeat(20_000), close.repeat(20_000));
            let mut read = outcome(name, record.replace('@', &value) + "\n");
            let error = read.records[0].take("value").unwrap_err();
            assert!(error.contains("nested too deeply"), "{open}: {error}");
        }
    }
    for tag in ["#t ", "#_", "^"] {
        outcome("auto", format!("{{:a {}", tag.repeat(50_000))).assert_error("nested too deeply");
    }
    let deepest = format!("{{:a {}{}}}", "[".repeat(126), "]".repeat(126));
    assert!(outcome("auto", deepest).records[0].take("a").is_ok());
}

#[test]
fn a_record_that_would_exceed_the_memory_limit_is_refused() {
    let errors = |log: String| {
        let items = read(Box::new(log.as_bytes()), &format("auto"), Some(8 << 20));
        Vec::from_iter(items.filter_map(Result::err).map(|error| error.why))
    };
    for log in [
        format!("{{\"a\":[{}0]}}\n", "0,".repeat(200_000)),
        format!("[{{\"a\":[{}0]}}]", "{\"b\":0},".repeat(30_000)),
        format!("{{:a [{}]}}\n", "0 ".repeat(200_000)),
    ] {
        assert_eq!(errors(log), ["a record is too large for the memory limit"]);
    }
    // Neither the size of the log nor that of a string is the reason.
    assert!(errors("{\"a\":0}\n".repeat(30_000)).is_empty());
    assert!(errors(format!("[{}{{}}]", "{\"a\":0},".repeat(30_000))).is_empty());
    let records = "{\"body\":{\"stringValue\":\"x\"}},".repeat(30_000);
    let export =
        format!(r#"{{"resourceLogs":[{{"scopeLogs":[{{"logRecords":[{records}{{}}]}}]}}]}}"#);
    assert_eq!(errors(export), [""; 0]);
    assert!(errors(format!("{{\"a\":\"{}\"}}", "x".repeat(1 << 20))).is_empty());
}
