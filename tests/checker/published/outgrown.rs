//! A memoized search whose tables outgrow the memory limit.

use std::io::Read as _;
use std::path::Path;
use std::{env, thread};

use crate::process::again;
use concord_checker::processes::{Part, Parts, Processes};
use concord_checker::{Check, Checked};
use concord_distributed::Process;
use concord_search::disk::Disk;
use stateright::Model;

const STATES: usize = 160_000;
const MEMORY: usize = 128 << 20;

/// Descends a binary tree whose root is 1. Each position is a new part, and together they exceed [`MEMORY`].
struct Tree;

impl Model for Tree {
    type State = Part<(usize, Vec<u8>)>;
    type Action = usize;

    fn init_states(&self) -> Vec<Self::State> {
        vec![Part::new((1, vec![1; 700]))]
    }

    fn actions(&self, state: &Self::State, sides: &mut Vec<usize>) {
        self.all_actions(state, sides);
    }

    fn next_state(&self, state: &Self::State, side: usize) -> Option<Self::State> {
        let position = 2 * state.0 + side;
        (position <= STATES).then(|| Part::new((position, state.1.clone())))
    }
}

impl Processes for Tree {
    fn processes(&self) -> usize {
        1
    }

    fn process_actions(&self, _: &Self::State, _: usize, sides: &mut Vec<usize>) {
        sides.extend(0..2);
    }

    fn parts(state: &mut Self::State, parts: &mut Parts<'_>) {
        parts.add(state);
    }
}

fn check() -> Check<Tree> {
    Check::new(Tree)
        .memoize()
        .always("early", |_, state| state.0 != 200)
        .always("late", |_, state| state.0 != STATES)
        .always("all", |_, _| true)
        .memory(MEMORY)
}

#[track_caller]
fn assert_covered(checked: &Checked<Tree>) {
    assert!(checked.is_complete(), "{checked}");
    assert_eq!(checked.states(), STATES);
    assert_eq!(
        [checked.steps("early"), checked.steps("late")],
        [Some(7), Some(17)]
    );
}

#[track_caller]
fn assert_gave_up(checked: &Checked<Tree>) {
    let text = checked.to_string();
    assert!(text.contains("memoization needs more memory"), "{text}");
}

/// Runs `body` this many times on one folder, each in a process of its own. The limit also counts the memory of other
/// tests, and what the allocator has kept of an earlier search.
fn alone(test: &str, times: usize, body: fn(&Path)) {
    const FOLDER: &str = "CONCORD_TEST_FOLDER";
    if let Some(folder) = env::var_os(FOLDER) {
        return body(folder.as_ref());
    }
    let folder = tempfile::tempdir().unwrap();
    for _ in 0..times {
        let (mut child, mut stdout) = again(&format!("outgrown::{test}"), FOLDER, folder.path());
        let mut output = String::new();
        stdout.read_to_string(&mut output).unwrap();
        assert!(
            child.wait().unwrap().success() && output.contains("1 passed"),
            "{output}"
        );
    }
}

#[test]
#[ignore = "long"]
fn disk_search_restarts_without_memoization() {
    alone("disk_search_restarts_without_memoization", 1, |_| {
        let checked = check().run_on_disk(&Disk::temporary()).unwrap();
        assert_gave_up(&checked);
        assert_covered(&checked);
    });
}

fn is_empty(folder: &Path) -> bool {
    folder.read_dir().unwrap().next().is_none()
}

/// Stops the first search after it gave up memoization, and resumes it in the second.
fn assert_resumes(is_first: bool, run: impl Fn(Check<Tree>) -> Checked<Tree>) {
    if is_first {
        let part = run(check().max_states(STATES - 100));
        assert_gave_up(&part);
        assert!(!part.is_complete(), "{part}");
    } else {
        let whole = run(check());
        assert_covered(&whole);
        assert!(!whole.to_string().contains("memoization"), "{whole}");
    }
}

#[test]
#[ignore = "long"]
fn checkpoint_resumes_without_memoization() {
    alone("checkpoint_resumes_without_memoization", 2, |folder| {
        let is_first = is_empty(folder);
        assert_resumes(is_first, |check| {
            check.run_on_disk(&Disk::checkpoint(folder)).unwrap()
        });
    });
}

#[test]
#[ignore = "long"]
fn workers_restart_without_memoization_and_resume() {
    alone(
        "workers_restart_without_memoization_and_resume",
        2,
        |folder| {
            let is_first = is_empty(folder);
            thread::scope(|scope| {
                for worker in Process::workers(2) {
                    let worker = worker.checkpoint(folder);
                    scope.spawn(move || {
                        assert_resumes(is_first, |check| check.run_distributed(&worker).unwrap())
                    });
                }
            });
        },
    );
}
