//! No descendant of a node's command outlives the check.

use std::fs;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{Command, Stdio};

use common::served::until;

use super::{Project, assert_ran, ran};
use crate::support::send_signal;

/// Records the id of a process that ignores its input and the signals that can be ignored.
const SLEEPER: &str = "trap '' HUP INT TERM; echo $$ > new; mv new pid; exec sleep 600\n";

/// Commands that start the sleeper outside their process group.
const LAUNCHERS: [&str; 4] = [
    "timeout 600 sh sleeper",
    "setsid --wait sh sleeper",
    // The command itself exits at once.
    "setsid --fork sh sleeper",
    // A daemon with no parent, session, environment or stream in common with the node.
    "sh -c 'env -i setsid --fork sh sleeper <&- >&- 2>&-; exec sleep 600'",
];

fn check(project: &Project, launcher: &str, timeout: u32) -> Command {
    fs::write(project.0.path().join("sleeper"), SLEEPER).unwrap();
    let mut check = project.command(&format!("check --node-timeout {timeout}"), None);
    check.args(["--node", launcher]);
    check
}

fn sleeper_exists(project: &Project) -> bool {
    let pid = fs::read_to_string(project.0.path().join("pid")).unwrap();
    Path::new("/proc").join(pid.trim()).exists()
}

fn until_sleeper_is_gone(project: &Project, case: &str) {
    until(|| {
        if sleeper_exists(project) {
            return Err(format!("{case}: the sleeper still runs"));
        }
        Ok(())
    });
}

#[test]
fn descendants_are_gone_when_the_check_has_failed() {
    for launcher in LAUNCHERS {
        let project = Project::new("");
        let ran = ran(&mut check(&project, launcher, 2));
        assert_ran(&ran, 2, &["gave no answer"]);
        assert!(!sleeper_exists(&project), "{launcher}");
    }
}

#[test]
fn descendants_end_when_the_group_of_the_check_is_killed() {
    for launcher in LAUNCHERS {
        let project = Project::new("");
        let mut check = check(&project, launcher, 600);
        let mut check = check
            .process_group(0)
            .stdout(Stdio::null())
            .spawn()
            .unwrap();
        until(|| {
            fs::metadata(project.0.path().join("pid")).map_err(|_| format!("{launcher}: no start"))
        });
        assert!(sleeper_exists(&project), "{launcher}");
        send_signal("KILL", &format!("-{}", check.id()));
        check.wait().unwrap();
        until_sleeper_is_gone(&project, launcher);
    }
}

#[test]
fn status_of_the_command_is_reported_while_its_daemon_runs() {
    for (end, status) in [("exit 7", "exit status: 7"), ("kill -s KILL $$", "SIGKILL")] {
        let project = Project::new("");
        let daemon = "setsid --fork sh sleeper <&- >&- 2>&-; until [ -e pid ]; do sleep 0.01; done";
        let ran = ran(&mut check(
            &project,
            &format!("sh -c '{daemon}; {end}'"),
            600,
        ));
        assert_ran(&ran, 2, &["exited without an answer", status]);
        assert!(!sleeper_exists(&project), "{end}");
    }
}

#[test]
fn failure_of_the_command_is_reported_while_its_child_holds_the_output() {
    let project = Project::new("");
    let ran = ran(&mut check(&project, "sh -c 'sh sleeper & exit 3'", 2));
    assert_ran(&ran, 2, &["exited without an answer (exit status: 3)"]);
}

#[test]
fn check_ends_with_a_parent_that_asks_for_it() {
    let project = Project::new("");
    let check = check(&project, "sh sleeper", 600);
    // The shell exits once the node runs.
    let mut parent = Command::new("sh");
    parent.args(["-c", r#""$0" "$@" & until [ -e pid ]; do sleep 0.01; done"#]);
    parent.arg(check.get_program()).args(check.get_args());
    parent
        .env("CONCORD_EXIT_WITH_PARENT", "1")
        .current_dir(project.0.path());
    assert!(parent.status().unwrap().success());
    until_sleeper_is_gone(&project, "the parent's exit");
}
