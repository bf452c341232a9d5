//! Runs a solver's program as a child process, with a limit on its CPU time.

use std::io::{self, Write as _};
use std::path::Path;
use std::process::{Command, Output, Stdio};
use std::sync::mpsc;
use std::thread;

use concord_checker::group::ProcessGroup;

use crate::watch;

/// Starts processes, and kills them and their children when it is dropped or this process ends.
pub(super) struct Launcher {
    pub(super) seconds: u32,
    pub(super) group: Option<ProcessGroup>,
}

impl Launcher {
    /// Runs a program on an input. Pipes, unlike files, work under any limit on file sizes.
    pub(super) fn run(&self, program: &Path, arguments: &str, input: String) -> io::Result<Output> {
        let mut command = Command::new(program);
        if let Some(group) = &self.group {
            // The limit is CPU time, so that a verdict does not depend on the load. A lower hard limit stays in force.
            let script = r#"ulimit -c 0; ulimit -t "$0" 2>/dev/null; exec "$@""#;
            command = Command::new("/bin/sh");
            command.args(["-c", script, &self.seconds.to_string()]);
            group.add(command.arg(program));
        }
        command.args(arguments.split(' ')).stdin(Stdio::piped());
        command.stdout(Stdio::piped()).stderr(Stdio::piped());
        let mut child = command.spawn()?;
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
