//! Tests the command line on a user's own models.

use std::sync::Arc;

use concord::stateright::Model;
use concord::{Check, cli};
use serde_json::Value;

use crate::support::{Ran, with_console};

/// Two processes that want the same lock.
struct Lock {
    /// Whether a process checks that the lock is free before it takes it.
    looks: bool,
}

#[derive(Clone, Copy, Debug, PartialEq, Hash)]
enum Process {
    Outside,
    Inside,
}

#[derive(Clone, Debug, PartialEq)]
enum Step {
    Enter(usize),
    Leave(usize),
}

impl Model for Lock {
    type State = [Process; 2];
    type Action = Step;

    fn init_states(&self) -> Vec<Self::State> {
        vec![[Process::Outside; 2]]
    }

    fn actions(&self, state: &Self::State, steps: &mut Vec<Step>) {
        for (at, process) in state.iter().enumerate() {
            match process {
                Process::Inside => steps.push(Step::Leave(at)),
                Process::Outside if self.looks && state.contains(&Process::Inside) => {}
                Process::Outside => steps.push(Step::Enter(at)),
            }
        }
    }

    fn next_state(&self, state: &Self::State, step: Step) -> Option<Self::State> {
        let mut next = *state;
        match step {
            Step::Enter(at) => next[at] = Process::Inside,
            Step::Leave(at) => next[at] = Process::Outside,
        }
        Some(next)
    }
}

fn lock(looks: bool) -> Check<Lock> {
    Check::new(Lock { looks })
        .always("exclusion", |_, state| *state != [Process::Inside; 2])
        .label(|_, state| {
            let inside = state.iter().filter(|process| **process == Process::Inside);
            format!("{} inside", inside.count())
        })
        .leads_to(
            "release",
            |_, state| state[0] == Process::Inside,
            |_, state| state[0] == Process::Outside,
        )
}

fn command(arguments: &str) -> Ran {
    let lock = concord::model("lock", lock(true)).variant("blind", &["exclusion"], lock(false));
    with_console(arguments, &Arc::default(), |mut arguments, console| {
        arguments[0] = "bin/locks".into();
        cli::command_with([lock], arguments, console)
    })
}

#[test]
fn custom_models_can_be_listed_checked_and_rerun() {
    let listed = command("list --format json").document();
    let model = &listed["systems"][0]["models"][0];
    assert_eq!(model["name"], "lock");
    assert_eq!(model["properties"][0]["killed_by"][0], "blind");

    let directory = tempfile::tempdir().unwrap();
    let out = directory.path().display();
    let checked = command(&format!("check *@* --format json --out {out}"));
    assert_eq!((checked.code, &*checked.errors), (0, ""));
    let runs = &checked.document()["runs"];
    assert_eq!(runs[0]["states"], 3);
    let verdicts = |run: &Value| run["properties"][0]["verdict"].clone();
    assert_eq!(
        [verdicts(&runs[0]), verdicts(&runs[1])],
        ["holds", "violated"]
    );

    let rerun = command(&format!("rerun {out}/lock-blind-exclusion.json"));
    assert_eq!(rerun.code, 0, "{rerun:?}");
    assert!(rerun.output.contains("2  Enter(1)"), "{rerun:?}");

    // Without fairness, a process may stop while it holds the lock.
    let stops = command(&format!("check lock@correct --may-stop --out {out}"));
    assert_eq!(stops.code, 1, "{stops:?}");
    let rerun = command(&format!("rerun {out}/lock-correct-release.json"));
    assert_eq!(rerun.code, 0, "{rerun:?}");
    assert!(rerun.output.contains("stuttering"), "{rerun:?}");

    assert_eq!(
        command(&format!("check --may-stop --checkpoint {out}/run")).code,
        1
    );
    assert_eq!(command(&format!("resume {out}/run")).code, 1);
    let walked = command(&format!("simulate lock@blind --out {out}/walked"));
    assert!(
        walked.output.contains("exclusion is violated in 2 steps"),
        "{walked:?}"
    );
    assert_eq!(command(&format!("rerun {out}/walked")).code, 0);

    assert_eq!(command("replay lock").code, 2, "there is nothing to replay");
    assert_eq!(command("check lock@blind").code, 0);
    let drawn = command("graph lock").output;
    assert!(
        drawn.contains("Enter(0)") && drawn.contains("1 inside"),
        "{drawn}"
    );
    let page = format!("{out}/page.html");
    assert_eq!(command(&format!("report --html {page}")).code, 0);
    assert!(
        std::fs::read_to_string(page)
            .unwrap()
            .contains("lock@blind violates exclusion")
    );
    assert_eq!(command("report").code, 2);
}

#[test]
fn replica_options_are_refused() {
    for options in ["--replicas 3", "--replicas 3 --loss 2", "--churn 1"] {
        let ran = command(&format!("simulate lock {options}"));
        assert_eq!(ran.code, 2, "{ran:?}");
    }
}

#[test]
fn overlapping_commands_keep_their_own_models() {
    let outer = with_console("list", &Arc::default(), |arguments, console| {
        // Runs another command after this one has received its models.
        let arguments = arguments
            .into_iter()
            .inspect(|_| assert_eq!(command("list").output, "lock\n"));
        cli::command_with([concord::model("outer", lock(true))], arguments, console)
    });
    assert_eq!(outer.output, "outer\n");
}
