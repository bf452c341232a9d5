//! A timeout or one signal ends the command although the checked code never returns.

use std::io::{self, BufRead as _, BufReader, Read as _};
use std::process::{self, Child, Command, Stdio};
use std::{env, fs, thread};

use concord_checker::Check;
use concord_checker::registry::model;
use concord_cli::{Console, command_with};
use concord_search::invalid::ENDLESS;
use concord_search::model::Verdict;
use serde_json::Value;
use stateright::Model;

/// The variable with the arguments of the process that runs the command.
const ARGUMENTS: &str = "CONCORD_TEST_ARGUMENTS";

/// A counter up to 3 that calls `start` in its set-up, and `step` in its last step.
struct Counter {
    start: fn(),
    step: fn(),
}

impl Model for Counter {
    type State = u8;
    type Action = ();

    fn init_states(&self) -> Vec<u8> {
        (self.start)();
        vec![0]
    }

    fn actions(&self, count: &u8, actions: &mut Vec<()>) {
        actions.extend((*count < 3).then_some(()));
    }

    fn next_state(&self, count: &u8, (): ()) -> Option<u8> {
        if *count == 2 {
            (self.step)();
        }
        Some(count + 1)
    }
}

fn counter(start: fn(), step: fn()) -> Check<Counter> {
    Check::new(Counter { start, step }).always("small", |_, count| *count < 9)
}

fn hang() {
    eprintln!("stuck");
    loop {
        thread::park();
    }
}

/// Runs the command if this is the process that [`start`] has started.
fn serve() {
    let Ok(arguments) = env::var(ARGUMENTS) else {
        return;
    };
    let models = [
        model(
            "wrong",
            counter(|| (), || ()).always("zero", |_, count| *count == 0),
        ),
        model("step", counter(|| (), hang)),
        model("setup", counter(hang, || ())),
        // The bug is found by `check`, and its supposed fix hangs.
        model(
            "fixed",
            match arguments.contains("rerun") {
                true => counter(|| (), hang).always("zero", |_, _| true),
                false => counter(|| (), || ()).always("zero", |_, count| *count < 3),
            },
        ),
    ];
    let mut console = Console {
        input: &mut io::empty(),
        output: &mut io::stdout(),
        errors: &mut io::stderr(),
        width: None,
        interrupt: Default::default(),
        owns_process: true,
    };
    let arguments = arguments.split(' ').map(Into::into);
    process::exit(command_with(models, arguments, &mut console).into());
}

/// Starts a process in which a test runs the command.
fn start(test: &str, arguments: &str) -> Child {
    Command::new(env::current_exe().unwrap())
        .args([test, "--include-ignored", "--nocapture"])
        .env(ARGUMENTS, format!("counters {arguments}"))
        .env_remove("GITHUB_ACTIONS")
        .env_remove("GITHUB_STEP_SUMMARY")
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .unwrap()
}

/// Sends one SIGTERM once a line of the standard error contains `text`.
fn terminate_after(child: &mut Child, text: &str) {
    let mut lines = BufReader::new(child.stderr.as_mut().unwrap()).lines();
    assert!(lines.any(|line| line.unwrap().contains(text)), "{text}");
    let kill = format!("kill -TERM {}", child.id());
    assert!(
        Command::new("sh")
            .args(["-c", &kill])
            .status()
            .unwrap()
            .success()
    );
}

/// Asserts the exit code and these parts of the output, and returns the output.
#[track_caller]
fn expect(mut child: Child, code: i32, parts: &[&str]) -> String {
    let mut text = String::new();
    child
        .stdout
        .take()
        .unwrap()
        .read_to_string(&mut text)
        .unwrap();
    assert_eq!(child.wait().unwrap().code(), Some(code), "{text}");
    for part in parts {
        assert!(text.contains(part), "no `{part}` in:\n{text}");
    }
    text
}

#[test]
#[ignore = "long"]
fn timeout_ends_a_step_or_a_setup_that_never_returns() {
    serve();
    let folder = tempfile::tempdir().unwrap();
    let junit = folder.path().join("junit.xml");
    let [step, setup, walk, both, json] = [
        "check step --threads 2",
        "check setup",
        "simulate step",
        &format!("check wrong step --threads 1 --junit {}", junit.display()),
        "check step --format json",
    ]
    .map(|arguments| {
        start(
            "stuck::timeout_ends_a_step",
            &format!("{arguments} --timeout 2"),
        )
    });
    let why = "ended by --timeout inside a step";
    expect(step, 3, &["inconclusive step\n", why, "INCONCLUSIVE"]);
    expect(setup, 3, &["inconclusive setup\n", why]);
    expect(walk, 3, &["inconclusive step\n", why]);
    expect(
        both,
        1,
        &["zero is violated", "inconclusive step\n", "FAIL"],
    );
    let junit = fs::read_to_string(junit).unwrap();
    assert!(
        junit.contains("zero is violated") && junit.contains("unfinished"),
        "{junit}"
    );
    let text = expect(json, 3, &["step: ended by --timeout"]);
    let report: Value = serde_json::from_str(&text[text.find('{').unwrap()..]).unwrap();
    assert_eq!(report["verdict"], "inconclusive");
}

#[test]
#[ignore = "long"]
fn long_step_prints_a_notice_until_one_signal_ends_it() {
    serve();
    let [mut step, mut setup] =
        ["check step", "check setup"].map(|arguments| start("stuck::long_step", arguments));
    terminate_after(&mut setup, "stuck");
    terminate_after(
        &mut step,
        "note: step: a step or the set-up has been running",
    );
    expect(
        setup,
        130,
        &["inconclusive setup\n", "ended by an interrupt"],
    );
    expect(step, 130, &["inconclusive step\n", "INCONCLUSIVE"]);
}

#[test]
#[ignore = "long"]
fn timeout_ends_a_rerun_that_never_returns() {
    serve();
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path().display();
    let run = |arguments: String| start("stuck::timeout_ends_a_rerun", &arguments);
    expect(run(format!("check fixed --out {folder}")), 1, &[]);
    let rerun = run(format!("rerun {folder} --expect holds --timeout 1"));
    let output = rerun.wait_with_output().unwrap();
    let errors = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(3), "{errors}");
    assert!(errors.contains("fixed: ended by --timeout"), "{errors}");
}

#[test]
fn loop_that_exceeds_its_bound_is_a_violation() {
    let exceed = || panic!("{ENDLESS}the transfer has not ended");
    for check in [counter(exceed, || ()), counter(|| (), exceed)] {
        let checked = check.run();
        let text = checked.to_string();
        assert_eq!(
            checked.verdict("every step can be computed"),
            Verdict::Violated,
            "{text}"
        );
        assert!(text.contains("the transfer has not ended"), "{text}");
    }
}
