//! Tests a replicated type through the command line: reports, saved counterexamples, JUnit and the HTML page.

use std::ffi::OsString;
use std::fs;

use concord::crdt::{Convergence, Replicated};
use concord_cli::{Console, command_with};

use crate::textbook::or_set;

/// Returns the exit code and the output of the command over an OR-set.
fn command(has_bug: bool, arguments: &str) -> (u8, String) {
    command_for("or_set", or_set(has_bug), arguments)
}

/// Returns the exit code and the output of the command over one replicated type.
pub(crate) fn command_for<R: Replicated + 'static>(
    name: &'static str,
    check: Convergence<R>,
    arguments: &str,
) -> (u8, String) {
    let arguments = ["sets"].into_iter().chain(arguments.split(' '));
    let models = [concord_checker::registry::model(name, check)];
    let (mut input, mut output, mut errors) = (&b""[..], Vec::new(), Vec::new());
    let mut console = Console {
        input: &mut input,
        output: &mut output,
        errors: &mut errors,
        width: None,
        interrupt: Default::default(),
        owns_process: false,
    };
    let code = command_with(models, arguments.map(OsString::from), &mut console);
    output.extend(errors);
    (code, String::from_utf8_lossy(&output).into_owned())
}

#[test]
fn a_violation_is_reported_saved_and_replayed() {
    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().display();
    let conclusion = "a and b both have a1, a2, b1, but";
    let (code, text) = command(
        true,
        &format!("check --out {out}/found --junit {out}/junit.xml"),
    );
    assert_eq!(code, 1, "{text}");
    assert!(text.contains(conclusion), "{text}");
    assert_eq!(
        command(true, &format!("report --html {out}/page.html")).0,
        1
    );
    for file in [
        "junit.xml",
        "page.html",
        "found/or_set-correct-converges.json",
    ] {
        let text = fs::read_to_string(directory.path().join(file)).unwrap();
        assert!(text.contains(conclusion), "{file}: {text}");
    }
    let rerun = format!("rerun {out}/found");
    assert_eq!((command(true, &rerun).0, command(false, &rerun).0), (0, 1));
}

#[test]
fn command_applies_bounds_limits_and_walks() {
    for (has_bug, arguments, expected) in [
        (false, "check --strict", 0),
        (true, "check --bound operations=2", 0),
        (false, "check --bound replicas=1", 3),
        (false, "check --bound operations=30", 2),
        (false, "check --max-states 10", 3),
        (false, "check --workers 2", 0),
        (true, "simulate or_set --bound operations=12 --seed 1", 1),
    ] {
        let (code, text) = command(has_bug, arguments);
        assert_eq!(code, expected, "{arguments}\n{text}");
    }
}
