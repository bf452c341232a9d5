//! Tests disk-backed checks, and resuming from a checkpoint.

use std::env;
use std::fs;
use std::process::{Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::thread::sleep;
use std::time::Duration;

use crate::support::{command, concord, run, toys};
use crate::toy;

#[test]
fn an_interrupted_check_is_resumed_with_its_arguments() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().display();
    let check = "check tank broken --budget full";
    let interrupt = Arc::new(AtomicBool::new(true));
    let cut = run(
        toy::SYSTEMS,
        &format!("{check} --checkpoint {directory}"),
        &interrupt,
    );
    assert_eq!(cut.code, 130);
    assert!(
        cut.output.contains(&format!("concord resume {directory}")),
        "{cut:?}"
    );

    let other = toys(&format!("check tank --checkpoint {directory}"));
    assert_eq!(other.code, 2);
    assert!(other.errors.contains("other names or bounds"), "{other:?}");

    let resumed = toys(&format!("resume {directory} --format json"));
    assert_eq!(resumed.code, 1);
    assert_eq!(
        resumed.runs(),
        toys(&format!("{check} --format json")).runs()
    );
}

#[test]
fn invalid_checkpoint_directory_is_rejected() {
    let folder = tempfile::tempdir().unwrap();
    let assert_refused = |why| {
        let ran = toys(&format!("resume {}", folder.path().display()));
        assert!(ran.code == 2 && ran.errors.contains(why), "{ran:?}");
    };
    assert_refused("has no concord-check.json");
    fs::write(folder.path().join("concord-check.json"), "{").unwrap();
    assert_refused("has a format that this version cannot read");
}

#[test]
#[ignore = "long"]
fn repeatedly_killed_check_resumes_to_the_same_report() {
    let folder = tempfile::tempdir().unwrap();
    let directory = folder.path().to_str().unwrap();
    let check = ["check", "counter/replicated@correct", "--format", "json"];
    let checkpoint = folder
        .path()
        .join("counter-replicated@correct/checkpoint.json");
    for _ in 0..3 {
        let before = fs::read(&checkpoint).ok();
        let mut check = command(&check);
        let check = check.args(["--checkpoint", directory]);
        let mut child = check
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .spawn()
            .unwrap();
        while fs::read(&checkpoint).ok() == before && child.try_wait().unwrap().is_none() {
            sleep(Duration::from_millis(20));
        }
        child.kill().unwrap();
        child.wait().unwrap();
    }
    let resumed = concord(&["resume", directory], b"");
    assert!(resumed.errors.contains("resumed at depth"), "{resumed:?}");
    assert_eq!(resumed.runs(), concord(&check, b"").runs());
}

#[test]
#[ignore = "long"]
fn liveness_over_the_memory_limit_is_skipped_and_safety_continues() {
    // Runs in its own process, because the memory limit also counts the other tests.
    const ALONE: &str = "CONCORD_TEST_ALONE";
    if env::var_os(ALONE).is_none() {
        let mut again = Command::new(env::current_exe().unwrap());
        let output = again
            .args(["liveness_over_the_memory_limit", "--include-ignored"])
            .env(ALONE, "1")
            .output()
            .unwrap();
        let output = String::from_utf8_lossy(&output.stdout);
        return assert!(output.contains("ok. 1 passed"), "{output}");
    }
    let ran = toys("check big --memory 120M --disk 8M --threads 1");
    let (_, later) = ran
        .errors
        .split_once("not enough memory to check liveness")
        .unwrap_or_default();
    assert!(
        ran.code == 3
            && later.contains("--safety-only")
            && later.contains("the files have reached their maximum size"),
        "{ran:?}"
    );
}
