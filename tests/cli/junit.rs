//! Tests that a command that fails leaves a JUnit report with an error.

use std::fs;
use std::io::Write as _;
use std::process::Stdio;
use std::sync::Arc;

use quick_junit::Report;

use crate::support::{command, run};
use crate::toy;
use crate::validate::Folder;

const FILL: &str = "{\"kind\":\"fill\",\"args\":0}\n";
const HISTORY: &str = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 0, :type :invoke, :f :read}
{:process 0, :type :ok, :f :read, :value 1}
";

/// Returns a folder with inputs, and with the passing report `junit` of an earlier command.
fn folder() -> Folder {
    let folder = Folder::with(&[("log", FILL.as_bytes()), ("history", HISTORY.as_bytes())]);
    assert_eq!(folder.toys("check tank --junit ~/junit").code, 0);
    assert_eq!(report(&folder).errors, 0);
    folder
}

fn xml(folder: &Folder) -> String {
    fs::read_to_string(folder.expand("~/junit")).unwrap()
}

fn report(folder: &Folder) -> Report {
    Report::deserialize_from_str(&xml(folder)).unwrap()
}

#[test]
fn unusable_command_replaces_the_report_with_its_error() {
    for arguments in [
        "check --junit ~/junit nothing",
        "check --junit=~/junit --threads many",
        "check --quiet --verbose --junit ~/junit",
        "check --junit ~/junit --node ~/missing",
        "check --junit ~/junit --node true --scenario ~/history",
        "prove --junit ~/junit nothing",
        "prove --junit ~/junit --list",
        "validate --junit ~/junit tank ~/missing",
        "validate --junit ~/junit tank ~/log --mapping ~/history",
        "history --junit ~/junit ~/history --monotonic-reads",
        "history --junit ~/junit",
    ] {
        let folder = folder();
        let ran = folder.toys(arguments);
        assert_eq!(ran.code, 2, "{arguments}: {ran:?}");
        let report = report(&folder);
        assert_eq!((report.tests, report.errors), (1, 1), "{arguments}");
        let word = ran.errors.split_whitespace().nth(1).unwrap();
        let word = word.trim_matches(|char: char| !char.is_alphanumeric());
        let xml = xml(&folder);
        assert!(
            xml.contains("type=\"unusable\"") && xml.contains(word),
            "{xml}"
        );
    }
}

#[test]
fn failed_resume_replaces_the_report_of_its_check() {
    let folder = folder();
    assert_eq!(
        folder
            .toys("check tank --junit ~/junit --checkpoint ~/run")
            .code,
        0
    );
    assert_eq!(folder.toys("resume ~/run --node ~/missing").code, 2);
    assert_eq!(report(&folder).errors, 1);
}

#[test]
fn interrupt_is_an_error_in_the_report() {
    for arguments in ["check big", "history --model register ~/history"] {
        let folder = folder();
        let arguments = folder.expand(&format!("{arguments} --junit ~/junit"));
        let ran = run(toy::SYSTEMS, &arguments, &Arc::new(true.into()));
        assert_eq!(ran.code, 130, "{ran:?}");
        assert!(report(&folder).errors > 0 && xml(&folder).contains("type=\"interrupted\""));
    }
}

#[test]
fn killed_command_leaves_an_unfinished_report() {
    let folder = folder();
    let mut history = command(&["history", "-", "--junit", &folder.expand("~/junit")]);
    history.env("TMPDIR", folder.expand("~"));
    let mut child = history.stdin(Stdio::piped()).spawn().unwrap();
    // More than a pipe holds, so the command has begun to read.
    child
        .stdin
        .as_mut()
        .unwrap()
        .write_all(&vec![b'\n'; 1 << 21])
        .unwrap();
    child.kill().unwrap();
    child.wait().unwrap();
    assert!(report(&folder).errors == 1 && xml(&folder).contains("type=\"unfinished\""));
}

/// The report must have two cases: the result of the search, and the error that follows it.
#[test]
fn late_error_keeps_the_results() {
    let folder = folder();
    // The folder of the step summary is missing, so the command fails only after its search has passed.
    let mut check = command(&[
        "check",
        "catalog/tables@correct",
        "--junit",
        &folder.expand("~/junit"),
    ]);
    check
        .env("GITHUB_ACTIONS", "true")
        .env("GITHUB_STEP_SUMMARY", folder.expand("~/missing/summary"));
    assert_eq!(check.output().unwrap().status.code(), Some(2));
    let report = report(&folder);
    assert_eq!((report.tests, report.errors), (2, 1));
}

#[test]
fn reports_do_not_replace_inputs() {
    let mapping = "[[line]]\n";
    let files = [
        ("history", HISTORY),
        ("history.xml", HISTORY),
        ("mapping", mapping),
    ];
    let folder = Folder::with(&files.map(|(name, text)| (name, text.as_bytes())));
    fs::hard_link(folder.expand("~/history"), folder.expand("~/link.html")).unwrap();
    for flag in ["--junit", "--html"] {
        for arguments in [
            "history FLAG ~/history",
            "history ~/history FLAG ~/history",
            "history FLAG ~/history ~/history.xml",
            "history ~ FLAG ~/history.xml",
            "history ~/history FLAG=~/link.html",
            "history ~/history --mapping ~/mapping FLAG ~/mapping",
            "check --node true --scenario ~/mapping FLAG ~/mapping",
        ] {
            let ran = folder.toys(&arguments.replace("FLAG", flag));
            assert_eq!(ran.code, 2, "{arguments}: {ran:?}");
            for (name, text) in files {
                let found = fs::read_to_string(folder.expand(&format!("~/{name}")));
                assert_eq!(found.unwrap(), text, "{arguments} with {flag}");
            }
        }
    }
}

#[test]
fn report_in_the_input_folder_is_not_an_input() {
    let folder = Folder::with(&[("log", FILL.as_bytes())]);
    let ran = folder.toys("validate tank ~ --junit ~/junit");
    assert_eq!((ran.code, report(&folder).tests), (0, 1), "{ran:?}");
}

/// Runs a shell script in the folder, with the binary as `$0`. Returns the exit code and the content of `file`.
#[cfg(target_os = "linux")]
fn shell(folder: &Folder, script: &str, file: &str) -> (Option<i32>, String) {
    let mut shell = std::process::Command::new("sh");
    shell.args(["-c", script, env!("CARGO_BIN_EXE_concord")]);
    let output = shell.current_dir(folder.expand("~")).output().unwrap();
    let text = fs::read_to_string(folder.expand(&format!("~/{file}")));
    (output.status.code(), text.unwrap())
}

#[test]
#[cfg(target_os = "linux")]
fn report_to_a_descriptor_is_appended_to_its_log() {
    for (path, descriptor, redirection) in [
        ("/dev/stderr", 2, "2>> out"),
        ("/dev/stdout", 1, "> out"),
        ("/dev/stdout", 1, "| cat > out"),
        ("/dev/fd/3", 3, "3>> out"),
        ("/proc/self/fd/3", 3, "> out 3>&1"),
        ("link", 2, "2> out"),
    ] {
        for (arguments, start, code) in [
            ("history h --model register --junit", "<?xml", 0),
            ("history h --model register --html", "<!DOCTYPE", 0),
            ("history --junit", "<?xml", 2),
            (
                "simulate counter --replicas 2 --operations 1 --plot",
                "<svg",
                0,
            ),
        ] {
            let folder = Folder::with(&[("h", HISTORY.as_bytes())]);
            std::os::unix::fs::symlink("/dev/stderr", folder.expand("~/link")).unwrap();
            let script = format!(
                "(echo first >&{descriptor}; \"$0\" {arguments} {path}; echo code $? >&{descriptor}) {redirection}"
            );
            let (_, log) = shell(&folder, &script, "out");
            let is_whole = log.starts_with("first\n") && log.ends_with(&format!("code {code}\n"));
            assert!(
                is_whole && log.matches(start).count() == 1,
                "{script}: {log}"
            );
        }
    }
}

#[test]
#[cfg(target_os = "linux")]
fn descriptor_of_an_xml_file_gets_only_the_report() {
    let script = "\"$0\" history history --model register --junit /dev/stdout > out.xml";
    let (code, xml) = shell(&folder(), script, "out.xml");
    assert!(code == Some(0) && xml.starts_with("<?xml"), "{xml}");
    assert_eq!(Report::deserialize_from_str(&xml).unwrap().errors, 0);
}

#[test]
#[cfg(target_os = "linux")]
fn report_to_a_descriptor_does_not_change_an_input() {
    let folder = folder();
    for arguments in [
        "- --junit /dev/stdin < history",
        "- --html /dev/fd/0 < history",
        "history --junit /dev/fd/3 3>> history",
    ] {
        let script = format!("\"$0\" history --model register {arguments}");
        let (code, text) = shell(&folder, &script, "history");
        assert_eq!((code, &*text), (Some(2), HISTORY), "{arguments}");
    }
}
