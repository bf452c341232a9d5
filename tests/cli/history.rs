//! `history`, and the flags that it shares with `validate`.

use std::fs;

use concord::cli;
use serde_json::json;

#[cfg(target_os = "linux")]
use crate::chromium::Page;
use crate::schemas::assert_valid;
use crate::support::{concord, with_console};
use crate::validate::Folder;

const EVENTUAL: &str = "history --model counter --consistency eventual";

/// Returns the two EDN lines of an operation.
fn call(process: usize, function: &str, value: &str, outcome: &str) -> String {
    let line = |kind, value| {
        format!("{{:process {process}, :type :{kind}, :f :{function}, :value {value}}}\n")
    };
    line(
        "invoke",
        if function.ends_with("read") {
            "nil"
        } else {
            value
        },
    ) + &line(outcome, value)
}

/// Returns a history in which process 0 adds 1, and these reads follow.
fn reads(reads: &[(usize, &str)]) -> String {
    let reads = reads
        .iter()
        .map(|(process, value)| call(*process, "read", value, "ok"));
    call(0, "add", "1", "ok") + &String::from_iter(reads)
}

fn folder(history: &str) -> Folder {
    Folder::with(&[("h", history.as_bytes())])
}

#[test]
fn flags_select_the_consistency_guarantees() {
    let stale = reads(&[(0, "0"), (0, "1")]);
    let regressing = reads(&[(1, "1"), (1, "0"), (1, "1")]);
    let lost = reads(&[(1, "0")]);
    for (history, flags, code, text) in [
        (&stale, "", 0, "1 final read"),
        (&stale, "--monotonic-reads", 0, "conforms"),
        (&stale, "--read-your-writes", 1, "read 0 after adding 1"),
        (&regressing, "--read-your-writes", 0, "conforms"),
        (
            &regressing,
            "--monotonic-reads",
            1,
            "read 0 after reading 1",
        ),
        (&lost, "", 1, "updates sum to 1"),
        (
            &lost,
            "--only-marked-final",
            0,
            "convergence was not checked",
        ),
        (&lost, "--timeout 0.000000001", 3, "timeout"),
    ] {
        let (folder, arguments) = (folder(history), format!("{EVENTUAL} ~/h {flags}"));
        let ran = folder.toys(&arguments);
        assert!(
            ran.code == code && ran.output.contains(text),
            "{flags}: {ran:?}"
        );
        assert_valid(
            &folder
                .toys(&format!("{arguments} --format json"))
                .document(),
        );
    }
    let linearizable = folder(&stale).toys("history --model counter ~/h --format json");
    assert_eq!(linearizable.code, 1);
    assert_valid(&linearizable.document());
}

#[test]
fn three_final_read_markers_are_recognized() {
    let read = call(2, "read", "0", "ok");
    for marked in [
        read.replacen('}', ", :final? true}", 1),
        read.replace(":value 0", ":value 0, :final true"),
        call(2, "final-read", "0", "ok"),
    ] {
        let ran =
            folder(&(reads(&[(1, "0")]) + &marked)).toys(&format!("{EVENTUAL} ~/h --format json"));
        let run = &ran.document()["runs"][0];
        let expected = json!({"final_reads": 1, "inferred": false, "unchecked_keys": 0});
        assert_eq!(run["convergence"], expected, "{marked}");
        assert_eq!(run["violation"]["operations"][1]["process"], "2");
    }
}

#[test]
fn usage_errors_and_unusable_files_are_reported() {
    let folder = folder(&reads(&[(0, "\"one\"")]));
    for (arguments, why) in [
        (
            "--model counter --consistency causal ~/h",
            "needs --model register, kv or set",
        ),
        (
            "--model set --monotonic-reads ~/h",
            "need --consistency eventual",
        ),
        ("--model queue ~/h", "register, kv, set, counter"),
        ("--model set ~/missing", "cannot read"),
        ("--model set ~/h --junit ~/h", "given twice"),
        (
            "--model counter --consistency eventual ~/h",
            "line 3: expected an integer",
        ),
    ] {
        let ran = folder.toys(&format!("history {arguments}"));
        assert!(
            ran.code == 2 && ran.errors.contains(why),
            "{arguments}: {ran:?}"
        );
    }
}

#[test]
fn each_file_is_a_junit_case() {
    let (good, fill) = (reads(&[(0, "1")]), "{\"kind\":\"fill\",\"args\":0}\n");
    for (command, good, bad) in [
        ("history --model counter", &*good, reads(&[(0, "2")])),
        ("validate tank --apart", fill, fill.repeat(4)),
    ] {
        let torn = format!("{good}{}", &good[..8]);
        let files = [("a", good), ("b<\u{1b}", &bad), ("c", &torn)];
        let folder = Folder::with(&files.map(|(name, text)| (name, text.as_bytes())));
        assert_eq!(folder.toys(&format!("{command} ~/a ~/c")).code, 3);
        let ran = folder.toys(&format!("{command} ~/a ~/b<\u{1b} ~/c --junit ~/.xml"));
        assert_eq!(ran.code, 1, "{ran:?}");
        let xml = fs::read_to_string(folder.expand("~/.xml")).unwrap();
        let report = quick_junit::Report::deserialize_from_str(&xml).unwrap();
        assert_eq!((report.tests, report.failures, report.errors), (3, 1, 1));
        assert!(xml.contains("refused") && !xml.contains('\u{1b}'), "{xml}");
    }
}

#[test]
fn piped_input_is_limited_by_max_pipe() {
    for (command, input) in [
        ("history --model counter", reads(&[(0, "1")])),
        (
            "validate counter/replicated",
            "{\"kind\":\"start\"}".to_owned(),
        ),
    ] {
        let [fits, exceeds] = [input.len(), input.len() - 1].map(|size| {
            let arguments = format!("{command} - --max-pipe {size}");
            concord(&Vec::from_iter(arguments.split(' ')), input.as_bytes())
        });
        assert!(fits.output.starts_with("-: conforms"), "{fits:?}");
        assert!(
            exceeds.code == 2 && exceeds.errors.contains("raise --max-pipe"),
            "{exceeds:?}"
        );
    }
}

#[test]
fn custom_command_checks_a_directory_of_histories() {
    let history = reads(&[(0, "1")]);
    let folder = Folder::with(&[("a", history.as_bytes()), ("b", history.as_bytes())]);
    let arguments = folder.expand("history --model counter ~");
    let ran = with_console(&arguments, &Default::default(), |arguments, console| {
        cli::command_with([], arguments, console)
    });
    assert_eq!(ran.output.matches("conforms").count(), 2, "{ran:?}");
}

#[test]
fn the_page_of_a_long_history_is_small() {
    let adds = String::from_iter((0..3_000).map(|process| call(process, "add", "1", "ok")));
    let folder = folder(&(adds + &call(0, "read", "2999", "ok")));
    assert_eq!(
        folder.toys(&format!("{EVENTUAL} ~/h --html ~/page")).code,
        1
    );
    let page = fs::read_to_string(folder.expand("~/page")).unwrap();
    assert!(page.len() < 60_000, "{} bytes", page.len());
    assert!(page.contains("60 of the 3,001 in the sub-history"));
}

#[test]
#[cfg(target_os = "linux")]
fn the_timeline_shows_order_outcomes_and_text() {
    let history = [
        call(0, "add", "\"<b id=x>\"", "ok"),
        call(1, "add", "2", "info"),
        call(0, "add", "3", "fail"),
        call(2, "read", "[2]", "ok"),
    ];
    let folder = folder(&history.concat());
    let ran = folder.toys("history --model set --consistency eventual ~/h --html ~/page.html");
    assert_eq!(ran.code, 1, "{ran:?}");
    let Some(mut page) = Page::open() else {
        return;
    };
    page.go(&folder.expand("file://~/page.html"), true);
    assert_eq!(page.value("document.querySelectorAll('.lane').length"), 3);
    assert_eq!(page.value("document.querySelectorAll('#x').length"), 0);
    assert_eq!(page.text(".lanes .cause"), "add(\"<b id=x>\")");
    assert_eq!(page.text(".lanes .culprit"), "read → [2]");
    let edge = |class, side| {
        format!("document.querySelector('.lanes .{class}').getBoundingClientRect().{side}")
    };
    for (left, right) in [
        (edge("cause", "right"), edge("unknown", "left")),
        (edge("failed", "right"), edge("culprit", "left")),
        (edge("culprit", "right"), edge("unknown", "right")),
    ] {
        assert_eq!(
            page.value(&format!("{left} < {right}")),
            true,
            "{left} < {right}"
        );
    }
}
