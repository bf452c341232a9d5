//! Runs a test again in a child process, and controls child processes.

use std::env;
use std::ffi::OsStr;
use std::io::{BufRead, BufReader, Write};
use std::process::{Child, ChildStdout, Command, Stdio};

/// Runs `test` in a child process with the environment variable `role` set to `value`. Returns the child and its
/// standard output, which also contains the test harness's lines.
pub fn again(test: &str, role: &str, value: impl AsRef<OsStr>) -> (Child, BufReader<ChildStdout>) {
    let program = env::current_exe().expect("a test has a program");
    let mut child = Command::new(program)
        .args([test, "--exact", "--include-ignored", "--nocapture"])
        .env(role, value)
        .stdout(Stdio::piped())
        .spawn()
        .expect("the program starts");
    let said = child.stdout.take().expect("it is piped");
    (child, BufReader::new(said))
}

/// Returns the next complete line, or `None` if the process has exited.
pub fn next_line(said: &mut impl BufRead) -> Option<String> {
    let mut line = String::new();
    said.read_line(&mut line).expect("the pipe can be read");
    line.ends_with('\n').then_some(line)
}

/// Writes a line to the parent process and flushes it before continuing.
pub fn say(line: String) {
    let mut out = std::io::stdout().lock();
    out.write_all(line.as_bytes()).expect("the parent listens");
    out.flush().expect("the parent listens");
}

/// Sends a signal such as `TERM` or `-TERM` to a process, or to a process group if the id is negative.
#[cfg(unix)]
pub fn send_signal(signal: &str, id: &str) {
    // Minimal systems have `kill` only as a builtin of the shell.
    let script = format!("kill -s {} -- {id}", signal.trim_start_matches('-'));
    let status = Command::new("sh").args(["-c", &script]).status();
    assert!(status.expect("there is a shell").success(), "{script}");
}
