//! Tests that input which does not fit into the address space is refused, and that other input is still read.
#![cfg(target_os = "linux")]

use std::fs;
use std::io::Write as _;
use std::process::Command;

use flate2::Compression;
use flate2::write::GzEncoder;

use crate::support::Ran;

const HEADER: &str = r#"{"trace":"concord/1","system":"counter","config":{"nodes":["a"]}}"#;
const REFUSAL: &str = "the input does not fit into the address space limit (`ulimit -v`) of 512 MB";

/// Runs the binary with 512 MB of address space, in a folder in which `input` has these contents.
fn limited(arguments: &str, input: impl AsRef<[u8]>) -> Ran {
    let folder = tempfile::tempdir().unwrap();
    fs::write(folder.path().join("input"), input).unwrap();
    fs::write(folder.path().join("log"), "{}\n").unwrap();
    let output = Command::new("sh")
        .args(["-c", "ulimit -c 0; ulimit -v 500000; exec \"$0\" \"$@\""])
        .arg(env!("CARGO_BIN_EXE_concord"))
        .args(arguments.split(' '))
        .current_dir(folder.path())
        .output()
        .unwrap();
    Ran {
        code: output.status.code().unwrap_or(-1),
        output: String::from_utf8(output.stdout).unwrap(),
        errors: String::from_utf8(output.stderr).unwrap(),
    }
}

#[track_caller]
fn assert_refused(arguments: &str, input: impl AsRef<[u8]>) {
    let ran = limited(arguments, input);
    let is_named = ran.output.contains(REFUSAL) || ran.errors.contains(REFUSAL);
    assert!(ran.code == 2 && is_named, "{arguments}: {ran:?}");
}

/// Returns a list of 8 MB that takes 700 MB once it is parsed.
fn small_maps() -> String {
    format!("[{}0]", r#"{"a":0},"#.repeat(1 << 20))
}

fn write_of(value: &str) -> String {
    format!(r#"{{"process":0,"f":"write","call":0,"return":1,"value":{value}}}"#) + "\n"
}

#[test]
fn record_beyond_the_address_space_is_refused() {
    let line = write_of(&small_maps());
    let marked = format!("\u{feff}{line}");
    let utf16: Vec<u8> = marked.encode_utf16().flat_map(u16::to_le_bytes).collect();
    let edn = format!("{{:value [{}]}}\n", "{:a 0} ".repeat(1 << 20));
    for input in [
        line.as_bytes(),
        format!("[{line}]").as_bytes(),
        &utf16,
        edn.as_bytes(),
    ] {
        assert_refused("history input", input);
    }
    assert_refused("validate counter/replicated input", line);
}

#[test]
fn trace_beyond_the_address_space_is_refused() {
    let step = format!(r#"{{"op":"read","args":{{}},"returns":{}}}"#, small_maps());
    let trace = format!("{HEADER}\n{step}\n");
    assert_refused("replay counter input", &trace);
    assert_refused("replay counter --follow input", &trace);
    assert_refused("replay causal --together input", step);
    let escaped = "\u{7f}".repeat(16 << 20);
    let step = format!(r#"{{"op":"read","args":{{}},"returns":"{escaped}"}}"#);
    assert_refused("replay counter input", format!("{HEADER}\n{step}\n"));
}

#[test]
fn document_beyond_the_address_space_is_refused() {
    let saved = format!(r#"{{"bounds":{{"a":{}}}}}"#, small_maps());
    assert_refused("rerun input", &saved);
    assert_refused("graph ./input", &saved);

    let toml = format!("calls = {}", small_maps().replace(':', "="));
    let mut packed = GzEncoder::new(Vec::new(), Compression::fast());
    packed.write_all(toml.as_bytes()).unwrap();
    assert_refused("validate counter/replicated log --mapping input", toml);
    assert_refused(
        "check --node false --scenario input",
        packed.finish().unwrap(),
    );
}

#[test]
fn history_of_small_records_beyond_the_address_space_is_refused() {
    let value = format!("[{}0]", r#"{"a":0},"#.repeat(100));
    let ran = limited("history input", write_of(&value).repeat(10_000));
    assert!(ran.code == 2 && ran.errors.contains("`ulimit"), "{ran:?}");
}

#[test]
#[ignore = "long"]
fn history_of_many_keys_beyond_the_address_space_does_not_abort() {
    let write = |key| write_of("1").replacen('{', &format!(r#"{{"key":{key},"#), 1);
    let ran = limited("history input", (0..250_000).map(write).collect::<String>());
    let is_named = ran.output.contains("`ulimit") || ran.errors.contains("`ulimit");
    assert!([2, 3].contains(&ran.code) && is_named, "{ran:?}");
}

#[test]
fn long_string_that_fits_into_the_address_space_is_read() {
    let text = format!("\"{}\"", "{a, [b]} ".repeat(500_000));
    let ran = limited("history --model register input", write_of(&text));
    assert!(ran.output.contains("1 operation: 1 ok"), "{ran:?}");
}
