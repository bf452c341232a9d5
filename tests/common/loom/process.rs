//! Moves a long test into a process of its own.
//!
//! Loom maps and unmaps a stack for each thread of each interleaving, which takes half of its time. The threads of one
//! process take turns at that, so only processes run cases in parallel.

use std::process::Command;
use std::{env, thread};

/// The variable that is set in the child process.
const IS_CHILD: &str = "CONCORD_LOOM_CHILD";

/// Runs the enclosing test in a child process, and returns from it. It must be the test's first statement.
#[macro_export]
macro_rules! own_process {
    () => {
        if $crate::process::ran_in_child() {
            return;
        }
    };
}
pub use own_process;

/// Runs the current test in a child process and returns true, or returns false if the caller must run it.
///
/// # Panics
/// If the test fails in the child.
pub fn ran_in_child() -> bool {
    let thread = thread::current();
    // The harness names a thread after its test, unless it runs one test at a time.
    let test = thread.name().filter(|name| *name != "main");
    let Some(test) = test.filter(|_| env::var_os(IS_CHILD).is_none()) else {
        return false;
    };
    let child = Command::new(env::current_exe().expect("the test has an executable"))
        .args(["--exact", test, "--nocapture", "--color=never"])
        .env(IS_CHILD, "1")
        .output()
        .expect("the test's executable starts");
    let output = String::from_utf8_lossy(&child.stdout);
    print!("{output}");
    eprint!("{}", String::from_utf8_lossy(&child.stderr));
    assert!(child.status.success(), "{}", child.status);
    assert!(output.contains(" 1 passed;"), "the child ran no test");
    true
}

#[test]
fn failure_in_the_child_fails_the_test() {
    assert!(env::var_os(IS_CHILD).is_none(), "a seeded failure");
    let outcome = std::panic::catch_unwind(ran_in_child);
    assert!(!matches!(outcome, Ok(true)));
}
