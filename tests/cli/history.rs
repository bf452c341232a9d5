//! `history`, and the flags that it shares with `validate`.

use std::fs;
use std::path::PathBuf;

use serde_json::json;

#[cfg(target_os = "linux")]
use crate::chromium::Page;
use crate::schemas::assert_valid;
use crate::support::concord;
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
    // Each read is a process and the value that it gets, after process 0 has added 1.
    let stale = reads(&[(0, "0"), (0, "1")]);
    let regressing = reads(&[(1, "1"), (1, "0"), (1, "1")]);
    let lost = reads(&[(1, "0")]);
    for (history, flags, code) in [
        (&stale, "", 0),
        (&stale, "--monotonic-reads", 0),
        (&stale, "--read-your-writes", 1),
        (&regressing, "--read-your-writes", 0),
        (&regressing, "--monotonic-reads", 1),
        (&lost, "", 1),
        (&lost, "--only-marked-final", 0),
        (&lost, "--only-marked-final --strict", 3),
        (
            &lost,
            "--only-marked-final --strict --allow no_final_read",
            0,
        ),
        (&stale, "--strict", 0),
        (&lost, "--timeout 0.000000001", 3),
    ] {
        let ran = folder(history).toys(&format!("{EVENTUAL} ~/h {flags} --format json"));
        assert_eq!(ran.code, code, "{flags}: {ran:?}");
        assert_valid(&ran.document());
    }
    let linearizable = folder(&stale).toys("history --model counter ~/h --format json");
    assert_eq!(linearizable.code, 1);
    assert_valid(&linearizable.document());
}

#[test]
#[rustfmt::skip]
fn omission_is_inconclusive_unless_it_is_allowed() {
    let interval = |function: &str, value: &str, call: u8, end: u8| {
        format!("{{:process 0 :f :{function} :value {value} :call {call} :return {end}}}\n")
    };
    let counts = "0 :invoke :add nil\n0 :ok :add 5\n0 :invoke :read nil\n0 :ok :read 1\n".to_owned();
    let failed = call(0, "write", "1", "fail") + &call(1, "read", "nil", "ok");
    let overlapping = interval("add", "1", 0, 2) + &interval("read", "0", 1, 3) + &interval("read", "1", 8, 9);
    let stale = call(0, "write", "1", "ok") + &call(1, "read", "nil", "ok");
    for (history, flags, name, omitted) in [
        (counts, "", "ambiguous_value", 0),
        (failed, "", "no_update", 0),
        (overlapping, "--consistency eventual --read-your-writes", "overlapping_operations", 1),
        (stale, "--consistency causal", "no_convergence", 0),
    ] {
        let folder = folder(&history);
        let ran = folder.toys(&format!("history ~/h {flags} --html ~/page"));
        let page = fs::read_to_string(folder.expand("~/page")).unwrap();
        let is_shown = |text: &String| text.contains("not checked:") && text.contains(name);
        assert!(ran.code == 3 && is_shown(&ran.output) && is_shown(&page), "{ran:?}");
        let allowed = folder.toys(&format!("history ~/h {flags} --strict --allow {name} --format json"));
        assert_eq!(allowed.code, 0, "{allowed:?}");
        assert_valid(&allowed.document());
        let run = &allowed.document()["runs"][0];
        assert_eq!(run["omissions"][0]["name"], name);
        assert_eq!(run["counts"]["omitted"], omitted);
    }
}

#[test]
#[rustfmt::skip]
fn harmless_histories_conform_without_allowing_anything() {
    let unsettled = reads(&[(1, "0")]) + &call(0, "add", "1", "ok");
    let acknowledged = "\
        {:process 0 :f :increment :output :ok :call 0 :return 1}\n\
        {:process 1 :f :increment :output 2 :call 2 :return 3}\n";
    let coarse = "\
        {:process 0 :f :write :key 0 :value 1 :call 0 :return 1}\n\
        {:process 0 :f :read :key 0 :value 1 :call 1 :return 1}\n\
        {:process 1 :f :read :key 0 :value nil :call 1 :return 2}\n";
    let some_fail = call(0, "add", "1", "fail") + &call(0, "add", "1", "info") + &reads(&[(1, "1")]);
    for (history, flags) in [
        (&*unsettled, "--consistency eventual --only-marked-final"),
        (acknowledged, ""),
        (coarse, ""),
        (&some_fail, "--consistency eventual"),
    ] {
        let ran = folder(history).toys(&format!("history ~/h {flags}"));
        assert_eq!(ran.code, 0, "{ran:?}");
    }
}

#[test]
fn mapping_applies_to_every_history() {
    let history = call(0, "write", "1", "ok") + &call(0, "peek", "1", "ok");
    let folder = Folder::with(&[
        ("a", history.as_bytes()),
        ("b", history.as_bytes()),
        ("map", b"line = [{ when.f = \"peek\", f = \"read\" }]"),
    ]);
    let unmapped = folder.toys("history ~/a");
    let mapping = fs::read_to_string(folder.expand("~/map")).unwrap();
    assert!(
        unmapped.code == 2 && unmapped.errors.contains(&mapping),
        "{unmapped:?}"
    );
    let mapped = folder.toys("history ~/a ~/b --mapping ~/map --strict");
    assert_eq!(mapped.output.matches("conforms").count(), 2, "{mapped:?}");
    let swapped = folder.toys("history ~/b --mapping ~/a");
    assert!(
        swapped.code == 2 && swapped.errors.contains("TOML"),
        "{swapped:?}"
    );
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
        ("--model set --initial [1 ~/h", "expected one value"),
        ("--model counter --initial [1] ~/h", "initial value"),
        ("~/h", "choose one with --model"),
        ("--model set ~/missing", "cannot read"),
        ("--model set ~/h --junit ~/h", "would overwrite"),
        ("--model set ~/h ~/h", "given twice"),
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
fn junit_report_has_no_character_that_xml_forbids() {
    let folder = folder(&call(0, "read", "\"\u{fffe}\u{ffff}\\u0000]]>\"", "ok"));
    assert_eq!(
        folder
            .toys("history --model register ~/h --junit ~/.xml")
            .code,
        1
    );
    let xml = fs::read_to_string(folder.expand("~/.xml")).unwrap();
    assert!(
        !xml.contains(['\u{fffe}', '\u{ffff}', '\0']) && xml.contains("\\u{ffff}"),
        "{xml}"
    );
}

#[test]
fn unusable_file_gets_a_verdict_in_every_report() {
    let good = reads(&[(0, "1")]);
    let bad = reads(&[(0, "2")]);
    let folder = Folder::with(&[
        ("empty", b""),
        ("good", good.as_bytes()),
        ("bad", bad.as_bytes()),
    ]);
    let arguments = "history ~/empty ~/good ~/missing ~/bad";
    let ran = folder.toys(&format!("{arguments} --html ~/page --junit ~/xml"));
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.errors.contains("no client operations"), "{ran:?}");
    let [page, xml] =
        ["~/page", "~/xml"].map(|file| fs::read_to_string(folder.expand(file)).unwrap());
    for text in [&ran.output, &page, &xml] {
        for part in [
            "unusable",
            "conforms",
            "refused",
            "missing",
            "1 constrained the verdict",
        ] {
            assert!(text.contains(part), "{part}: {text}");
        }
    }
    let document = folder
        .toys(&format!("{arguments} --format json"))
        .document();
    assert_valid(&document);
    let verdicts = Vec::from_iter((0..4).map(|run| &document["runs"][run]["verdict"]));
    assert_eq!(verdicts, ["unusable", "conforms", "unusable", "refused"]);
    assert_eq!(document["model"], "counter");
}

#[test]
fn initial_value_is_suggested_and_honored() {
    let cas = call(0, "cas", "[0 1]", "ok");
    for (history, initial) in [
        (call(0, "read", "0", "ok") + &cas, "0"),
        (cas + &call(0, "read", "1", "ok"), "0"),
        (call(0, "read", "-5", "ok") + &reads(&[(0, "-4")]), "-5"),
        (
            call(0, "read", "[7]", "ok") + &reads(&[(0, "[1 7]")]),
            "#{7}",
        ),
    ] {
        let folder = folder(&history);
        let ran = folder.toys("history ~/h");
        assert!(
            ran.code == 1 && ran.output.contains("pass --initial"),
            "{ran:?}"
        );
        let ran = folder.toys(&format!("history ~/h --initial {initial}"));
        assert!(
            ran.code == 0 && ran.output.contains("is inferred"),
            "{ran:?}"
        );
    }
    let lost = folder(&reads(&[(0, "1"), (0, "0")])).toys("history ~/h");
    assert!(
        lost.code == 1 && !lost.output.contains("--initial"),
        "{lost:?}"
    );
}

#[test]
fn merge_joins_the_files_of_clients() {
    let write =
        br#"{"f":"write","value":1,"call":"2024-05-01T10:00:00Z","return":"2024-05-01T10:00:01Z"}"#;
    let read = br#"{"f":"read","value":1,"call":"2024-05-01T12:00:02+02:00","return":"2024-05-01T10:00:03Z"}"#;
    let folder = Folder::with(&[("a", read), ("b", write), ("idle", b"")]);
    let apart = folder.toys("history --model register ~/a ~/b");
    assert!(
        apart.code == 1 && apart.output.contains("pass --merge"),
        "{apart:?}"
    );
    let merged = folder.toys("history --merge ~");
    assert!(
        merged.code == 0 && merged.output.contains("2 operations"),
        "{merged:?}"
    );
    assert_eq!(folder.toys("history --merge ~ ~/missing").code, 2);
}

#[test]
fn jepsen_store_stands_for_the_histories_of_its_runs() {
    let broadcast = call(0, "broadcast", "1", "ok") + &call(1, "read", "[1]", "ok");
    let counter = reads(&[(1, "1")]);
    let log = "INFO jepsen.util - 0 :invoke :add 1\nINFO jepsen.util - 0 :ok :add 1\n\
               INFO jepsen.util - 0 :invoke :read nil\nINFO jepsen.util - 0 :ok :read 1\n";
    let folder = Folder::with(&[]);
    for (file, text) in [
        ("broadcast/1/history.edn", &*broadcast),
        ("broadcast/1/history.txt", "other"),
        ("broadcast/1/results.edn", "{:valid? true}"),
        ("broadcast/1/node-logs/n0.log", "other"),
        ("pn-counter/1/history.edn", &counter),
        ("pn-counter/1/jepsen.log", "other"),
        ("pn-counter/1/independent/0/history.edn", "other"),
        ("pn-counter/2/jepsen.log", log),
        ("current", "pn-counter/2"),
    ] {
        let file = PathBuf::from(folder.expand("~/store")).join(file);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, text).unwrap();
    }
    #[cfg_attr(not(unix), expect(unused_mut, reason = "only Unix adds a case"))]
    let mut cases = vec![("", 3), ("broadcast/1", 1), ("pn-counter", 2)];
    #[cfg(unix)]
    {
        std::os::unix::fs::symlink("pn-counter/1", folder.expand("~/store/latest")).unwrap();
        cases.push(("latest", 1));
    }
    for (path, runs) in cases {
        let ran = folder.toys(&format!(
            "history --consistency eventual ~/store/{path} --format json"
        ));
        assert_eq!(ran.code, 0, "{ran:?}");
        assert_valid(&ran.document());
        assert_eq!(
            ran.document()["runs"].as_array().unwrap().len(),
            runs,
            "{path}"
        );
    }
    assert!(
        folder
            .toys("history --merge ~/store")
            .errors
            .contains("one run")
    );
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
#[ignore = "needs chromium"]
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
    let mut page = Page::open();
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

/// Asserts the exit code for operations such as `add nil ok 1; read nil ok 1`, at several levels.
fn assert_code(model: &str, operations: &str, code: i32) {
    let mut history = String::new();
    for (process, operation) in operations.split("; ").enumerate() {
        let words = Vec::from_iter(operation.split(' '));
        history += &format!("{process} :invoke :{} {}\n", words[0], words[1]);
        if let [function, _, outcome, value] = words[..] {
            history += &format!("{process} :{outcome} :{function} {value}\n");
        }
    }
    let levels = match model {
        "set" if code == 0 => &["linearizable", "eventual", "causal"][..],
        // At the weaker levels, a removal may miss another process's element under both readings.
        "kv" | "set" => &["linearizable"],
        _ => &["linearizable", "eventual"],
    };
    for level in levels {
        let arguments = format!("history ~/h --model {model} --consistency {level}");
        let ran = folder(&history).toys(&arguments);
        assert_eq!(ran.code, code, "{operations}, {level}: {ran:?}");
    }
}

#[test]
#[rustfmt::skip]
fn late_arguments_that_cannot_be_results_conform() {
    for (model, operations) in [
        ("set", "add nil ok 4; add nil ok 6; read nil ok [4,6]"),
        ("set", "add 4 ok true; remove nil ok 4; read nil ok []"),
        ("set", "add nil info nil; add nil ok 4; read nil ok [4]"),
        ("set", "add nil; add nil ok 4; final-read nil ok [4]"),
        ("register", "write 4 ok 4; write nil ok 6; read nil ok 6"),
        ("register", "write [7,nil] ok [7,4]; read [7,nil] ok [7,4]"),
        ("register", "write nil info nil; write nil ok 4; read nil ok 4"),
        ("kv", "put nil ok 4; cas [4,6] ok true"),
        ("kv", "put 4 ok 4; cas [4,nil] ok [4,6]; get nil ok 6"),
        ("kv", "append nil ok \"a\"; append nil ok \"b\"; get nil ok \"ab\""),
        ("counter", "add nil ok 6; add nil ok 4; read nil ok 10"),
        ("counter", "add nil ok -1; add nil ok -1; read nil ok -2"),
    ] {
        assert_code(model, operations, 0);
    }
}

#[test]
#[rustfmt::skip]
fn late_arguments_that_may_hide_a_bug_are_inconclusive() {
    for (model, operations) in [
        // An increment is applied twice, or is lost.
        ("counter", "add nil ok 2; read nil ok 2"),
        ("counter", "add nil ok 1; add nil ok 3; read nil ok 4"),
        ("counter", "add nil ok 0; add nil ok 1; read nil ok 1"),
        // A write of null returns the previous value, and is lost.
        ("kv", "put 4 ok nil; put nil ok 4; get nil ok 4"),
        ("kv", "append \"a\" ok nil; append \"b\" ok nil; put nil ok \"ab\"; get nil ok \"ab\""),
        // A read gets the reply to a write.
        ("register", "write 4 ok \"OK\"; write nil ok \"OK\"; read nil ok \"OK\""),
        // The removal of null returns a number of elements, and is lost.
        ("set", "add nil ok nil; remove nil ok 1; read nil ok [nil]"),
        // Only the unknown value of a write could explain the read.
        ("kv", "put nil ok 4; get nil ok 4; put nil info nil; get nil ok nil"),
    ] {
        assert_code(model, operations, 3);
    }
}
