//! A child process that answers each line of its input with one line.

use std::collections::VecDeque;
use std::io::{self, ErrorKind, Read};
use std::path::{Path, is_separator};
use std::process::ExitStatus;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::RecvTimeoutError;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::{self, JoinHandle};
use std::time::{Duration, Instant};

use concord_search::readable::visible;

use crate::foreign::Error;
use crate::foreign::pipes::{MAX_ANSWER, Pipes};
use crate::foreign::tree::ProcessTree;
use crate::json::excerpt;

/// The number of bytes of standard error that are kept.
const STDERR_BYTES: usize = 16 << 10;
/// The time that a program gets to exit, or to flush, once its input is closed.
const GRACE: Duration = Duration::from_secs(1);
/// The interval at which a wait for an answer checks for an interrupt, and for a prompt on the terminal.
const POLL: Duration = Duration::from_millis(250);

/// The programs that need an argument to run a node, without their versions. Most would read requests as source code.
const INTERPRETERS: [&str; 14] = [
    "bash", "bun", "deno", "go", "java", "lua", "node", "nodejs", "perl", "php", "pypy", "python",
    "ruby", "sh",
];

/// The command line and settings for starting a node process.
#[derive(Clone)]
pub(crate) struct Program {
    /// The program and its arguments.
    pub(crate) command: Vec<String>,
    /// The maximum time for one answer.
    pub(crate) timeout: Duration,
    pub(crate) interrupt: Arc<AtomicBool>,
}

pub(crate) struct Process {
    tree: ProcessTree,
    pipes: Pipes,
    stderr: Arc<Mutex<VecDeque<u8>>>,
    stderr_reader: JoinHandle<()>,
    timeout: Duration,
    interrupt: Arc<AtomicBool>,
    has_answered: bool,
}

impl Program {
    /// Fails if the command is an interpreter without a script, which would wait for the end of its input until the timeout.
    pub(crate) fn refuse_bare_interpreter(&self, request: String) -> Result<(), Error> {
        let [program] = &self.command[..] else {
            return Ok(());
        };
        let file = Path::new(program).file_name().unwrap_or_default();
        let file = file.to_string_lossy();
        let name = file.trim_end_matches(".exe");
        let name = name.trim_end_matches(|char: char| char.is_ascii_digit() || char == '.');
        // A compiled node is often a file called `node`. If it fails at its start, its own error must be shown.
        if !INTERPRETERS.contains(&name) || name == "node" && program.contains(is_separator) {
            return Ok(());
        }
        // The name proves nothing, but a node would answer, and an interpreter ends without an answer.
        let mut process = self.start()?;
        process.send(request)?;
        process.pipes.streams.close();
        match process.pipes.line(self.timeout) {
            Err(RecvTimeoutError::Disconnected) => Err(Error::Invalid(format!(
                "`{0}` has no program to run: put the whole command in quotes, as in --node \"{0} {1}\"",
                visible(program),
                if name == "go" { "run ." } else { "FILE" }
            ))),
            _ => Ok(()),
        }
    }

    pub(crate) fn start(&self) -> Result<Process, Error> {
        const PIPED: &str = "all three streams are piped";
        let Some((program, arguments)) = self.command.split_first() else {
            return Err(Error::Invalid("the node's command is empty".to_owned()));
        };
        let mut tree = match ProcessTree::spawn(program, arguments) {
            Ok(tree) => tree,
            Err(error) => {
                let why = start_failure(program, &error);
                let program = visible(program);
                return Err(Error::Invalid(format!("cannot start `{program}`: {why}")));
            }
        };
        let pipes = Pipes::of(&mut tree.root);
        let pipes =
            pipes.map_err(|error| Error::Invalid(format!("cannot talk to the node: {error}")))?;
        let stderr = Arc::<Mutex<VecDeque<u8>>>::default();
        let mut errors = tree.root.stderr.take().expect(PIPED);
        let tail = Arc::clone(&stderr);
        let stderr_reader = thread::spawn(move || {
            let mut buffer = [0; 4096];
            while let Ok(length @ 1..) = errors.read(&mut buffer) {
                let mut tail = tail.lock().unwrap_or_else(PoisonError::into_inner);
                tail.extend(&buffer[..length]);
                let excess = tail.len().saturating_sub(STDERR_BYTES);
                tail.drain(..excess);
            }
        });
        // After an interrupt, a counterexample still needs its recording and its audit, and the report its hint. A
        // second interrupt ends concord at once.
        let interrupt = if self.interrupt.load(Ordering::Relaxed) {
            Arc::default()
        } else {
            Arc::clone(&self.interrupt)
        };
        Ok(Process {
            tree,
            pipes,
            stderr,
            stderr_reader,
            timeout: self.timeout,
            interrupt,
            has_answered: false,
        })
    }
}

/// Says why a program did not start.
fn start_failure(program: &str, error: &io::Error) -> String {
    let path = Path::new(program);
    let is_missing = error.kind() == ErrorKind::NotFound;
    let has_folder = program.contains(is_separator);
    let with_interpreter = |interpreter| {
        let program = visible(program);
        format!("name its interpreter too, as in --node \"{interpreter} {program}\"")
    };
    match path.extension().and_then(|extension| extension.to_str()) {
        _ if is_missing && (program.contains('=') || program == "cd") => {
            let hint = if cfg!(windows) {
                "no shell runs the command; for one, write --node \"cmd /c ...\""
            } else {
                "no shell runs the command; for one, write --node \"sh -c '...'\""
            };
            hint.to_owned()
        }
        Some("py") if path.is_file() => {
            with_interpreter(if cfg!(windows) { "python" } else { "python3" })
        }
        Some("js" | "mjs" | "cjs") if path.is_file() => with_interpreter("node"),
        _ if is_missing && has_folder => "no such file, or its interpreter is missing".to_owned(),
        _ if is_missing && path.is_file() => {
            format!(
                "it is not in PATH; for the file in this folder, write ./{}",
                visible(program)
            )
        }
        // Windows appends only `.exe` to the name of a program.
        None if is_missing && cfg!(windows) => {
            "it is not in PATH; a batch file needs its extension, as in `npx.cmd`".to_owned()
        }
        _ if is_missing => "it is not in PATH".to_owned(),
        _ if path.is_dir() => {
            "it is a folder, and --node takes the command that runs the node".to_owned()
        }
        _ if error.kind() == ErrorKind::PermissionDenied => {
            format!("{error}; make it executable, or name its interpreter too")
        }
        _ => error.to_string(),
    }
}

impl Process {
    /// Sends a request and returns the answer. The process is unusable after an error.
    pub(crate) fn ask(&mut self, request: String) -> Result<Vec<u8>, Error> {
        self.send(request)?;
        self.receive()
    }

    /// Sends one or more lines of requests. All earlier ones must be answered.
    pub(crate) fn send(&mut self, request: String) -> Result<(), Error> {
        if let Ok(line) = self.pipes.line(Duration::ZERO) {
            return Err(Error::Invalid(format!(
                "the node printed a line that nothing requested: {}\n  write debug output to standard error",
                excerpt(String::from_utf8_lossy(&line).trim_end())
            )));
        }
        self.pipes.streams.write((request + "\n").into_bytes());
        Ok(())
    }

    /// Returns the next answer.
    pub(crate) fn receive(&mut self) -> Result<Vec<u8>, Error> {
        let invalid = |why| Err(Error::Invalid(why));
        let started = Instant::now();
        while let Some(left) = self.timeout.checked_sub(started.elapsed()) {
            match self.pipes.line(left.min(POLL)) {
                Ok(line) if line.trim_ascii_end().len() > MAX_ANSWER => {
                    let max = MAX_ANSWER >> 20;
                    return invalid(format!("the node's answer is larger than {max} MiB"));
                }
                Ok(line) => {
                    self.has_answered = true;
                    return Ok(line);
                }
                Err(RecvTimeoutError::Disconnected) => {
                    return invalid(match self.wait(GRACE) {
                        Some(status) if status.success() && !self.has_answered => format!(
                            "the node exited without an answer ({status})\n  \
                             it must answer requests until its input ends: with a starter library, call the node's `run` last"
                        ),
                        Some(status) => format!("the node exited without an answer ({status})"),
                        None => "the node closed its standard output without an answer".to_owned(),
                    });
                }
                Err(_) if self.interrupt.load(Ordering::Relaxed) => return Err(Error::Interrupted),
                Err(_) if self.tree.awaits_terminal() => {
                    self.pipes.streams.close();
                    return invalid(
                        "the node was stopped, because it tried to use the terminal\n  \
                         it runs in the background and cannot prompt: use `sudo -n`, `ssh -o BatchMode=yes`, or `docker run` without `-t`"
                            .to_owned(),
                    );
                }
                Err(RecvTimeoutError::Timeout) => {}
            }
        }
        // A process that the command has left behind may keep the output open.
        if let Some(status) = self.tree.status().filter(|status| !status.success()) {
            return invalid(format!("the node exited without an answer ({status})"));
        }
        let seconds = self.timeout.as_secs_f64();
        self.pipes.streams.close();
        invalid(match self.pipes.line(GRACE) {
            Ok(_) => format!(
                "the node gave no answer within {seconds} s, but did once its input was closed\n  \
                 end each answer with a newline and flush standard output; if it is merely slow, raise --node-timeout"
            ),
            Err(_) => format!(
                "the node gave no answer within {seconds} s\n  it may hang; if it is merely slow, raise --node-timeout"
            ),
        })
    }

    fn wait(&mut self, timeout: Duration) -> Option<ExitStatus> {
        poll(timeout, || self.tree.status())
    }

    /// Stops the process and its descendants, and returns the last part of its standard error.
    pub(crate) fn stop(&mut self) -> String {
        if self.pipes.streams.close() {
            self.wait(GRACE);
        }
        self.tree.kill();
        // A process that has changed its user may survive the signal, so the wait has a limit.
        poll(GRACE, || self.tree.root.try_wait().ok().flatten());
        poll(GRACE, || self.stderr_reader.is_finished().then_some(()));
        let mut tail = self.stderr.lock().unwrap_or_else(PoisonError::into_inner);
        String::from_utf8_lossy(tail.make_contiguous()).into_owned()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        self.stop();
    }
}

fn poll<T>(timeout: Duration, mut attempt: impl FnMut() -> Option<T>) -> Option<T> {
    let started = Instant::now();
    loop {
        let result = attempt();
        if result.is_some() || started.elapsed() >= timeout {
            return result;
        }
        thread::sleep(Duration::from_millis(1));
    }
}
