//! Runs a solver's program as a child process, with a limit on its CPU time.

use std::ffi::OsStr;
use std::io::{self, Write as _};
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc;
use std::thread;

use crate::watch;

/// Starts processes, and kills them and their children when it is dropped or this process ends.
pub(super) struct Launcher {
    cpu_seconds: u64,
    /// The leader of a process group, which kills that group once its input closes. There is none outside of Unix.
    watchdog: Option<Child>,
}

impl Launcher {
    pub(super) fn new(cpu_seconds: u64) -> io::Result<Self> {
        let mut watchdog = None;
        if cfg!(unix) {
            let mut shell = shell("read _; kill -s KILL 0", 0);
            watchdog = Some(shell.stdin(Stdio::piped()).stdout(Stdio::null()).spawn()?);
        }
        Ok(Self {
            cpu_seconds,
            watchdog,
        })
    }

    /// Runs a program on an input. Pipes, unlike files, work under any limit on file sizes.
    pub(super) fn run(
        &self,
        program: &OsStr,
        arguments: &[String],
        input: String,
    ) -> io::Result<Output> {
        let mut command = Command::new(program);
        if let Some(watchdog) = &self.watchdog {
            // The limit is CPU time, so that a verdict does not depend on the load. A lower hard limit stays in force.
            let script = r#"ulimit -c 0; ulimit -t "$0" 2>/dev/null; exec "$@""#;
            command = shell(script, watchdog.id());
            command.arg(self.cpu_seconds.to_string()).arg(program);
        }
        command.args(arguments).stdin(Stdio::piped());
        let mut child = command
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()?;
        let mut stdin = child.stdin.take().expect("the input is a pipe");
        // A program that ends early closes the pipe, and its output then says why.
        thread::Builder::new().spawn(move || stdin.write_all(input.as_bytes()))?;
        let (sender, receiver) = mpsc::channel();
        thread::Builder::new().spawn(move || sender.send(child.wait_with_output()))?;
        loop {
            watch::poll();
            if let Ok(output) = receiver.recv_timeout(watch::TICK) {
                return output;
            }
        }
    }
}

impl Drop for Launcher {
    fn drop(&mut self) {
        // `wait` closes the input first.
        _ = self.watchdog.as_mut().map(Child::wait);
    }
}

/// Returns the command that runs a script in the process group of this leader, or in a new one for 0.
#[cfg_attr(not(unix), expect(unused, reason = "only Unix has process groups"))]
fn shell(script: &str, leader: u32) -> Command {
    let mut command = Command::new("/bin/sh");
    command.args(["-c", script]);
    #[cfg(unix)]
    std::os::unix::process::CommandExt::process_group(&mut command, leader as i32);
    command
}
