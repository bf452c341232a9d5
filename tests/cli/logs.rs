//! Tests that logs from people, other programs and crashes are either read correctly or rejected with the cause.

use std::fs;
use std::io::{Cursor, Write};

use concord::models::SYSTEMS;
use concord::systems::replay::{Outcome, Reference, Replayed};
use concord_checker::registry::System;
use concord_trace::Live;
use flate2::Compression;
use flate2::write::GzEncoder;
use serde_json::Value;

/// Returns every system with its sample trace.
fn samples() -> impl Iterator<Item = (&'static System, String)> {
    SYSTEMS.iter().map(|system| {
        let root = env!("CARGO_MANIFEST_DIR");
        let name = system.name;
        let sample = format!("{root}/tests/{name}/traces/{name}-sample.jsonl");
        (system, fs::read_to_string(sample).unwrap())
    })
}

fn steps(sample: &str) -> u64 {
    sample.lines().count() as u64 - 1
}

fn replay(system: &System, log: impl AsRef<[u8]>) -> Replayed {
    (system.replay)(&mut Cursor::new(log), Reference::Upstream).unwrap()
}

/// Returns the verdict, the number of steps, and the line and message of a parse error.
fn told(replayed: &Replayed) -> (&'static str, u64, u64, String) {
    let (line, message) = match &replayed.outcome {
        Outcome::Unusable { line, flaw } => (*line, flaw.to_string()),
        _ => (0, String::new()),
    };
    (replayed.verdict(), replayed.steps, line, message)
}

pub(crate) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(bytes).unwrap();
    packed.finish().unwrap()
}

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    text.encode_utf16().flat_map(bytes).collect()
}

/// Converts every integer to floating point, where that is exact.
fn with_points(value: &mut Value) {
    match value {
        Value::Number(number) => {
            let small = number.as_i64().filter(|number| number.abs() < 1 << 53);
            if let Some(number) = small {
                *value = Value::from(number as f64);
            }
        }
        Value::Array(items) => items.iter_mut().for_each(with_points),
        Value::Object(members) => members.values_mut().for_each(with_points),
        _ => {}
    }
}

#[test]
fn samples_are_read_in_any_encoding_or_compression() {
    for (system, sample) in samples() {
        let windows = sample.replace('\n', "\r\n");
        let marked = format!("\u{feff}{sample}");
        let mut numbers = String::new();
        for line in sample.lines() {
            let mut line = serde_json::from_str(line).unwrap();
            with_points(&mut line);
            numbers += &format!("{line}\n");
        }
        let (first, rest) = sample.split_at(sample.len() / 2);
        let forms: &[(&str, Vec<u8>)] = &[
            ("byte-order mark", marked.clone().into()),
            ("CRLF", windows.clone().into()),
            ("CR", sample.replace('\n', "\r").into()),
            ("no last line end", sample.trim_end().into()),
            (
                "blank lines at the end",
                format!("{windows}\r\n  \r\n\r\n").into(),
            ),
            ("UTF-16, little end first", utf16(&marked, u16::to_le_bytes)),
            ("UTF-16, big end first", utf16(&marked, u16::to_be_bytes)),
            ("gzip", gzip(sample.as_bytes())),
            (
                "gzip in two parts",
                [gzip(first.as_bytes()), gzip(rest.as_bytes())].concat(),
            ),
            ("UTF-16 in gzip", gzip(&utf16(&marked, u16::to_le_bytes))),
            ("numbers with a point", numbers.into()),
        ];
        for (form, log) in forms {
            let replayed = replay(system, log);
            let expected = ("conforms", steps(&sample), 0, String::new());
            assert_eq!(told(&replayed), expected, "{}: {form}", system.name);
        }
    }
}

#[test]
fn unreadable_log_is_rejected_with_the_cause() {
    for (system, sample) in samples() {
        let lines: Vec<&str> = sample.lines().collect();
        let indented: Vec<String> = lines
            .iter()
            .map(|line| serde_json::from_str::<Value>(line).unwrap())
            .map(|line| serde_json::to_string_pretty(&line).unwrap())
            .collect();
        let quoted = lines.iter().map(|line| line.replace('"', "\"\""));
        let quoted: Vec<String> = quoted.map(|line| format!("\"{line}\"")).collect();
        let umlaut = b"{\"trace\":\"concord/1\",\"by\":\"J\xfcrgen\"}\n";
        let fenced = format!("```json\n{sample}```\n");
        let holed = sample.replacen('\n', "\n\0\0\0\0", 1);
        let refused: &[(&str, Vec<u8>, u64)] = &[
            ("JSON array", format!("[{}]", lines.join(",")).into(), 1),
            (
                "JSON array",
                format!("[\n{}\n]\n", lines.join(",\n")).into(),
                1,
            ),
            (
                "on one line, without indentation",
                indented.join("\n").into(),
                1,
            ),
            ("CSV", quoted.join("\r\n").into(), 1),
            ("CSV", "op;args;returns\r\nread;;1\r\n".into(), 1),
            ("begins with \"```json\"", fenced.into(), 1),
            ("not UTF-8 at column 29", umlaut.to_vec(), 1),
            (
                "without a byte-order mark",
                utf16(&sample, u16::to_le_bytes),
                1,
            ),
            (
                "without a byte-order mark",
                utf16(&sample, u16::to_be_bytes),
                1,
            ),
            ("UTF-32", b"\xff\xfe\0\0{\0\0\0".to_vec(), 1),
            ("(.xlsx)", b"PK\x03\x04\x14\0\x06\0".to_vec(), 1),
            ("Zstandard", b"\x28\xb5\x2f\xfd\x04\x58".to_vec(), 1),
            ("twice", gzip(&gzip(sample.as_bytes())), 1),
            ("empty", Vec::new(), 1),
            ("empty", "\u{feff}".into(), 1),
            ("zeros", holed.into(), 2),
        ];
        for (cause, log, line) in refused {
            let (verdict, steps, at, message) = told(&replay(system, log));
            let name = system.name;
            assert_eq!(
                (verdict, steps, at),
                ("unusable", 0, *line),
                "{name}: {cause}: {message}"
            );
            assert!(message.contains(cause), "{name}: {cause}: {message}");
        }
    }
}

/// A killed writer leaves a log that is truncated at any byte, possibly followed by zeros.
#[test]
#[ignore = "long"]
fn truncated_log_is_checked_up_to_its_last_complete_step() {
    for (system, sample) in samples() {
        let last = sample.trim_end().rfind('\n').unwrap() - 20;
        for kept in (1..last).step_by(211).chain(last..sample.len()) {
            let cut = &sample[..kept];
            let whole = cut.matches('\n').count() as u64;
            let rest = &cut[cut.rfind('\n').map_or(0, |end| end + 1)..];
            let is_whole = rest.is_empty() || sample[kept..].starts_with('\n');
            let judged = whole + u64::from(!rest.is_empty() && is_whole);
            let incomplete = |steps: u64| {
                let message = "the file ends within this line".to_owned();
                ("incomplete", steps.saturating_sub(1), whole + 1, message)
            };
            let expected = match is_whole {
                true => ("conforms", judged - 1, 0, String::new()),
                false => incomplete(whole),
            };
            let name = system.name;
            assert_eq!(told(&replay(system, cut)), expected, "{name}: {kept} bytes");
            let zeros = format!("{cut}{}", "\0".repeat(100_000));
            assert_eq!(
                told(&replay(system, zeros)),
                incomplete(whole),
                "{name}: {kept} bytes, zeros"
            );
        }
    }
}

#[test]
fn truncated_gzip_and_utf16_logs_are_incomplete() {
    for (system, sample) in samples() {
        let all = steps(&sample);
        let packed = gzip(sample.as_bytes());
        let mut most = 0;
        for kept in (3..packed.len()).step_by(53) {
            let replayed = replay(system, &packed[..kept]);
            assert!(
                replayed.is_incomplete(),
                "{}: {kept} bytes: {replayed:?}",
                system.name
            );
            most = most.max(replayed.steps);
        }
        assert!(most > 0 && most <= all, "{most} of {all} steps");
        let wide = utf16(&format!("\u{feff}{sample}"), u16::to_le_bytes);
        let replayed = replay(system, &wide[..wide.len() - 9]);
        assert_eq!(
            told(&replayed),
            (
                "incomplete",
                all - 1,
                all + 1,
                "the file ends within this line".into()
            )
        );
    }
}

#[test]
fn growing_log_is_checked_incrementally() {
    for (system, sample) in samples() {
        let follow = |log: &str| {
            let mut live = Live::new(log.as_bytes()).unwrap();
            told(&(system.replay)(&mut live, Reference::Upstream).unwrap())
        };
        let all = steps(&sample);
        assert_eq!(follow(&sample), ("conforms", all, 0, String::new()));
        let spaced = format!(" \r\n{}", sample.replace('\n', "\n\t\n"));
        assert_eq!(follow(&spaced), ("conforms", all, 0, String::new()));
        assert_eq!(follow(&sample[..sample.len() - 5]).0, "incomplete");
        // A divergence is reported before the lines after it are written.
        let (before, last) = sample.trim_end().rsplit_once('\n').unwrap();
        let mut wrong: Value = serde_json::from_str(last).unwrap();
        wrong.as_object_mut().unwrap().remove("fails");
        wrong["returns"] = "something else".into();
        let log = format!("{before}\n{wrong}\nno JSON\n");
        assert_eq!(follow(&log), ("diverges", all - 1, 0, String::new()));
        assert_eq!(replay(system, log).verdict(), "unusable");
    }
}

#[test]
#[ignore = "long"]
fn line_length_and_nesting_depth_are_limited() {
    let (system, sample) = samples().next().unwrap();
    let with = |step: &str| {
        let (header, rest) = sample.split_once('\n').unwrap();
        let (start, _) = rest.split_once('\n').unwrap();
        let start = start.strip_suffix('}').unwrap();
        format!("{header}\n{start}{step}}}\n")
    };
    let nested = |levels: usize| {
        with(&format!(
            r#","x":{}{}"#,
            "[".repeat(levels),
            "]".repeat(levels)
        ))
    };
    assert_eq!(replay(system, nested(126)).outcome, Outcome::Conforms);
    let (verdict, _, line, message) = told(&replay(system, nested(127)));
    assert_eq!((verdict, line), ("unusable", 2));
    assert!(message.contains("the maximum depth is 127"), "{message}");

    let longest = 64 << 20;
    let short = with(r#","x":"""#).lines().nth(1).unwrap().len();
    let long = |length: usize| with(&format!(r#","x":"{}""#, "x".repeat(length - short)));
    assert_eq!(replay(system, long(longest)).outcome, Outcome::Conforms);
    let (verdict, _, line, message) = told(&replay(system, long(longest + 1)));
    assert_eq!((verdict, line), ("unusable", 2));
    assert!(message.contains("longer than 64 MiB"), "{message}");

    // A small file that decompresses to an overlong line.
    let part = gzip(&vec![b'x'; 1 << 20]);
    let (verdict, _, line, message) = told(&replay(system, part.repeat(65)));
    assert_eq!((verdict, line), ("unusable", 1));
    assert!(message.contains("longer than 64 MiB"), "{message}");
}
